// The view of one process version: its diagram with counts, and its instances.

import { $, make, setButtons, text } from '../dom.js';
import { address, filterValue, go, setFilter } from '../ui/address.js';
import { get, query, search } from '../client/api.js';
import { isTarget } from '../actions/changes.js';
import { draw } from '../diagram/diagram.js';
import { heading } from '../ui/heading.js';
import { withTenant } from '../ui/tenants.js';
import { drawList, filterChanged, placeList } from './instance-list.js';
import { isDeleted, modelOf } from '../client/models.js';
import { buttonAction } from '../ui/act.js';
import { startDialog } from '../actions/start.js';
import { startProcess } from '../actions/triggers.js';

const VERSIONS = 100;

let definition = null;
let diagram = null;

/** Filters the instances by their current element; null removes the filter. */
function narrow(element) {
  setFilter({ element });
  filterChanged();
}

async function versions(signal) {
  const { processDefinitionId, tenantId, processDefinitionKey: key } = definition;
  const request = {
    filter: { processDefinitionId, tenantId },
    sort: [{ field: 'version', order: 'DESC' }],
    page: { limit: VERSIONS },
  };
  const { items } = await search('process-definitions', request, signal);
  const select = $('process-version');
  if (select.options.length === items.length && select.value === key) return;
  select.replaceChildren(
    ...items.map((one) =>
      make(
        'option',
        { value: one.processDefinitionKey },
        `${one.version}${one.versionTag ? ` (${one.versionTag})` : ''}`,
      ),
    ),
  );
  select.value = key;
}

function instances(model, signal) {
  const element = filterValue('element');
  $('instances-element').hidden = !element;
  text($('instances-element'), `Only at ${model.elements.get(element)?.name || element} ×`);
  const scope = {
    processDefinitionKey: definition.processDefinitionKey,
    ...(element && { elementId: element, elementInstanceState: 'ACTIVE' }),
  };
  return drawList(scope, !element && 'No instances are running. Start one with the button above.', signal);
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
  // Show completed counts only on end events. Elsewhere they would obscure current activity.
  diagram.mark(
    items.map(({ elementId, active, incidents, completed }) => ({
      elementId,
      active,
      incidents,
      completed: model.elements.get(elementId)?.kind === 'endEvent' ? completed : 0,
    })),
  );
}

$('instances-element').addEventListener('click', () => {
  diagram.select(null);
  narrow(null);
});
$('process-version').addEventListener('change', (event) => {
  const { filter } = address();
  go(`#processes/${event.target.value}${filter.size > 0 ? '?' : ''}${filter}`);
});

export function open(key) {
  [definition, diagram] = [null, null];
  $('process-diagram').replaceChildren();
  placeList($('process'), true);
  return (signal) => refresh(key, signal);
}
