// The list of process instances with its filter. Two views share it.

import { $, free, link, num, rows } from './dom.js';
import { filterValue, restoreFilter, setFilter, timeRange, wireFilter } from './address.js';
import { search } from './api.js';
import { reload } from './live.js';
import { pager } from './pager.js';
import { clearSelection, selectable } from './selection.js';
import { stateCell } from './states.js';
import { took, when } from './times.js';

const STATES = {
  running: { state: 'ACTIVE' },
  incident: { state: 'ACTIVE', hasIncident: true },
  suspended: { state: 'SUSPENDED' },
  completed: { state: 'COMPLETED' },
  canceled: { state: 'TERMINATED' },
  all: {},
};
const NEWEST_FIRST = ['startDate', 'processInstanceKey'].map((field) => ({ field, order: 'DESC' }));
const NOTHING = { items: [], page: { totalItems: 0 } };

const pages = pager($('instances-pager'), 25);

/** Returns to the first page and reloads, for when the filter has changed. */
export function filterChanged() {
  pages.reset();
  clearSelection();
  reload();
}

/** Moves the list to the end of a section. `isOfProcess` hides what a process's view already says. */
export function placeList(section, isOfProcess) {
  const list = $('instance-list');
  section.append(list);
  list.classList.toggle('of-process', isOfProcess);
  $('instances-rows').replaceChildren();
  $('instances-element').hidden = true;
  restoreFilter($('instances-form'));
  pages.reset();
  clearSelection();
}

/** Lists the instances that match `scope` and the filter in the URL. A null scope matches none. */
export async function drawList(scope, whenNoneRuns, signal) {
  const state = Object.hasOwn(STATES, filterValue('state')) ? filterValue('state') : 'running';
  const startDate = timeRange();
  const request = { filter: { ...scope, ...STATES[state], startDate }, sort: NEWEST_FIRST, page: pages.wanted() };
  const found = scope ? await search('process-instances', request, signal) : NOTHING;
  pages.got(found);
  const firstCells = selectable(found.items);
  rows(
    $('instances-rows'),
    found.items.map((one, index) => ({
      key: one.processInstanceKey,
      cells: [
        firstCells[index],
        stateCell(one),
        link(`#processes/${one.processDefinitionKey}`, one.processDefinitionName || one.processDefinitionId),
        num(one.processDefinitionVersion),
        when(one.startDate),
        num(took(one)),
        free(one.businessId),
        one.parentProcessInstanceKey
          ? link(`#instances/${one.parentProcessInstanceKey}`, one.parentProcessInstanceKey, 'code')
          : '–',
      ],
    })),
    (state === 'running' && !startDate && whenNoneRuns) || 'No matching instances.',
  );
}

wireFilter($('instances-form'), (name) => {
  if (name === 'process') setFilter({ version: '' });
  filterChanged();
});
