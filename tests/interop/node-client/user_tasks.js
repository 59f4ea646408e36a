'use strict';

const { UNKNOWN } = require('./tour');

/** User tasks: assigned, unassigned, completed. */
async function tour(tour) {
  const { client } = tour.api;
  const assign = (userTaskKey, assignee, more) => client.assignUserTask({ userTaskKey, assignee, ...more });
  if (tour.lacks('user_task')) {
    const userTaskKey = UNKNOWN;
    await tour.notEmbedded(() => assign(UNKNOWN, 'a'), 'assigning a user task');
    await tour.notEmbedded(() => client.unassignUserTask({ userTaskKey }), 'unassigning one');
    await tour.notEmbedded(() => client.completeUserTask({ userTaskKey }), 'completing one');
    return;
  }
  const instance = await tour.start('user');
  const userTaskKey = await tour.guess(instance, (key) => assign(key, 'Jürgen'));
  tour.check(BigInt(userTaskKey) > BigInt(instance), 'a user task is assigned');
  const taken = () => assign(userTaskKey, 'Ada', { allowOverride: false });
  await tour.refused('state', 'it has already been assigned', taken, 'an assignee is not overridden');
  await client.unassignUserTask({ userTaskKey });
  await assign(userTaskKey, 'Ada', { allowOverride: false, action: 'claim' });
  tour.check(true, 'an unassigned one is claimed');
  await client.completeUserTask({ userTaskKey, variables: { ok: 'ja' }, action: 'approve' });
  const job = await tour.take('approved');
  tour.equal('ja', job.variables.ok, 'a completed user task leaves its variables');
  await tour.api.complete(job.key);
  const again = () => client.completeUserTask({ userTaskKey });
  await tour.refused('notFound', 'no such user task was found', again, 'once');
}

module.exports = { tour };
