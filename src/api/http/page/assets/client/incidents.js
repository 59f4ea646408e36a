// The searches for open incidents. With Elasticsearch, one is PENDING for up to a minute before it is ACTIVE.

import { search, searchAll, total } from './api.js';
import { sum } from '../format.js';

/** Searched one by one, because 8.8 takes no operator. In this order, one that moves on meanwhile is not missed. */
const OPEN_STATES = ['PENDING', 'ACTIVE'];
const NEWEST_FIRST = [{ field: 'creationTime', order: 'DESC' }];

/** @type {<T>(find: (state: string) => Promise<T>) => Promise<T[]>} */
async function inEachState(find) {
  const results = [];
  for (const state of OPEN_STATES) results.push(await find(state));
  return results;
}

/** @param {{ state: string }} incident */
const isOpen = ({ state }) => state !== 'RESOLVED';

/** @type {(incidents: any[]) => any[]} */
const distinct = (incidents) => [...new Map(incidents.map((one) => [one.incidentKey, one])).values()];

/** @type {(pages: any[]) => { totalItems: number, hasMoreTotalItems: boolean }} */
const together = (pages) => ({
  totalItems: sum(pages, (page) => page.totalItems),
  hasMoreTotalItems: pages.some((page) => page.hasMoreTotalItems),
});

/**
 * Counts the open incidents that match a filter, as `total` does.
 * @param {object} filter
 * @param {AbortSignal} signal
 */
export const countOpen = async (filter, signal) =>
  together(await inEachState((state) => total('incidents', { ...filter, state }, signal)));

/**
 * All open incidents that match a filter.
 * @param {object} filter
 */
export const allOpen = async (filter) =>
  distinct((await inEachState((state) => searchAll('incidents', { ...filter, state }, 'incidentKey'))).flat());

/**
 * The newest 1,000 open incidents, and the count of all.
 * @param {AbortSignal} signal
 */
export async function newestOpen(signal) {
  const limit = 1000;
  const found = await inEachState((state) =>
    search('incidents', { filter: { state }, sort: NEWEST_FIRST, page: { limit } }, signal),
  );
  const read = distinct(found.flatMap(({ items }) => items));
  read.sort((a, b) => Date.parse(b.creationTime) - Date.parse(a.creationTime));
  const isPartial = read.length > limit || found.some(({ items, page }) => page.totalItems > items.length);
  return { items: read.slice(0, limit), page: together(found.map(({ page }) => page)), isPartial };
}

/**
 * The open ones among the newest incidents of an instance and of those that it called. In 8.8, this search has no filter.
 * @param {string} key
 * @param {AbortSignal} signal
 * @returns {Promise<any[]>}
 */
export async function newestOpenIn(key, signal) {
  const { items } = await search(`process-instances/${key}/incidents`, { sort: NEWEST_FIRST }, signal);
  return items.filter(isOpen);
}

/**
 * All open incidents of an instance and of those that it called.
 * @param {string} key
 */
export const allOpenIn = async (key) =>
  (await searchAll(`process-instances/${key}/incidents`, undefined, 'incidentKey')).filter(isOpen);
