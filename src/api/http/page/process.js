// The view of one process version: its diagram with counts, and its instances.

import { $, free, link, make, num, rows, text } from './dom.js';
import { get, query, search } from './api.js';
import { draw } from './diagram.js';
import { heading } from './heading.js';
import { reload } from './live.js';
import { modelOf } from './models.js';
import { pager } from './pager.js';
import { openStartDialog } from './start.js';
import { stateCell } from './states.js';
import { took, when } from './times.js';

const VERSIONS = 100;
const STATES = {
  running: { state: 'ACTIVE' },
  incident: { state: 'ACTIVE', hasIncident: true },
  completed: { state: 'COMPLETED' },
  canceled: { state: 'TERMINATED' },
  all: {},
};

const pages = pager($('instances-pager'), 25);
let definition = null;
let diagram = null;
let element = null;

/** Filters the instances by their current element; null removes the filter. */
function narrow(model, id) {
  element = id;
  const button = $('instances-element');
  button.hidden = id === null;
  if (id) text(button, `Only at ${model.elements.get(id).name || id} ×`);
  pages.reset();
  reload();
}

async function versions(signal) {
  const { processDefinitionId, tenantId, processDefinitionKey: key } = definition;
  const request = { filter: { processDefinitionId, tenantId }, sort: [{ field: 'version', order: 'DESC' }], page: { limit: VERSIONS } };
  const { items } = await search('process-definitions', request, signal);
  const select = $('process-version');
  if (select.options.length === items.length && select.value === key) return;
  select.replaceChildren(...items.map((one) => make('option', { value: one.processDefinitionKey }, `${one.version}${one.versionTag ? ` (${one.versionTag})` : ''}`)));
  select.value = key;
}

async function instances(signal) {
  const filter = { processDefinitionKey: definition.processDefinitionKey, ...STATES[$('instances-state').value] };
  if (element) Object.assign(filter, { elementId: element, elementInstanceState: 'ACTIVE' });
  const order = ['startDate', 'processInstanceKey'].map((field) => ({ field, order: 'DESC' }));
  const found = await search('process-instances', { filter, sort: order, page: pages.wanted() }, signal);
  pages.got(found);
  const empty = $('instances-state').value === 'running' && !element ? 'No instances are running. Start one with the button above.' : 'No matching instances.';
  rows($('instances-rows'), found.items.map((one) => ({
    key: one.processInstanceKey,
    cells: [
      link(`#instances/${one.processInstanceKey}`, one.processInstanceKey, 'code'), stateCell(one), when(one.startDate),
      num(took(one)), free(one.businessId),
      one.parentProcessInstanceKey ? link(`#instances/${one.parentProcessInstanceKey}`, one.parentProcessInstanceKey, 'code') : '–',
    ],
  })), empty);
}

async function refresh(key, signal) {
  if (definition?.processDefinitionKey !== key) {
    definition = await get(`process-definitions/${key}`, signal);
    heading('process-h', definition.name || definition.processDefinitionId);
  }
  const model = await modelOf(definition, signal);
  if (!diagram) {
    diagram = draw($('process-diagram'), model, (id) => narrow(model, id));
  }
  const [{ items }] = await Promise.all([
    query(`process-definitions/${key}/statistics/element-instances`, {}, signal), versions(signal), instances(signal),
  ]);
  // Show completed counts only on end events. Elsewhere they would obscure current activity.
  diagram.mark(items.map(({ elementId, active, incidents, completed }) => (
    { elementId, active, incidents, completed: model.elements.get(elementId)?.kind === 'endEvent' ? completed : 0 })));
}

$('instances-form').addEventListener('submit', (event) => event.preventDefault());
$('instances-state').addEventListener('change', () => {
  pages.reset();
  reload();
});
$('instances-element').addEventListener('click', () => diagram.leave());
$('process-version').addEventListener('change', (event) => {
  location.hash = `#processes/${event.target.value}`;
});
$('process-start').addEventListener('click', () => openStartDialog(definition));

export function open(key) {
  [definition, diagram, element] = [null, null, null];
  $('instances-element').hidden = true;
  $('process-diagram').replaceChildren();
  pages.reset();
  return (signal) => refresh(key, signal);
}
