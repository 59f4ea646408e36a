// The view of waiting jobs by type, with the reason why they wait.

import { $, code, free, link, make, num, rows } from '../dom.js';
import { search } from '../client/api.js';
import { heading } from '../ui/heading.js';
import { OPEN, USER_TASK_TYPE, isActivated, statusOf } from '../client/job-types.js';
import { namesOf } from '../client/models.js';
import { all } from '../ui/pager.js';
import { since } from '../ui/times.js';

/**
 * Job types with waiting jobs. A type may have many jobs, so types are discovered incrementally.
 */
const types = new Set();
/** Maximum number of searches for new types per refresh. */
const ROUNDS = 20;

const waiting = { ...OPEN, retries: { $gt: 0 } };

async function findTypes(signal) {
  for (let round = 0; round < ROUNDS; round += 1) {
    const filter = { ...waiting, ...(types.size > 0 && { type: { $notIn: [...types] } }) };
    const { items, page } = await search('jobs', { filter, page: { limit: 100 } }, signal);
    for (const job of items) types.add(job.type);
    if (items.length === 0 || (items.length >= page.totalItems && !page.hasMoreTotalItems)) return;
  }
}

async function inspect(type, signal) {
  const findFirst = (filter, field, order) =>
    search('jobs', { filter: { type, ...filter }, sort: [{ field, order }], page: { limit: 1 } }, signal);
  const [open, done] = await Promise.all([
    findFirst(waiting, 'jobKey', 'ASC'),
    findFirst({ state: 'COMPLETED' }, 'endTime', 'DESC'),
  ]);
  const [oldest] = open.items;
  const name = oldest && (await namesOf(oldest, signal))(oldest.elementId);
  return { type, total: open.page, oldest, last: done.items[0], name };
}

/** What the gateway says of the type, and what happened to its oldest job. */
function reasons(oldest, status) {
  if (oldest.type === USER_TASK_TYPE) return ['These are user tasks implemented by job workers.'];
  const failure = oldest.errorMessage ? `The oldest job has failed: ${oldest.errorMessage}` : '';
  return [
    status ? make('div', { class: status.tone }, status.reason) : '',
    isActivated(oldest) ? `The worker '${oldest.worker}' has the oldest job.` : failure,
  ];
}

async function refresh(signal) {
  await findTypes(signal);
  const found = await Promise.all([...types].map((type) => inspect(type, signal)));
  for (const { type, oldest } of found) if (!oldest) types.delete(type);
  const sorted = found.filter((one) => one.oldest).sort((a, b) => b.total.totalItems - a.total.totalItems);
  const status = await statusOf(
    sorted.map((one) => one.oldest),
    signal,
  );
  rows(
    $('jobs-rows'),
    sorted.map((one) => {
      const { processInstanceKey, elementInstanceKey } = one.oldest;
      return {
        key: one.type,
        cells: [
          code(one.type),
          num(all(one.total)),
          num(since(one.oldest.creationTime)),
          free(one.oldest.worker || one.last?.worker || null),
          { parts: reasons(one.oldest, status(one.oldest)), class: 'wrap' },
          link(`#instances/${processInstanceKey}?node=${elementInstanceKey}`, one.name, 'wrap'),
        ],
      };
    }),
    'No jobs are waiting. Jobs come from the service tasks of running instances.',
  );
}

export function open() {
  heading('jobs-h', 'Jobs');
  return refresh;
}
