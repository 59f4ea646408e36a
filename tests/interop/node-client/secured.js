'use strict';

/*
 * Camunda's TypeScript client in front of a secured cluster. Each argument is a caller:
 * "basic|oauth ID SECRET TENANT STATUS", where STATUS is the HTTP status it must get.
 */

const { readFileSync } = require('node:fs');
const { createCamundaClient } = require('@camunda8/orchestration-cluster-api');

function credentials(kind, name, secret) {
  if (kind === 'basic') {
    return {
      CAMUNDA_AUTH_STRATEGY: 'BASIC',
      CAMUNDA_BASIC_AUTH_USERNAME: name,
      CAMUNDA_BASIC_AUTH_PASSWORD: secret,
    };
  }
  return {
    CAMUNDA_AUTH_STRATEGY: 'OAUTH',
    CAMUNDA_CLIENT_ID: name,
    CAMUNDA_CLIENT_SECRET: secret,
    CAMUNDA_OAUTH_URL: process.env.TEST_TOUR_TOKEN_URL,
  };
}

async function expect(expected, request) {
  try {
    await request;
  } catch (error) {
    if (error.status === expected) return;
    throw error;
  }
  if (expected !== 200) throw new Error(`expected status ${expected}, but the request succeeded`);
}

async function correctUserTask(client, tenantId) {
  const poll = { type: 'review', timeout: 60_000, maxJobsToActivate: 1, tenantIds: [tenantId] };
  const [{ jobKey }] = (await client.activateJobs(poll)).jobs;
  const corrections = { candidateUsers: ['demo'], candidateGroups: ['operators'] };
  await client.completeJob({ jobKey, result: { type: 'userTask', corrections } });
}

async function check(caller) {
  const [kind, name, secret, tenantId, status] = caller.split(' ');
  const client = createCamundaClient({
    config: {
      CAMUNDA_REST_ADDRESS: process.env.TEST_TOUR_REST,
      CAMUNDA_SDK_VALIDATION: 'req:strict,res:strict',
      ...credentials(kind, name, secret),
    },
  });
  const expected = Number(status);
  const resources = [new File([readFileSync('src/cli/arguments/order.bpmn')], 'order.bpmn')];
  await expect(expected, client.createDeployment({ resources, tenantId }));
  await expect(expected, client.createProcessInstance({ processDefinitionId: 'order', tenantId }));
  await expect(expected, client.publishMessage({ name: 'm', correlationKey: 'k', tenantId }));
  if (expected === 200) await correctUserTask(client, tenantId);
  console.log(`ok - TypeScript: ${caller}`);
}

async function main() {
  for (const caller of process.argv.slice(2)) await check(caller);
}

main().then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
