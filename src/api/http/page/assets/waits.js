// The table of what an instance is waiting for.

import { $, buttons, num, rows, text } from './dom.js';
import { search, send } from './api.js';
import { broadcast, complete, fail, move, advanceClock, publish, resolveIncident } from './changes.js';
import { listenedTo, triggerName, triggerText } from './events.js';
import { count } from './format.js';
import { buttonAction } from './notice.js';
import { due, since } from './times.js';

const LIMIT = 50;
/** The filter for jobs that are not done yet. It lists no open states, because they differ between versions. */
export const OPEN = { endTime: { $exists: false }, state: { $neq: 'ERROR_THROWN' } };
/** The job type of user tasks that are implemented by job workers. */
export const USER_TASK_TYPE = 'io.camunda.zeebe:userTask';

/** Whether a job is currently activated by a worker. */
export const isActivated = ({ deadline }) => Boolean(deadline) && new Date(deadline) > new Date();

const open = (hash) => [
  'Open',
  () => {
    location.hash = hash;
  },
];
const label = (event) => event.name || event.id;

// Each of the following functions returns one wait: a key, a description and the actions.

function forJob(job) {
  const actions = [
    ['Complete…', () => complete(job)],
    ['Fail…', () => fail(job)],
  ];
  if (job.type === USER_TASK_TYPE)
    return [job.jobKey, 'a user to complete the task', [open(`#tasks/job-${job.jobKey}`), ...actions]];
  if (isActivated(job))
    return [job.jobKey, `the worker “${job.worker}”, which has activated the job “${job.type}”`, actions];
  const failed = job.errorMessage ? ` The last attempt failed: ${job.errorMessage}` : '';
  const taken = job.worker ? '' : ' No worker has activated it yet.';
  const listener = job.kind?.endsWith('LISTENER') ? ' (a listener)' : '';
  return [job.jobKey, `a worker for jobs of type “${job.type}”${listener}.${taken}${failed}`, actions];
}

const forMessage = (one) => [
  one.messageSubscriptionKey,
  `the message “${one.messageName}” with the key “${one.correlationKey}”`,
  [['Publish…', () => publish(one)]],
];

const forTask = (task) => [
  task.userTaskKey,
  task.assignee ? `${task.assignee}, the assignee of the task` : 'a user to claim the task',
  [open(`#tasks/${task.userTaskKey}`)],
];

const forCalled = (one) => [
  one.processInstanceKey,
  `the instance of “${one.processDefinitionName || one.processDefinitionId}” that it called`,
  [open(`#instances/${one.processInstanceKey}`)],
];

const forIncident = (one) => [
  one.incidentKey,
  'its incident to be resolved',
  [[one.jobKey ? 'Retry' : 'Resolve', buttonAction(() => resolveIncident(one))]],
];

function forTimer(timer, element) {
  const again =
    timer.repetitions === 0
      ? ''
      : ` It then repeats ${timer.repetitions < 0 ? 'without end' : `${count(timer.repetitions)} more times`}.`;
  const actions = [
    ['Fire now', buttonAction(() => send('POST', `timers/${timer.timerKey}/trigger`))],
    ['Advance clock…', () => advanceClock(element)],
  ];
  return [
    timer.timerKey,
    `the timer “${timer.elementName || timer.elementId}”, due ${due(timer.dueDate)}.${again}`,
    actions,
  ];
}

/** An event that only the model shows. */
function forEvent(event, element, model) {
  const name = triggerName(model, event);
  if (event.event === 'signal')
    return [event.id, `the signal “${name}”`, [['Broadcast…', () => broadcast(element, name)]]];
  if (event.event === 'conditional') return [event.id, `the condition ${triggerText(event)}`, []];
  const unless = event.interrupts ? '' : ', unless it has fired already';
  return [
    event.id,
    `the timer “${label(event)}” (${triggerText(event)})${unless}`,
    [['Advance clock…', () => advanceClock(element)]],
  ];
}

/** What an element waits for if it contains others. */
function forChildren(model, { elementId, type }) {
  if (type === 'MULTI_INSTANCE_BODY') return ['', 'its inner instances', []];
  const { holds, event } = model.elements.get(elementId) ?? {};
  if (event === 'compensate') return ['', 'the compensation handlers', []];
  return type !== 'PROCESS' && (holds || type === 'AD_HOC_SUB_PROCESS_INNER_INSTANCE')
    ? ['', 'its child elements', []]
    : null;
}

/** Searches everything that these element instances wait for. Timers are null on a cluster. */
async function searchWaits(processInstanceKey, elements, explains, signal) {
  const own = { processInstanceKey };
  const at = { ...own, elementInstanceKey: { $in: elements.map((one) => one.elementInstanceKey) } };
  const items = async (what, filter) => (await search(what, { filter, page: { limit: 4 * LIMIT } }, signal)).items;
  const [jobs, messages, tasks, called, incidents, timers] = await Promise.all([
    items('jobs', { ...at, ...OPEN }),
    items('message-subscriptions', { ...at, messageSubscriptionState: { $neq: 'DELETED' } }),
    items('user-tasks', { ...own, state: 'CREATED' }),
    items('process-instances', { parentProcessInstanceKey: processInstanceKey }),
    items('incidents', { ...own, state: 'ACTIVE' }),
    explains ? items('timers', at) : null,
  ]);
  return { jobs, messages, tasks, called: called.filter((one) => !one.endDate), incidents, timers };
}

function waitsOf(element, { jobs, messages, tasks, called, incidents, timers }, model) {
  const here = (items) => items.filter((one) => one.elementInstanceKey === element.elementInstanceKey);
  // An element whose activation failed has not subscribed to its events.
  const isBlocked =
    here(incidents).some((one) => !one.jobKey) || here(jobs).some((job) => job.kind === 'EXECUTION_LISTENER');
  const events = isBlocked ? [] : listenedTo(model, element).filter((event) => !timers || event.event !== 'timer');
  // The subscription of a non-interrupting event stays open after a message.
  const isOpen = (one) =>
    one.messageSubscriptionState !== 'CORRELATED' || model.elements.get(one.elementId)?.interrupts === false;
  const isWaiting = (job) => !incidents.some((one) => one.jobKey === job.jobKey);
  const work = [
    ...here(incidents).map(forIncident),
    ...here(jobs).filter(isWaiting).map(forJob),
    ...here(tasks).map(forTask),
    ...called.filter((one) => one.parentElementInstanceKey === element.elementInstanceKey).map(forCalled),
  ];
  const children = work.length === 0 && forChildren(model, element);
  const all = [
    ...work,
    ...(children ? [children] : []),
    ...here(messages).filter(isOpen).map(forMessage),
    ...here(timers ?? []).map((timer) => forTimer(timer, element)),
    ...events.map((event) => forEvent(event, element, model)),
  ];
  return all.length > 0 || element.type === 'PROCESS' ? all : [['', 'the engine to continue', []]];
}

/** The joining gateways that have some of their tokens. They are no active elements until they have all. */
function joins(model, { statistics, taken }, active) {
  const all = [...model.elements.values()];
  const isWaiting = (one) =>
    ['parallelGateway', 'inclusiveGateway'].includes(one.kind) &&
    !statistics.some(({ elementId }) => elementId === one.id) &&
    active.some(({ elementId }) => elementId === one.inside);
  return all.filter(isWaiting).flatMap((gateway) => {
    const incoming = all.filter((one) => one.kind === 'sequenceFlow' && one.to === gateway.id);
    const missing = incoming.filter((flow) => !taken.includes(flow.id));
    if (missing.length === 0 || missing.length === incoming.length) return [];
    const sources = missing.map((flow) => `“${label(model.elements.get(flow.from))}”`).join(', ');
    const why =
      gateway.kind === 'parallelGateway'
        ? `a token from ${sources}`
        : `any token that can still arrive from ${sources}`;
    return [{ key: gateway.id, cells: [label(gateway), num('–'), { text: why, class: 'wrap' }, buttons()] }];
  });
}

/** `path` has the instance's element statistics and the ids of the flows that it has taken. */
export async function drawWaits(instance, model, { explains, ...path }, signal) {
  const { processInstanceKey: key, processDefinitionId, startDate, endDate, tenantId, state } = instance;
  text($('waits-more'), '');
  if (endDate)
    return rows(
      $('waits-rows'),
      [],
      `Nothing: the instance ${state === 'COMPLETED' ? 'has completed' : 'was canceled'}.`,
    );
  const request = {
    filter: { processInstanceKey: key, state: 'ACTIVE' },
    sort: [{ field: 'startDate' }],
    page: { limit: LIMIT },
  };
  const active = await search('element-instances', request, signal);
  const process = {
    elementInstanceKey: key,
    elementId: processDefinitionId,
    elementName: 'The process',
    type: 'PROCESS',
    startDate,
    tenantId,
  };
  const elements = [...active.items.filter((one) => one.type !== 'PROCESS'), process];
  const found = await searchWaits(key, elements, explains, signal);
  const row = (element, [id, why, actions]) => ({
    key: `${element.elementInstanceKey} ${id}`,
    cells: [
      element.elementName || element.elementId,
      num(since(element.startDate)),
      { text: why, class: 'wrap' },
      buttons(...actions, ...(element === process ? [] : [['Move…', () => move(element, model)]])),
    ],
  });
  const resume = [
    'suspended',
    'its resumption: it is suspended',
    [['Resume', buttonAction(() => send('POST', `process-instances/${key}/resumption`))]],
  ];
  rows(
    $('waits-rows'),
    [
      ...(state === 'SUSPENDED' ? [row(process, resume)] : []),
      ...elements.flatMap((element) => waitsOf(element, found, model).map((wait) => row(element, wait))),
      ...joins(model, path, elements),
    ],
    'No element is active, but the instance has not ended. A token may be waiting at a joining gateway.',
  );
  const more = active.page.totalItems - active.items.length;
  const hasTimers =
    !explains && elements.some((element) => listenedTo(model, element).some(({ event }) => event === 'timer'));
  return text(
    $('waits-more'),
    [
      more > 0 ? `${count(more)} more elements are active. The oldest are shown.` : '',
      hasTimers ? 'A cluster does not report when timers are due.' : '',
    ]
      .join(' ')
      .trim(),
  );
}
