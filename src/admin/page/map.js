// The live map: clients, this gateway's actors, the other gateways, and the brokers.

import { drawPanel } from './actor-panel.js';
import { health } from './cluster.js';
import { $, arrange, make, text, tone } from './dom.js';
import { VANISHED, connections, status, urls } from './fleet.js';
import { count, perSecond, plural, span, sum } from './format.js';
import { show } from './gateway.js';
import { brokerLanes, clientLanes } from './map-lanes.js';
import { go, onAddress, parameter, setParameter } from './router.js';

/**
 * @import { Actor } from './actor-panel.js'
 * @import { Closed, Lane, Session } from './map-lanes.js'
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
/** @type {Actor[]} Also those without a button, which the table of actors links to by their name. */
let allActors = [];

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
  const children = items.map((item) => known.get(item.key) ?? create());
  arrange(parent, children);
  children.forEach((child, index) => {
    child.setAttribute('data-key', items[index].key);
    update(child, items[index]);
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
      if ('filter' in chip) button.dataset.filter = chip.filter;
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
    if (kind === 'crashed-sessions') return `${plural(panics, 'session')} closed`;
    return group.some((one) => one.state === 'failed') ? `${kind} given up` : plural(panics, `${kind} restart`);
  });
  text($('map-crashes'), parts.length > 0 ? `After panics: ${parts.join(', ')}` : '');
}

/** Connects the sessions and the leader connections with the dispatcher. */
function drawCurves() {
  const [origin, hub] = ['map-curves', 'map-dispatcher'].map((id) => $(id).getBoundingClientRect());
  const curves = [...$('map-grid').querySelectorAll('#map-clients .chips, .chips:has(button)')].map((chips, index) => {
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

/** @type {(of: Member['load']) => string} */
const load = (of) => `${connections(of)} ${of.rest_connections === 1 ? 'connection' : 'connections'}`;

/** @param {Fleet} fleet */
function drawFleet({ members, vanished }) {
  const own = members.find((one) => one.own);
  text($('map-own'), own?.member_id ?? '');
  text($('map-load'), own ? load(own.load) : '');
  const others = members
    .filter((one) => !one.own)
    .map((one) => ({ key: one.member_id, shown: status(one), note: load(one.load) }));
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

/** Shows the actor that the address names. */
function inspect() {
  const key = parameter('actor');
  const all = buttonsIn('map-grid').filter((button) => !('filter' in button.dataset));
  for (const button of all) button.ariaPressed = String(button.dataset.key === key);
  const button = all.find((one) => one.dataset.key === key);
  const title = button?.ariaLabel ?? button?.firstChild.textContent ?? key.replace(/^session /, 'Session #');
  drawPanel(key, title, actors.get(key) ?? allActors.filter(({ name }) => name === key));
}

/**
 * @param {import('./map-lanes.js').Cluster} cluster
 * @param {import('./map-lanes.js').Partition[]} partitions
 * @param {{ total: number, sessions: Session[], closed: Closed[] }} clients
 * @param {Fleet} fleet
 * @param {Actor[]} all
 */
function draw(cluster, partitions, clients, fleet, all) {
  const focused = buttonsIn('map-grid').find((button) => button === document.activeElement);
  allActors = all;
  const own = all.filter(({ labels }) => !labels.physical_tenant);
  actors = Map.groupBy(own, ({ kind, labels }) => (labels.partition ? `${kind} ${labels.partition}` : kind));
  const brokers = brokerLanes(cluster, partitions);
  if ($('map-grid').classList.toggle('dense', brokers.length > ROOMY_LANES))
    brokers.sort((a, b) => Number(!a.tone) - Number(!b.tone));
  $('map-clients').dataset.empty = 'None in the last minute';
  drawLanes('map-clients', clientLanes(clients));
  drawLanes('map-brokers', brokers);
  drawFleet(fleet);
  drawCrashes(all);
  for (const button of buttonsIn('map-hub')) button.dataset.tone = actorTone(button.dataset.key);
  const listed = clients.sessions.length;
  text($('map-sessions'), listed < clients.total ? `Busiest ${listed} of ${count(clients.total)}` : 'Sessions');
  text($('map-rate'), perSecond(sum(brokers, (lane) => lane.rate)));
  text($('map-gossip'), `knows ${plural(cluster.brokers.length, 'broker')}`);
  drawCurves();
  inspect();
  // The focus follows a partition to its new leader.
  const successor = buttonsIn('map-grid').find((button) => button.dataset.key === focused?.dataset.key);
  successor?.focus({ preventScroll: true });
}

$('map-grid').addEventListener('click', ({ target }) => {
  const button = target.closest('button');
  if (!button) return;
  const { key, filter } = button.dataset;
  if (filter !== undefined) go('sessions', filter ? { filter } : {});
  else setParameter('actor', key === parameter('actor') ? '' : key);
});
$('actor-close').addEventListener('click', () => {
  $('map-grid').querySelector('[aria-pressed=true]')?.focus();
  setParameter('actor', '');
});
onAddress(inspect);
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
