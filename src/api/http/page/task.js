// The view of one user task and its form.

import { $, make, text, tone } from './dom.js';
import { get, search, send, withJson } from './api.js';
import { formFields } from './form.js';
import { heading } from './heading.js';
import { jsonField } from './json.js';
import { buttonAction, notice } from './notice.js';
import { formAt } from './start.js';
import { me } from './tasks.js';
import { when } from './times.js';

const VARIABLES = 1000;
let task = null;
let fields = null;

/** The variables visible to the task, by name. Truncated values are omitted. */
async function visible(key, signal) {
  const { items } = await search(`user-tasks/${key}/variables`, { page: { limit: VARIABLES } }, signal);
  return Object.fromEntries(items.filter((one) => !one.isTruncated).map((one) => [one.name, JSON.parse(one.value)]));
}

/** Renders the form only once, to preserve the user's input. */
async function form(signal) {
  const key = task.userTaskKey;
  const [schema, variables] = await Promise.all([formAt(`user-tasks/${key}/form`, signal), visible(key, signal)]);
  fields = schema ? formFields(schema, variables) : jsonField('Output variables, as JSON', '{}');
  const seen = make('details', {}, make('summary', {}, 'Variables in scope'), make('pre', { class: 'code pre' }, JSON.stringify(variables, null, 2)));
  $('task-fields').replaceChildren(fields.element, seen);
}

function about() {
  heading('task-h', task.name || task.elementId);
  const people = [...task.candidateGroups ?? [], ...task.candidateUsers ?? []];
  const parts = ['In ', make('a', { href: `#instances/${task.processInstanceKey}` }, `${task.processName || task.processDefinitionId} ${task.processInstanceKey}`), `, created ${when(task.creationDate).text}`];
  if (people.length > 0) parts.push(`, candidates ${people.join(', ')}`);
  if (task.dueDate) parts.push(`, due ${when(task.dueDate).text}`);
  $('task-about').replaceChildren(...parts);
}

async function refresh(key, signal) {
  const isNew = task?.userTaskKey !== key;
  task = await get(`user-tasks/${key}`, signal);
  if (isNew) about();
  const isOpen = !['COMPLETED', 'CANCELED', 'FAILED'].includes(task.state);
  const owner = task.assignee ? `assigned to ${task.assignee}` : 'unassigned';
  tone($('task-state'), isOpen ? 'going' : 'idle', isOpen ? owner : task.state.toLowerCase());
  $('assign-form').hidden = !isOpen;
  $('task-form').hidden = !isOpen;
  $('task-claim').hidden = Boolean(task.assignee);
  $('task-release').hidden = !task.assignee;
  if (isOpen && !fields) await form(signal);
  return isOpen;
}

const assign = (assignee, allowOverride) => send('POST', `user-tasks/${task.userTaskKey}/assignment`, { assignee, allowOverride });

$('task-claim').addEventListener('click', buttonAction(() => assign(me(), false)));
$('task-release').addEventListener('click', buttonAction(() => send('DELETE', `user-tasks/${task.userTaskKey}/assignee`)));
$('assign-form').addEventListener('submit', (event) => {
  event.preventDefault();
  buttonAction(async () => {
    await assign($('assignee').value.trim(), true);
    $('assignee').value = '';
  })({ currentTarget: event.submitter });
});
$('task-form').addEventListener('submit', async (event) => {
  event.preventDefault();
  text($('task-wrong'), '');
  $('task-do').disabled = true;
  try {
    await send('POST', `user-tasks/${task.userTaskKey}/completion`, withJson({}, 'variables', fields.read()));
    notice('good', `“${task.name || task.elementId}” is completed.`, `#instances/${task.processInstanceKey}`, 'See its instance');
    location.hash = '#tasks';
  } catch (error) {
    text($('task-wrong'), error.message);
  }
  $('task-do').disabled = false;
});

export function open(key) {
  [task, fields] = [null, null];
  $('task-fields').replaceChildren();
  text($('task-wrong'), '');
  return (signal) => refresh(key, signal);
}
