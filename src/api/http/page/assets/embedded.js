// Detection of the embedded broker, which explains more than a cluster can.

import { HttpError, search } from './api.js';

/** The statuses with which a cluster responds to a path that it does not have. */
const UNKNOWN_PATH = [400, 404, 405, 501];

let known = null;

/** Whether the broker records timers, conditions, messages and the history of variables. */
export async function hasExplanations(signal) {
  try {
    known ??= Boolean(await search('timers', { filter: { timerKey: '0' } }, signal));
  } catch (error) {
    if (!(error instanceof HttpError && UNKNOWN_PATH.includes(error.status))) throw error;
    known = false;
  }
  return known;
}
