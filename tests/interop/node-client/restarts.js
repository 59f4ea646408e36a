'use strict';

/*
 * Load for `cargo xtask interop --restarts`, from Camunda's TypeScript SDK with its retries off. It runs until
 * standard input closes, and appends a line for each call to the file BEEGATE_TOUR_CALLS.
 */

const { appendFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { createCamundaClient } = require('@camunda8/orchestration-cluster-api');

const CLIENT = 'typescript-rest';
const CREATORS = 2;
const WORKERS = 2;
const PAUSE_MS = 100;
// Longer than the suite runs, so a lost job never reappears.
const LOCK_MS = 1_800_000;

const camunda = createCamundaClient({
  config: {
    CAMUNDA_REST_ADDRESS: process.env.BEEGATE_TOUR_REST,
    CAMUNDA_AUTH_STRATEGY: 'NONE',
    CAMUNDA_SDK_HTTP_RETRY_MAX_ATTEMPTS: 1,
    CAMUNDA_SDK_BACKPRESSURE_PROFILE: 'LEGACY',
    CAMUNDA_SDK_LOG_LEVEL: 'silent',
  },
});
let orders = 0;

/** Makes a call and records it. Returns its result, or undefined if it failed. */
async function call(operation, details, send) {
  const line = { client: CLIENT, operation, ...details, began: Date.now() };
  try {
    return await send();
  } catch (error) {
    line.error = `${error} ${error.cause ?? ''}`;
    return undefined;
  } finally {
    appendFileSync(process.env.BEEGATE_TOUR_CALLS, `${JSON.stringify({ ...line, ended: Date.now() })}\n`);
  }
}

async function create() {
  for (;;) {
    const order = `${CLIENT}-${orders++}`;
    const variables = { client: CLIENT, order };
    await call('create', { order }, () =>
      camunda.createProcessInstance({ processDefinitionId: 'two-tasks', variables }),
    );
    await call('publish', {}, () => camunda.publishMessage({ name: 'unheard', correlationKey: order }));
    await sleep(PAUSE_MS);
  }
}

async function work() {
  const poll = { type: CLIENT, timeout: LOCK_MS, maxJobsToActivate: 5, requestTimeout: 1000 };
  for (;;) {
    const activated = await call('activate', {}, () => camunda.activateJobs(poll));
    if (!activated) await sleep(PAUSE_MS);
    for (const { jobKey, elementId, variables } of activated?.jobs ?? []) {
      await call('complete', { order: variables.order, task: elementId }, () => camunda.completeJob({ jobKey }));
    }
  }
}

process.stdin.on('end', () => process.exit(0)).resume();
for (let index = 0; index < CREATORS; index++) create();
for (let index = 0; index < WORKERS; index++) work();
console.log('load begins');
