// Job types and their workers, and the controls that pause and throttle them.

import { $, buttons, code, free, num, rows, state, text, tone } from './dom.js';
import { NONE, count, span } from './format.js';
import { change, refreshNow, show } from './gateway.js';

const ROWS_MAX = 200;
const VALUES_MAX = 3;

let latest = null;

const keyOf = (type) => JSON.stringify([type.physical_tenant, type.job_type]);
const nameOf = (type) => type.job_type + (type.physical_tenant === 'default' ? '' : ` (${type.physical_tenant})`);
const ago = (ms) => (typeof ms === 'number' ? `${span(ms)} ago` : NONE);
const alarming = (value) => (value > 0 ? { text: count(value), tone: 'warn', class: 'num' } : num('0'));
const effect = (rule) => (rule.kind === 'pause' ? 'paused' : `limited to ${rule.jobs_per_second}/s`);

async function send(method, jobType, action, options, done) {
  const status = $('rule-state');
  try {
    const { gateways } = await change(method, `/job-types/${encodeURIComponent(jobType)}/${action}`, options);
    const failed = gateways.filter((one) => !one.applied);
    if (failed.length === 0) tone(status, 'good', `${jobType} ${done}.`);
    else
      tone(
        status,
        'warn',
        `${jobType} ${done}, but not confirmed by ${failed.map((one) => one.member_id).join(', ')}: ${failed[0].error}.`,
      );
  } catch (error) {
    tone(status, 'bad', `${jobType}: ${error.message}`);
  }
  status.focus(); // The button may disappear with its row.
  refreshNow();
}

function pause(type) {
  if (!confirm(`Pause ${nameOf(type)} for all workers? Its jobs wait at the brokers until you resume it.`)) return;
  send('POST', type.job_type, 'pause', { physical_tenant: type.physical_tenant }, 'is paused');
}

function remove({ kind, job_type: jobType, tenant, physical_tenant }) {
  if (kind === 'pause') send('POST', jobType, 'resume', { tenant, physical_tenant }, 'is resumed');
  else send('DELETE', jobType, 'limit', { tenant, physical_tenant }, 'has no limit now');
}

function typeState({ rules, without_worker: unserved, workers }) {
  const words = rules.map((rule) => effect(rule) + (rule.tenant ? ` for ${rule.tenant}` : ''));
  if (unserved) words.push('no worker');
  if (words.length > 0) return state(unserved ? 'bad' : 'warn', words.join(', '));
  return workers.some((one) => one.connected) ? state('good', 'served') : state('idle', 'no open poll or stream');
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
  const connected = type.workers.filter((one) => one.connected).length;
  return {
    key: keyOf(type),
    cells: [
      free(nameOf(type)),
      typeState(type),
      num(`${connected} of ${type.workers.length}`),
      num(ago(type.announced_ms_ago)),
      ...counts(type),
      buttons(paused ? ['Resume', () => remove(paused)] : ['Pause', () => pause(type)]),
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
      code(distinct('address')),
      distinct('caller'),
      free(distinct('library')),
      code(distinct('gateway')),
    ],
  };
}

function ruleRow(rule) {
  const fixed = rule.source === 'configuration';
  return {
    key: JSON.stringify([keyOf(rule), rule.tenant, rule.kind]),
    cells: [
      free(nameOf(rule)),
      rule.tenant ?? 'all',
      effect(rule),
      rule.expires_at ? { text: `in ${span(rule.expires_in_ms)}`, title: rule.expires_at } : 'never',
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
  const urgency = (type) => Number(type.without_worker) * 2 + Number(type.rules.length > 0);
  const types = latest.job_types
    .filter((type) => matches(type.job_type) || type.workers.some((one) => matches(one.name)))
    .sort((a, b) => urgency(b) - urgency(a));
  const workers = types.flatMap((type) => type.workers.map((worker) => [type, worker]));
  const { gateways, truncated } = latest;
  const missing = gateways.filter((one) => !one.responded).map((one) => one.member_id);
  text(
    $('workers-note'),
    [
      gateways.length > 1 ? `From ${gateways.length - missing.length} of ${gateways.length} gateways.` : '',
      missing.length > 0 ? `No response from ${missing.join(', ')}.` : '',
      Math.max(types.length, workers.length) > ROWS_MAX ? `The first ${ROWS_MAX} rows are shown; use the filter.` : '',
      truncated ? 'There are more names than a gateway lists.' : '',
    ]
      .join(' ')
      .trim(),
  );
  rows($('type-rows'), types.slice(0, ROWS_MAX).map(typeRow), 'no job type is known');
  rows(
    $('worker-rows'),
    workers.slice(0, ROWS_MAX).map((pair) => workerRow(...pair)),
    'no worker has asked for jobs',
  );
  rows($('rule-rows'), latest.job_types.flatMap((type) => type.rules).map(ruleRow), 'no job type is paused or limited');
}

$('rule-kind').addEventListener('change', () => {
  $('rule-rate').disabled = $('rule-kind').value === 'pause';
});
$('rule-form').addEventListener('submit', (event) => {
  event.preventDefault();
  const value = (id) => $(id).value.trim() || null;
  const options = { tenant: value('rule-tenant'), duration: value('rule-duration'), reason: value('rule-reason') };
  const jobType = $('rule-type').value.trim();
  if (value('rule-kind') === 'pause') send('POST', jobType, 'pause', options, 'is paused');
  else send('PUT', jobType, 'limit', { ...options, jobs_per_second: Number(value('rule-rate')) }, 'is limited');
});
$('workers-filter').addEventListener('input', draw);
show(['/workers'], 1, (workers) => {
  latest = workers;
  draw();
});
