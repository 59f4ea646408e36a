// The colour theme: light, dark or the system's.

import { $ } from './dom.js';

const STORAGE_KEY = 'beegate-theme';

function apply(name) {
  if (name) document.documentElement.dataset.theme = name;
  else delete document.documentElement.dataset.theme;
}

/** Connects the select with the id `theme`, and stores the user's choice. */
export function theme() {
  const select = $('theme');
  const stored = localStorage.getItem(STORAGE_KEY) ?? '';
  select.value = ['light', 'dark'].includes(stored) ? stored : '';
  apply(select.value);
  select.addEventListener('change', () => {
    localStorage.setItem(STORAGE_KEY, select.value);
    apply(select.value);
  });
}
