// The view of open user tasks.

import { $, buttons, free, link, num, rows } from './dom.js';
import { search, send } from './api.js';
import { heading } from './heading.js';
import { reload } from './live.js';
import { buttonAction } from './notice.js';
import { pager } from './pager.js';
import { when } from './times.js';

const STORAGE_KEY = 'beegate-me';
const pages = pager($('tasks-pager'), 25);

/** The user name entered on the page. */
export const me = () => $('tasks-me').value.trim() || 'demo';

const WHICH = { open: () => ({}), mine: () => ({ assignee: me() }), free: () => ({ assignee: { $exists: false } }) };

async function refresh(signal) {
  const which = $('tasks-which').value;
  const filter = { state: 'CREATED', ...WHICH[which]() };
  const found = await search('user-tasks', { filter, sort: [{ field: 'creationDate', order: 'DESC' }], page: pages.wanted() }, signal);
  pages.got(found);
  rows($('tasks-rows'), found.items.map((one) => ({
    key: one.userTaskKey,
    cells: [
      link(`#tasks/${one.userTaskKey}`, one.name || one.elementId), link(`#instances/${one.processInstanceKey}`, one.processName || one.processDefinitionId),
      free(one.assignee), free([...one.candidateGroups ?? [], ...one.candidateUsers ?? []].join(', ') || null), when(one.dueDate), num(one.priority), when(one.creationDate),
      one.assignee ? '–' : buttons(['Claim', buttonAction(() => send('POST', `user-tasks/${one.userTaskKey}/assignment`, { assignee: me(), allowOverride: false }))]),
    ],
  })), which === 'open' ? 'No open tasks. Tasks come from the user tasks of running instances.' : 'No matching tasks.');
}

$('tasks-me').value = localStorage.getItem(STORAGE_KEY) ?? 'demo';
$('tasks-form').addEventListener('submit', (event) => event.preventDefault());
$('tasks-form').addEventListener('change', () => {
  localStorage.setItem(STORAGE_KEY, $('tasks-me').value);
  pages.reset();
  reload();
});

export function open() {
  heading('tasks-h', 'Tasks');
  return refresh;
}
