// The table of what an instance is waiting for.

import { $, buttons, num, rows, text } from './dom.js';
import { search } from './api.js';
import { complete, fail, move, advanceClock, publish } from './changes.js';
import { count } from './format.js';
import { since } from './times.js';

const LIMIT = 50;
/** States of jobs that are not done yet. */
export const OPEN = { $in: ['CREATED', 'TIMED_OUT', 'RETRIES_UPDATED', 'FAILED'] };
/** The job type of user tasks that are implemented by job workers. */
export const USER_TASK_TYPE = 'io.camunda.zeebe:userTask';

/** Whether a job is currently activated by a worker. */
export const isActivated = ({ deadline }) => Boolean(deadline) && new Date(deadline) > new Date();

/** Describes why a job is not done yet. */
function reason(job) {
  if (isActivated(job)) return `the worker “${job.worker}”, which has activated the job “${job.type}”`;
  const failed = job.errorMessage ? ` The last attempt failed: ${job.errorMessage}` : '';
  const taken = job.worker ? '' : ' No worker has activated it yet.';
  return `a worker for jobs of type “${job.type}”.${taken}${failed}`;
}

/** Describes what an element waits for if it has no job, message, task, child instance or timer. */
function byKind(model, { elementId, hasIncident, type }) {
  if (hasIncident) return 'its incident to be resolved';
  if (type === 'MULTI_INSTANCE_BODY') return 'its inner instances';
  if (type === 'AD_HOC_SUB_PROCESS_INNER_INSTANCE') return 'its child elements';
  const { event, kind, holds } = model.elements.get(elementId) ?? {};
  if (event) return `its ${event}`;
  if (kind === 'eventBasedGateway') return 'one of its events';
  return holds ? 'its child elements' : 'processing';
}

/** Finds what the active elements are waiting for, one row per item. */
async function found(instance, model, signal) {
  const own = { processInstanceKey: instance };
  const active = await search('element-instances', { filter: { ...own, state: 'ACTIVE' }, sort: [{ field: 'startDate' }], page: { limit: LIMIT } }, signal);
  const elements = active.items.filter((one) => one.type !== 'PROCESS');
  if (elements.length === 0) return { waits: [], active };
  const at = { ...own, elementInstanceKey: { $in: elements.map((one) => one.elementInstanceKey) } };
  const page = { limit: 4 * LIMIT };
  const [jobs, messages, tasks, called] = await Promise.all([
    search('jobs', { filter: { ...at, state: OPEN }, page }, signal),
    search('message-subscriptions', { filter: { ...at, messageSubscriptionState: 'CREATED' }, page }, signal),
    search('user-tasks', { filter: { ...own, state: 'CREATED' }, page }, signal),
    search('process-instances', { filter: { parentProcessInstanceKey: instance, state: 'ACTIVE' }, page }, signal),
  ]);
  const waits = elements.flatMap((element) => {
    const here = ({ items }) => items.filter((one) => one.elementInstanceKey === element.elementInstanceKey);
    const all = [
      ...here(jobs).filter((job) => job.retries > 0).map((job) => [job.jobKey, reason(job), [['Complete…', () => complete(job)], ['Fail…', () => fail(job)]]]),
      ...here(messages).map((one) => [one.messageSubscriptionKey, `the message “${one.messageName}” with the key “${one.correlationKey}”`, [['Publish…', () => publish(one)]]]),
      ...here(tasks).map((task) => [task.userTaskKey, task.assignee ? `${task.assignee}, the assignee of the task` : 'a user to claim the task', [['Open', () => { location.hash = `#tasks/${task.userTaskKey}`; }]]]),
      ...called.items.filter((one) => one.parentElementInstanceKey === element.elementInstanceKey).map((one) => (
        [one.processInstanceKey, `the instance of “${one.processDefinitionName || one.processDefinitionId}” that it called`, [['Open', () => { location.hash = `#instances/${one.processInstanceKey}`; }]]])),
    ];
    const timers = [...model.elements.values()].filter((one) => one.event === 'timer' && [one.id, one.host].includes(element.elementId));
    for (const one of timers) all.push([one.id, `the timer “${one.name || one.id}”`, [['Advance clock…', () => advanceClock(element)]]]);
    if (all.length === 0) all.push(['', byKind(model, element), []]);
    return all.map(([key, why, actions]) => ({ element, key, why, actions }));
  });
  return { waits, active };
}

export async function drawWaits(instance, model, signal) {
  const { waits, active } = await found(instance, model, signal);
  rows($('waits-rows'), waits.map(({ element, key, why, actions }) => ({
    key: `${element.elementInstanceKey} ${key}`,
    cells: [
      element.elementName || element.elementId, num(since(element.startDate)), { text: why, class: 'wrap' },
      buttons(...actions, ['Move…', () => move(element, model)]),
    ],
  })), 'Nothing: the instance has ended.');
  const more = active.page.totalItems - active.items.length;
  text($('waits-more'), more > 0 ? `${count(more)} more elements are active. The oldest are shown.` : '');
}
