// Input that the tab keeps for its user, until it is closed or the user signs out.

import { askBeforeLeaving } from '../action.js';
import { get, noneIfRefused } from '../client/api.js';
import { ifSupported } from '../client/embedded.js';
import { parseJson } from '../client/numbers.js';
import { clearStorage, loginId } from '../token.js';

const OWNER_KEY = 'beegate-owner';
const PREFIX = 'beegate-draft ';

/** @type {Map<string, string>} The drafts for which the storage has no room. */
const unsaved = new Map();
askBeforeLeaving(() => unsaved.size > 0);

/**
 * The response, or nothing if a proxy or a rule refuses the path.
 * @type {(path: string, signal?: AbortSignal) => Promise<any>}
 */
export const getIfAllowed = (path, signal) => ifSupported(get(path, signal).catch(noneIfRefused));

/**
 * The name of the user who is signed in, or null.
 * @param {AbortSignal} [signal]
 */
export async function userName(signal) {
  const name = (await getIfAllowed('authentication/me', signal))?.username ?? 'anonymous';
  return name === 'anonymous' ? null : name;
}

/**
 * Removes the drafts of another user. A user who has no name is another one after each login.
 * @param {AbortSignal} [signal]
 */
async function checkOwner(signal) {
  const name = await userName(signal);
  const owner = name === null ? `login ${loginId()}` : `user ${name}`;
  if (sessionStorage.getItem(OWNER_KEY) === owner) return;
  clearStorage(PREFIX);
  unsaved.clear();
  sessionStorage.setItem(OWNER_KEY, owner);
}

/**
 * The draft with this name. It is a JSON value, or null if there is none.
 * @param {unknown[]} name
 * @param {AbortSignal} [signal]
 * @returns {Promise<{ read: () => any, write: (value: unknown) => void }>}
 */
export async function draftOf(name, signal) {
  await checkOwner(signal);
  const key = PREFIX + JSON.stringify(name);
  const write = (value) => {
    unsaved.delete(key);
    sessionStorage.removeItem(key);
    try {
      if (value !== null) sessionStorage.setItem(key, JSON.stringify(value));
    } catch {
      unsaved.set(key, JSON.stringify(value));
    }
  };
  return { read: () => parseJson(unsaved.get(key) ?? sessionStorage.getItem(key) ?? 'null'), write };
}
