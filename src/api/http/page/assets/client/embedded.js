// Detection of what the brokers support. The embedded broker explains more than a cluster can.

import { HttpError, get, search } from './api.js';

/** The statuses with which a cluster responds to a path or a filter that it does not have. */
const UNSUPPORTED = [400, 404, 405, 501];

/** The minor number of the first release of Camunda 8 that has each function. */
const SINCE = { businessIds: 9, expressions: 9, expressionsInScope: 10, formsByKey: 10, suspension: 10 };

let known = null;
/** The newest release whose commands the gateway accepts from this page. */
let release = null;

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

/**
 * Asks the gateway for its release, which `supports` needs.
 * @param {AbortSignal} [signal]
 */
export async function loadRelease(signal) {
  if (release) return;
  try {
    const { brokers, gatewayVersion } = await get('topology', signal);
    const [major, minor] = gatewayVersion.split('.').map(Number);
    if (brokers.length > 0) release = { major, minor };
  } catch (error) {
    // A proxy may refuse the topology. The views work without it.
    if (!(error instanceof HttpError)) throw error;
  }
}

/**
 * Whether to offer a function. While the release is unknown, all are offered.
 * @param {keyof typeof SINCE} name
 */
export const supports = (name) => release?.major !== 8 || release.minor >= SINCE[name];
