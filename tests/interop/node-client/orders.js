'use strict';

/* A client for test_orders.py, which describes the protocol. All retries have their defaults. */

const { createInterface } = require('node:readline');
const { createCamundaClient } = require('@camunda8/orchestration-cluster-api');
const { Camunda8 } = require('@camunda8/sdk');

const CONNECTION = {
  CAMUNDA_REST_ADDRESS: process.env.TEST_TOUR_REST,
  CAMUNDA_AUTH_STRATEGY: 'NONE',
  CAMUNDA_SDK_LOG_LEVEL: 'silent',
};
// Above the gateway's default limit.
const OVERSIZED = 'x'.repeat(5_000_000);

const sdk = new Camunda8({
  ...CONNECTION,
  ZEEBE_GRPC_ADDRESS: `grpc://${process.env.TEST_TOUR_GRPC}`,
  ZEEBE_REST_ADDRESS: CONNECTION.CAMUNDA_REST_ADDRESS,
  CAMUNDA_LOG_LEVEL: 'none',
  zeebeGrpcSettings: { ZEEBE_CLIENT_LOG_LEVEL: 'NONE' },
});
const grpc = sdk.getZeebeGrpcApiClient();
const rest = sdk.getCamundaRestClient();
const typescript = createCamundaClient({ config: CONNECTION });

const keyOf = (order) => ({ beegateIdempotencyKey: order });

const CALLS = {
  await: {
    'node-grpc': (name) => grpc.createProcessInstanceWithResult({ bpmnProcessId: name, variables: {} }),
    'node-rest': (name) => rest.createProcessInstanceWithResult({ processDefinitionId: name, variables: {} }),
    typescript: (name) => typescript.createProcessInstance({ processDefinitionId: name, awaitCompletion: true }),
  },
  publish: {
    'node-grpc': (name) => grpc.publishMessage({ name, correlationKey: '' }),
    'node-rest': (name) => rest.publishMessage({ name, correlationKey: '' }),
    typescript: (name) => typescript.publishMessage({ name, correlationKey: '' }),
  },
  doubt: {
    'node-grpc': (name) => grpc.createProcessInstance({ bpmnProcessId: name, variables: keyOf(name) }),
    'node-rest': (name) => rest.createProcessInstance({ processDefinitionId: name, variables: keyOf(name) }),
    typescript: (name) => typescript.createProcessInstance({ processDefinitionId: name, variables: keyOf(name) }),
  },
  oversize: {
    'node-grpc': (name) => grpc.createProcessInstance({ bpmnProcessId: name, variables: { text: OVERSIZED } }),
  },
};

async function send(order, call) {
  try {
    await call(order);
    console.log(order, 'success');
  } catch (error) {
    console.log(order, error.statusCode ?? error.status ?? error.code);
  }
}

createInterface({ input: process.stdin }).on('line', (action) => {
  for (const [client, call] of Object.entries(CALLS[action])) send(`${client}-${action}`, call);
});
grpc.topology().then(() => console.log('ready'));
