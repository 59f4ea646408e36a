// The view of open incidents, grouped by message and element.

import { $, buttons, link, make, num, rows, text } from '../dom.js';
import { filterValue, wireFilter } from '../ui/address.js';
import { allOpen, groupOf, inGroupOf, newestOpen, withMessage } from '../client/incidents.js';
import { Dialog, note } from '../ui/dialog.js';
import { count, plural } from '../format.js';
import { heading } from '../ui/heading.js';
import { linkToList } from './instance-list.js';
import { reload } from '../ui/live.js';
import { namesOf } from '../client/models.js';
import { buttonAction } from '../ui/act.js';
import { all } from '../ui/pager.js';
import { resolveAll, verbOf } from '../actions/resolution.js';
import { tenantNotes, withTenant } from '../ui/tenants.js';
import { since } from '../ui/times.js';

const GROUPS_MAX = 100;
/** Maximum number of instances that a group links to. */
const LINKS_MAX = 3;

/**
 * A remark if some of the incidents have other ids in their message than this one.
 * @param {any} like
 * @param {any[]} group
 */
function otherMessages(like, group) {
  const others = group.filter((one) => one.errorMessage !== like.errorMessage).length;
  return others > 0 ? [make('div', { class: 'muted' }, `and ${count(others)} with other ids`)] : [];
}

/**
 * Counts the incidents with the filter's text, of one group or of all, and asks whether to resolve them.
 * It searches again, because the view has only the newest.
 * @param {any} [like] An incident of the group.
 * @param {string} [name] The name of its element.
 */
async function confirm(like, name) {
  const wanted = filterValue('q').trim();
  const found = await allOpen({ processDefinitionId: like?.processDefinitionId, elementId: like?.elementId });
  const matches = withMessage(like ? inGroupOf(found, like) : found, wanted);
  if (matches.length === 0) throw new Error('No open incident matches.');
  const action = `${verbOf(like ?? {})} ${plural(matches.length, 'incident')}`;
  const scope = wanted ? `All with “${wanted}” in their message.` : 'All open incidents of all processes.';
  return new Dialog(
    like ? `${action} at “${name}”?` : `${action}?`,
    action,
    [
      make('p', { class: 'pre' }, like?.errorMessage ?? scope),
      ...(like ? otherMessages(like, matches) : []),
      ...tenantNotes(matches),
      ...[...new Set(matches.map(effectOf))].map(note),
    ],
    (close) => resolveAll(matches, close),
  );
}

/** @param {{ jobKey?: string }} incident */
const effectOf = ({ jobKey }) =>
  jobKey
    ? 'Each job without retries gets one more attempt.'
    : 'The step is repeated in each instance, and fails again unless its cause is fixed.';

function instances(group, href) {
  const distinct = [...new Map(group.map((one) => [one.processInstanceKey, one])).values()];
  const links = distinct
    .slice(0, LINKS_MAX)
    .map(({ processInstanceKey: key, elementInstanceKey: node }) =>
      make('div', {}, make('a', { href: `#instances/${key}?node=${node}`, class: 'code' }, key)),
    );
  return {
    parts: [...links, distinct.length > 1 ? make('a', { href }, `all ${count(distinct.length)} instances`) : ''],
  };
}

async function row([key, group], { message, isPartial }, signal) {
  const [newest] = group;
  const nameOf = await namesOf(newest, signal);
  // The oldest incident keeps the link stable.
  const href = linkToList({ incident: group.at(-1).incidentKey, message, state: 'all' });
  const kind = make('div', { class: 'muted' }, newest.errorType.toLowerCase().replaceAll('_', ' '));
  const brief = make('div', { class: 'brief', title: newest.errorMessage }, newest.errorMessage);
  return {
    key,
    cells: [
      { parts: [brief, ...otherMessages(newest, group), kind], class: 'pre' },
      link(href, withTenant(`${nameOf(newest.elementId)} in ${nameOf(newest.processDefinitionId)}`, newest), 'wrap'),
      num(all({ totalItems: group.length, hasMoreTotalItems: isPartial })),
      num(since(group.at(-1).creationTime)),
      instances(group, href),
      buttons([`${verbOf(newest)} all…`, buttonAction(() => confirm(newest, nameOf(newest.elementId)))]),
    ],
  };
}

async function refresh(signal) {
  const wanted = filterValue('q').trim();
  const { items, page, isPartial } = await newestOpen(signal);
  $('incidents-resolve').hidden = items.length === 0;
  const groups = [...Map.groupBy(withMessage(items, wanted), groupOf)].sort((a, b) => b[1].length - a[1].length);
  const shown = [];
  // One after the other, so that groups of the same process share the request for its model.
  for (const group of groups.slice(0, GROUPS_MAX)) shown.push(await row(group, { message: wanted, isPartial }, signal));
  const whenNoneMatches = isPartial ? 'None of the newest incidents has this text.' : 'No incident has this text.';
  rows($('incidents-rows'), shown, wanted ? whenNoneMatches : 'There are no incidents.');
  const notes = [
    isPartial && `Of ${all(page)} incidents, the newest ${count(items.length)} are grouped.`,
    groups.length > GROUPS_MAX && `Of ${count(groups.length)} groups, the largest ${GROUPS_MAX} are shown.`,
  ];
  text($('incidents-more'), notes.filter(Boolean).join(' '));
}

wireFilter($('incidents-form'), reload);
$('incidents-resolve').addEventListener(
  'click',
  buttonAction(() => confirm()),
);

export function open() {
  heading('incidents-h', 'Incidents');
  return refresh;
}
