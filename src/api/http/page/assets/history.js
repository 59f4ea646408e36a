// The history of an instance: the elements that it has reached.

import { $, num, rows } from './dom.js';
import { search } from './api.js';
import { pager } from './pager.js';
import { stateCell } from './states.js';
import { took, when } from './times.js';

const pages = pager($('history-pager'), 25);

export const resetHistory = () => pages.reset();

/** Renders the history, and returns its element instances. */
export async function drawHistory(instance, element, signal) {
  const filter = { processInstanceKey: instance, ...(element && { elementId: element }) };
  const order = ['startDate', 'elementInstanceKey'].map((field) => ({ field, order: 'DESC' }));
  const found = await search('element-instances', { filter, sort: order, page: pages.wanted() }, signal);
  pages.got(found);
  rows(
    $('history-rows'),
    found.items.map((one) => ({
      key: one.elementInstanceKey,
      cells: [
        one.elementName || one.elementId,
        one.type.toLowerCase().replaceAll('_', ' '),
        stateCell(one),
        when(one.startDate),
        num(took(one)),
      ],
    })),
    element ? 'The instance has not reached this element.' : 'The instance has not reached any element.',
  );
  return found.items;
}
