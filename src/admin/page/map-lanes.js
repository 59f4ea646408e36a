// Turns the admin port's JSON into the lanes of the map: one for each kind of client, and one for each broker.

import { NONE, count, span, sum } from './format.js';

/**
 * @typedef {{ key: string, label: string, name: string, tone: string }} Chip A session or a leader connection.
 * @typedef {{ key: string, title: string, note: string, chips: Chip[], rate: number, wire: string, tone: string }} Lane
 * @typedef {{ id: number, frontend: string, user_agent: string | null, commands: number, polls: number,
 *   open_polls: number, open_streams: number, peer: string | null }} Session
 * @typedef {{ id: number, leader: number | null, health?: string, requests: number, latency_ms?: number,
 *   connection?: { state: string } }} Partition
 * @typedef {{ missing_brokers: string[], brokers: { id: number, internal_address: string }[],
 *   members: { address: string, state: string }[] }} Cluster
 */

/** Puts 2 before 10. */
export const NATURAL = new Intl.Collator('en', { numeric: true });
const CLIENT_LANES = 5;
const SESSION_CHIPS = 4;
/** A broker is marked as slow above this latency, or above a fifth of it and five times the median. */
const SLOW_MS = 250;
const FAULTS = { silent: 'not responding', stuck: 'not responding' };

/** @type {(number: number, noun: string) => string} */
export const counted = (number, noun) => `${count(number)} ${noun}${number === 1 ? '' : 's'}`;
/** @type {(rate: number) => string} */
export const perSecond = (rate) => (Number.isNaN(rate) ? NONE : `${count(rate < 10 ? rate : Math.round(rate))}/s`);

/** Derives rates from counters that are read at each refresh. After the first reading they are NaN. */
class Rates {
  /** @type {Map<number, number>} */
  #totals = new Map();
  #at = 0;

  /** @param {[number, number][]} totals Each id with its counter. */
  update(totals) {
    const isFirst = this.#at === 0;
    const [before, seconds] = [this.#totals, (performance.now() - this.#at) / 1000];
    [this.#totals, this.#at] = [new Map(totals), performance.now()];
    if (isFirst) return new Map(totals.map(([id]) => [id, Number.NaN]));
    // A counter that decreased means that the gateway restarted.
    return new Map(totals.map(([id, total]) => [id, Math.max(0, total - (before.get(id) ?? total)) / seconds || 0]));
  }
}

const sessionRates = new Rates();
const partitionRates = new Rates();

/** @type {(session: Session) => string} The session that deploys watched models has no peer. */
const library = ({ user_agent: agent, peer }) => agent?.split(/[/ ]/)[0] || (peer ? 'unnamed client' : 'this process');

/**
 * Groups the sessions by their library. The smallest groups share the last lane.
 * @param {Session[]} sessions
 * @returns {Lane[]}
 */
export function clientLanes(sessions) {
  const rates = sessionRates.update(sessions.map((one) => [one.id, one.commands + one.polls]));
  const ordered = sessions.toSorted((a, b) => a.id - b.id);
  const groups = [...Map.groupBy(ordered, library)];
  if (groups.length > CLIENT_LANES) {
    const smallest = groups.sort(([, a], [, b]) => b.length - a.length).splice(CLIENT_LANES - 1);
    groups.push(['other clients', smallest.flatMap(([, group]) => group)]);
  }
  return groups.map(([title, group]) => {
    const protocols = new Set(group.map((one) => (one.frontend === 'grpc' ? 'gRPC' : 'REST')));
    const rate = sum(group, (one) => rates.get(one.id));
    const awaitsJobs = group.some((one) => one.open_polls + one.open_streams > 0);
    return {
      key: title,
      title,
      note: `${[...protocols].join(', ')} · ${counted(group.length, 'session')}`,
      chips: group
        .slice(0, SESSION_CHIPS)
        .map(({ id }) => ({ key: `session ${id}`, label: `#${id}`, name: `Session #${id}`, tone: '' })),
      rate,
      wire: !rate && awaitsJobs ? 'awaits jobs' : perSecond(rate),
      tone: '',
    };
  });
}

/**
 * What is wrong with the connection to a partition's leader, if anything.
 * @param {Partition} partition
 * @returns {string | undefined}
 */
function fault({ leader, health, connection }) {
  if (leader === null) return 'no leader';
  if (health && health !== 'healthy') return FAULTS[health] ?? 'unreachable';
  return connection?.state === 'backing_off' ? 'unreachable' : undefined;
}

/** @param {Partition[]} partitions */
function named(partitions) {
  if (partitions.length === 0) return 'nothing';
  if (partitions.length > 3) return counted(partitions.length, 'partition');
  return `partition${partitions.length > 1 ? 's' : ''} ${partitions.map((one) => one.id).join(', ')}`;
}

/**
 * The state of each broker in gossip, including the brokers that are missing there.
 * @param {Cluster} cluster
 * @returns {[number | string, string | undefined][]}
 */
export function brokerStates({ brokers, members, missing_brokers: missing }) {
  const alive = new Set(members.filter((one) => one.state === 'Alive').map((one) => one.address));
  /** @type {Map<number | string, string | undefined>} */
  const states = new Map(brokers.map((one) => [one.id, alive.has(one.internal_address) ? undefined : 'unreachable']));
  for (const name of missing) states.set(name, 'missing');
  return [...states].sort(([a], [b]) => NATURAL.compare(String(a), String(b)));
}

/**
 * @param {Cluster} cluster
 * @param {Partition[]} partitions
 * @returns {Lane[]}
 */
export function brokerLanes(cluster, partitions) {
  const rates = partitionRates.update(partitions.map((one) => [one.id, one.requests]));
  // An idle connection still has the latency of its last requests.
  /** @type {(all: Partition[]) => number[]} */
  const latencies = (all) => all.filter((one) => rates.get(one.id) > 0).map((one) => one.latency_ms ?? 0);
  const sorted = latencies(partitions).sort((a, b) => a - b);
  const slow = Math.min(SLOW_MS, Math.max(SLOW_MS / 5, 5 * (sorted[(sorted.length - 1) >> 1] ?? 0)));
  const states = brokerStates(cluster);
  if (partitions.some((one) => one.leader === null)) states.push([null, undefined]);
  return states.map(([id, absence]) => {
    const led = partitions.filter((one) => one.leader === id);
    const [rate, latency] = [sum(led, (one) => rates.get(one.id)), Math.max(0, ...latencies(led))];
    const problem = led.map(fault).find(Boolean) ?? absence;
    const figures = [perSecond(rate), latency > 0 && span(latency), latency > slow && 'slow'];
    return {
      key: String(id),
      title: id === null ? 'No broker' : `Broker ${id}`,
      note: `leads ${named(led)}`,
      chips: led.map((one) => ({
        key: `leader-connection ${one.id}`,
        label: partitions.length <= 4 ? `partition ${one.id}` : String(one.id),
        name: `Leader connection of partition ${one.id}`,
        tone: fault(one) ? 'bad' : '',
      })),
      rate,
      wire: problem ?? figures.filter(Boolean).join(' · '),
      tone: problem ? 'bad' : latency > slow ? 'warn' : '',
    };
  });
}
