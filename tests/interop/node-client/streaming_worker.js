'use strict';

/* A worker for test_job_streams.py, which describes the arguments. */

const { Camunda8 } = require('@camunda8/sdk');

const [address, tokenUrl] = process.argv.slice(2);
const client = new Camunda8({
  ZEEBE_GRPC_ADDRESS: `grpc://${address}`,
  ZEEBE_CLIENT_ID: 'worker',
  ZEEBE_CLIENT_SECRET: 'only for this test',
  CAMUNDA_AUTH_STRATEGY: 'OAUTH',
  CAMUNDA_OAUTH_URL: tokenUrl,
  CAMUNDA_OAUTH_TOKEN_REFRESH_THRESHOLD_MS: 3000,
  CAMUNDA_TOKEN_DISK_CACHE_DISABLE: true,
  CAMUNDA_LOG_LEVEL: 'none',
  zeebeGrpcSettings: { ZEEBE_CLIENT_LOG_LEVEL: 'NONE' },
}).getZeebeGrpcApiClient();

client.streamJobs({
  type: 'node',
  worker: 'node',
  timeout: 60_000,
  tenantIds: ['<default>'],
  // Longer than a token lasts, so the stream has to wait for the next one.
  pollInterval: 10_000,
  taskHandler: (job) => job.complete(),
});
