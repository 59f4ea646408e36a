'use strict';

/*
 * Repeats `publishStartMessage` for test_retries.py, and prints the statuses of each order's three calls.
 * Unless a message has a correlation key, the library makes a new one for each call.
 */

const { Camunda8 } = require('@camunda8/sdk');

const HOUR = 3_600_000;
const ORDERS = [
  { variables: { orderId: 1, beegateIdempotencyKey: 1 } },
  { variables: { orderId: 2, beegateIdempotencyKey: 2 }, messageId: '2', timeToLive: HOUR },
  { variables: { orderId: 3 }, messageId: '3', correlationKey: '3', timeToLive: HOUR },
];

async function main() {
  const sdk = new Camunda8({ CAMUNDA_LOG_LEVEL: 'none', zeebeGrpcSettings: { ZEEBE_CLIENT_LOG_LEVEL: 'NONE' } });
  const client = sdk.getZeebeGrpcApiClient();
  const statuses = [];
  for (const order of ORDERS) {
    const publish = () =>
      client.publishStartMessage({ name: 'order-placed', ...order }).then(
        () => 0,
        (error) => error.code,
      );
    statuses.push([await publish(), await publish(), await publish()]);
  }
  await client.close();
  console.log(JSON.stringify(statuses));
}

main();
