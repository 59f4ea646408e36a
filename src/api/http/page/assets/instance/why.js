// The explanations of the selected node: its nulls, gateways and decisions, and the messages that it missed.

import { $, fill, make, text } from '../dom.js';
import { descending, search } from '../client/api.js';
import { blocks, literal, valuesRead } from '../ui/blocks.js';
import { decisionBlock } from './decision.js';
import { drawGateways, resetGateways } from './gateways.js';
import { NEWEST_FIRST } from '../views/messages.js';
import { isProcess, nameOf } from './nodes.js';
import { pager } from '../ui/pager.js';
import { when } from '../ui/times.js';

/** Maximum number of instances whose missed messages are searched, and of the messages of each. */
const MISSED_MAX = 5;
/** Maximum number of null results. */
const NULLS_MAX = 10;

const decisions = pager($('decided-pager'), 10);

export function resetWhy() {
  resetGateways();
  decisions.reset();
}

async function drawDecisions(filter, signal) {
  const items = await decisions.search('decision-instances', filter, descending('evaluationDate'), signal);
  blocks(
    $('decided'),
    items.map((one) => decisionBlock(one, false)),
  );
  return items.length;
}

/** The messages that the selected instance missed, and the instances inside it that wait for one. */
async function missedBy({ node: top, inside }, signal) {
  const waiting = inside.filter(
    (node) => (node === top && isProcess(node)) || node.waits.some(({ kind }) => kind === 'MESSAGE'),
  );
  const keys = [...new Set(waiting.map((node) => node.processInstanceKey))].slice(0, MISSED_MAX);
  const request = { sort: NEWEST_FIRST, page: { limit: MISSED_MAX } };
  const found = await Promise.all(
    keys.map((key) => search(`process-instances/${key}/missed-messages`, request, signal)),
  );
  return [...new Map(found.flatMap(({ items }) => items).map((one) => [one.messageKey, one])).values()];
}

function drawMissed(messages) {
  $('missed').hidden = messages.length === 0;
  const item = (one) =>
    make(
      'li',
      {},
      make('strong', {}, one.messageName),
      ...(one.correlationKey ? [' with the key ', make('code', {}, one.correlationKey)] : [' without a key']),
      ' ',
      make('span', { class: 'muted' }, when(one.publishDate).text),
      make('div', { class: 'warn' }, one.explanation),
    );
  fill($('missed-list'), ...messages.map(item));
}

/** @param {any[]} nodes */
function drawNulls(nodes) {
  const all = nodes.flatMap((node) =>
    (node.nulls ?? []).map((found) => ({
      key: `${node.key} ${found.target}`,
      summary: [make('strong', {}, nameOf(node)), ' set ', literal(`${found.target} = ${found.result}`)],
      fill: () => [literal(found.expression), make('div', { class: 'values' }, ...valuesRead(found))],
    })),
  );
  $('nulls').hidden = all.length === 0;
  blocks($('nulls-list'), all.slice(-NULLS_MAX).reverse());
}

export async function drawWhy(selected, signal) {
  const { node, inside, explains } = selected;
  const processInstanceKey = node.process.key;
  // The key of the instance keeps the list from being empty.
  const keys = [processInstanceKey, ...inside.map((one) => one.key).filter(Boolean)];
  const filter = isProcess(node) ? { processInstanceKey } : { elementInstanceKey: { $in: keys } };
  const [gateways, decided, missed] = await Promise.all([
    explains ? drawGateways(filter, signal) : 0,
    drawDecisions(filter, signal),
    explains ? missedBy(selected, signal) : [],
  ]);
  drawMissed(missed);
  drawNulls(inside);
  const lacks = !explains && (isProcess(node) || node.type.endsWith('GATEWAY'));
  $('why').hidden = gateways + decided === 0 && !lacks;
  const unknown =
    'A cluster records decisions, but not the conditions of gateways, the history of variables or messages that reached nobody. The embedded broker does.';
  text($('why-note'), lacks ? unknown : '');
}
