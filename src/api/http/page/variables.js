// The variables of an instance.

import { $, buttons, code, rows } from './dom.js';
import { search } from './api.js';
import { change } from './changes.js';
import { pager } from './pager.js';
import { buttonAction } from './notice.js';

const pages = pager($('variables-pager'), 50);

export const resetVariables = () => pages.reset();

/** `scopes` maps element instance keys to element names. */
export async function drawVariables(instance, { isRunning, scopes }, signal) {
  const found = await search('variables', { filter: { processInstanceKey: instance }, sort: [{ field: 'name' }], page: pages.wanted() }, signal);
  pages.got(found);
  rows($('variables-rows'), found.items.map((one) => ({
    key: one.variableKey,
    cells: [
      code(one.name), { text: one.value + (one.isTruncated ? '…' : ''), class: 'code pre' },
      one.scopeKey === instance ? 'the instance' : scopes.get(one.scopeKey) ?? code(one.scopeKey),
      isRunning ? buttons(['Change…', buttonAction(() => change(one))]) : '–',
    ],
  })), 'No variables.');
}
