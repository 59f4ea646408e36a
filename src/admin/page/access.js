// The access rules with their refusals, and the usage by caller, in the whole fleet.

import { $, alarming, free, num, rows, state, text } from './dom.js';
import { NONE, bytes, count } from './format.js';
import { show } from './gateway.js';
import { onAddress } from './router.js';

const ROWS_MAX = 200;
const CONDITIONS = ['operations', 'callers', 'groups', 'names', 'tenants', 'larger_than'];

const date = (moment) => new Date(moment).toLocaleString();

/** Says which gateways the sums lack. */
function coverage(gateways) {
  const missing = gateways.filter((one) => !one.responded);
  if (gateways.length <= 1) return '';
  const causes = missing.map((one) => ` Without ${one.member_id}: ${one.error}.`);
  return `From ${gateways.length - missing.length} of ${gateways.length} gateways.${causes.join('')}`;
}

function period({ from, until }, now) {
  if (until && Date.parse(until) <= now) return state('idle', `ended ${date(until)}`);
  const end = until ? ` until ${date(until)}` : '';
  if (from && Date.parse(from) > now) return state('idle', `begins ${date(from)}${end && ','}${end}`);
  return `in effect${end}`;
}

function ruleRow(rule, now) {
  const stated = CONDITIONS.filter((name) => name in rule);
  const conditions = stated.map((name) => `${name.replace('_', ' ')}: ${[rule[name]].flat().join(', ')}`);
  return {
    key: rule.number,
    cells: [
      `Rule ${rule.number}`,
      rule.effect,
      free(conditions.join('; ') || 'every call'),
      period(rule, now),
      rule.effect === 'allow' ? num(NONE) : alarming(rule.refusals),
      free(rule.reason),
    ],
  };
}

let usage = [];
let usageCoverage = '';
const calls = (one) => one.ok + one.denied + one.rejected + one.failed + one.cancelled;

function usageRow(one) {
  return {
    key: JSON.stringify([one.caller, one.tenant, one.operation]),
    cells: [
      free(one.caller),
      one.tenant || NONE,
      one.operation,
      num(count(one.ok)),
      ...[one.denied, one.rejected, one.failed].map(alarming),
      num(count(one.cancelled)),
      num(bytes(one.request_bytes)),
      num(bytes(one.response_bytes)),
    ],
  };
}

function drawUsage() {
  const wanted = $('callers-filter').value.trim().toLowerCase();
  const matches = (one) => [one.caller, one.tenant, one.operation].some((name) => name.toLowerCase().includes(wanted));
  const matching = usage.filter((one) => matches(one) && (one.denied > 0 || !$('callers-denied').checked));
  const cut = matching.length > ROWS_MAX ? `The first ${ROWS_MAX} rows are shown; use the filter.` : '';
  text($('callers-note'), `${usageCoverage} ${cut}`.trim());
  rows(
    $('caller-rows'),
    matching.slice(0, ROWS_MAX).map(usageRow),
    usage.length > 0 ? 'no row matches' : 'no call yet',
  );
}

onAddress(drawUsage);
show(['/access', '/gateway'], 1, ({ rules, gateways }, { now }) => {
  text($('access-note'), coverage(gateways));
  $('access-note').hidden = gateways.length <= 1;
  const wanted = rules.map((rule) => ruleRow(rule, now));
  rows($('access-rows'), wanted, 'there is no rule in access.rules');
});
show(['/callers'], 2, ({ callers, gateways }) => {
  usageCoverage = coverage(gateways);
  usage = callers.toSorted((a, b) => calls(b) - calls(a));
  drawUsage();
});
