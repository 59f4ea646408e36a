// What both pages have around their views: the state of the updates, the skip link and the colour theme.

import { $, text, tone } from './dom.js';
import { isLoginVisible } from './token.js';

const THEME_KEY = 'beegate-theme';

/** Whether the user has paused the updates. */
export const isPaused = () => $('pause').ariaPressed === 'true';

/**
 * Shows the state of the updates.
 * @param {string | null} problem Why the data is stale, if it is.
 */
export function showConnection(problem, word = 'no response') {
  const isLost = Boolean(problem) && !isLoginVisible();
  document.documentElement.classList.toggle('stale', isLost);
  $('lost').hidden = !isLost;
  if (isLost) text($('lost'), problem);
  if (isLoginVisible()) tone($('link'), 'warn', 'token needed');
  else if (isLost) tone($('link'), 'bad', word);
  else tone($('link'), isPaused() ? 'warn' : 'good', isPaused() ? 'paused' : 'live');
}

function applyTheme() {
  const name = localStorage.getItem(THEME_KEY);
  $('theme').value = ['light', 'dark'].includes(name) ? name : '';
  document.documentElement.dataset.theme = $('theme').value;
}

/** @param {{ onResume: () => unknown, onPause: () => unknown }} updates They also resume when the tab is shown again. */
export function wireFrame({ onResume, onPause }) {
  $('pause').addEventListener('click', () => {
    $('pause').ariaPressed = !isPaused();
    return isPaused() ? onPause() : onResume();
  });
  document.addEventListener('visibilitychange', () => document.hidden || isPaused() || onResume());
  document.querySelector('.skip').addEventListener('click', (event) => {
    // Following the link would replace the fragment, and with it the view's filter.
    event.preventDefault();
    $('main').focus();
  });
  $('theme').addEventListener('change', () => {
    localStorage.setItem(THEME_KEY, $('theme').value);
    applyTheme();
  });
  applyTheme();
}
