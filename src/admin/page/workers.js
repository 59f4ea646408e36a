// Job types and their workers, and the controls that pause, throttle and protect them.

import { $, alarming, buttons, free, num, rows, state, text } from './dom.js';
import { NONE, count, plural, span, sum } from './format.js';
import { change, queries, show } from './gateway.js';
import { readNumber, readWholeNumber } from './input.js';
import { removeOutdated, rowButton, submit } from './notices.js';
import { onAddress } from './router.js';
import { steadyRows } from './steady.js';

/** @import { Outcome } from './action.js' */

const ROWS_MAX = 200;
const VALUES_MAX = 3;
const UNITS = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 };

/** The tone of each state of a job type. */
const TONES = {
  failing: 'bad',
  held: 'bad',
  no_worker: 'bad',
  stalled: 'bad',
  paused: 'warn',
  waiting: 'warn',
  busy: 'good',
  running: 'good',
  ok: 'good',
  unknown: 'idle',
};

const WITHOUT_GRACE = "Without a grace period, jobs still become incidents if only some of a task's fail.";
/** For each kind of rule: its name, and the requests that set and remove it. */
const KINDS = {
  pause: { noun: 'pause', set: ['POST', 'pause'], remove: ['POST', 'resume'], removed: 'is resumed' },
  limit: {
    noun: 'limit of the rate',
    set: ['PUT', 'limit'],
    remove: ['DELETE', 'limit', { only: 'jobs_per_second' }],
    removed: 'no longer has this limit',
  },
  concurrency: {
    noun: 'limit of jobs in progress',
    set: ['PUT', 'limit'],
    remove: ['DELETE', 'limit', { only: 'concurrent' }],
    removed: 'no longer has this limit',
  },
  timeouts: {
    noun: 'limit of timeouts',
    set: ['PUT', 'limit'],
    remove: ['DELETE', 'limit', { only: 'timeouts' }],
    removed: 'no longer has this limit',
  },
  breaker: {
    noun: 'circuit breaker',
    set: ['POST', 'protect'],
    remove: ['POST', 'unprotect'],
    removed: 'is not protected',
    consequence: 'Waiting jobs that fail again may then become incidents.',
  },
};

let latest = null;

const keyOf = (type) => JSON.stringify([type.physical_tenant, type.job_type]);
const nameOf = (type) => type.job_type + (type.physical_tenant === 'default' ? '' : ` (${type.physical_tenant})`);
const ago = (ms) => (typeof ms === 'number' ? `${span(ms)} ago` : NONE);
/** A duration as the configuration has it: in the largest unit that needs no rounding. */
function exact(ms) {
  const [unit, size] = Object.entries(UNITS).find(([, size]) => ms % size === 0);
  return `${ms / size}${unit}`;
}
const effect = (rule) =>
  ({
    pause: 'paused',
    limit: `limited to ${rule.jobs_per_second}/s`,
    concurrency: `limited to ${rule.concurrent} at once`,
    timeouts: `limited to ${rule.timeouts} ${rule.timeouts === 1 ? 'timeout' : 'timeouts'}`,
    breaker: `protected (${rule.grace_ms ? `grace=${exact(rule.grace_ms)} ` : ''}after=${rule.after} rate=${rule.rate})`,
  })[rule.kind] ?? rule.kind;
/** Whether a rule makes jobs wait. A closed circuit breaker and a limit of timeouts do not. */
const restricts = (rule) => !['breaker', 'timeouts'].includes(rule.kind);

/** When a rule ends; empty if it lasts until it is removed. */
function endOf(rule) {
  const inMemory = rule.source !== 'configuration' && !rule.stored;
  const ends = [rule.expires_at && `in ${span(rule.expires_in_ms)}`, inMemory && 'when all gateways stop'];
  return ends.filter(Boolean).join(', or ');
}

const ruleKey = (rule) => JSON.stringify([keyOf(rule), rule.tenant, rule.kind]);
const forTenant = ({ tenant }) => (tenant ? ` for the tenant ${tenant}` : '');
const allRules = () => latest.job_types.flatMap((type) => type.rules);
const exists = (rule) => allRules().some((one) => ruleKey(one) === ruleKey(rule));

/** @returns {Outcome} A success only if every gateway has confirmed the change, and none has a doubt. */
function outcome(done, { gateways, warning }) {
  const failed = gateways.filter((one) => !one.applied);
  const names = failed.map((one) => one.member_id).join(', ');
  const caveats = [failed.length > 0 && `not confirmed by ${names}: ${failed[0].error}`, warning].filter(Boolean);
  if (caveats.length === 0) return { tone: 'good', message: `${done}.` };
  return { tone: 'warn', message: `${done}, but ${caveats.join(', and ').replace(/[^?]$/, '$&.')}` };
}

function send({ job_type: jobType, tenant, physical_tenant }, [method, action, fixed], options) {
  const path = `/job-types/${encodeURIComponent(jobType)}/${action}`;
  return change(method, path, { tenant, physical_tenant, ...fixed, ...options });
}

/** @returns {Promise<Outcome>} It has the values that apply, which need not be those that the operator meant. */
async function setRule(rule, options) {
  const response = await send(rule, KINDS[rule.kind].set, options);
  const applied = response.rules.find((one) => ruleKey(one) === ruleKey(rule));
  if (!applied) return { tone: 'warn', message: `The ${KINDS[rule.kind].noun} of ${nameOf(rule)} has already ended.` };
  const result = outcome(`${nameOf(rule)} is ${effect(applied)}${forTenant(rule)}`, response);
  result.message += endOf(applied) ? ` The rule ends ${endOf(applied)}.` : ' The rule has no end.';
  if (rule.kind === 'breaker' && !applied.grace_ms) result.message += ` ${WITHOUT_GRACE}`;
  return { ...result, holds: () => exists(rule) };
}

function pauseButton(type) {
  return rowButton('Pause', {
    confirmation: `Pause ${nameOf(type)} for all workers? Its jobs wait at the brokers until you resume it.`,
    subject: `Setting the pause of ${nameOf(type)}`,
    perform: () => setRule({ ...type, tenant: null, kind: 'pause' }),
  });
}

function removeButton(rule) {
  const { noun, remove, removed, consequence = '' } = KINDS[rule.kind];
  const what = `the ${noun} of ${nameOf(rule)}${forTenant(rule)}`;
  return rowButton(rule.kind === 'pause' ? 'Resume' : 'Remove', {
    confirmation: `End ${what}? ${consequence}`.trim(),
    subject: `Ending ${what}`,
    perform: async () => ({
      ...outcome(`${nameOf(rule)} ${removed}${forTenant(rule)}`, await send(rule, remove)),
      holds: () => !exists(rule),
    }),
  });
}

function disconnectButton(type, { name }) {
  const path = `/workers/${encodeURIComponent(name)}?job_type=${encodeURIComponent(type.job_type)}`;
  return rowButton('Disconnect', {
    confirmation: `Close the connections of ${name} for ${type.job_type}? It keeps the jobs that it has, and may reconnect.`,
    subject: `Disconnecting ${name}`,
    perform: async () => {
      const response = await change('DELETE', path);
      const calls = plural(response.open_calls, 'open poll or stream', 'open polls or streams');
      if (response.open_calls > 0) return outcome(`${name} was disconnected, with ${calls}`, response);
      return { ...outcome(`${name} had no open poll or stream`, response), tone: 'warn' };
    },
  });
}

function typeState({ rules, state: name, breaker_open_ms: open }) {
  const words = rules.map((rule) => effect(rule) + forTenant(rule));
  if (name === 'held') words.push(`held for ${span(Math.max(...Object.values(open)))}`);
  else if (name !== 'paused') words.push(name.replace('_', ' '));
  return state(rules.some(restricts) && TONES[name] !== 'bad' ? 'warn' : TONES[name], words.join(', '));
}

function openJobs({ open, capped, stale, error }) {
  if (open === null) return { text: 'unknown', title: error, class: 'num' };
  const jobs = count(open) + (capped ? '+' : '');
  return stale ? { text: `${jobs} (stale)`, title: error, tone: 'warn', class: 'num' } : num(jobs);
}

const counts = ({ jobs }) => [
  num(count(jobs.in_progress)),
  num(count(jobs.activated)),
  num(count(jobs.completed)),
  alarming(jobs.failed),
  alarming(jobs.timed_out),
];

function typeRow(type) {
  const paused = type.rules.find((rule) => rule.kind === 'pause' && !rule.tenant);
  const connected = type.workers.filter((one) => one.connected).length + type.unlisted.connected;
  return {
    key: keyOf(type),
    cells: [
      free(nameOf(type)),
      { ...typeState(type), class: 'wrap' },
      num(`${connected} of ${type.workers.length + type.unlisted.workers}`),
      num(ago(type.announced_ms_ago)),
      openJobs(type.backlog),
      num(type.backlog.oldest_age_ms === null ? NONE : span(type.backlog.oldest_age_ms)),
      ...counts(type),
      paused?.source === 'configuration' ? NONE : buttons(paused ? removeButton(paused) : pauseButton(type)),
    ],
  };
}

/**
 * @param {{ job_type: string, physical_tenant: string }} type
 * @param {{ tenant: string, process_id: string, element_id: string, jobs: number, longest_ms: number,
 *   job_error: string }} task
 */
function retryingRow(type, task) {
  const place = [task.process_id, task.element_id, task.tenant];
  return {
    key: JSON.stringify([keyOf(type), ...place]),
    cells: [
      free(nameOf(type)),
      alarming(task.jobs),
      num(span(task.longest_ms)),
      ...place.map(free),
      free(task.job_error),
    ],
  };
}

function workerRow(type, worker) {
  const distinct = (field) => {
    const values = [...new Set(worker.clients.map((client) => client[field]).filter(Boolean))];
    const more = values.length > VALUES_MAX ? ` and ${values.length - VALUES_MAX} more` : '';
    return values.slice(0, VALUES_MAX).join(', ') + more || NONE;
  };
  return {
    key: keyOf(type) + worker.name,
    cells: [
      free(worker.name || '(no name)'),
      free(nameOf(type)),
      worker.connected ? state('good', 'connected') : state('idle', ago(worker.last_seen_ms_ago)),
      distinct('mode'),
      ...counts(worker),
      { text: distinct('address'), class: 'code wrap' },
      free(distinct('caller')),
      free(distinct('library')),
      { text: distinct('gateway'), class: 'code wrap' },
      worker.connected && worker.name ? buttons(disconnectButton(type, worker)) : NONE,
    ],
  };
}

function ruleRow(rule) {
  const fixed = rule.source === 'configuration';
  return {
    key: ruleKey(rule),
    cells: [
      free(nameOf(rule)),
      rule.tenant ? `only ${rule.tenant}` : state('idle', 'every tenant'),
      effect(rule),
      { text: endOf(rule) || 'never', title: rule.expires_at, class: 'wrap' },
      fixed ? `configuration of ${rule.gateway}` : rule.set_by,
      free(rule.reason),
      fixed ? NONE : buttons(removeButton(rule)),
    ],
  };
}

function draw() {
  if (!latest) return;
  const wanted = $('workers-filter').value.trim().toLowerCase();
  const matches = (name) => name.toLowerCase().includes(wanted);
  const urgency = (type) => Number(TONES[type.state] === 'bad') * 2 + Number(type.rules.some(restricts));
  const types = latest.job_types
    .map((type, index) => ({ ...type, unlisted: latest.unlisted[index] }))
    .filter((type) => matches(type.job_type) || type.workers.some((one) => matches(one.name)))
    .sort((a, b) => urgency(b) - urgency(a));
  const workers = types.flatMap((type) => type.workers.map((worker) => [type, worker]));
  const { gateways, truncated } = latest;
  const isCut = types.length > ROWS_MAX || types.some((type) => type.unlisted.workers > 0);
  const uncounted = types.find((type) => type.backlog.error)?.backlog.error;
  const uncertain = sum(types, (type) => type.jobs.uncertain);
  const missing = gateways.filter((one) => !one.responded).map((one) => one.member_id);
  text(
    $('workers-note'),
    [
      gateways.length > 1 ? `From ${gateways.length - missing.length} of ${gateways.length} gateways.` : '',
      missing.length > 0 ? `No response from ${missing.join(', ')}.` : '',
      isCut ? `The first ${ROWS_MAX} rows are shown; use the filter.` : '',
      truncated ? 'There are more names than a gateway lists.' : '',
      uncertain > 0 ? `At least ${plural(uncertain, 'result')} may be from a worker that had timed out.` : '',
      uncounted ? `Open jobs are not counted: ${uncounted}.` : '',
    ]
      .join(' ')
      .trim(),
  );
  steadyRows($('type-rows'), types.slice(0, ROWS_MAX).map(typeRow), 'no job type is known');
  const retrying = types.flatMap((type) => type.retrying.map((task) => retryingRow(type, task)));
  $('retrying').hidden = retrying.length === 0;
  rows($('retrying-rows'), retrying.slice(0, ROWS_MAX), 'no job is being retried');
  steadyRows(
    $('worker-rows'),
    workers.map((pair) => workerRow(...pair)),
    'no worker has asked for jobs',
  );
  steadyRows($('rule-rows'), allRules().map(ruleRow), 'no job type has a rule');
}

/** The rule that the form has set last, until another kind is chosen. */
let lastSet = null;

/** Another kind of rule must not inherit the duration and the reason of that one. */
function clearInherited() {
  if (!lastSet || lastSet.kind === $('rule-kind').value) return;
  for (const name of ['duration', 'reason']) {
    if ($(`rule-${name}`).value.trim() === lastSet[name]) $(`rule-${name}`).value = '';
  }
  lastSet = null;
}

$('rule-kind').addEventListener('change', () => {
  clearInherited();
  $('rule-rate').disabled = $('rule-kind').value !== 'limit';
  $('rule-concurrent').disabled = $('rule-kind').value !== 'concurrency';
  $('rule-timeouts').disabled = $('rule-kind').value !== 'timeouts';
  $('rule-grace').disabled = $('rule-kind').value !== 'breaker';
});
$('rule-form').addEventListener('submit', (event) => {
  event.preventDefault();
  const value = (id) => ($(id).disabled ? null : $(id).value.trim() || null);
  const rule = {
    job_type: $('rule-type').value.trim(),
    physical_tenant: 'default',
    tenant: value('rule-tenant'),
    kind: value('rule-kind'),
  };
  const options = { grace: value('rule-grace'), duration: value('rule-duration'), reason: value('rule-reason') };
  const [rate, concurrent, timeouts] = ['rule-rate', 'rule-concurrent', 'rule-timeouts'].map(value);
  const subject = `Setting the ${KINDS[rule.kind].noun} of ${nameOf(rule)}`;
  const perform = async () => {
    const result = await setRule(rule, {
      ...options,
      jobs_per_second: readNumber(rate),
      concurrent: readWholeNumber(concurrent),
      timeouts: readWholeNumber(timeouts),
    });
    lastSet = { kind: rule.kind, ...options };
    clearInherited();
    return result;
  };
  submit($('rule-apply'), [rule, options, rate, concurrent, timeouts], subject, perform);
});
onAddress(draw);
queries.set('/workers', () => `?limit=${ROWS_MAX}&prefer=${encodeURIComponent($('workers-filter').value.trim())}`);
show(['/workers'], 1, (workers) => {
  latest = workers;
  removeOutdated();
  draw();
});
