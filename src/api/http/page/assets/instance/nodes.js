// The tree of an instance: its element instances and those of the instances that it called.
// The nodes are a list in depth-first order. A process instance is a node of the type PROCESS.

import { OPERATIONS, query } from '../client/api.js';

/** On a cluster, the nodes that the user has selected stay searched, so that their children stay in the tree. */
const selected = new Set();

/** Loads the tree. Each node gets its `parent`, and the `process` node that it belongs to. */
export async function loadTree(instance, { explains, selectedKey }, signal) {
  if (/^\d{1,18}$/.test(selectedKey)) selected.add(selectedKey);
  const key = instance.processInstanceKey;
  const options = { selected: [...selected], isEmbedded: explains };
  const tree = await query(`${OPERATIONS}/instances/${key}/nodes`, options, signal);
  const { items, isTruncated, stoppedClock, attemptNotices = [] } = tree;
  const byKey = new Map(items.map((node) => [node.key, node]));
  for (const node of items) {
    node.parent = byKey.get(node.parentKey);
    node.process = byKey.get(node.processInstanceKey);
  }
  return { nodes: items, byKey, isTruncated, attemptNotices, isClockStopped: Boolean(stoppedClock) };
}

export const isProcess = (node) => node.type === 'PROCESS';

/** A node and those around it, innermost first. */
export function lineage(node) {
  const all = [];
  for (let at = node; at; at = at.parent) all.push(at);
  return all;
}

/** A node and all those inside it. */
export const subtree = ({ nodes }, top) => nodes.filter((node) => lineage(node).includes(top));

/** "#2". */
const counterOf = ({ iteration }) => (iteration?.counter ? ` #${iteration.counter}` : '');

/** "Pick item #2". */
export const nameOf = (node) => node.name.replace(/\s+/g, ' ') + counterOf(node);

/** `item = "pen"`, or an empty text if the node is no iteration with an input element. */
export function itemOf({ iteration }) {
  if (!iteration?.variable || iteration.item === null) return '';
  return `${iteration.variable} = ${iteration.item}${iteration.isTruncated ? '…' : ''}`;
}

/** The name of a node with the iterations and called processes that lead to it from `top`. */
export function pathOf(node, top) {
  const all = lineage(node);
  const between = all.slice(1, Math.max(all.indexOf(top), 1)).filter((one) => one.iteration || isProcess(one));
  return [...between.reverse(), node].map(nameOf).join(' › ');
}

/** The node that stands for an element in a process: one with an incident, else a running one, else the last. */
export function nodeOfElement({ nodes }, process, elementId) {
  const all = nodes.filter((node) => node.process === process && node.elementId === elementId && !node.iteration);
  return all.find((node) => node.hasIncident) ?? all.find((node) => !node.endDate) ?? all.at(-1);
}
