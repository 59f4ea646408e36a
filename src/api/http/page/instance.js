// The view of one process instance.

import { $, link, make, rows, text, tone } from './dom.js';
import { get, search } from './api.js';
import { cancel, setVariables } from './changes.js';
import { draw } from './diagram.js';
import { heading } from './heading.js';
import { drawHistory, resetHistory } from './history.js';
import { drawIncidents, resetIncidents } from './incidents.js';
import { reload } from './live.js';
import { modelOf } from './models.js';
import { pager } from './pager.js';
import { stateTone, stateCell } from './states.js';
import { when } from './times.js';
import { drawVariables, resetVariables } from './variables.js';
import { drawWaits } from './waits.js';

const called = pager($('called-pager'), 10);
let currentKey = null;
let diagram = null;
let element = null;

/** Filters the history by an element; null removes the filter. */
function narrow(model, id) {
  element = id;
  $('history-element').hidden = id === null;
  if (id) text($('history-element'), `Only ${model.elements.get(id).name || id} ×`);
  resetHistory();
  reload();
}

function about(instance) {
  const { processDefinitionKey, processDefinitionName, processDefinitionId, processDefinitionVersion: version, parentProcessInstanceKey: parent } = instance;
  const name = processDefinitionName || processDefinitionId;
  heading('instance-h', `${name} ${instance.processInstanceKey}`);
  const parts = [make('a', { href: `#processes/${processDefinitionKey}` }, `${name}, version ${version}`), `, started ${when(instance.startDate).text}`];
  if (instance.businessId) parts.push(`, business id ${instance.businessId}`);
  if (instance.tags?.length) parts.push(`, tags ${instance.tags.join(', ')}`);
  if (parent) parts.push(', called by ', make('a', { href: `#instances/${parent}` }, parent));
  $('instance-about').replaceChildren(...parts);
}

async function drawCalled(key, signal) {
  const request = { filter: { parentProcessInstanceKey: key }, sort: [{ field: 'startDate', order: 'DESC' }], page: called.wanted() };
  const found = await search('process-instances', request, signal);
  called.got(found);
  $('called').hidden = found.page.totalItems === 0;
  rows($('called-rows'), found.items.map((one) => ({
    key: one.processInstanceKey,
    cells: [
      link(`#instances/${one.processInstanceKey}`, one.processInstanceKey, 'code'), one.processDefinitionName || one.processDefinitionId,
      stateCell(one), when(one.startDate),
    ],
  })));
}

async function refresh(key, signal) {
  const instance = await get(`process-instances/${key}`, signal);
  const model = await modelOf(instance, signal);
  const isRunning = !instance.endDate;
  if (currentKey !== key) about(instance);
  currentKey = key;
  tone($('instance-state'), ...stateTone(instance));
  for (const id of ['instance-cancel', 'variables-set']) $(id).hidden = !isRunning;
  diagram ??= draw($('instance-diagram'), model, (id) => narrow(model, id));
  const [statistics, flows, scopes] = await Promise.all([
    get(`process-instances/${key}/statistics/element-instances`, signal), get(`process-instances/${key}/sequence-flows`, signal),
    drawHistory(key, element, signal), drawWaits(key, model, signal), drawIncidents(key, model, signal), drawCalled(key, signal),
  ]);
  diagram.mark(statistics.items, flows.items.map((flow) => flow.elementId));
  await drawVariables(key, { isRunning, scopes }, signal);
  return isRunning;
}

$('instance-cancel').addEventListener('click', () => cancel(currentKey));
$('variables-set').addEventListener('click', () => setVariables(currentKey));
$('history-element').addEventListener('click', () => diagram.leave());

export function open(key) {
  [currentKey, diagram, element] = [null, null, null];
  $('history-element').hidden = true;
  $('instance-diagram').replaceChildren();
  for (const first of [called.reset, resetHistory, resetIncidents, resetVariables]) first();
  return (signal) => refresh(key, signal);
}
