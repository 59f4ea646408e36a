// The view of the deployed processes and their instance counts.

import { $, buttons, code, free, link, num, rows } from './dom.js';
import { filterValue, wireFilter } from './address.js';
import { MATCHES_MAX, latestProcesses, named } from './find.js';
import { heading } from './heading.js';
import { reload } from './live.js';
import { search, total } from './api.js';
import { all, pager } from './pager.js';
import { startAction } from './triggers.js';

const pages = pager($('processes-pager'), 20);
/** The last counts of each process, shown until there are newer ones. */
const counts = new Map();

const keyOf = (one) => `${one.tenantId} ${one.processDefinitionId}`;

async function recount(definition, anyIncident, signal) {
  const own = { processDefinitionId: definition.processDefinitionId, tenantId: definition.tenantId, state: 'ACTIVE' };
  const [running, incidents] = await Promise.all([
    total('process-instances', own, signal),
    anyIncident ? total('incidents', own, signal) : { totalItems: 0 },
  ]);
  counts.set(keyOf(definition), { running: all(running), incidents: all(incidents) });
}

function draw(items, empty) {
  rows(
    $('processes-rows'),
    items.map((one) => {
      const { running, incidents } = counts.get(keyOf(one)) ?? { running: '…', incidents: '…' };
      return {
        key: one.processDefinitionKey,
        cells: [
          link(`#processes/${one.processDefinitionKey}`, one.name || one.processDefinitionId),
          code(one.processDefinitionId),
          num(one.version),
          num(running),
          /^[0…]/.test(incidents) ? num(incidents) : { text: incidents, tone: 'bad', class: 'num' },
          free(one.resourceName),
          buttons(['Start…', startAction(() => one)]),
        ],
      };
    }),
    empty,
  );
}

async function refresh(signal) {
  const wanted = filterValue('q').trim();
  const ids =
    wanted &&
    named(await latestProcesses(signal), wanted)
      .map((one) => one.processDefinitionId)
      .slice(0, MATCHES_MAX);
  const filter = { isLatestVersion: true, ...(wanted && { processDefinitionId: { $in: [wanted, ...ids] } }) };
  const request = { filter, sort: [{ field: 'processDefinitionId' }], page: pages.wanted() };
  const [found, incidents] = await Promise.all([
    search('process-definitions', request, signal),
    total('incidents', { state: 'ACTIVE' }, signal),
  ]);
  const items = found.items.filter((one) => one.state !== 'DELETED');
  const empty = wanted
    ? 'No process has this name or id.'
    : 'Nothing is deployed yet. Drop a BPMN file on this page, or choose Deploy files.';
  pages.got(found);
  draw(items, empty);
  await Promise.all(items.map((one) => recount(one, incidents.totalItems > 0, signal)));
  draw(items, empty);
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
