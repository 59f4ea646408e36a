// The view of the instances of all processes, and of the results of the search box.

import { $, make, text } from '../dom.js';
import { filterValue, redirect } from '../ui/address.js';
import { itemsOrNone } from '../client/api.js';
import { versionsOf } from '../client/models.js';
import { allOpen, inGroupOf, newestOpen, withMessage } from '../client/incidents.js';
import { allFilters, anyOf, instancesOf, latestProcesses, named, oneFilter, viewOfKey } from './find.js';
import { heading } from '../ui/heading.js';
import { drawList, linkToProcess, placeList } from './instance-list.js';

/** Maximum number of processes that the results of a search link to. */
const LINKS_MAX = 10;

/** Replaces the options of a select after its first, unless they are the same. */
function offer(select, options) {
  const wanted = filterValue(select.name);
  if (wanted && !options.some(([value]) => value === wanted)) options.push([wanted, wanted]);
  const now = [...select.options].slice(1).map((one) => [one.value, one.textContent]);
  if (JSON.stringify(now) !== JSON.stringify(options)) {
    select.replaceChildren(select.options[0], ...options.map(([value, label]) => make('option', { value }, label)));
  }
  select.value = wanted;
}

async function offerVersions(processDefinitionId, signal) {
  const items = processDefinitionId ? await versionsOf({ processDefinitionId }, signal) : [];
  offer(
    $('instances-version'),
    [...new Set(items.map((one) => String(one.version)))].map((version) => [version, version]),
  );
  $('instances-version').disabled = !processDefinitionId;
}

function linkProcesses(processes) {
  const links = processes
    .slice(0, LINKS_MAX)
    .map((one) => linkToProcess(one))
    .map(({ href, text }) => make('a', { href }, text));
  const more = processes.length > LINKS_MAX ? `, and ${processes.length - LINKS_MAX} more` : '';
  const names = links.flatMap((one) => [', ', one]).slice(1);
  $('found-processes').replaceChildren('Matching processes, whose instances are listed too: ', ...names, more);
  $('found-processes').hidden = links.length === 0;
}

/** Lists the instances in the group of an incident, from the search that the view of incidents counts. */
async function drawGroup(incidentKey, signal) {
  const [[like], { items, isPartial }] = await Promise.all([
    itemsOrNone('incidents', { filter: { incidentKey } }, signal),
    newestOpen(signal),
  ]);
  if (!like) return drawList(null, false, signal);
  text(
    $('found-help'),
    `Only instances with an open incident at ${like.elementId} like this one: ${like.errorMessage}`,
  );
  const scopesIn = (incidents) => instancesOf(withMessage(inGroupOf(incidents, like), filterValue('message')));
  const allScopes = async () => scopesIn(await allOpen({ processDefinitionId: like.processDefinitionId }));
  return drawList(anyOf(scopesIn(items)), false, signal, { isPartial, allScopes });
}

export function open() {
  const wanted = filterValue('q');
  const tenantId = filterValue('tenant');
  const title = wanted ? `Results for “${wanted}”` : 'Instances';
  heading('instances-h', tenantId ? `${title} of tenant ${tenantId}` : title);
  $('find').value = wanted;
  $('found-processes').hidden = true;
  text(
    $('found-help'),
    wanted
      ? 'Searched keys, business ids, tags, names and ids of processes, messages of incidents, and variables given as name=value or name.field=value.'
      : '',
  );
  placeList($('instances'), false);
  // A search text is resolved once, and again only while nothing matches it or when all matches are selected.
  let matching = null;
  let isPartial = false;
  return async (signal) => {
    const view = matching ? null : await viewOfKey(wanted, signal);
    if (view) return redirect(view);
    const id = filterValue('process');
    const [processes] = await Promise.all([latestProcesses(signal), offerVersions(id, signal)]);
    offer($('instances-process'), [
      ...new Map(processes.map((one) => [one.processDefinitionId, one.name || one.processDefinitionId])),
    ]);
    if (filterValue('incident')) return drawGroup(filterValue('incident'), signal);
    if (!wanted) return drawList({}, !id && 'No instances are running. Start one under Processes.', signal);
    if (!matching) {
      linkProcesses(named(processes, wanted));
      ({ matching, isPartial } = await oneFilter(wanted, processes, signal));
    }
    const allScopes = async () => {
      const filters = await allFilters(wanted, processes);
      // The list must show the instances that get selected.
      matching = null;
      return filters;
    };
    return drawList(matching, false, signal, { isPartial, allScopes });
  };
}
