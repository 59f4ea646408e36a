// Turns the admin port's JSON into the lanes of the map: one for each kind of client, and one for each broker.

import { count, perSecond, plural, span, sum } from './format.js';

/**
 * @typedef {{ key: string, label: string, name: string, tone: string, filter?: string }} Chip
 *   A session or a leader connection; with `filter`, the sessions that have no chip.
 * @typedef {{ key: string, title: string, note: string, chips: Chip[], rate: number, wire: string, tone: string }} Lane
 * @typedef {{ id: number, frontend: string, user_agent: string | null, commands: number, polls: number,
 *   open_polls: number, open_streams: number, peer: string | null, age_ms: number }} Session
 * @typedef {{ frontend: string, user_agent: string | null, connections: number, calls: number,
 *   last_address: string }} Closed
 * @typedef {{ id: number, leader: number | null, health?: string, requests: number, latency_ms?: number,
 *   connection?: { state: string } }} Partition
 * @typedef {{ missing_brokers: string[], brokers: { id: number, internal_address: string }[],
 *   members: { address: string, state: string }[] }} Cluster
 */

/** Puts 2 before 10. */
export const NATURAL = new Intl.Collator('en', { numeric: true });
const CLIENT_LANES = 5;
/** Among more sessions, the last chip leads to their table. */
const SESSION_CHIPS = 8;
/** A broker is marked as slow above this latency, or above a fifth of it and five times the median. */
const SLOW_MS = 250;
const FAULTS = { silent: 'not responding', stuck: 'not responding' };

/** @typedef {{ id: number | string, total: number, ageMs?: number, addsTo?: string }} Counter */

/** Derives rates from counters that are read at each refresh. After the first reading they are NaN. */
class Rates {
  /** @type {Counter[]} */
  #counters = [];
  #at = 0;

  /**
   * A counter that is younger than the last reading began at 0. When one ends, its total goes to the counter `addsTo`.
   * @param {Counter[]} counters
   */
  update(counters) {
    const [isFirst, ms] = [this.#at === 0, performance.now() - this.#at];
    const before = new Map(this.#counters.map(({ id, total }) => [id, total]));
    const ids = new Set(counters.map(({ id }) => id));
    for (const { id, total, addsTo } of this.#counters) {
      if (addsTo && !ids.has(id)) before.set(addsTo, (before.get(addsTo) ?? 0) + total);
    }
    [this.#counters, this.#at] = [counters, performance.now()];
    // A counter that decreased means that the gateway restarted.
    const increase = ({ id, total, ageMs = Infinity }) =>
      Math.max(0, total - (before.get(id) ?? (ageMs <= ms ? 0 : total)));
    return new Map(counters.map((one) => [one.id, isFirst ? Number.NaN : (increase(one) / ms) * 1000 || 0]));
  }
}

const sessionRates = new Rates();
const partitionRates = new Rates();

/** @type {(client: Session | Closed) => string} */
const agentOf = (client) => `${client.frontend} ${client.user_agent}`;

/** The session that deploys watched models has no address. */
function library({ user_agent: agent, peer, last_address: address }) {
  return agent?.split(/[/ ]/)[0] || (peer || address ? 'unnamed client' : 'this process');
}

/** @type {(title: string, open: Session[]) => Chip[]} */
function sessionChips(title, open) {
  const chips = open.map(({ id }) => ({ key: `session ${id}`, label: `#${id}`, name: `Session #${id}`, tone: '' }));
  if (chips.length <= SESSION_CHIPS) return chips;
  const more = chips.length - SESSION_CHIPS + 1;
  const filter = open.every((one) => one.user_agent?.startsWith(title)) ? title : '';
  const rest = { key: `more ${title}`, label: `+${more}`, name: `${more} more sessions of ${title}`, tone: '', filter };
  return [...chips.slice(0, SESSION_CHIPS - 1), rest];
}

/**
 * Groups the sessions by their library, with the connections that have closed in the last minute.
 * The smallest groups share the last lane.
 * @param {{ sessions: Session[], closed: Closed[] }} clients
 * @returns {Lane[]}
 */
export function clientLanes({ sessions, closed }) {
  const rates = sessionRates.update([
    ...sessions.map((one) => ({
      id: one.id,
      total: one.commands + one.polls,
      ageMs: one.age_ms,
      addsTo: agentOf(one),
    })),
    ...closed.map((one) => ({ id: agentOf(one), total: one.calls, ageMs: 0 })),
  ]);
  /** @type {any[]} */
  const all = [...sessions.toSorted((a, b) => a.id - b.id), ...closed];
  const groups = [...Map.groupBy(all, library)].sort(([a], [b]) => NATURAL.compare(a, b));
  if (groups.length > CLIENT_LANES) {
    const size = (group) => sum(group, (one) => one.connections ?? 1);
    const smallest = groups.sort(([, a], [, b]) => size(b) - size(a)).splice(CLIENT_LANES - 1);
    groups.push(['other clients', smallest.flatMap(([, group]) => group)]);
  }
  return groups.map(([title, group]) => {
    const protocols = new Set(group.map((one) => (one.frontend === 'grpc' ? 'gRPC' : 'REST')));
    const open = group.filter((one) => 'id' in one);
    const gone = sum(group, (one) => one.connections ?? 0);
    const counts = [open.length > 0 && plural(open.length, 'session'), gone > 0 && `${count(gone)} closed`];
    const rate = sum(group, (one) => rates.get(one.id ?? agentOf(one)));
    const awaitsJobs = open.some((one) => one.open_polls + one.open_streams > 0);
    const idle = awaitsJobs ? 'awaits jobs' : gone > 0 && `${count(gone)}/min`;
    return {
      key: title,
      title,
      note: `${[...protocols].sort().join(', ')} · ${counts.filter(Boolean).join(', ')}`,
      chips: sessionChips(title, open),
      rate,
      wire: (!rate && idle) || perSecond(rate),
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
  if (partitions.length > 3) return plural(partitions.length, 'partition');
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
  const rates = partitionRates.update(partitions.map(({ id, requests }) => ({ id, total: requests })));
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
