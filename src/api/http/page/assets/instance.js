// The view of one process instance.

import { $, link, make, rows, text, tone } from './dom.js';
import { filterValue, setFilter } from './address.js';
import { get, search } from './api.js';
import { cancel, setVariables } from './changes.js';
import { draw } from './diagram.js';
import { hasExplanations } from './embedded.js';
import { offerScopes, resetExpression } from './expression.js';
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
import { drawWhy, resetWhy } from './why.js';

const called = pager($('called-pager'), 10);
let current = null;
let diagram = null;

/** Filters the history and the explanations by an element; null removes the filter. */
function narrow(element) {
  setFilter({ element });
  resetHistory();
  resetWhy();
  reload();
}

function about(instance) {
  const {
    processDefinitionKey,
    processDefinitionName,
    processDefinitionId,
    processDefinitionVersion: version,
    parentProcessInstanceKey: parent,
  } = instance;
  const name = processDefinitionName || processDefinitionId;
  heading('instance-h', `${name} ${instance.processInstanceKey}`);
  const parts = [
    make('a', { href: `#processes/${processDefinitionKey}` }, `${name}, version ${version}`),
    `, started ${when(instance.startDate).text}`,
  ];
  if (instance.businessId) parts.push(`, business id ${instance.businessId}`);
  if (instance.tags?.length) parts.push(`, tags ${instance.tags.join(', ')}`);
  if (parent) parts.push(', called by ', make('a', { href: `#instances/${parent}` }, parent));
  // Replacing an unchanged link would lose the focus.
  const next = make('span', {}, ...parts);
  if (!next.isEqualNode($('instance-about').firstChild)) $('instance-about').replaceChildren(next);
}

async function drawCalled(key, signal) {
  const request = {
    filter: { parentProcessInstanceKey: key },
    sort: [{ field: 'startDate', order: 'DESC' }],
    page: called.wanted(),
  };
  const found = await search('process-instances', request, signal);
  called.got(found);
  $('called').hidden = found.page.totalItems === 0;
  rows(
    $('called-rows'),
    found.items.map((one) => ({
      key: one.processInstanceKey,
      cells: [
        link(`#instances/${one.processInstanceKey}`, one.processInstanceKey, 'code'),
        one.processDefinitionName || one.processDefinitionId,
        stateCell(one),
        when(one.startDate),
      ],
    })),
  );
}

async function refresh(key, signal) {
  const [instance, explains] = await Promise.all([get(`process-instances/${key}`, signal), hasExplanations(signal)]);
  const model = await modelOf(instance, signal);
  const isRunning = !instance.endDate;
  const element = filterValue('element');
  about(instance);
  tone($('instance-state'), ...stateTone(instance));
  $('variables-set').hidden = !isRunning;
  $('instance-cancel').hidden = !isRunning || Boolean(instance.parentProcessInstanceKey);
  $('history-element').hidden = !element;
  text($('history-element'), `Only ${model.elements.get(element)?.name || element} ×`);
  // A migration changes the model.
  if (current?.processDefinitionKey !== instance.processDefinitionKey) {
    diagram = draw($('instance-diagram'), model, narrow);
    if (model.elements.has(element)) diagram.select(element);
  }
  current = instance;
  const [{ items: statistics }, flows, reached] = await Promise.all([
    get(`process-instances/${key}/statistics/element-instances`, signal),
    get(`process-instances/${key}/sequence-flows`, signal),
    drawHistory(key, element, signal),
    drawIncidents(key, model, signal),
    drawCalled(key, signal),
  ]);
  const taken = flows.items.map((flow) => flow.elementId);
  diagram.mark(statistics, taken);
  const facts = { explains, element, reached, statistics, taken };
  offerScopes(instance, facts);
  await Promise.all([
    drawWaits(instance, model, facts, signal),
    drawVariables(instance, model, facts, signal),
    drawWhy(key, facts, signal),
  ]);
  return isRunning;
}

$('instance-cancel').addEventListener('click', () => cancel(current.processInstanceKey));
$('variables-set').addEventListener('click', () => setVariables(current.processInstanceKey));
$('history-element').addEventListener('click', () => {
  diagram.select(null);
  narrow(null);
});

export function open(key) {
  [current, diagram] = [null, null];
  $('missed').hidden = true;
  for (const id of ['instance-diagram', 'gateways', 'decided']) $(id).replaceChildren();
  for (const reset of [called.reset, resetHistory, resetIncidents, resetVariables, resetWhy, resetExpression]) reset();
  return (signal) => refresh(key, signal);
}
