// The view of active incidents, grouped by message and element.

import { $, buttons, link, make, num, rows, text } from '../dom.js';
import { filterValue, wireFilter } from '../ui/address.js';
import { note, openDialog } from '../ui/dialog.js';
import { activeIncidents, withMessage } from './find.js';
import { count } from '../format.js';
import { heading } from '../ui/heading.js';
import { reload } from '../ui/live.js';
import { namesOf } from '../client/models.js';
import { all } from '../ui/pager.js';
import { resolveAll, verbOf } from '../actions/resolution.js';
import { since } from '../ui/times.js';

const GROUPS_MAX = 100;
/** Maximum number of instances that a group links to. */
const LINKS_MAX = 3;

const groupOf = (one) =>
  JSON.stringify([one.tenantId, one.processDefinitionId, one.elementId, one.errorType, one.errorMessage]);

function confirm(group, name) {
  const verb = verbOf(group[0]);
  const effect = group[0].jobKey
    ? 'Each job without retries gets one more attempt.'
    : 'The step is repeated in each instance, and fails again unless its cause is fixed.';
  const what = `${count(group.length)} ${group.length === 1 ? 'incident' : 'incidents'}`;
  openDialog(
    `${verb} ${what} at “${name}”?`,
    `${verb} ${what}`,
    [make('p', { class: 'pre' }, group[0].errorMessage), note(effect)],
    () => resolveAll(group),
  );
}

function instances(group) {
  const distinct = [...new Map(group.map((one) => [one.processInstanceKey, one])).values()];
  const links = distinct
    .slice(0, LINKS_MAX)
    .map(({ processInstanceKey: key, elementInstanceKey: node }) =>
      make('div', {}, make('a', { href: `#instances/${key}?node=${node}`, class: 'code' }, key)),
    );
  return { parts: [...links, distinct.length > LINKS_MAX ? `and ${count(distinct.length - LINKS_MAX)} more` : ''] };
}

async function row([key, group], signal) {
  const [newest] = group;
  const nameOf = await namesOf(newest, signal);
  const filter = new URLSearchParams({ element: newest.elementId, state: 'incident' });
  const kind = make('div', { class: 'muted' }, newest.errorType.toLowerCase().replaceAll('_', ' '));
  return {
    key,
    cells: [
      { parts: [newest.errorMessage, kind], class: 'pre' },
      link(
        `#processes/${newest.processDefinitionKey}?${filter}`,
        `${nameOf(newest.elementId)} in ${nameOf(newest.processDefinitionId)}`,
        'wrap',
      ),
      num(count(group.length)),
      num(since(group.at(-1).creationTime)),
      instances(group),
      buttons([`${verbOf(newest)} all…`, () => confirm(group, nameOf(newest.elementId))]),
    ],
  };
}

async function refresh(signal) {
  const wanted = filterValue('q').trim();
  const { items, page } = await activeIncidents(signal);
  const groups = [...Map.groupBy(withMessage(items, wanted), groupOf)].sort((a, b) => b[1].length - a[1].length);
  const shown = [];
  // One after the other, so that groups of the same process share the request for its model.
  for (const group of groups.slice(0, GROUPS_MAX)) shown.push(await row(group, signal));
  rows($('incidents-rows'), shown, wanted ? 'No incident has this text.' : 'There are no incidents.');
  const notes = [
    page.totalItems > items.length && `Of ${all(page)} incidents, the newest ${count(items.length)} are grouped.`,
    groups.length > GROUPS_MAX && `Of ${count(groups.length)} groups, the largest ${GROUPS_MAX} are shown.`,
  ];
  text($('incidents-more'), notes.filter(Boolean).join(' '));
}

wireFilter($('incidents-form'), reload);

export function open() {
  heading('incidents-h', 'Incidents');
  return refresh;
}
