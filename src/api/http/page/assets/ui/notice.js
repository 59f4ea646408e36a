// The banner that reports the result of an action.

import { $, make, text } from '../dom.js';
import { address } from './address.js';
import { keepFocus, reload } from './live.js';

/** The view that the notice belongs to. */
let shownAt = null;

/** Shows a notice, optionally with a link. */
export function notice(kind, message, href, where) {
  shownAt = address().path;
  const banner = $('notice');
  banner.className = `banner ${kind}`;
  text(banner.firstElementChild, message);
  $('notice-link').replaceChildren(...(href ? [make('a', { href }, where)] : []));
  banner.hidden = false;
}

/** Called on each change of view, to hide an old notice. */
export function age() {
  if (address().path !== shownAt) $('notice').hidden = true;
}

export function wireNotice() {
  $('notice-close').addEventListener('click', () => {
    $('notice').hidden = true;
  });
}

/**
 * Wraps a click handler: disables the button while it runs, reports errors and reloads the view.
 */
export const buttonAction =
  (action) =>
  async ({ currentTarget: button }) => {
    button.disabled = true;
    try {
      await action();
    } catch (error) {
      notice('bad', error.message);
    }
    button.disabled = false;
    await reload();
    keepFocus(button);
  };
