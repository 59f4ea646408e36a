// The table of what the selected node and those inside it wait for, with the actions that end each wait.

import { $, buttons, make, rows, text } from '../dom.js';
import { send } from '../client/api.js';
import { advanceClock, broadcast, fail, setVariables } from '../actions/changes.js';
import { publish } from '../actions/publish.js';
import { callTools, canRespond, complete, jobIn, respond } from '../actions/stand-in.js';
import { count } from '../format.js';
import { statusOf } from '../client/job-types.js';
import { isProcess, itemOf, lineage, pathOf } from './nodes.js';
import { buttonAction, done, rowAction } from '../ui/act.js';
import { go } from '../ui/address.js';
import { copiesFor, copiesLine, resolveOne, verbOf } from '../actions/resolution.js';
import { due, when } from '../ui/times.js';

const ROWS_MAX = 50;

function openTask({ userTaskKey, jobKey }) {
  const back = new URLSearchParams({ back: location.hash.slice(1) });
  go(`#tasks/${userTaskKey ?? `job-${jobKey}`}?${back}`);
}

/** The click handler for a command that needs no input. */
const command = (path, sentence) =>
  rowAction(async () => {
    await send('POST', path);
    return done(sentence);
  });

/** Says which corrections do not reach the job of an incident; empty for other waits. */
async function hintFor({ wait, node }, signal) {
  if (wait.kind !== 'INCIDENT' || !wait.jobKey) return '';
  const { process, elementId } = node;
  const copies = await copiesFor({ ...process, elementId, jobKey: wait.jobKey }, signal);
  const called = process.parent ? 'A called instance has its own copy of its caller’s variables.' : '';
  return `${copiesLine(copies)} ${called}`.trim();
}

const jobActions = (wait, node) => [
  jobIn(wait, node)?.kind === 'AD_HOC_SUB_PROCESS' && ['Call tools…', buttonAction(() => callTools(wait, node))],
  canRespond(wait, node) && ['Respond…', buttonAction(() => respond(wait, node))],
  ['Complete…', buttonAction(() => complete(wait, node))],
  ['Fail…', buttonAction(() => fail(wait, node))],
];

/** The buttons for each kind of wait. */
const ACTIONS = {
  INCIDENT: (wait, node, hint) => [
    [verbOf(wait), rowAction(() => resolveOne(wait, hint))],
    ['Set its variables…', buttonAction(() => setVariables(node))],
  ],
  // During a backoff or a suspension, the broker refuses a job's result.
  JOB: (wait, node) => (wait.retryAt || node.process.state === 'SUSPENDED' ? [] : jobActions(wait, node)),
  USER_TASK: (wait, node) => [
    (wait.userTaskKey || wait.jobKey) && ['Open', () => openTask(wait)],
    ...(wait.jobKey ? jobActions(wait, node) : []),
  ],
  MESSAGE: (wait, node) => [['Publish…', buttonAction(() => publish(wait, node))]],
  TIMER: ({ timerKey }, node) => [
    ...(timerKey ? [['Fire now', command(`timers/${timerKey}/trigger`, 'The timer has fired.')]] : []),
    ['Advance clock…', buttonAction(() => advanceClock(node))],
  ],
  SIGNAL: (wait, node) => [['Broadcast…', buttonAction(() => broadcast(node, wait.signalName))]],
  SUSPENDED: (_, node) => [['Resume', command(`process-instances/${node.key}/resumption`, 'The instance is resumed.')]],
};

function schedule({ dueDate, repetitions, lockedUntil, retryAt }, isClockStopped) {
  /** @param {string} moment */
  const at = (moment) => (isClockStopped ? `${when(moment).text} (the clock is stopped)` : due(moment));
  if (lockedUntil) return make('div', {}, `Locked until ${at(lockedUntil)}`);
  if (retryAt) return make('div', {}, `Next attempt not before ${at(retryAt)}`);
  if (!dueDate) return '';
  const again = repetitions < 0 ? 'without end' : `${count(repetitions)} more ${repetitions === 1 ? 'time' : 'times'}`;
  return `, due ${at(dueDate)}${repetitions ? `; it then repeats ${again}` : ''}`;
}

const jobOf = ({ wait, node }) => ({ type: wait.jobType, tenantId: node.tenantId });

function description({ wait, node, hint }, status, isClockStopped) {
  const incident = node.incidents.find((one) => one.incidentKey === wait.incidentKey);
  const item = lineage(node).map(itemOf).find(Boolean);
  const isRelevant = status && (wait.needsWorker || (wait.retryAt && ['paused', 'held'].includes(status.state)));
  return [
    wait.text,
    schedule(wait, isClockStopped),
    incident ? make('div', { class: 'bad pre' }, incident.errorMessage) : '',
    hint ? make('div', { class: 'muted' }, hint) : '',
    isRelevant ? make('div', { class: status.tone }, status.reason) : '',
    item ? make('div', { class: 'muted code' }, item) : '',
  ];
}

/** What blocks comes first, and the events that a whole process listens to come last. */
const rank = ({ wait, node }) => (['INCIDENT', 'SUSPENDED'].includes(wait.kind) ? 0 : 1 + Number(isProcess(node)));

function nothing({ state, endDate, type }) {
  if (endDate) return `Nothing: it ${state === 'COMPLETED' ? 'has completed' : 'was canceled'}.`;
  return `No wait is known.${type.endsWith('PROCESS') ? ' A token may be waiting at a joining gateway.' : ''}`;
}

/** `inside` are the nodes of the subtree of `node`. */
export async function drawWaits({ node: top, inside, explains, select, isClockStopped }, signal) {
  const all = inside
    .flatMap((node) => node.waits.map((wait, index) => ({ wait, node, index })))
    .sort((a, b) => rank(a) - rank(b));
  const shown = all.slice(0, ROWS_MAX);
  // One after the other, so that they share the request for a model.
  for (const one of shown) one.hint = await hintFor(one, signal);
  const status = await statusOf(shown.filter(({ wait }) => wait.needsWorker || wait.retryAt).map(jobOf), signal);
  $('waits').hidden = !top.key || Boolean(top.endDate && top.parent);
  rows(
    $('waits-rows'),
    shown.map((one) => {
      const { wait, node, index, hint } = one;
      return {
        // A button must not change its meaning while it has the focus.
        key: `${node.key} ${wait.kind} ${wait.incidentKey ?? wait.jobKey ?? wait.elementId ?? index}`,
        cells: [
          { ...buttons([pathOf(node, top), () => select(node)]), class: 'names' },
          { parts: description(one, status(jobOf(one)), isClockStopped), class: 'below' },
          buttons(...(ACTIONS[wait.kind]?.(wait, node, hint) ?? [])),
        ],
      };
    }),
    nothing(top),
  );
  const notes = [
    all.length > shown.length &&
      `${count(all.length - shown.length)} more waits are not shown; select them in the tree.`,
    !explains && all.some(({ wait }) => wait.kind === 'TIMER') && 'A cluster does not report when timers are due.',
    !explains && all.some(({ wait }) => wait.needsWorker) && 'A cluster does not report when a backoff ends.',
  ];
  text($('waits-more'), notes.filter(Boolean).join(' '));
}
