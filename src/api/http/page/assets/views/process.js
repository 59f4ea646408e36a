// The view of one process version: its diagram with counts, and its instances.

import { $, make, setButtons, text } from '../dom.js';
import { address, filterValue, go, restoreFilter, setFilter } from '../ui/address.js';
import { get, query } from '../client/api.js';
import { isTarget } from '../actions/changes.js';
import { draw } from '../diagram/diagram.js';
import { ancestors } from '../model/bpmn.js';
import { heading } from '../ui/heading.js';
import { withTenant } from '../ui/tenants.js';
import { drawList, filterChanged, placeList } from './instance-list.js';
import { isDeleted, modelOf, versionsOf } from '../client/models.js';
import { buttonAction } from '../ui/act.js';
import { startDialog } from '../actions/start.js';
import { startProcess } from '../actions/triggers.js';

/** @type {Map<string, [string, object]>} For each badge of the diagram, words and a filter for what it counts. */
const BADGES = new Map([
  ['active', ['active at', { elementInstanceState: 'ACTIVE', hasElementInstanceIncident: false }]],
  ['incidents', ['with an incident at', { elementInstanceState: 'ACTIVE', hasElementInstanceIncident: true }]],
  ['completed', ['ended at', { elementInstanceState: 'COMPLETED' }]],
]);

let definition = null;
let diagram = null;

/** Only end events count those that have completed them. Elsewhere that would obscure current activity. */
const countsCompleted = (element) => element?.kind === 'endEvent';

/**
 * The filter for an element and those inside it. An SQL database counts an incident at the sub-processes around it,
 * but finds it only at its own element.
 */
const withInner = ({ elements }, id) => ({
  $in: [...elements.keys()].filter((one) => one === id || ancestors(elements, one).includes(id)),
});

/** Filters the instances by an element, or by one of its badges; null removes the filter. */
function narrow(element, badge = '') {
  // A badge counts instances in any state, and of any time.
  if (badge) setFilter({ state: '', after: '', before: '' });
  const own = filterValue('state').replace('all', '');
  setFilter({ element, badge, state: own || (element && 'all') });
  restoreFilter($('instances-form'));
  filterChanged();
}

async function versions(signal) {
  const { processDefinitionId, tenantId, processDefinitionKey: key } = definition;
  const items = await versionsOf({ processDefinitionId, tenantId }, signal);
  const select = $('process-version');
  const wanted = filterValue('versions') ? 'all' : key;
  if (select.options.length === items.length + 1 && select.value === wanted) return;
  const latest = items.find((one) => !isDeleted(one)) ?? definition;
  const label = ({ version, versionTag }) => `${version}${versionTag ? ` (${versionTag})` : ''}`;
  select.replaceChildren(
    make('option', { value: 'all', 'data-key': latest.processDefinitionKey }, 'all'),
    ...items.map((one) => make('option', { value: one.processDefinitionKey }, label(one))),
  );
  select.value = wanted;
}

function instances(model, signal) {
  const { processDefinitionKey, processDefinitionId, tenantId, version } = definition;
  const elementId = filterValue('element');
  const element = model.elements.get(elementId);
  const elementInstanceState = countsCompleted(element) ? { $in: ['ACTIVE', 'COMPLETED'] } : 'ACTIVE';
  const [words, counted] = BADGES.get(filterValue('badge')) ?? ['at', { elementInstanceState }];
  $('instances-element').hidden = !elementId;
  text($('instances-element'), `Only ${words} ${element?.name || elementId} ×`);
  const isOfAll = filterValue('versions') && !elementId;
  const versions = isOfAll ? `all versions; the diagram counts those of version ${version}` : `version ${version}`;
  text($('process-instances'), `Instances of ${versions}`);
  const place = element?.holds && filterValue('badge') === 'incidents' ? withInner(model, elementId) : elementId;
  if (elementId) return drawList({ processDefinitionKey, elementId: place, ...counted }, false, signal);
  const whenNoneRuns = `No instances${isOfAll ? '' : ' of this version'} are running. Start one with the button above.`;
  return drawList(isOfAll ? { processDefinitionId, tenantId } : { processDefinitionKey }, whenNoneRuns, signal);
}

async function refresh(key, signal) {
  definition = await get(`process-definitions/${key}`, signal);
  heading('process-h', withTenant(definition.name || definition.processDefinitionId, definition));
  const model = await modelOf(definition, signal);
  const at = model.elements.get(filterValue('element'));
  const canStart = !isDeleted(definition);
  setButtons($('process-actions'), [
    canStart && ['Start…', buttonAction(() => startProcess(definition))],
    canStart && at && isTarget(at) && ['Start here…', buttonAction(() => startDialog(definition, { at }))],
  ]);
  if (!diagram) {
    diagram = draw($('process-diagram'), model, narrow);
    if (model.elements.has(filterValue('element'))) diagram.select(filterValue('element'));
  }
  const [{ items }] = await Promise.all([
    query(`process-definitions/${key}/statistics/element-instances`, {}, signal),
    versions(signal),
    instances(model, signal),
  ]);
  diagram.mark(
    items.map(({ elementId, active, incidents, completed }) => ({
      elementId,
      active,
      incidents,
      completed: countsCompleted(model.elements.get(elementId)) ? completed : 0,
    })),
  );
}

$('instances-element').addEventListener('click', () => {
  diagram.select(null);
  narrow(null);
});
$('process-version').addEventListener('change', ({ target: { value, options } }) => {
  const { filter } = address();
  if (value === 'all') filter.set('versions', 'all');
  else filter.delete('versions');
  go(`#processes/${value === 'all' ? options[0].dataset.key : value}${filter.size > 0 ? '?' : ''}${filter}`);
});

export function open(key) {
  [definition, diagram] = [null, null];
  $('process-diagram').replaceChildren();
  placeList($('process'), true);
  return (signal) => refresh(key, signal);
}
