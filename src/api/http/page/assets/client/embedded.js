// Detection of what the brokers support. The embedded broker explains more than a cluster can.

import { HttpError, search } from './api.js';

/** The statuses with which a cluster responds to a path or a filter that it does not have. */
const UNSUPPORTED = [400, 404, 405, 501];

let known = null;

/** The response to a request, or null if the cluster does not support it. */
export async function ifSupported(request) {
  try {
    return await request;
  } catch (error) {
    if (error instanceof HttpError && UNSUPPORTED.includes(error.status)) return null;
    throw error;
  }
}

/** Whether the broker records timers, conditions, messages and the history of variables. */
export async function hasExplanations(signal) {
  known ??= Boolean(await ifSupported(search('timers', { filter: { timerKey: '0' } }, signal)));
  return known;
}
