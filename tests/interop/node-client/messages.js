'use strict';

const { pause, WAIT_LIMIT } = require('./tour');

/** Messages published and correlated; signals. */
async function tour(tour) {
  await published(tour);
  if (tour.rest) await correlated(tour);
  await signals(tour);
}

async function published(tour) {
  const { api } = tour;
  const name = tour.name('paid');
  const message = { name, correlationKey: 'Schlüssel-1', timeToLive: 300_000 };
  const key = await api.publish({ ...message, variables: { by: 'Ada' } });
  tour.check(/^\d+$/.test(key), 'a message is published');
  const variables = { order: 'Schlüssel-1' };
  const result = await api.result({ process: tour.name('message'), variables, fetch: ['by'] });
  tour.equal({ by: 'Ada' }, result, 'it waits for its instance');
  const once = { name, correlationKey: 'k-3', messageId: 'only-once', timeToLive: 300_000 };
  await api.publish(once);
  const words = "Expected to publish a new message with id 'only-once'";
  await tour.refused('exists', words, () => api.publish(once), 'a duplicate message id is rejected');
  const other = () => api.publish({ name, correlationKey: 'k', tenantId: 'other' });
  await tour.refused('invalid', 'multi-tenancy is disabled', other, 'no other tenant');
  if (!tour.rest) {
    const start = { name: tour.name('start'), timeToLive: 0, variables: {} };
    const { key } = await api.client.publishStartMessage(start);
    tour.check(/^\d+$/.test(key), 'a message that starts instances');
  }
}

async function correlated(tour) {
  const { client } = tour.api;
  const instance = await tour.start('message', { order: 'k-4' });
  const message = { name: tour.name('paid'), correlationKey: 'k-4', variables: { by: 'Grace' } };
  const deadline = Date.now() + WAIT_LIMIT;
  let answer;
  while (answer === undefined) {
    // The subscription is opened after the creation's response is sent.
    answer = await client.correlateMessage(message).catch((error) => {
      if (error.status !== 404 || Date.now() > deadline) throw error;
      return pause(50);
    });
  }
  tour.equal(instance, answer.processInstanceKey, 'a message is correlated');
  tour.check(/^\d+$/.test(answer.messageKey), 'it has a key');
  const nobody = () => client.correlateMessage({ ...message, correlationKey: 'k-5' });
  const words = 'Expected to find subscription for message with name';
  await tour.refused('notFound', words, nobody, 'nobody waits: refused');
}

async function signals(tour) {
  const key = await tour.api.signal(tour.name('alarm'), { level: 'hoch' });
  tour.check(/^\d+$/.test(key), 'a signal is broadcast');
  if (tour.lacks('signal')) return;
  const job = await tour.take('react');
  tour.equal({ level: 'hoch' }, job.variables, 'it starts an instance');
  await tour.api.complete(job.key);
}

module.exports = { tour };
