// What the views share about jobs: which are open, and whether workers ask for their types.

import { query } from './api.js';
import { ifSupported } from './embedded.js';

/** The filter for jobs that are not done yet. It lists no open states, because they differ between versions. */
export const OPEN = { endTime: { $exists: false }, state: { $neq: 'ERROR_THROWN' } };
/** The job type of user tasks that are implemented by job workers. */
export const USER_TASK_TYPE = 'io.camunda.zeebe:userTask';

/** Maximum number of job types in one request. */
const TYPES_MAX = 200;

/** The tone of a status' reason. */
function toneOf({ state, isServed, isLimited, connectedWorkers, jobsInProgress }) {
  if (state === 'paused') return 'warn';
  if (!isServed || ['failing', 'stalled'].includes(state)) return 'bad';
  const isBusy = connectedWorkers === 0 && jobsInProgress !== 0;
  return state === 'held' || isLimited || isBusy ? 'warn' : 'good';
}

/** Whether its search proves that a worker has a job. In other states, the deadline may be that of a failed attempt. */
export const isActivated = ({ state, deadline }) =>
  ['CREATED', 'TIMEOUT_UPDATED'].includes(state) && new Date(deadline) > new Date();

/** Asks the gateway why jobs wait. Returns a function from each job to `{ state, tone, reason }`, or to undefined. */
export async function statusOf(jobs, signal) {
  /** @returns {Promise<[string, any[]]>} */
  const ofTenant = async ([tenantId, own]) => {
    const jobTypes = [...new Set(own.map((job) => job.type))].slice(0, TYPES_MAX);
    const found = await ifSupported(query('job-types/status', { jobTypes, tenantId }, signal));
    return [tenantId, found?.items ?? []];
  };
  const tenants = new Map(await Promise.all([...Map.groupBy(jobs, (job) => job.tenantId)].map(ofTenant)));
  return ({ type, tenantId }) => {
    const status = tenants.get(tenantId)?.find((one) => one.jobType === type);
    return status && { ...status, tone: toneOf(status) };
  };
}
