// The live map: clients, this gateway's actors, the other gateways, and the brokers.

import { health, restarted } from './cluster.js';
import { $, fill, make, text, tone } from './dom.js';
import { VANISHED, connections, status, urls } from './fleet.js';
import { count, span, sum } from './format.js';
import { get, show } from './gateway.js';
import { brokerLanes, clientLanes, counted, perSecond } from './map-lanes.js';

/**
 * @import { Lane } from './map-lanes.js'
 * @typedef {{ kind: string, labels: Record<string, string>, state: string, stalled: boolean, depth: number,
 *   messages_in: number, idle_ms: number, restarts: { panic: number, error: number }, last_panic: string | null,
 *   age_ms: number, observed: { commands?: number } | null }} Actor
 * @typedef {{ member_id: string, own: boolean, load: { connections: number, rest_connections: number } }} Member
 * @typedef {{ members: Member[], vanished: { member_id: string, age_ms: number }[] }} Fleet
 */

/** With more brokers, each gets a single line, and those in trouble come first. */
const ROOMY_LANES = 6;
/** A restart takes milliseconds, so the actor stays marked for this long. */
const RESTART_MARK_MS = 15_000;
const ARROWS = { ArrowLeft: -1, ArrowUp: -1, ArrowRight: 1, ArrowDown: 1 };

/** @type {Map<string, Actor[]>} The actors behind each button: one for each thread. */
let actors = new Map();
/** @type {{ key: string, name: string } | null} */
let selected = null;

/** @type {(id: string) => HTMLButtonElement[]} */
const buttonsIn = (id) => [...$(id).querySelectorAll('button')];

/**
 * Gives an element one child for each item. A child stays as long as its key does.
 * @template {{ key: string }} T
 * @param {Element} parent
 * @param {T[]} items
 * @param {() => Element} create
 * @param {(child: any, item: T) => void} update
 */
function keyed(parent, items, create, update) {
  const known = new Map([...parent.children].map((child) => [child.getAttribute('data-key'), child]));
  for (const [key, child] of known) if (!items.some((item) => item.key === key)) child.remove();
  items.forEach((item, index) => {
    const child = known.get(item.key) ?? create();
    child.setAttribute('data-key', item.key);
    if (parent.children[index] !== child) parent.insertBefore(child, parent.children[index] ?? null);
    update(child, item);
  });
}

/**
 * @param {string} id
 * @param {Lane[]} lanes
 */
function drawLanes(id, lanes) {
  const newLane = () => {
    const node = make('div', { class: 'node' }, make('b'), make('small'));
    return make('li', {}, node, make('div', { class: 'wire' }, make('span')), make('div', { class: 'chips' }));
  };
  const newChip = () => make('button', { type: 'button', tabindex: -1 });
  keyed($(id), lanes, newLane, (element, lane) => {
    const [node, wire, chips] = element.children;
    element.dataset.tone = lane.tone || (lane.rate > 0 ? 'busy' : '');
    text(node.firstChild, lane.title);
    text(node.lastChild, lane.note);
    node.title = `${lane.title}: ${lane.note}`;
    tone(wire.firstChild, lane.tone, lane.wire);
    keyed(chips, lane.chips, newChip, (button, chip) => {
      text(button, chip.label);
      button.title = button.ariaLabel = chip.name;
      button.dataset.tone = chip.tone || actorTone(chip.key);
    });
  });
  // Each list is one stop for Tab, and the arrow keys move within it.
  const chips = buttonsIn(id);
  if (chips.length > 0 && chips.every((chip) => chip.tabIndex < 0)) chips[0].tabIndex = 0;
}

/** @param {string} key */
function actorTone(key) {
  const group = actors.get(key);
  if (!group) return '';
  const { tone: state } = health(group);
  return state === 'good' && group.some((one) => one.last_panic && one.age_ms < RESTART_MARK_MS) ? 'warn' : state;
}

/**
 * Says what the supervisors did, also for the kinds that have no button.
 * @param {Actor[]} all
 */
function drawCrashes(all) {
  const crashed = all.filter((one) => one.restarts.panic > 0);
  const parts = [...Map.groupBy(crashed, (one) => one.kind)].map(([kind, group]) => {
    const panics = sum(group, (one) => one.restarts.panic);
    if (kind === 'crashed-sessions') return `${counted(panics, 'session')} closed`;
    return group.some((one) => one.state === 'failed') ? `${kind} given up` : counted(panics, `${kind} restart`);
  });
  text($('map-crashes'), parts.length > 0 ? `After panics: ${parts.join(', ')}` : '');
}

/** Connects the sessions and the leader connections with the dispatcher. */
function drawCurves() {
  const [origin, hub] = ['map-curves', 'map-dispatcher'].map((id) => $(id).getBoundingClientRect());
  const curves = [...$('map-grid').querySelectorAll('.chips:has(button)')].map((chips, index) => {
    const box = chips.getBoundingClientRect();
    const [from, to] = box.left < hub.left ? [box, hub] : [hub, box];
    const [left, right] = [from.right - origin.left, to.left - origin.left];
    const [start, end] = [from, to].map(({ top, height }) => top + height / 2 - origin.top);
    const middle = (left + right) / 2;
    const shape = `M${left} ${start}C${middle} ${start} ${middle} ${end} ${right} ${end}`;
    return { key: String(index), shape, tone: chips.parentElement.dataset.tone };
  });
  const newPath = () => document.createElementNS('http://www.w3.org/2000/svg', 'path');
  keyed($('map-curves'), curves, newPath, (path, curve) => {
    path.setAttribute('d', curve.shape);
    path.dataset.tone = curve.tone;
  });
}

/** @param {Fleet} fleet */
function drawFleet({ members, vanished }) {
  const own = members.find((one) => one.own);
  text($('map-own'), own?.member_id ?? '');
  text($('map-load'), own ? `${connections(own.load)} connections` : '');
  const others = members
    .filter((one) => !one.own)
    .map((one) => ({ key: one.member_id, shown: status(one), note: `${connections(one.load)} connections` }));
  for (const one of vanished) others.push({ key: one.member_id, shown: VANISHED, note: `${span(one.age_ms)} ago` });
  const newGateway = () => make('li', { class: 'node' }, make('a'), make('span'), make('small'));
  keyed($('map-fleet'), others, newGateway, (element, { key, shown, note }) => {
    const [name, state, detail] = element.children;
    text(name, key);
    if (urls.has(key)) name.href = urls.get(key);
    tone(state, shown.tone, shown.text);
    text(detail, note);
    element.dataset.tone = shown.tone;
  });
}

/** Shows the selected actor. Sessions are many, so only the selected one is fetched. */
async function inspect() {
  const shown = selected;
  for (const button of buttonsIn('map-grid')) button.ariaPressed = String(button.dataset.key === shown?.key);
  $('map-actor').hidden = !shown;
  if (!shown) return;
  const [kind, id] = shown.key.split(' ');
  let found = actors.get(shown.key);
  let absence = 'It has ended.';
  if (kind === 'session' && buttonsIn('map-clients').some((button) => button.dataset.key === shown.key)) {
    try {
      const session = await get(`/actors/${encodeURIComponent(`session[id=${id}]`)}`);
      found = session && [session];
    } catch (error) {
      absence = error.message;
    }
  } else if (kind === 'session') absence = 'It is no longer on the map.';
  if (shown === selected) fill($('map-actor'), make('b', {}, shown.name), found ? facts(found) : absence);
}

/** @param {Actor[]} group */
function facts(group) {
  const state = health(group);
  const entries = [
    ['State', make('span', { class: state.tone }, state.text)],
    ['Mailbox', `${count(sum(group, (one) => one.depth))} waiting`],
    ['Handled', count(sum(group, (one) => one.messages_in))],
    ['Restarts', count(sum(group, restarted))],
    ['Commands', group[0].kind === 'session' && count(sum(group, (one) => one.observed?.commands ?? 0))],
    ['Idle', span(Math.min(...group.map((one) => one.idle_ms)))],
    ['Threads', group.length > 1 && count(group.length)],
    ['Last panic', group.find((one) => one.last_panic)?.last_panic],
  ].filter(([, value]) => value);
  return make(
    'dl',
    {},
    ...entries.map(([name, value]) => make('div', {}, make('dt', {}, name), make('dd', {}, value))),
  );
}

/**
 * @param {import('./map-lanes.js').Cluster} cluster
 * @param {import('./map-lanes.js').Partition[]} partitions
 * @param {{ total: number, sessions: import('./map-lanes.js').Session[] }} clients
 * @param {Fleet} fleet
 * @param {Actor[]} all
 */
function draw(cluster, partitions, clients, fleet, all) {
  const focused = buttonsIn('map-grid').find((button) => button === document.activeElement);
  const own = all.filter(({ labels }) => !labels.physical_tenant);
  actors = Map.groupBy(own, ({ kind, labels }) => (labels.partition ? `${kind} ${labels.partition}` : kind));
  const brokers = brokerLanes(cluster, partitions);
  if ($('map-grid').classList.toggle('dense', brokers.length > ROOMY_LANES))
    brokers.sort((a, b) => Number(!a.tone) - Number(!b.tone));
  drawLanes('map-clients', clientLanes(clients.sessions));
  drawLanes('map-brokers', brokers);
  drawFleet(fleet);
  drawCrashes(all);
  for (const button of buttonsIn('map-hub')) button.dataset.tone = actorTone(button.dataset.key);
  const listed = clients.sessions.length;
  text($('map-sessions'), listed < clients.total ? `Busiest ${listed} of ${count(clients.total)}` : 'Sessions');
  text($('map-rate'), perSecond(sum(brokers, (lane) => lane.rate)));
  text($('map-gossip'), `knows ${counted(cluster.brokers.length, 'broker')}`);
  drawCurves();
  inspect();
  // The focus follows a partition to its new leader.
  const successor = buttonsIn('map-grid').find((button) => button.dataset.key === focused?.dataset.key);
  successor?.focus({ preventScroll: true });
}

$('map-grid').addEventListener('click', ({ target }) => {
  const button = target.closest('button');
  if (!button) return;
  const { key } = button.dataset;
  selected = key === selected?.key ? null : { key, name: button.ariaLabel ?? button.firstChild.textContent };
  inspect();
});
for (const id of ['map-clients', 'map-brokers']) {
  $(id).addEventListener('focusin', ({ target }) => {
    for (const chip of buttonsIn(id)) chip.tabIndex = chip === target ? 0 : -1;
  });
  $(id).addEventListener('keydown', (/** @type {KeyboardEvent} */ event) => {
    if (!(event.key in ARROWS) || event.altKey) return;
    event.preventDefault();
    const chips = buttonsIn(id);
    chips.at((chips.findIndex((chip) => chip === event.target) + ARROWS[event.key]) % chips.length).focus();
  });
}
new ResizeObserver(drawCurves).observe($('map-grid'));
show(['/cluster', '/partitions', '/sessions', '/fleet', '/actors?without=session'], 1, draw);
