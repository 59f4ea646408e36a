// The login form. The user enters credentials once, and they are stored until the tab is closed.

import { $, text } from './dom.js';

const STORAGE_KEY = 'beegate-token';

/** The `authorization` header, if credentials are stored. */
export function authHeaders() {
  const token = sessionStorage.getItem(STORAGE_KEY);
  if (!token) return {};
  const isPassword = 'passwords' in $('token').dataset && token.includes(':');
  return { authorization: isPassword ? `Basic ${btoa(token)}` : `Bearer ${token}` };
}

/** Whether the login form is visible. */
export const isLoginVisible = () => !$('login').hidden;

/** Shows the login form after the gateway rejected a request. */
export function showLogin() {
  if (sessionStorage.getItem(STORAGE_KEY)) text($('login-why'), 'The gateway did not accept this token.');
  sessionStorage.removeItem(STORAGE_KEY);
  if (isLoginVisible()) return;
  $('login').hidden = false;
  $('token').focus();
}

/** Connects the form with the id `login-form`. `then` is called after it is submitted. */
export function login(then) {
  $('login-form').addEventListener('submit', (event) => {
    event.preventDefault();
    const value = $('token').value.trim();
    if (!/^[\x21-\x7e]+$/.test(value)) return text($('login-why'), 'A token consists of visible ASCII characters.');
    sessionStorage.setItem(STORAGE_KEY, value);
    $('token').value = '';
    $('login').hidden = true;
    then();
  });
}
