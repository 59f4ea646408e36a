// The token that a gateway may want to see: asked for once, and kept until the tab is closed.

import { $, text } from './dom.js';

const KEPT = 'beegate-token';

/** What a request carries, if there is a token. */
export function proof() {
  const token = sessionStorage.getItem(KEPT);
  if (!token) return {};
  const isPassword = 'passwords' in $('token').dataset && token.includes(':');
  return { authorization: isPassword ? `Basic ${btoa(token)}` : `Bearer ${token}` };
}

/** Whether the page waits for one. */
export const isDemanded = () => !$('login').hidden;

/** Asks for one, as the gateway refused a request. */
export function demand() {
  if (sessionStorage.getItem(KEPT)) text($('login-why'), 'The gateway did not accept this token.');
  sessionStorage.removeItem(KEPT);
  if (isDemanded()) return;
  $('login').hidden = false;
  $('token').focus();
}

/** Has the form with the id `login-form` take it; `then` goes on with it. */
export function login(then) {
  $('login-form').addEventListener('submit', (event) => {
    event.preventDefault();
    const value = $('token').value.trim();
    if (!/^[\x21-\x7e]+$/.test(value)) return text($('login-why'), 'A token consists of visible ASCII characters.');
    sessionStorage.setItem(KEPT, value);
    $('token').value = '';
    $('login').hidden = true;
    then();
  });
}
