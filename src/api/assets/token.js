// The login form. The user enters credentials once, and they are stored until the tab is closed
// or the user signs out.

import { $, make, text } from './dom.js';

const STORAGE_KEY = 'beegate-token';
const LOGIN_KEY = 'beegate-login';

const signOut = make('button', { id: 'sign-out', type: 'button' }, 'Sign out');

const isPassword = (entered) => 'passwords' in $('token').dataset && entered.includes(':');

/** The `authorization` header, if credentials are stored. */
export function authHeaders() {
  const token = sessionStorage.getItem(STORAGE_KEY);
  if (!token) return {};
  const utf8 = String.fromCharCode(...new TextEncoder().encode(token));
  return { authorization: isPassword(token) ? `Basic ${btoa(utf8)}` : `Bearer ${token}` };
}

/** Differs after each login. Null before the first. */
export const loginId = () => sessionStorage.getItem(LOGIN_KEY);

/** Removes what the tab stores under the keys with this prefix. */
export function clearStorage(/** @type {string} */ prefix) {
  for (const key of Object.keys(sessionStorage)) if (key.startsWith(prefix)) sessionStorage.removeItem(key);
}

/** Whether the login form is visible. */
export const isLoginVisible = () => !$('login').hidden;

/** Shows the login form after the gateway rejected a request. */
export function showLogin() {
  const refused = sessionStorage.getItem(STORAGE_KEY);
  if (refused) text($('login-why'), `The gateway did not accept this ${isPassword(refused) ? 'password' : 'token'}.`);
  sessionStorage.removeItem(STORAGE_KEY);
  signOut.hidden = true;
  if (isLoginVisible()) return;
  $('login').hidden = false;
  $('token').focus();
}

/** Removes the credentials and the inputs that the tab remembers. The reload clears the data that it shows. */
function endSession() {
  clearStorage('beegate-');
  location.reload();
}

/** Connects the form with the id `login-form`, and adds "Sign out" to the header. `then` is called after a login. */
export function login(then) {
  signOut.hidden = !sessionStorage.getItem(STORAGE_KEY);
  signOut.addEventListener('click', endSession);
  document.querySelector('header .controls').append(signOut);
  $('login-form').addEventListener('submit', (event) => {
    event.preventDefault();
    const entered = $('token').value;
    const value = isPassword(entered) ? entered : entered.trim();
    if (!isPassword(value) && !/^[\x21-\x7e]+$/.test(value))
      return text($('login-why'), 'A token consists of visible ASCII characters.');
    sessionStorage.setItem(STORAGE_KEY, value);
    sessionStorage.setItem(LOGIN_KEY, String(Math.random()));
    $('token').value = '';
    $('login').hidden = true;
    signOut.hidden = false;
    then();
  });
}
