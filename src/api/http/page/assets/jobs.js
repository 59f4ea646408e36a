// The view of waiting jobs by type, with the reason why they wait.

import { $, code, free, link, num, rows } from './dom.js';
import { search } from './api.js';
import { heading } from './heading.js';
import { all } from './pager.js';
import { since } from './times.js';
import { OPEN, USER_TASK_TYPE, isActivated } from './waits.js';

/**
 * Job types with waiting jobs. A type may have many jobs, so types are discovered incrementally.
 */
const types = new Set();
/** Maximum number of searches for new types per refresh. */
const ROUNDS = 20;
/** How long a worker may take to poll again, in milliseconds. */
const POLL_GRACE = 10000;
/** A worker that has completed nothing for this long is considered gone. */
const WORKER_TIMEOUT = 60000;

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
  return { type, total: open.page, oldest: open.items[0], last: done.items[0] };
}

/** The tone and message that explain why the oldest job of a type is waiting. */
function why({ type, oldest, last }) {
  if (type === USER_TASK_TYPE) return ['idle', 'These are user tasks implemented by job workers'];
  if (isActivated(oldest)) return ['good', 'A worker has activated the oldest job'];
  const age = (moment) => Date.now() - new Date(moment ?? 0);
  if (age(oldest.creationTime) < POLL_GRACE) return ['good', 'The jobs were just created'];
  if (oldest.errorMessage && age(oldest.lastUpdateTime) < WORKER_TIMEOUT)
    return ['warn', `The oldest job failed and is waiting for a retry: ${oldest.errorMessage}`];
  if (last?.worker && age(last.endTime) < WORKER_TIMEOUT)
    return ['warn', 'Workers are busy with other jobs of this type'];
  return [
    'bad',
    `No worker is requesting these jobs. Start a worker for “${type}”, or complete a job manually from its instance`,
  ];
}

async function refresh(signal) {
  await findTypes(signal);
  const found = await Promise.all([...types].map((type) => inspect(type, signal)));
  for (const { type, oldest } of found) if (!oldest) types.delete(type);
  const sorted = found.filter((one) => one.oldest).sort((a, b) => b.total.totalItems - a.total.totalItems);
  rows(
    $('jobs-rows'),
    sorted.map((one) => {
      const [kind, message] = why(one);
      return {
        key: one.type,
        cells: [
          code(one.type),
          num(all(one.total)),
          num(since(one.oldest.creationTime)),
          free(one.oldest.worker || one.last?.worker || null),
          { text: message, tone: kind, class: 'wrap' },
          link(`#instances/${one.oldest.processInstanceKey}`, one.oldest.elementId),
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
