// The entry point: routes the URL fragment to a view.

import { $, text } from './dom.js';
import { wireDeploy } from './deploy.js';
import { wireDialog } from './dialog.js';
import * as instance from './instance.js';
import * as jobs from './jobs.js';
import { show, start } from './live.js';
import { age, wireNotice } from './notice.js';
import * as process from './process.js';
import * as processes from './processes.js';
import * as task from './task.js';
import * as tasks from './tasks.js';
import { theme } from './theme.js';

/** By the first segment of the fragment: the section and view for the list, and for one item. */
const VIEWS = {
  processes: [['processes', processes], ['process', process]],
  instances: [['processes', processes], ['instance', instance]],
  tasks: [['tasks', tasks], ['task', task]],
  jobs: [['jobs', jobs], ['jobs', jobs]],
};

let current = null;

function route() {
  const [name, key] = location.hash.slice(1).split('/');
  // A link within the page, such as the one that skips to the content.
  if (current && !(name in VIEWS)) return;
  const [id, view] = (VIEWS[name] ?? VIEWS.processes)[key ? 1 : 0];
  for (const [section] of Object.values(VIEWS).flat()) $(section).hidden = section !== id;
  for (const link of document.querySelectorAll('nav a')) {
    if (link.hash === `#${name === 'instances' ? 'processes' : name || 'processes'}`) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  if (key) {
    // Clear the content of the previous item.
    text($(`${id}-h`), '…');
    for (const body of $(id).querySelectorAll('tbody')) body.replaceChildren();
  }
  if (current) {
    $(`${id}-h`).focus({ preventScroll: true });
    scrollTo(0, 0);
  }
  current = id;
  age();
  show(view.open(key));
}

theme();
wireNotice();
wireDialog();
wireDeploy();
start();
addEventListener('hashchange', route);
route();
