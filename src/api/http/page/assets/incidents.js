// The incidents of an instance and of the instances that it called.

import { $, buttons, link, num, rows } from './dom.js';
import { search } from './api.js';
import { resolveIncident } from './changes.js';
import { buttonAction } from './notice.js';
import { pager } from './pager.js';
import { since } from './times.js';

const pages = pager($('incidents-pager'), 10);

export const resetIncidents = () => pages.reset();

export async function drawIncidents(instance, model, signal) {
  const request = {
    filter: { state: 'ACTIVE' },
    sort: [{ field: 'creationTime', order: 'DESC' }],
    page: pages.wanted(),
  };
  const found = await search(`process-instances/${instance}/incidents`, request, signal);
  pages.got(found);
  $('incidents').hidden = found.page.totalItems === 0;
  rows(
    $('incidents-rows'),
    found.items.map((one) => {
      const name = model.elements.get(one.elementId)?.name || one.elementId;
      return {
        key: one.incidentKey,
        cells: [
          one.processInstanceKey === instance
            ? name
            : link(`#instances/${one.processInstanceKey}`, `${name} in ${one.processDefinitionId}`),
          { text: one.errorMessage, class: 'pre' },
          { text: one.errorType.toLowerCase().replaceAll('_', ' ') },
          num(since(one.creationTime)),
          buttons([one.jobKey ? 'Retry' : 'Resolve', buttonAction(() => resolveIncident(one))]),
        ],
      };
    }),
  );
}
