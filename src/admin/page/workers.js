// Job types and their workers, and the controls that pause, throttle and protect them.

import { $, buttons, free, num, rows, state, text, tone } from './dom.js';
import { NONE, count, span } from './format.js';
import { change, queries, refreshNow, show } from './gateway.js';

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

const UNPROTECTED = 'is not protected. Waiting jobs that fail again may now become incidents';
const WITHOUT_GRACE = "is protected. Without a grace period, jobs still become incidents if only some of a task's fail";

let latest = null;

const keyOf = (type) => JSON.stringify([type.physical_tenant, type.job_type]);
const nameOf = (type) => type.job_type + (type.physical_tenant === 'default' ? '' : ` (${type.physical_tenant})`);
const ago = (ms) => (typeof ms === 'number' ? `${span(ms)} ago` : NONE);
const alarming = (value) => (value > 0 ? { text: count(value), tone: 'warn', class: 'num' } : num('0'));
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
    breaker: `protected (${rule.grace_ms ? `grace=${exact(rule.grace_ms)} ` : ''}after=${rule.after} rate=${rule.rate})`,
  })[rule.kind] ?? rule.kind;
/** Whether a rule makes jobs wait. A closed circuit breaker does not. */
const restricts = (rule) => rule.kind !== 'breaker';

/** Shows the outcome of a change to the fleet. */
async function report(subject, done, response) {
  const status = $('rule-state');
  try {
    const { gateways, warning } = await response;
    const failed = gateways.filter((one) => !one.applied);
    const names = failed.map((one) => one.member_id).join(', ');
    const caveat = failed.length > 0 ? `not confirmed by ${names}: ${failed[0].error}` : warning;
    if (caveat) tone(status, 'warn', `${subject} ${done}, but ${caveat}`);
    else tone(status, 'good', `${subject} ${done}.`);
  } catch (error) {
    tone(status, 'bad', `${subject}: ${error.message}`);
  }
  status.focus(); // The button may disappear with its row.
  refreshNow();
}

function send(method, jobType, action, options, done) {
  report(jobType, done, change(method, `/job-types/${encodeURIComponent(jobType)}/${action}`, options));
}

function pause(type) {
  if (!confirm(`Pause ${nameOf(type)} for all workers? Its jobs wait at the brokers until you resume it.`)) return;
  send('POST', type.job_type, 'pause', { physical_tenant: type.physical_tenant }, 'is paused');
}

function remove({ kind, job_type: jobType, tenant, physical_tenant }) {
  if (kind === 'pause') send('POST', jobType, 'resume', { tenant, physical_tenant }, 'is resumed');
  else if (kind === 'breaker') send('POST', jobType, 'unprotect', { tenant, physical_tenant }, UNPROTECTED);
  else {
    const only = kind === 'limit' ? 'jobs_per_second' : 'concurrent';
    send('DELETE', jobType, 'limit', { tenant, physical_tenant, only }, 'no longer has this limit');
  }
}

function disconnect(type, { name }) {
  if (!confirm(`Close the connections of ${name}? It keeps the jobs that it has, and may reconnect.`)) return;
  const path = `/workers/${encodeURIComponent(name)}?job_type=${encodeURIComponent(type.job_type)}`;
  report(name, 'is disconnected', change('DELETE', path));
}

function typeState({ rules, state: name, breaker_open_ms: open }) {
  const words = rules.map((rule) => effect(rule) + (rule.tenant ? ` for ${rule.tenant}` : ''));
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
      buttons(paused ? ['Resume', () => remove(paused)] : ['Pause', () => pause(type)]),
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
      worker.connected && worker.name ? buttons(['Disconnect', () => disconnect(type, worker)]) : NONE,
    ],
  };
}

function ruleRow(rule) {
  const fixed = rule.source === 'configuration';
  const inMemory = !fixed && !rule.stored;
  const ends = [rule.expires_at && `in ${span(rule.expires_in_ms)}`, inMemory && 'when all gateways stop'];
  return {
    key: JSON.stringify([keyOf(rule), rule.tenant, rule.kind]),
    cells: [
      free(nameOf(rule)),
      rule.tenant ?? 'all',
      effect(rule),
      { text: ends.filter(Boolean).join(', or ') || 'never', title: rule.expires_at, class: 'wrap' },
      fixed ? `configuration of ${rule.gateway}` : rule.set_by,
      free(rule.reason),
      fixed ? NONE : buttons([rule.kind === 'pause' ? 'Resume' : 'Remove', () => remove(rule)]),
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
  const missing = gateways.filter((one) => !one.responded).map((one) => one.member_id);
  text(
    $('workers-note'),
    [
      gateways.length > 1 ? `From ${gateways.length - missing.length} of ${gateways.length} gateways.` : '',
      missing.length > 0 ? `No response from ${missing.join(', ')}.` : '',
      isCut ? `The first ${ROWS_MAX} rows are shown; use the filter.` : '',
      truncated ? 'There are more names than a gateway lists.' : '',
      uncounted ? `Open jobs are not counted: ${uncounted}.` : '',
    ]
      .join(' ')
      .trim(),
  );
  rows($('type-rows'), types.slice(0, ROWS_MAX).map(typeRow), 'no job type is known');
  const retrying = types.flatMap((type) => type.retrying.map((task) => retryingRow(type, task)));
  $('retrying').hidden = retrying.length === 0;
  rows($('retrying-rows'), retrying.slice(0, ROWS_MAX), 'no job is being retried');
  rows(
    $('worker-rows'),
    workers.map((pair) => workerRow(...pair)),
    'no worker has asked for jobs',
  );
  rows($('rule-rows'), latest.job_types.flatMap((type) => type.rules).map(ruleRow), 'no job type has a rule');
}

$('rule-kind').addEventListener('change', () => {
  $('rule-rate').disabled = $('rule-kind').value !== 'limit';
  $('rule-concurrent').disabled = $('rule-kind').value !== 'concurrency';
  $('rule-grace').disabled = $('rule-kind').value !== 'breaker';
});
$('rule-form').addEventListener('submit', (event) => {
  event.preventDefault();
  const value = (id) => $(id).value.trim() || null;
  const options = { tenant: value('rule-tenant'), duration: value('rule-duration'), reason: value('rule-reason') };
  const jobType = $('rule-type').value.trim();
  const limit = {
    limit: { jobs_per_second: Number(value('rule-rate').replace(',', '.')) },
    concurrency: { concurrent: Number(value('rule-concurrent')) },
  }[value('rule-kind')];
  if (limit) send('PUT', jobType, 'limit', { ...options, ...limit }, 'is limited');
  else if (value('rule-kind') === 'breaker') {
    const grace = value('rule-grace');
    send('POST', jobType, 'protect', { ...options, grace }, grace ? 'is protected' : WITHOUT_GRACE);
  } else send('POST', jobType, 'pause', options, 'is paused');
});
$('workers-filter').addEventListener('input', draw);
queries.set('/workers', () => `?limit=${ROWS_MAX}&prefer=${encodeURIComponent($('workers-filter').value.trim())}`);
show(['/workers'], 1, (workers) => {
  latest = workers;
  draw();
});
