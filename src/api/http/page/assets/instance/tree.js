// The tree on the page of an instance. The arrow keys move, fold and unfold; Enter selects.

import { $, fill, make } from '../dom.js';
import { count } from '../format.js';
import { isProcess, itemOf, lineage, nameOf } from './nodes.js';
import { stateTone } from '../ui/states.js';
import { since, took } from '../ui/times.js';

/** In a tree with more nodes than this, the ended scopes start folded. */
const UNFOLDED_MAX = 30;
/** A longer name of an iteration is cut, to leave room for its counter and item. */
const NAME_MAX = 24;
const REMARKS = { MULTI_INSTANCE_BODY: 'multi-instance', PROCESS: 'called process' };

const list = $('tree');
/** Whether the user has unfolded or folded a node, by key. */
const unfolded = new Map();
let shown = null;

export function resetTree() {
  unfolded.clear();
  shown = null;
  list.replaceChildren();
}

function content(node) {
  const [tone, state] = stateTone(node);
  const remark = itemOf(node) || (node.parent && REMARKS[node.type]) || '';
  const omitted = node.omittedChildren > 0 ? ` (${count(node.omittedChildren)} more inside are not shown)` : '';
  const letters = [...node.name];
  const name = node.iteration && letters.length > NAME_MAX ? `${letters.slice(0, NAME_MAX).join('')}…` : node.name;
  return [
    make('span', { class: 'fold', 'aria-hidden': true }),
    make('span', { class: `sign ${tone}`, role: 'img', 'aria-label': state, title: state }),
    make(
      'span',
      { class: 'name', title: node.elementId },
      isProcess(node) ? make('strong', {}, nameOf(node)) : nameOf({ ...node, name }),
      ' ',
      make('span', { class: 'muted' }, remark + omitted),
    ),
    make('span', { class: 'muted time' }, node.endDate ? took(node) : since(node.startDate)),
  ];
}

function render() {
  const { tree, selected } = shown;
  const parents = new Set(tree.nodes.map((node) => node.parent));
  const isOpen = (node) =>
    unfolded.get(node.key) ?? (!node.endDate || !node.parent || tree.nodes.length <= UNFOLDED_MAX);
  const visible = tree.nodes.filter((node) => lineage(node.parent).every(isOpen));
  const known = new Map([...list.children].map((item) => [item.dataset.key, item]));
  const keys = new Set(visible.map((node) => node.key));
  for (const [key, item] of known) if (!keys.has(key)) item.remove();
  const focused = list.contains(document.activeElement) && document.activeElement.getAttribute('data-key');
  const tabStop = [focused, selected?.key, visible[0].key].find((key) => keys.has(key));
  visible.forEach((node, index) => {
    const item = known.get(node.key) ?? make('div', { role: 'treeitem', 'data-key': node.key });
    if (list.children[index] !== item) list.insertBefore(item, list.children[index] ?? null);
    item.style.setProperty('--depth', node.depth);
    item.tabIndex = node.key === tabStop ? 0 : -1;
    item.ariaLevel = node.depth + 1;
    item.ariaSelected = node === selected;
    item.ariaExpanded = parents.has(node) ? isOpen(node) : null;
    fill(item, ...content(node));
  });
}

const itemWith = (key) => [...list.children].find((item) => item.dataset.key === key);

/** Scrolls the tree to an item, and leaves the page where it is. */
function reveal(item) {
  if (!item) return;
  const top = item.offsetTop;
  if (top < list.scrollTop || top + item.offsetHeight > list.scrollTop + list.clientHeight)
    list.scrollTop = top - list.clientHeight / 2;
}

/** `select` receives the node that the user selects. */
export function drawTree(tree, selected, select) {
  const isFirst = shown === null;
  const isNew = shown?.selected?.key !== selected?.key;
  if (isNew) for (const node of lineage(selected?.parent)) unfolded.set(node.key, true);
  shown = { tree, selected, select };
  render();
  // A long history would hide what the instance is doing now.
  const waiting = isFirst && !selected?.parent && tree.nodes.find((node) => node.parent && node.waits.length > 0);
  if (isNew) reveal(itemWith((waiting || selected)?.key));
}

function fold(item, isOpen) {
  unfolded.set(item.dataset.key, isOpen);
  render();
}

list.addEventListener('click', ({ target }) => {
  const item = target.closest('[role=treeitem]');
  if (!item) return;
  if (target.matches('.fold') && item.ariaExpanded) fold(item, item.ariaExpanded === 'false');
  else shown.select(shown.tree.byKey.get(item.dataset.key));
});

list.addEventListener('keydown', (event) => {
  const { target: item, key } = event;
  const node = shown?.tree.byKey.get(item.dataset.key);
  if (!node || event.altKey || event.ctrlKey || event.metaKey) return;
  const moves = {
    ArrowDown: item.nextElementSibling,
    ArrowUp: item.previousElementSibling,
    ArrowLeft: itemWith(node.parentKey),
    ArrowRight: item.ariaExpanded && item.nextElementSibling,
    Home: list.firstElementChild,
    End: list.lastElementChild,
  };
  if (key === 'ArrowRight' && item.ariaExpanded === 'false') fold(item, true);
  else if (key === 'ArrowLeft' && item.ariaExpanded === 'true') fold(item, false);
  else if (key === 'Enter' || key === ' ') shown.select(node);
  else if (key in moves) {
    moves[key]?.focus();
    render();
  } else return;
  event.preventDefault();
});
