'use strict';

/*
 * The tour that Camunda's library for Node takes through a running gateway, over gRPC and then over
 * REST. Addresses come from the environment: TEST_TOUR_GRPC (host:port), TEST_TOUR_REST (URL),
 * TEST_TOUR_MONITORING (set where the gateway is beegate). TEST_TOUR_LACKS lists, with commas between,
 * what the broker behind cannot do.
 */

const { Camunda8 } = require('@camunda8/sdk');
const { version } = require('@camunda8/sdk/package.json');
const { Grpc } = require('./grpc');
const { Rest } = require('./rest');
const { Tour } = require('./tour');
const tap = require('./tap');

const STEPS = ['deployments', 'instances', 'jobs', 'messages', 'workers'];
/** Steps for features that the library only supports over REST. */
const MORE = ['user_tasks', 'documents', 'administration'];

const CANCELLED = 1;

/** Suppresses the error that the library prints when a stream is closed on purpose. */
function withoutCancelled(print) {
  return (...words) => words[0]?.code === CANCELLED || print(...words);
}

async function main() {
  console.error = withoutCancelled(console.error);
  const { TEST_TOUR_GRPC: grpcAddress, TEST_TOUR_REST: restAddress } = process.env;
  const clients = new Camunda8({
    ZEEBE_GRPC_ADDRESS: `grpc://${grpcAddress}`,
    ZEEBE_REST_ADDRESS: restAddress,
    CAMUNDA_AUTH_STRATEGY: 'NONE',
    CAMUNDA_OAUTH_DISABLED: true,
    CAMUNDA_TENANT_ID: '<default>',
    CAMUNDA_LOG_LEVEL: 'none',
    zeebeGrpcSettings: { ZEEBE_CLIENT_LOG_LEVEL: 'NONE' },
  });
  const grpc = new Grpc(clients);
  const gateway = {
    lacking: (process.env.TEST_TOUR_LACKS ?? '').split(','),
    beegate: Boolean(process.env.TEST_TOUR_MONITORING),
  };
  const rest = new Rest(clients);
  for (const api of [grpc, rest]) {
    const how = `@camunda8/sdk ${version}, ${api.name}`;
    const began = Date.now();
    console.log(`# ${how}`);
    const tour = new Tour(api, grpc, gateway);
    for (const step of api === rest ? [...STEPS, ...MORE] : STEPS) {
      await require(`./${step}`).tour(tour);
    }
    console.log(`# ${how} took ${Date.now() - began} ms`);
  }
  await rest.close();
  await grpc.close();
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
