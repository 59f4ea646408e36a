// The view of the deployed processes and their instance counts.

import { $, buttons, code, free, make, num, rows } from '../dom.js';
import { filterValue, wireFilter } from '../ui/address.js';
import { latestProcesses, named } from './find.js';
import { heading } from '../ui/heading.js';
import { total } from '../client/api.js';
import { instanceFilter, linkToList, linkToProcess } from './instance-list.js';
import { isDeleted } from '../client/models.js';
import { buttonAction } from '../ui/act.js';
import { all, pager } from '../ui/pager.js';
import { startProcess } from '../actions/triggers.js';

const pages = pager($('processes-pager'), 20);
/** @type {Map<string, string>} The last count for each link to a list, shown until there is a newer one. */
const counts = new Map();

/** The parameters of the lists of a process's running instances, and of those with an incident. */
function listsOf({ processDefinitionId: process, tenantId }, latest) {
  const hasNamesake = latest.some((other) => other.processDefinitionId === process && other.tenantId !== tenantId);
  return ['running', 'incident'].map((state) => ({ process, tenant: hasNamesake ? tenantId : '', state }));
}

async function recount(list, signal) {
  counts.set(linkToList(list), all(await total('process-instances', instanceFilter(list), signal)));
}

/** A cell with the count of a list, which links to it. */
function countCell(list) {
  const href = linkToList(list);
  const number = counts.get(href) ?? '…';
  if (number === '0' || number === '…') return num(number);
  return { parts: [make('a', { href, class: list.state === 'incident' && 'bad' }, number)], class: 'num' };
}

function draw(items, latest, empty) {
  const row = (one) => ({
    key: one.processDefinitionKey,
    cells: [
      linkToProcess(one),
      code(one.processDefinitionId),
      num(one.version),
      ...listsOf(one, latest).map(countCell),
      free(one.resourceName),
      isDeleted(one) ? 'being deleted' : buttons(['Start…', buttonAction(() => startProcess(one))]),
    ],
  });
  rows($('processes-rows'), items.map(row), empty);
}

async function refresh(signal) {
  const wanted = filterValue('q').trim();
  const latest = await latestProcesses(signal);
  const items = pages.slice(named(latest, wanted).filter((one) => one.state !== 'DELETED'));
  const empty = wanted
    ? 'No process has this name or id.'
    : 'Nothing is deployed yet. Drop a BPMN file on this page, or choose Deploy files.';
  draw(items, latest, empty);
  await Promise.all(items.flatMap((one) => listsOf(one, latest)).map((list) => recount(list, signal)));
  draw(items, latest, empty);
}

wireFilter($('processes-form'), pages.restart);

export function open() {
  heading('processes-h', 'Processes');
  pages.reset();
  return refresh;
}
