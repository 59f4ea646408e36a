// The gateways of this fleet.

import { $, code, link, num, rows, state, text } from './dom.js';
import { NONE, count, plural, span } from './format.js';
import { show } from './gateway.js';

export const VANISHED = state('bad', 'vanished');
const NO_DETAILS = [NONE, NONE, NONE, num(NONE), num(NONE), num(NONE)];

export function status(member) {
  if (member.suspect) return state('bad', 'unreachable');
  if (member.draining) return state('warn', 'draining');
  if (member.stale) return state('warn', 'load is stale');
  return state('good', member.own ? 'this gateway' : 'serving');
}

/** @type {(load: { connections: number, rest_connections: number }) => string} */
export const connections = (load) => `${count(load.connections)} gRPC, ${count(load.rest_connections)} REST`;

function note({ cluster_id: id, members, internal_load_balancing: internal, ignored }) {
  if (!id) return 'This gateway is in no fleet (fleet.cluster_id is empty).';
  const left = Object.entries(ignored)
    .filter(([, number]) => number > 0)
    .map(([reason, number]) => `${number} ${reason}`);
  const balancing = internal
    ? 'Clients receive the address of each gateway.'
    : 'Clients receive only the advertised listener.';
  return `Fleet ${id}, ${plural(members.length, 'gateway')}. ${balancing}${left.length ? ` Ignored: ${left.join(', ')}.` : ''}`;
}

/** The admin URLs of the other gateways. One that stops responding keeps its link. */
export const urls = new Map();

function name({ member_id: id }) {
  return urls.has(id) ? link(urls.get(id), id, 'code') : code(id);
}

function fleet(view) {
  if (!view) return;
  text($('fleet-note'), note(view));
  const members = view.members.map((member) => ({
    key: member.member_id,
    cells: [
      name(member),
      status(member),
      code(member.rack || NONE),
      code(member.grpc),
      code(member.rest || NONE),
      member.version,
      connections(member.load),
      num(count(member.load.streams)),
      num(count(member.load.polls)),
      num(count(member.load.in_flight)),
      num(member.own ? NONE : `${span(member.age_ms)} ago`),
    ],
  }));
  const vanished = view.vanished.map(({ member_id: key, grpc, age_ms: age }) => ({
    key,
    cells: [code(key), VANISHED, NONE, code(grpc), ...NO_DETAILS, num(`${span(age)} ago`)],
  }));
  rows($('fleet-rows'), [...members, ...vanished], 'no gateway is serving yet');
  rows(
    $('mapping-rows'),
    view.mapping.map((one) => ({
      key: one.partition,
      cells: [
        `Partition ${one.partition}`,
        one.broker === null ? state('bad', 'none') : `Broker ${one.broker}`,
        code(one.gateway),
      ],
    })),
    'no partition is known',
  );
}

show(['/fleet'], 1, fleet);
show(['/workers'], 1, ({ gateways }) => {
  for (const { member_id: id, admin_url: url } of gateways) if (/^https?:/.test(url)) urls.set(id, url);
});
