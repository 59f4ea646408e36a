'use strict';

/*
 * The tour that Camunda's newest library for TypeScript takes through the REST API of a running gateway,
 * TEST_TOUR_REST (URL). It wants keys as strings.
 */

const { randomUUID } = require('node:crypto');
const { readFileSync } = require('node:fs');
const { join } = require('node:path');
const { createCamundaClient } = require('@camunda8/orchestration-cluster-api');
const { dependencies } = require('./package.json');
const tap = require('./tap');

const ORDER = join('src', 'cli', 'arguments', 'order.bpmn');

async function main() {
  const library = '@camunda8/orchestration-cluster-api';
  console.log(`# ${library} ${dependencies[library]}`);
  const client = createCamundaClient({
    config: {
      CAMUNDA_REST_ADDRESS: process.env.TEST_TOUR_REST,
      CAMUNDA_AUTH_STRATEGY: 'NONE',
      CAMUNDA_SDK_VALIDATION: 'req:strict,res:strict',
    },
  });
  const topology = await client.getTopology();
  tap.check(topology.partitionsCount >= 1, 'topology');
  const file = new File([readFileSync(ORDER)], 'order.bpmn');
  const deployed = await client.createDeployment({ resources: [file] });
  tap.check(/^\d+$/.test(deployed.deploymentKey), 'a deployment');
  const orderId = `order-${randomUUID()}`;
  const created = await client.createProcessInstance({
    processDefinitionId: 'order',
    variables: { orderId, amount: 101 },
  });
  tap.check(/^\d+$/.test(created.processInstanceKey), 'a process instance');
  const { jobs } = await client.activateJobs({
    type: 'charge-card',
    worker: 'orchestration',
    timeout: 60_000,
    maxJobsToActivate: 10,
    requestTimeout: 10_000,
  });
  const mine = jobs.filter((job) => job.processInstanceKey === created.processInstanceKey);
  tap.equal(
    [orderId],
    mine.map((job) => job.variables.orderId),
    'its job',
  );
  for (const { jobKey } of jobs) await client.completeJob({ jobKey, variables: { charged: true } });
  const published = await client.publishMessage({
    name: 'parcel-received',
    correlationKey: orderId,
    timeToLive: 60_000,
  });
  tap.check(/^\d+$/.test(published.messageKey), 'a message');
}

main().then(
  () => {
    tap.end();
    process.exit(0);
  },
  (error) => {
    tap.failed(error);
    process.exit(1);
  },
);
