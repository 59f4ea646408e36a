// The view of the deployed processes and their instance counts.

import { $, buttons, code, free, link, make, num, rows } from '../dom.js';
import { filterValue, wireFilter } from '../ui/address.js';
import { latestProcesses, named } from './find.js';
import { heading } from '../ui/heading.js';
import { reload } from '../ui/live.js';
import { total } from '../client/api.js';
import { countOpen } from '../client/incidents.js';
import { isDeleted } from '../client/models.js';
import { buttonAction } from '../ui/act.js';
import { all, pager } from '../ui/pager.js';
import { startProcess } from '../actions/triggers.js';
import { withTenant } from '../ui/tenants.js';

const pages = pager($('processes-pager'), 20);
/** The last counts of each process, shown until there are newer ones. */
const counts = new Map();

const keyOf = (one) => `${one.tenantId} ${one.processDefinitionId}`;

async function recount(definition, incidentStates, signal) {
  const own = { processDefinitionId: definition.processDefinitionId, tenantId: definition.tenantId };
  const [running, incidents] = await Promise.all([
    total('process-instances', { ...own, state: 'ACTIVE' }, signal),
    countOpen(own, signal, incidentStates),
  ]);
  counts.set(keyOf(definition), { running: all(running), incidents: all(incidents) });
}

/**
 * A cell with a count, which links to the instances behind it.
 * @type {(number: string, filter: Record<string, string>, kind?: string) => object}
 */
function countCell(number, filter, kind) {
  if (number === '0' || number === '…') return num(number);
  const href = `#instances?${new URLSearchParams(filter)}`;
  return { parts: [make('a', { href, class: kind }, number)], class: 'num' };
}

function draw(items, latest, empty) {
  rows(
    $('processes-rows'),
    items.map((one) => {
      const { running, incidents } = counts.get(keyOf(one)) ?? { running: '…', incidents: '…' };
      const process = one.processDefinitionId;
      const hasNamesake = latest.some((other) => other !== one && other.processDefinitionId === process);
      const filter = hasNamesake ? { process, tenant: one.tenantId } : { process };
      return {
        key: one.processDefinitionKey,
        cells: [
          link(`#processes/${one.processDefinitionKey}`, withTenant(one.name || one.processDefinitionId, one), 'wrap'),
          code(one.processDefinitionId),
          num(one.version),
          countCell(running, filter),
          countCell(incidents, { ...filter, state: 'incident' }, 'bad'),
          free(one.resourceName),
          isDeleted(one) ? 'being deleted' : buttons(['Start…', buttonAction(() => startProcess(one))]),
        ],
      };
    }),
    empty,
  );
}

async function refresh(signal) {
  const wanted = filterValue('q').trim();
  const [latest, incidents] = await Promise.all([latestProcesses(signal), countOpen({}, signal)]);
  const items = pages.slice(named(latest, wanted).filter((one) => one.state !== 'DELETED'));
  const empty = wanted
    ? 'No process has this name or id.'
    : 'Nothing is deployed yet. Drop a BPMN file on this page, or choose Deploy files.';
  draw(items, latest, empty);
  await Promise.all(items.map((one) => recount(one, incidents.states, signal)));
  draw(items, latest, empty);
}

wireFilter($('processes-form'), () => {
  pages.reset();
  reload();
});

export function open() {
  heading('processes-h', 'Processes');
  pages.reset();
  return refresh;
}
