// The banner that reports the results of actions.

import { $, make, text } from '../dom.js';
import { address } from './address.js';

/** The latest outcome, with the `path` of the view that it belongs to. */
let latest = null;
/** Failures that arrived after the user had moved on. They stay until the banner is closed. */
let missed = [];
/** How far an action on many items is. */
let progress = '';

function draw() {
  const banner = $('notice');
  const lines = [...missed, progress, latest?.message].filter(Boolean);
  banner.className = `banner ${missed.length > 0 ? 'bad' : (latest?.tone ?? 'warn')}`;
  text(banner.firstElementChild, lines.join('\n'));
  const [href, where] = latest?.link || [];
  $('notice-link').replaceChildren(href ? make('a', { href }, where) : '');
  banner.hidden = lines.length === 0;
}

/**
 * Shows an outcome, which may have a `link`, given as `[href, label]`.
 * @param {import('../action.js').Outcome} outcome
 */
export function notice(outcome, isLate = false) {
  if (isLate && outcome.tone === 'bad') missed.push(outcome.message);
  // A late result must not hide the failure of what the user did since.
  else if (isLate && latest?.tone === 'bad' && !latest.isRetired) latest.message += `\n${outcome.message}`;
  else latest = { ...outcome, path: address().path };
  draw();
}

/** @param {string} sentence Empty when the action has ended. */
export function showProgress(sentence) {
  progress = sentence;
  draw();
}

/** Called when an action begins. An earlier success would be taken for its result; a failure stays until then. */
export function retire() {
  if (latest?.tone === 'bad') latest.isRetired = true;
  else latest = null;
  draw();
}

/** Called on each change of view, to hide an old notice. */
export function age() {
  if (latest?.path !== address().path) latest = null;
  draw();
}

export function wireNotice() {
  $('notice-close').addEventListener('click', () => {
    latest = null;
    missed = [];
    progress = '';
    draw();
  });
}
