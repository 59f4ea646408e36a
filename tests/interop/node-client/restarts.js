'use strict';

/*
 * Load for `cargo xtask interop --restarts`, from Camunda's TypeScript SDK with its retries off. It runs until
 * standard input closes, and logs the start and end of each call to the file TEST_TOUR_CALLS.
 * A line of input makes each of Camunda's three clients for Node await a result, with its default retries.
 */

const { appendFileSync } = require('node:fs');
const { createInterface } = require('node:readline');
const { setTimeout: sleep } = require('node:timers/promises');
const { createCamundaClient } = require('@camunda8/orchestration-cluster-api');
const { Camunda8 } = require('@camunda8/sdk');

const CLIENT = 'typescript-rest';
const CREATORS = 2;
const POLLERS = 2;
const PAUSE_MS = 100;
const UPLOAD_PAUSE_MS = 2000;
// Above the limit that the suite sets.
const OVERSIZED = 'x'.repeat(600_000);
// Longer than the suite runs, so a lost job never reappears.
const LOCK_MS = 1_800_000;
const GRPC_ABORTED = 10;
const CONNECTION = {
  CAMUNDA_REST_ADDRESS: process.env.TEST_TOUR_REST,
  CAMUNDA_AUTH_STRATEGY: 'OAUTH',
  CAMUNDA_OAUTH_URL: process.env.TEST_TOUR_TOKEN_URL,
  CAMUNDA_CLIENT_ID: CLIENT,
  CAMUNDA_CLIENT_SECRET: 'test',
  CAMUNDA_SDK_LOG_LEVEL: 'silent',
};

const camunda = createCamundaClient({
  config: { ...CONNECTION, CAMUNDA_SDK_HTTP_RETRY_MAX_ATTEMPTS: 1, CAMUNDA_SDK_BACKPRESSURE_PROFILE: 'LEGACY' },
});
let orders = 0;
let calls = 0;

function log(line) {
  appendFileSync(process.env.TEST_TOUR_CALLS, `${JSON.stringify(line)}\n`);
}

/** Makes a call and records it. Returns its result, or undefined if it failed. */
async function call(operation, details, send) {
  const line = { client: CLIENT, id: calls++, operation, ...details, began: Date.now() };
  log(line);
  try {
    return await send();
  } catch (error) {
    line.error = `${error} ${error.cause ?? ''}`;
    return undefined;
  } finally {
    log({ ...line, ended: Date.now() });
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

async function expectRefusal() {
  try {
    await camunda.publishMessage({ name: 'unheard', correlationKey: CLIENT, variables: { text: OVERSIZED } });
  } catch (error) {
    if (error.status === 413) return;
    throw error;
  }
  throw new Error('the message was accepted');
}

async function upload() {
  for (;;) {
    await call('publish oversized', {}, expectRefusal);
    await sleep(UPLOAD_PAUSE_MS);
  }
}

function handle(job) {
  return call('complete', { order: job.variables.order, task: job.elementId }, () => job.complete());
}

/** Polls beside the library's worker, which hides its failed polls. */
async function poll() {
  const request = { type: CLIENT, timeout: LOCK_MS, maxJobsToActivate: 5, requestTimeout: 1000 };
  for (;;) {
    const activated = await call('activate', {}, () => camunda.activateJobs(request));
    if (!activated) await sleep(PAUSE_MS);
    for (const { jobKey, elementId, variables } of activated?.jobs ?? []) {
      await call('complete', { order: variables.order, task: elementId }, () => camunda.completeJob({ jobKey }));
    }
  }
}

/** Awaits a result that never arrives. The call must end with this status. */
function awaitResult(name, status, send) {
  const order = `${name}-${orders++}`;
  return call('await', { order }, async () => {
    try {
      await send({ variables: { client: 'awaited', order }, requestTimeout: LOCK_MS });
    } catch (error) {
      if ([error.code, error.status, error.statusCode].includes(status)) return;
      throw error;
    }
    throw new Error('a result arrived');
  });
}

function awaitResults() {
  const typescript = createCamundaClient({ config: CONNECTION });
  const sdk = new Camunda8({
    ...CONNECTION,
    ZEEBE_GRPC_ADDRESS: `grpcs://${process.env.TEST_TOUR_GRPC.replace('127.0.0.1', 'localhost')}`,
    ZEEBE_REST_ADDRESS: CONNECTION.CAMUNDA_REST_ADDRESS,
    ZEEBE_CLIENT_ID: CONNECTION.CAMUNDA_CLIENT_ID,
    ZEEBE_CLIENT_SECRET: CONNECTION.CAMUNDA_CLIENT_SECRET,
    CAMUNDA_TOKEN_DISK_CACHE_DISABLE: true,
    CAMUNDA_LOG_LEVEL: 'none',
    zeebeGrpcSettings: { ZEEBE_CLIENT_LOG_LEVEL: 'NONE' },
  });
  awaitResult(CLIENT, 502, (order) =>
    typescript.createProcessInstance({ ...order, processDefinitionId: 'two-tasks', awaitCompletion: true }),
  );
  awaitResult('node-rest', 502, (order) =>
    sdk.getCamundaRestClient().createProcessInstanceWithResult({ ...order, processDefinitionId: 'two-tasks' }),
  );
  awaitResult('node-grpc', GRPC_ABORTED, (order) =>
    sdk.getZeebeGrpcApiClient().createProcessInstanceWithResult({ ...order, bpmnProcessId: 'two-tasks' }),
  );
  console.log('noted');
}

const input = createInterface({ input: process.stdin });
input.on('line', awaitResults).on('close', () => process.exit(0));
for (let index = 0; index < CREATORS; index++) create();
for (let index = 0; index < POLLERS; index++) poll();
camunda.createJobWorker({ jobType: CLIENT, jobTimeoutMs: LOCK_MS, jobHandler: handle });
upload();
console.log('load begins');
