// The variables of an instance, and the history of each.

import { $, buttons, code, make, rows } from './dom.js';
import { search } from './api.js';
import { literal, row, table } from './blocks.js';
import { change } from './changes.js';
import { openDialog } from './dialog.js';
import { pager } from './pager.js';
import { buttonAction } from './notice.js';
import { exactly } from './times.js';

const pages = pager($('variables-pager'), 50);

export const resetVariables = () => pages.reset();

/** "Charge card (complete job, by worker-1)". */
function origin({ setByElementId: id, setByCommand: command, setByCaller: caller }, model) {
  const call = command && command.replace(/\B[A-Z]/g, ' $&').toLowerCase() + (caller ? `, by ${caller}` : '');
  const element = id && (model.elements.get(id)?.name || id);
  if (element) return call ? `${element} (${call})` : element;
  return call ? `A client (${call})` : 'Not recorded';
}

async function showHistory({ variableKey, name }, model) {
  const { items } = await search('variable-changes', {
    filter: { variableKey },
    sort: [{ field: 'revision', order: 'DESC' }],
  });
  const dropped = items.at(-1)?.revision > 1 ? '; earlier ones are no longer stored' : '';
  const body = items.map((one) =>
    row(
      null,
      String(one.revision),
      literal(one.value + (one.isTruncated ? '…' : '')),
      exactly(one.setDate),
      make('span', { class: 'pre' }, origin(one, model)),
    ),
  );
  openDialog(`History of “${name}”`, null, [
    table(`Values, newest first${dropped}`, ['No.', 'Value', 'Time', 'Set by'], body, 'stacks'),
  ]);
}

/** `reached` are element instances, whose names label the scopes. */
export async function drawVariables(instance, model, { explains, reached }, signal) {
  const { processInstanceKey: key, endDate } = instance;
  const found = await search(
    'variables',
    { filter: { processInstanceKey: key }, sort: [{ field: 'name' }], page: pages.wanted() },
    signal,
  );
  pages.got(found);
  const scopes = new Map(reached.map((one) => [one.elementInstanceKey, one]));
  rows(
    $('variables-rows'),
    found.items.map((one) => {
      const scope = scopes.get(one.scopeKey);
      const actions = [
        !endDate && !scope?.endDate && ['Change…', buttonAction(() => change(one))],
        explains && ['History…', buttonAction(() => showHistory(one, model))],
      ];
      return {
        key: one.variableKey,
        cells: [
          code(one.name),
          { text: one.value + (one.isTruncated ? '…' : ''), class: 'code pre' },
          one.scopeKey === key ? 'the instance' : scope?.elementName || scope?.elementId || code(one.scopeKey),
          buttons(...actions.filter(Boolean)),
        ],
      };
    }),
    'No variables.',
  );
}
