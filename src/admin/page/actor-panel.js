// The panel below the map: all that `/actors` knows of the selected actors.

import { health, restarted } from './cluster.js';
import { $, fill, make, text } from './dom.js';
import { NONE, count, span, sum } from './format.js';
import { get } from './gateway.js';
import { onlyNewest } from './newest.js';

/**
 * @typedef {{ name: string, kind: string, labels: Record<string, string>, state: string, stalled: boolean,
 *   depth: number, messages_in: number, messages_out: number, idle_ms: number, age_ms: number,
 *   restarts: { panic: number, error: number }, last_panic: string | null,
 *   observed: Record<string, any> | null }} Actor
 */

const newest = onlyNewest();
let shownKey = '';

/** @type {(entries: any[][]) => HTMLElement} */
const list = (entries) =>
  make('dl', {}, ...entries.map(([name, value]) => make('div', {}, make('dt', {}, name), make('dd', {}, value))));

const isObject = (value) => typeof value === 'object' && value !== null;

/** The fields of an object under the names that the JSON has. Nested ones get a path, as in `gossip.deaths`. */
function fields(object, prefix = '') {
  return Object.entries(object).flatMap(([name, value]) => {
    const isNested = isObject(value) && !Array.isArray(value) && Object.keys(value).length > 0;
    return isNested ? fields(value, `${prefix}${name}.`) : [[prefix + name, value]];
  });
}

/** A value as text. Each object of a list gets a line. */
function words(value) {
  if (!isObject(value)) return String(value ?? NONE);
  if (Array.isArray(value)) return value.map(words).join(value.some(isObject) ? '\n' : ', ') || NONE;
  const pairs = fields(value).map(([name, inner]) => `${name}=${words(inner)}`);
  return pairs.join('  ') || NONE;
}

/** @param {Actor[]} group */
function summary(group) {
  const state = health(group);
  const restarts = sum(group, restarted);
  const panics = sum(group, (one) => one.restarts.panic);
  const entries = [
    ['State', make('span', { class: state.tone }, state.text)],
    ['Mailbox', `${count(sum(group, (one) => one.depth))} waiting`],
    ['Handled', count(sum(group, (one) => one.messages_in))],
    ['Restarts', count(restarts) + (restarts > 0 ? `, ${count(panics)} after a panic` : '')],
    ['Commands', group[0].kind === 'session' && count(sum(group, (one) => one.observed?.commands ?? 0))],
    ['Idle', span(Math.min(...group.map((one) => one.idle_ms)))],
    ['Forwarded', count(sum(group, (one) => one.messages_out))],
    ['Last start', `${span(Math.min(...group.map((one) => one.age_ms)))} ago`],
    ['Threads', group.length > 1 && count(group.length)],
    ['Last panic', group.find((one) => one.last_panic)?.last_panic],
  ];
  return list(entries.filter(([, value]) => value));
}

/**
 * What one actor has published. Among several, it also has its own counters.
 * @type {(actor: Actor, isAlone: boolean) => HTMLElement}
 */
function details(actor, isAlone) {
  const { state, stalled, depth, messages_in, messages_out, restarts, last_panic, age_ms, idle_ms } = actor;
  const own = { state, stalled, depth, messages_in, messages_out, restarts, last_panic, age_ms, idle_ms };
  const all = [...fields(actor.observed ?? {}), ...(isAlone ? [] : fields(own, 'actor.'))];
  const entries = all.map(([name, value]) => [name, words(value)]);
  return make('div', { class: 'observed' }, make('code', {}, actor.name), list(entries));
}

/** @param {Actor[]} group */
const facts = (group) => [summary(group), ...group.map((one) => details(one, group.length === 1))];

/** Sessions are many, so only the selected one is fetched. */
async function session(key, signal) {
  try {
    const found = await get(`/actors/${encodeURIComponent(`session[id=${key.split(' ')[1]}]`)}`, signal);
    return found ? facts([found]) : ['It has ended.'];
  } catch (error) {
    return [`Its state is unknown: ${error.message}.`];
  }
}

/**
 * @param {string} key What is selected, if anything.
 * @param {string} title
 * @param {Actor[]} group The actors behind the key, unless it is a session's.
 */
export function drawPanel(key, title, group) {
  $('map-actor').hidden = !key;
  text($('actor-title'), title);
  // Until its response arrives, a session must not appear with the figures of the last selection.
  if (key !== shownKey) fill($('actor-facts'), 'Loading…');
  shownKey = key;
  const known = () => (group.length > 0 ? facts(group) : ['There is no such actor at the moment.']);
  const load = (signal) => (key.startsWith('session ') ? session(key, signal) : known());
  newest(load, (content) => fill($('actor-facts'), ...content));
}
