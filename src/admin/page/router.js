// The URL fragment, `#section?name=value`, holds the view and its state. Only this file changes it.

import { $ } from './dom.js';

const views = /** @type {HTMLElement[]} */ ([...document.querySelectorAll('.view')]);
const tabs = [...document.querySelector('nav').querySelectorAll('a')];
/** @type {(() => void)[]} */
const listeners = [];

/** The section that the fragment of a link or of the address names. */
const targetOf = ({ hash }) => $(hash.slice(1).split('?')[0]);
const parameters = () => new URLSearchParams(location.hash.split('?').slice(1).join('?'));
const withQuery = (id, query) => `#${id}${query.size > 0 ? '?' : ''}${query}`;
const currentView = () => targetOf(location)?.closest('.view') ?? views[0];

/** A link to a section, with this state. */
export const linkTo = (id, state) => withQuery(id, new URLSearchParams(state));

/** Opens a section with this state. */
export function go(id, state) {
  location.hash = linkTo(id, state);
}

/** A value of the current view's state. */
export const parameter = (name) => parameters().get(name) ?? '';

/** Changes the current view's state without a new history entry. An empty value is removed. */
export function setParameter(name, value) {
  const query = parameters();
  if (value) query.set(name, value);
  else query.delete(name);
  const section = targetOf(location)?.closest('section') ?? currentView().querySelector('section');
  history.replaceState(null, '', withQuery(section.id, query));
  changed();
}

/** Calls `listener` after the view or its state has changed. */
export function onAddress(listener) {
  listeners.push(listener);
}

function changed() {
  // A tab leads back to the state in which its view was left.
  const tab = tabs.find((one) => currentView().contains(targetOf(one)));
  tab.hash = withQuery(targetOf(tab).id, parameters());
  for (const one of tabs) one.ariaCurrent = one === tab ? 'page' : null;
  for (const listener of listeners) listener();
}

/** Shows the view that contains the fragment's section, and sets the controls that have a `name`. */
function route() {
  const shown = currentView();
  for (const view of views) view.hidden = view !== shown;
  for (const control of shown.querySelectorAll('[name]')) {
    if (control.type === 'checkbox') control.checked = Boolean(parameter(control.name));
    else control.value = parameter(control.name);
    if (control.selectedIndex === -1) control.selectedIndex = 0;
  }
  changed();
  scrollToTarget();
}

export function scrollToTarget() {
  targetOf(location)?.scrollIntoView();
}

export function startRouter() {
  addEventListener('hashchange', route);
  $('main').addEventListener('input', ({ target }) => {
    if (target.name) setParameter(target.name, target.type === 'checkbox' && !target.checked ? '' : target.value);
  });
  route();
}
