// Runs the worker against `beegate dev`, or the cluster that the CAMUNDA_* variables name.
import createCamundaClient from '@camunda8/orchestration-cluster-api';
import { startWorker } from './worker.js';

startWorker(createCamundaClient());
