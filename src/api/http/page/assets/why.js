// The explanations of an instance: its gateways, its decisions and the messages that it missed.

import { $, rows, text } from './dom.js';
import { search } from './api.js';
import { blocks } from './blocks.js';
import { decisionBlock } from './decision.js';
import { drawGateways, resetGateways } from './gateways.js';
import { NEWEST_FIRST, messageRow } from './messages.js';
import { pager } from './pager.js';

const decisions = pager($('decided-pager'), 10);
const missed = pager($('missed-pager'), 10);

export function resetWhy() {
  for (const reset of [resetGateways, decisions.reset, missed.reset]) reset();
}

/** `scopes` are the element instances of the selected element, or null without a selection. */
async function drawDecisions(processInstanceKey, scopes, signal) {
  const filter = {
    processInstanceKey,
    ...(scopes && { elementInstanceKey: { $in: [processInstanceKey, ...scopes] } }),
  };
  const found = await search(
    'decision-instances',
    { filter, sort: [{ field: 'evaluationDate', order: 'DESC' }], page: decisions.wanted() },
    signal,
  );
  decisions.got(found);
  blocks(
    $('decided'),
    found.items.map((one) => decisionBlock(one, false)),
  );
  return found.items.length;
}

async function drawMissed(instance, signal) {
  const found = await search(
    `process-instances/${instance}/missed-messages`,
    { sort: NEWEST_FIRST, page: missed.wanted() },
    signal,
  );
  missed.got(found);
  $('missed').hidden = found.items.length === 0;
  rows($('missed-rows'), found.items.map(messageRow));
}

/** `reached` are the element instances in the history, which `element` filters if it is set. */
export async function drawWhy(instance, { explains, element, reached }, signal) {
  const [gateways, decided] = await Promise.all([
    explains ? drawGateways(instance, element, signal) : 0,
    drawDecisions(instance, element && reached.map((one) => one.elementInstanceKey), signal),
    explains && drawMissed(instance, signal),
  ]);
  const none = element
    ? 'The selected element has evaluated no condition or decision.'
    : 'No gateway or decision has been evaluated.';
  const unknown =
    'A cluster records decisions, but not the conditions of gateways, the history of variables or messages that reached nobody. The embedded broker does.';
  text($('why-note'), explains ? (gateways + decided === 0 ? none : '') : unknown);
}
