// The view of the instances of all processes, and of the results of the search box.

import { $, make, text } from '../dom.js';
import { filterValue, redirect } from '../ui/address.js';
import { search } from '../client/api.js';
import { allFilters, alternatives, latestProcesses, named, viewOfKey } from './find.js';
import { heading } from '../ui/heading.js';
import { withTenant } from '../ui/tenants.js';
import { drawList, placeList } from './instance-list.js';

const VERSIONS_MAX = 100;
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
  const request = {
    filter: { processDefinitionId },
    sort: [{ field: 'version', order: 'DESC' }],
    page: { limit: VERSIONS_MAX },
  };
  const { items } = processDefinitionId ? await search('process-definitions', request, signal) : { items: [] };
  offer(
    $('instances-version'),
    [...new Set(items.map((one) => String(one.version)))].map((version) => [version, version]),
  );
  $('instances-version').disabled = !processDefinitionId;
}

function linkProcesses(processes) {
  const links = processes
    .slice(0, LINKS_MAX)
    .map((one) =>
      make(
        'a',
        { href: `#processes/${one.processDefinitionKey}` },
        withTenant(one.name || one.processDefinitionId, one),
      ),
    );
  const more = processes.length > LINKS_MAX ? `, and ${processes.length - LINKS_MAX} more` : '';
  $('found-processes').replaceChildren('Matching processes: ', ...links.flatMap((one) => [', ', one]).slice(1), more);
  $('found-processes').hidden = links.length === 0;
}

/** The filter for a search text, which is null if nothing matches, and whether it may miss some instances. */
async function filterOf(wanted, processes, signal) {
  if (!wanted) return { matching: {}, isPartial: false };
  linkProcesses(named(processes, wanted));
  const { $or, isPartial } = await alternatives(wanted, processes, signal);
  return { matching: $or.length > 1 ? { $or } : ($or[0] ?? null), isPartial };
}

export function open() {
  const wanted = filterValue('q');
  const tenantId = filterValue('tenant') || undefined;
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
    const [id, version] = [filterValue('process'), Number(filterValue('version'))];
    const [processes] = await Promise.all([latestProcesses(signal), offerVersions(id, signal)]);
    offer($('instances-process'), [
      ...new Map(processes.map((one) => [one.processDefinitionId, one.name || one.processDefinitionId])),
    ]);
    if (!matching) ({ matching, isPartial } = await filterOf(wanted, processes, signal));
    const chosen = id && {
      processDefinitionId: id,
      processDefinitionVersion: Number.isInteger(version) && version > 0 ? version : undefined,
    };
    const narrowed = (filter) =>
      id && filter.processDefinitionId ? { ...chosen, tenantId, $or: [filter] } : { ...filter, ...chosen, tenantId };
    const scope = matching && narrowed(matching);
    if (!wanted) return drawList(scope, !id && 'No instances are running. Start one under Processes.', signal);
    const allScopes = async () => {
      const filters = await allFilters(wanted, processes);
      // The list must show the instances that get selected.
      matching = null;
      return filters.map(narrowed);
    };
    return drawList(scope, false, signal, { isPartial, allScopes });
  };
}
