import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import createCamundaClient from '@camunda8/orchestration-cluster-api';
import { startBroker } from './beegate.js';
import { startWorker } from './worker.js';

const DAY = 24 * 60 * 60 * 1000;

/** Starts a broker, the worker and an instance. The first two stop when the test ends. */
async function sendInvoice(t, variables = { invoiceId: 'i-1', amount: 100 }) {
  const broker = await startBroker();
  const client = createCamundaClient({ config: { CAMUNDA_REST_ADDRESS: broker.rest, CAMUNDA_AUTH_STRATEGY: 'NONE' } });
  const worker = startWorker(client);
  t.after(async () => {
    worker.stop();
    await broker.stop();
  });
  await client.deployResourcesFromFiles([fileURLToPath(new URL('invoice.bpmn', import.meta.url))]);
  const { processInstanceKey } = await client.createProcessInstance({ processDefinitionId: 'invoice', variables });
  return { broker, client, processInstanceKey };
}

/** The amount when the instance has completed. */
async function finalAmount(broker, client, processInstanceKey) {
  await broker.completed(processInstanceKey);
  const filter = { processInstanceKey, name: 'amount' };
  const { items } = await client.searchVariables({ filter }, { consistency: { waitUpToMs: 0 } });
  return JSON.parse(items[0].value);
}

describe('an invoice', { concurrency: true }, () => {
  test('costs no fee if it is paid on day 13', async (t) => {
    const { broker, client, processInstanceKey } = await sendInvoice(t);
    await broker.advance(13 * DAY);
    await client.correlateMessage({ name: 'payment', correlationKey: 'i-1' });
    assert.equal(await finalAmount(broker, client, processInstanceKey), 100);
  });

  test('gets a fee after 14 days', async (t) => {
    const { broker, client, processInstanceKey } = await sendInvoice(t);
    await broker.advance(14 * DAY);
    assert.equal(await finalAmount(broker, client, processInstanceKey), 105);
  });

  test('needs an id', async (t) => {
    const { broker, processInstanceKey } = await sendInvoice(t, { amount: 100 });
    await assert.rejects(broker.completed(processInstanceKey), /has an incident.*invoiceId/s);
  });
});
