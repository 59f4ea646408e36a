'use strict';

const { JOB_TIMEOUT, UNKNOWN } = require('./tour');

/** Jobs, one command at a time: activated, completed, failed, updated; incidents and errors. */
async function tour(tour) {
  await activation(tour);
  await failure(tour);
  await updates(tour);
  await incident(tour);
  await error(tour);
  await refused(tour);
}

async function activation(tour) {
  const { api } = tour;
  const type = tour.name('first');
  let began = Date.now();
  const none = await api.activate({ type, timeout: JOB_TIMEOUT, requestTimeout: 300 });
  const took = Date.now() - began;
  tour.check(none.length === 0 && took >= 250 && took < 5_000, 'a poll without jobs ends');
  began = Date.now();
  const waiting = tour.take('first', ['amount', 'order', 'unknown']);
  const instance = await tour.start('two', { amount: 5, order: 'o-1', other: [] });
  const job = await waiting;
  tour.check(Date.now() - began < 5_000, 'a job wakes the poll that waits for it');
  tour.equal({ amount: 5, order: 'o-1' }, job.variables, 'with the requested variables');
  tour.equal({ currency: 'EUR' }, job.customHeaders, 'its headers');
  const { worker, retries, elementId, process, processInstanceKey, tenantId } = job;
  tour.equal(
    ['Fräulein Smilla', 3, 'first', tour.name('two'), instance, '<default>'],
    [worker, retries, elementId, process, String(processInstanceKey), tenantId],
    'its worker, retries, element, process, instance and tenant',
  );
  tour.equal(type, job.type, 'its type');
  tour.equal(2, job.processDefinitionVersion, 'the version of its process');
  const late = Number(job.deadline) - began - JOB_TIMEOUT;
  tour.check(Math.abs(late) < 20_000, 'and its deadline');
  await api.complete(job.key, { paid: 'ja, für 🐝' });
  const second = await tour.take('second');
  tour.equal('ja, für 🐝', second.variables.paid, 'a completed job leaves its variables');
  await api.complete(second.key);
  const again = () => api.complete(second.key);
  await tour.refused('notFound', 'no such job was found', again, 'a job is completed once');
}

async function failure(tour) {
  await tour.start('two');
  const job = await tour.take('first');
  const began = Date.now();
  const how = { retries: 2, message: 'later, bitte', backoff: 700, variables: { failed: true } };
  await tour.api.fail(job.key, how);
  const again = await tour.take('first');
  tour.equal([job.key, 2], [again.key, again.retries], 'a failed job is activated again');
  tour.check(Date.now() - began >= 650, 'after its backoff');
  tour.equal({ failed: true }, again.variables, 'with the variables of the failure');
  await tour.finish(again);
}

async function updates(tour) {
  const { api } = tour;
  await tour.start('two');
  const job = await tour.take('first');
  await api.retries(job.key, 8);
  // A minimal timeout releases the job.
  await api.timeout(job.key, 1);
  const again = await tour.take('first');
  tour.equal([job.key, 8], [again.key, again.retries], 'retries and timeout are updated');
  const none = () => api.retries(job.key, 0);
  await tour.refused('invalid', 'positive amount of retries', none, 'no retries: refused');
  await tour.finish(again);
}

async function incident(tour) {
  const { api } = tour;
  const instance = await tour.start('two');
  const job = await tour.take('first');
  await api.fail(job.key, { retries: 0, message: 'for good' });
  const stuck = () => api.fail(job.key, { retries: 1 });
  await tour.refused('state', "it is in state 'FAILED'", stuck, 'no retries: an incident');
  await api.retries(job.key, 1);
  const incident = await tour.guess(instance, (key) => api.resolve(key));
  const again = await tour.take('first');
  tour.equal(job.key, again.key, 'resolving the incident makes the job available again');
  const words = 'no such incident was found';
  await tour.refused('notFound', words, () => api.resolve(incident), 'it is resolved once');
  await tour.finish(again);
}

async function error(tour) {
  const { api } = tour;
  const result = api.result({ process: tour.name('error'), variables: {} });
  const job = await tour.take('charge');
  const variables = { reason: 'stolen' };
  await api.throw(job.key, { code: tour.name('declined'), message: 'kein Geld', variables });
  tour.equal(variables, await result, 'a thrown error is caught');
}

async function refused(tour) {
  const { api } = tour;
  const commands = {
    complete: () => api.complete(UNKNOWN),
    fail: () => api.fail(UNKNOWN, { retries: 1 }),
    'throw an error': () => api.throw(UNKNOWN, { code: 'e', variables: {} }),
    'update retries': () => api.retries(UNKNOWN, 1),
    'update the timeout': () => api.timeout(UNKNOWN, 1000),
  };
  for (const [what, command] of Object.entries(commands)) {
    await tour.refused('notFound', 'no such job was found', command, `unknown: ${what}`);
  }
}

module.exports = { tour };
