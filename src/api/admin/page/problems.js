// The problems at the top of the page, each with its cause and the next step.

import { $, make, text, tone } from './dom.js';
import { count, span } from './format.js';
import { show } from './gateway.js';

const RECENT = 60000;
const NAMES_MAX = 5;

const bad = (title, cause, next, section) => ({ severity: 'bad', title, cause, next, section });
const warn = (...words) => ({ ...bad(...words), severity: 'warn' });

function list(names) {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return names.slice(0, NAMES_MAX).join(', ') + more;
}

const numbered = (partitions) =>
  `${partitions.length > 1 ? 'partitions' : 'partition'} ${list(partitions.map((one) => one.id))}`;

const SILENCES = {
  unreachable: 'The gateway cannot connect to it',
  silent: 'It has sent nothing for a second although commands wait',
  stuck: 'It has not answered a command for 5 s',
  timing_out: 'Several commands in a row timed out',
  suspected: 'It does not answer membership probes',
};

/** Whether a partition has a leader that responds, as far as the gateway knows. */
export const responds = (partition) => partition.leader !== null && !(partition.health in SILENCES);

function* cluster(view, partitions) {
  if (view.brokers.length === 0) {
    yield bad(
      'No broker is known',
      'No contact point responds, or all brokers have left the cluster. Every command fails.',
      'Check that the brokers run, and that cluster.initial_contact_points and cluster.name match them.',
      'cluster',
    );
    return;
  }
  const silent = Map.groupBy(
    partitions.filter((one) => one.leader !== null && !responds(one)),
    (one) => one.leader,
  );
  for (const [broker, led] of silent) {
    const address = view.brokers.find((one) => one.id === broker)?.command_address ?? 'its address';
    yield bad(
      `Broker ${broker} does not respond`,
      `${SILENCES[led[0].health]}. It leads ${numbered(led)}, where commands fail or wait.`,
      `Check the broker's process, its disk and the network to ${address}. If it is frozen, restart it.`,
      'partitions',
    );
  }
  const leaderless = partitions.filter((one) => one.leader === null);
  if (leaderless.length > 0) {
    yield bad(
      `No leader for ${numbered(leaderless)}`,
      'The leader has failed and no other replica has taken over yet. Commands for these partitions fail.',
      'An election takes a few seconds. If this lasts longer, restore a majority of the replicas.',
      'cluster',
    );
  }
  const suspects = view.members.filter((one) => one.is_broker && one.state !== 'Alive' && !silent.has(Number(one.id)));
  if (suspects.length > 0) {
    yield bad(
      `Broker ${list(suspects.map((one) => one.id))} is suspected to have failed`,
      'It does not answer membership probes.',
      `Check its process and the network to ${suspects[0].address}.`,
      'cluster',
    );
  }
  if (view.brokers.length < view.cluster_size) {
    yield warn(
      `Only ${view.brokers.length} of ${view.cluster_size} brokers are up`,
      'Their partitions have fewer replicas, or none.',
      'Find out why the missing brokers have stopped or cannot join.',
      'cluster',
    );
  }
  for (const broker of view.brokers) {
    const unhealthy = broker.replicas
      .filter((one) => ['Unhealthy', 'Dead'].includes(one.health))
      .map((one) => ({ id: one.partition }));
    if (unhealthy.length === 0) continue;
    yield warn(
      `Broker ${broker.id} reports ${numbered(unhealthy)} as unhealthy`,
      'Its processing, its exporters or its disk may be stuck.',
      "Read the broker's log and its /actuator/partitions.",
      'cluster',
    );
  }
}

function* traffic(gateway, history) {
  const recent = history.points.filter((point) => history.now - point.time <= RECENT);
  const total = (field) =>
    Math.round((recent.reduce((sum, point) => sum + point[field], 0) * history.interval_ms) / 1000);
  const [errors, requests] = [total('errors_per_second'), total('requests_per_second')];
  if (errors > 0) {
    yield (errors * 20 >= requests ? bad : warn)(
      `${count(errors)} of ${count(requests)} requests failed in the last minute`,
      'They timed out, were refused under load, or found no broker.',
      'Watch the live requests with the result "error" to see which ones.',
      'requests',
    );
  }
  const isRefusing = total('refused_per_second') > 0;
  for (const { key, used, limit, refused } of gateway.limits) {
    if (used < limit * 0.8 && !(isRefusing && refused > 0)) continue;
    yield warn(
      `The gateway is at or near ${key}`,
      `${count(used)} of ${count(limit)} are in use, and ${count(refused)} requests were refused since the start.`,
      'Look for a busy client under Sessions. Add a gateway, or raise the limit.',
      'sessions',
    );
  }
}

function* itself(drain, actors, config) {
  if (['announcing', 'draining'].includes(drain?.state)) {
    yield warn('This gateway is shutting down', `Cause: ${drain.cause}.`, 'Use another gateway of the fleet.', 'fleet');
  }
  const stuck = actors.filter((one) => one.stalled || one.state === 'failed');
  if (stuck.length > 0) {
    yield bad(
      'A part of the gateway is stuck',
      `${list(stuck.map((one) => one.name))} has work but does not run.`,
      'Check whether the machine is out of CPU. If it is not, save the log and restart the gateway.',
      'actors',
    );
  }
  const panicked = actors.find((one) => one.restarts.panic > 0 && one.age_ms < 10 * RECENT);
  if (panicked) {
    yield warn(
      `${panicked.name} failed and was restarted`,
      `${span(panicked.age_ms)} ago: ${panicked.last_panic}`,
      'This is a bug in beegate. Report it with the log.',
      'actors',
    );
  }
  if (config?.last_reload?.result === 'refused') {
    yield warn(
      'The changed configuration was not applied',
      config.last_reload.errors.join('; '),
      'Correct the file. The previous configuration stays in effect.',
      'config',
    );
  }
}

function* embedded(broker) {
  if (!broker) return;
  const refusing = broker.partitions.find((one) => one.stats?.refusal);
  if (refusing)
    yield bad(
      'The embedded broker refuses commands',
      refusing.stats.refusal,
      'Remove the cause, such as a full disk. /broker shows each partition.',
      'partitions',
    );
  if (broker.search?.failure)
    yield warn(
      'Searches are out of date',
      broker.search.failure,
      "Check the disk of broker.data and read the gateway's log.",
      'config',
    );
  for (const { target, failure, queued_records: queued } of broker.exporters ?? []) {
    if (failure)
      yield warn(
        `Exporting to ${target} fails`,
        `${failure}. ${count(queued)} records wait.`,
        'Restore the target, or remove it from broker.export_to.',
        'config',
      );
  }
}

function* work({ job_types: types, gateways }) {
  const named = (state) => types.filter((one) => one.state === state).map((one) => one.job_type);
  const unserved = named('no_worker');
  if (unserved.length > 0) {
    yield warn(
      `No worker for ${list(unserved)}`,
      'Jobs are waiting, and no worker asks for them.',
      'Start a worker, or compare its job type with the one in the process.',
      'workers',
    );
  }
  const stalled = named('stalled');
  if (stalled.length > 0) {
    yield warn(
      `Stalled: ${list(stalled)}`,
      'Jobs are waiting, and no worker has finished one for a minute.',
      'Check the workers and the systems that they call, and disconnect a worker that hangs.',
      'workers',
    );
  }
  const pauses = types.flatMap((one) => one.rules).filter((rule) => rule.kind === 'pause');
  if (pauses.length > 0) {
    const names = pauses.map((rule) => rule.job_type + (rule.tenant ? ` (tenant ${rule.tenant})` : ''));
    const reasons = [...new Set(pauses.map((rule) => rule.reason).filter(Boolean))];
    yield warn(
      `Paused: ${list(names)}`,
      `Jobs wait at the brokers.${reasons.length > 0 ? ` Reason: ${list(reasons)}` : ''}`,
      'Resume the job type when its workers can proceed.',
      'workers',
    );
  }
  const missing = gateways.filter((one) => !one.responded);
  if (missing.length > 0) {
    yield warn(
      `No report from gateway ${list(missing.map((one) => one.member_id))}`,
      `Its workers are not listed (${missing[0].error}).`,
      'Check its process and the network to its cluster port.',
      'fleet',
    );
  }
}

/** The problems by source, so that a slow source does not delay the others. */
const found = { cluster: [], traffic: [], itself: [], embedded: [], work: [] };
const pending = new Set(Object.keys(found));

/** Reuses the list's elements, so that the focus survives a changing count. */
function draw(problems) {
  const items = $('problem-list');
  while (items.children.length > problems.length) items.lastChild.remove();
  while (items.children.length < problems.length) {
    items.append(
      make('li', {}, make('strong'), make('p'), make('p', {}, make('b', {}, 'Next: '), make('span'), ' ', make('a'))),
    );
  }
  problems.forEach(({ severity, title, cause, next, section }, index) => {
    const part = (name) => items.children[index].querySelector(name);
    tone(part('strong'), severity, title);
    text(part('p'), cause);
    text(part('span'), next);
    text(part('a'), `Go to ${$(`${section}-h`).textContent}`);
    part('a').href = `#${section}`;
  });
}

function report(source, problems) {
  found[source] = [...problems];
  pending.delete(source);
  const all = Object.values(found)
    .flat()
    .sort((a, b) => a.severity.localeCompare(b.severity));
  if (all.length === 0 && pending.size > 0) return;
  const summary = all.length === 0 ? 'No problems' : `${all.length} ${all.length > 1 ? 'problems' : 'problem'}`;
  tone($('verdict'), all[0]?.severity ?? 'good', summary);
  $('problems').dataset.severity = all[0]?.severity ?? 'good';
  $('no-problems').hidden = all.length > 0;
  draw(all);
}

show(['/cluster', '/partitions'], 1, (view, partitions) => report('cluster', cluster(view, partitions)));
show(['/gateway', '/history'], 1, (gateway, history) => report('traffic', traffic(gateway, history)));
show(['/drain', '/actors?without=session', '/config'], 2, (...state) => report('itself', itself(...state)));
show(['/broker'], 2, (broker) => report('embedded', embedded(broker)));
show(['/workers'], 1, (workers) => report('work', work(workers)));
