// Live updates: reloads the view a few seconds after each response, while the tab is visible.

import { $, text, tone } from '../dom.js';
import { isPaused, showConnection, wireFrame } from '../frame.js';
import { go } from './address.js';
import { countIncidents, showClock } from './header.js';
import { onlyNewest } from '../newest.js';
import { isLoginVisible, login } from '../token.js';

const INTERVAL = 3000;
/** In milliseconds: how long lagging searches get to show a new item, and the pause between two tries. */
const [EXPECTED_WITHIN, EXPECTED_PAUSE] = [30000, 500];

const newest = onlyNewest();
let view = null;
let section = null;
let timer = 0;
let expected = { fragment: '', until: 0 };

/**
 * Notes the view of an item that an action has just created. It waits instead of calling the item missing.
 * @param {string} [fragment]
 */
export function expectView(fragment) {
  if (fragment) expected = { fragment, until: performance.now() + EXPECTED_WITHIN };
}

/**
 * Switches to a view: a function that fetches and renders, given an abort signal. It returns false
 * when nothing can change any more. `item` is the section of a view that shows one item. It may
 * still hold the previous item's content and actions, so these stay hidden until the view has loaded.
 */
export function show(next, item) {
  [view, section] = [next, item];
  section?.setAttribute('data-state', 'loading');
  tone($('link'), 'idle', 'loading');
  return reload();
}

/** Reloads the view immediately. */
export async function reload() {
  clearTimeout(timer);
  await newest(load, (result) => result && loaded(result));
}

async function load(signal) {
  if (!view || document.hidden) return null;
  const began = performance.now();
  try {
    return { signal, began, problem: null, changes: (await view(signal)) !== false };
  } catch (problem) {
    return { signal, began, problem, changes: true };
  }
}

function loaded({ signal, began, problem, changes }) {
  const isExpected = location.hash === expected.fragment && performance.now() < expected.until;
  if (problem?.status === 404 && isExpected && section?.getAttribute('data-state') === 'loading') {
    text(section.querySelector('h2'), 'Waiting for the searches…');
    timer = setTimeout(reload, EXPECTED_PAUSE);
    return;
  }
  showItem(problem);
  showStatus(problem);
  if (!problem) {
    countIncidents(signal);
    showClock(signal);
  }
  // Poll a slow gateway less often.
  const took = performance.now() - began;
  if (changes && !isPaused() && !isLoginVisible()) timer = setTimeout(reload, Math.max(INTERVAL, took * 5));
}

export const viewHeading = () => document.querySelector('main > section:not([hidden]) h2');

/** If an action has lost the focus, returns it to its button, or else to the view's heading. */
export function keepFocus(button) {
  for (const target of [button, viewHeading()]) {
    const focused = document.activeElement;
    if (focused === document.body || focused.closest('dialog:not([open])')) target?.focus({ preventScroll: true });
  }
}

function showItem(problem) {
  if (!section) return;
  if (!problem) section.removeAttribute('data-state');
  else if (problem.status === 404 || section.hasAttribute('data-state')) {
    section.setAttribute('data-state', 'missing');
    text(section.querySelector('h2'), [400, 404].includes(problem.status) ? 'Not found' : 'Not loaded');
    document.title = 'beegate';
  }
}

function describe({ status, message }) {
  if (!status) return `The gateway is not responding (${message}).`;
  if (status !== 404) return `The gateway returned an error: ${message}`;
  return section
    ? 'There is nothing with this key. It may have been deleted. If it is new, the searches may lag.'
    : 'There are no searches here. They need Camunda 8.8 or later.';
}

function showStatus(problem) {
  const hasNoSearch = problem?.status === 403 && problem.message.startsWith('Several embedded brokers');
  $('no-search').hidden = !hasNoSearch;
  showConnection(problem && !hasNoSearch ? describe(problem) : null, problem?.status && 'error');
  if (hasNoSearch) tone($('link'), 'idle', 'no search');
}

export function start() {
  wireFrame({ onResume: reload, onPause: reload });
  // The view starts again, because it may hold another user's input.
  login(() => go(location.hash));
}
