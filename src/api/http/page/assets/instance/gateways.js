// The explanation of each gateway that an instance has passed: its conditions and their results.

import { $, make } from '../dom.js';
import { descending } from '../client/api.js';
import { blocks, literal, row, table, valuesRead } from '../ui/blocks.js';
import { pager } from '../ui/pager.js';
import { when } from '../ui/times.js';

const pages = pager($('gateways-pager'), 10);

export const resetGateways = () => pages.reset();

const target = (flow) => flow.targetElementName || flow.targetElementId;

function condition(flow) {
  if (flow.condition !== null) return literal(flow.condition);
  return flow.isDefault ? 'default flow' : 'none';
}

/**
 * Why a flow with a true condition was not taken.
 * @param {number} index its position in the file
 * @param {number} taken the position of the flow that was taken, or -1
 * @returns {string}
 */
function passedOver(index, taken) {
  if (taken === -1) return 'another condition failed';
  if (taken < index) return 'an earlier condition is true';
  return 'a later condition is true, and Camunda begins with the last flow';
}

function outcome({ isTaken, isDefault, result, failure }, index, taken) {
  if (isTaken) return make('span', { class: 'good' }, isDefault ? 'taken, because no condition is true' : 'taken');
  if (failure) return make('span', { class: 'bad' }, failure);
  if (result === 'true') return `not taken: ${passedOver(index, taken)}`;
  return result === null || result === 'false' ? 'not taken' : 'not taken: the result is not a boolean';
}

function conditions({ flows }) {
  const taken = flows.findIndex((flow) => flow.isTaken);
  return [
    table(
      'Outgoing flows, in the order of the file',
      ['To', 'Condition and its values', 'Result'],
      flows.map((flow, index) =>
        row(
          flow.isTaken && 'matched',
          target(flow),
          [condition(flow), make('div', { class: 'values' }, ...valuesRead(flow))],
          [flow.result === null ? '' : make('div', {}, literal(flow.result)), outcome(flow, index, taken)],
        ),
      ),
      'stacks',
    ),
  ];
}

function summary(gateway) {
  const taken = gateway.flows.filter((flow) => flow.isTaken).map((flow) => `“${target(flow)}”`);
  const hasWarnings = gateway.flows.some((flow) => flow.warnings.length > 0);
  return [
    make('strong', {}, gateway.elementName || gateway.elementId),
    taken.length > 0 ? ` continued to ${taken.join(', ')} ` : ' took no flow ',
    make('span', { class: 'muted' }, when(gateway.evaluationDate).text),
    ' ',
    hasWarnings ? make('span', { class: 'warn' }, 'with warnings') : '',
  ];
}

/** Renders the gateways that match a filter. Returns their number. */
export async function drawGateways(filter, signal) {
  const items = await pages.search('gateway-evaluations', filter, descending('elementInstanceKey'), signal);
  blocks(
    $('gateways'),
    items.map((one) => ({
      key: `${one.elementInstanceKey} ${one.evaluationDate}`,
      summary: summary(one),
      fill: () => conditions(one),
    })),
  );
  return items.length;
}
