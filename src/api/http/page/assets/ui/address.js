// The URL fragment, `#view/key?filter`, and the forms whose values it stores. No other module changes
// the address or the history.

import { localTime } from '../format.js';

/** How many history entries keep their scroll position and selection. */
const VISITS_MAX = 20;
const visits = new Map();

// The browser would scroll before the view has its content.
history.scrollRestoration = 'manual';

/** The parts of the fragment. */
export function address() {
  const [path, ...rest] = location.hash.slice(1).split('?');
  const [name, key] = path.split('/');
  return { path, name, key, filter: new URLSearchParams(rest.join('?')) };
}

/** Opens a view. If it is the current one, it starts afresh. */
export function go(fragment) {
  const before = location.hash;
  location.hash = fragment;
  if (location.hash !== before) return;
  history.replaceState(null, '');
  dispatchEvent(new HashChangeEvent('hashchange'));
}

/** Opens a view in place of the current history entry. */
export const redirect = (fragment) => location.replace(fragment);

/** A small value that the history entry stores, until its filter changes. */
export const stored = (name) => history.state?.[name];

export const store = (name, value) => history.replaceState({ ...history.state, [name]: value }, '');

/** An object for what a view restores when the user returns to this history entry. It is lost on a reload. */
export function visit() {
  if (!stored('visit')) store('visit', Math.random());
  const id = stored('visit');
  const own = visits.get(id) ?? {};
  // The least recently used comes first.
  visits.delete(id);
  visits.set(id, own);
  if (visits.size > VISITS_MAX) visits.delete(visits.keys().next().value);
  return own;
}

/** A value of the filter, or `fallback` if the URL has none. */
export const filterValue = (name, fallback = '') => address().filter.get(name) ?? fallback;

/** Changes the filter without a new history entry. An empty value is removed. */
export function setFilter(values) {
  const { path, filter } = address();
  for (const [name, value] of Object.entries(values)) {
    if (value) filter.set(name, value);
    else filter.delete(name);
  }
  history.replaceState({ visit: stored('visit') }, '', `#${path}${filter.size > 0 ? '?' : ''}${filter}`);
}

const controls = (form) => [...form.elements].filter((one) => one.name);
const isTime = (control) => control.type === 'datetime-local';
const initial = (control) => control.options?.[0]?.value ?? '';

/** The URL has times in UTC, so that a link means the same in every time zone. */
const inputTime = (moment) => (Date.parse(moment) ? localTime(new Date(moment)).slice(0, 16) : '');

/** Sets the named controls of a form from the URL. */
export function restoreFilter(form) {
  for (const control of controls(form)) {
    const value = filterValue(control.name, initial(control));
    control.value = isTime(control) ? inputTime(value) : value;
    if (control.selectedIndex === -1) control.selectedIndex = 0;
  }
}

/** Stores a named control of a form in the URL whenever it changes, then calls `changed`. */
export function wireFilter(form, changed) {
  form.addEventListener('submit', (event) => event.preventDefault());
  // A browser takes the year 25 literally.
  for (const control of controls(form).filter(isTime)) control.min = '1000-01-01T00:00';
  const onChange = ({ target }) => {
    if (!target.name) return;
    const typed = target.validity.valid ? target.value : '';
    const value = isTime(target) && typed ? new Date(typed).toISOString() : typed;
    const wanted = value === initial(target) ? '' : value;
    if (wanted === filterValue(target.name)) return;
    setFilter({ [target.name]: wanted });
    changed?.(target.name);
  };
  for (const type of ['input', 'change']) form.addEventListener(type, onChange);
}

/** The filter property for the times `after` and `before` in the URL; undefined without both. */
export function timeRange() {
  const bounds = [
    ['$gte', filterValue('after')],
    ['$lte', filterValue('before')],
  ].filter(([, value]) => inputTime(value));
  return bounds.length > 0
    ? Object.fromEntries(bounds.map(([name, value]) => [name, new Date(value).toISOString()]))
    : undefined;
}
