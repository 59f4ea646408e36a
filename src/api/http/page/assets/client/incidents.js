// The searches for open incidents. With Elasticsearch, one is PENDING for up to a minute before it is ACTIVE.

import { search, searchAll, total } from './api.js';
import { sum } from '../format.js';

/** Searched one by one, because 8.8 takes no operator. In this order, one that moves on meanwhile is not missed. */
const OPEN_STATES = ['PENDING', 'ACTIVE'];
const NEWEST_FIRST = [{ field: 'creationTime', order: 'DESC' }];
const WORD = /(?:[\w-]|(?<=\d)[.:](?=\d))+/g;

/** In 8.8, the search for an instance's incidents refuses any filter. */
let takesFilter = true;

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
 * Counts the open incidents, as `total` does.
 * @param {AbortSignal} signal
 */
export const countOpen = async (signal) =>
  together(await inEachState((state) => total('incidents', { state }, signal)));

/** The incidents whose message contains a text, in any case. */
export const withMessage = (incidents, text) =>
  incidents.filter((one) => one.errorMessage.toLowerCase().includes(text.toLowerCase()));

/**
 * Replaces each word with four or more digits, by the rule of `common/rest_model/error_message.rs`.
 * @param {string} message
 */
const withoutIds = (message) => message.replace(WORD, (word) => (word.replace(/\D/g, '').length >= 4 ? '#' : word));

/** What the incidents of a group have in common. */
export const groupOf = (one) =>
  JSON.stringify([one.tenantId, one.processDefinitionId, one.elementId, one.errorType, withoutIds(one.errorMessage)]);

/** @type {(incidents: any[], like: any) => any[]} */
export const inGroupOf = (incidents, like) => incidents.filter((one) => groupOf(one) === groupOf(like));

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
 * Runs a search for an instance's incidents, with a filter for the open ones if the cluster takes it.
 * @param {(filter?: object) => Promise<any[]>} find
 */
async function onlyOpen(find) {
  try {
    if (takesFilter) return await find({ state: { $neq: 'RESOLVED' } });
  } catch (error) {
    if (error.status !== 400) throw error;
    takesFilter = false;
  }
  return (await find()).filter(isOpen);
}

/**
 * The newest open incident of an instance and of those that it called.
 * @param {string} key
 * @param {AbortSignal} signal
 */
export async function newestOpenIn(key, signal) {
  const [newest] = await onlyOpen(async (filter) => {
    const request = { filter, sort: NEWEST_FIRST, page: { limit: filter ? 1 : 100 } };
    return (await search(`process-instances/${key}/incidents`, request, signal)).items;
  });
  return newest;
}

/**
 * All open incidents of an instance and of those that it called.
 * @param {string} key
 */
export const allOpenIn = (key) =>
  onlyOpen((filter) => searchAll(`process-instances/${key}/incidents`, filter, 'incidentKey'));
