// The variables that the selected node sees, and the history of each.

import { $, buttons, make, rows } from '../dom.js';
import { descending, search, wholeValue } from '../client/api.js';
import { literal, row, table } from '../ui/blocks.js';
import { change } from '../actions/changes.js';
import { copy } from '../ui/clipboard.js';
import { Dialog } from '../ui/dialog.js';
import { indented } from '../ui/json.js';
import { isProcess, lineage, nameOf } from './nodes.js';
import { pager } from '../ui/pager.js';
import { buttonAction, done } from '../ui/act.js';
import { exactly } from '../ui/times.js';

/** A longer value gets a line of its own. */
const SHORT_MAX = 12;

const pages = pager($('variables-pager'), 50);

/** The key of the node whose variables are listed. */
let listedFor = null;

export const resetVariables = () => pages.reset();

/** "Charge card (complete job, by worker-1)". */
function origin({ setByElementId: id, setByCommand: command, setByCaller: caller }, model) {
  const call = command && command.replace(/\B[A-Z]/g, ' $&').toLowerCase() + (caller ? `, by ${caller}` : '');
  const element = id && (model.elements.get(id)?.name || id);
  if (element) return call ? `${element} (${call})` : element;
  return call ? `A client (${call})` : 'Not recorded';
}

/** @param {{ value: string, isTruncated: boolean }} variable */
const preview = ({ value, isTruncated }) => indented(value) + (isTruncated ? '…' : '');

/** @param {any} variable */
async function copyValue(variable) {
  await copy(wholeValue(variable));
  return done(`The value of “${variable.name}” is copied.`);
}

/** @param {any} variable */
async function enlarge(variable) {
  const json = indented(await wholeValue(variable));
  return new Dialog(`Value of “${variable.name}”`, null, [make('pre', { class: 'code whole', tabindex: 0 }, json)]);
}

async function showHistory({ variableKey, name }, model) {
  const { items } = await search('variable-changes', { filter: { variableKey }, sort: descending('revision') });
  const dropped = items.at(-1)?.revision > 1 ? '; earlier ones are no longer stored' : '';
  const body = items.map((one) =>
    row(
      null,
      String(one.revision),
      literal(preview(one)),
      exactly(one.setDate),
      make('span', { class: 'pre' }, origin(one, model)),
    ),
  );
  return new Dialog(`History of “${name}”`, null, [
    table(`Values, newest first${dropped}`, ['No.', 'Value', 'Time', 'Set by'], body, 'stacks'),
  ]);
}

/** Lists the variables of a node and of the scopes around it in its process. */
export async function drawVariables({ node, model, explains }, signal) {
  const { process } = node;
  // The pane already names the new node, and another iteration has variables of the same names.
  if (listedFor !== node.key) $('variables-rows').replaceChildren();
  listedFor = node.key;
  const scopes = lineage(node).filter((one) => one.key && one.process === process);
  const filter = { processInstanceKey: process.key, scopeKey: { $in: scopes.map((one) => one.key) } };
  const items = await pages.search('variables', filter, [{ field: 'name' }], signal);
  rows(
    $('variables-rows'),
    items.map((one) => {
      const scope = scopes.find(({ key }) => key === one.scopeKey);
      const local = isProcess(scope)
        ? ''
        : make('div', { class: 'muted', title: nameOf(scope) }, `in ${nameOf(scope)}`);
      const text = preview(one);
      const isLong = text.length > SHORT_MAX || text.includes('\n');
      return {
        key: one.variableKey,
        cells: [
          { parts: [one.name, local], class: 'code' },
          { text, class: isLong ? 'code below' : 'code' },
          buttons(
            isLong && ['Enlarge…', buttonAction(() => enlarge(one))],
            ['Copy', buttonAction(() => copyValue(one))],
            !scope.endDate && ['Change…', buttonAction(() => change(one))],
            explains && ['History…', buttonAction(() => showHistory(one, model))],
          ),
        ],
      };
    }),
    'No variables.',
  );
}
