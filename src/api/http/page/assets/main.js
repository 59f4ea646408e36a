// The entry point: routes the URL fragment to a view.

import { $, text } from './dom.js';
import { address, restoreFilter, wireFilter } from './address.js';
import * as decisions from './decisions.js';
import { wireDeploy } from './deploy.js';
import { wireDialog } from './dialog.js';
import { wireFind } from './find.js';
import * as incidents from './incidents.js';
import * as instance from './instance.js';
import * as instances from './instances.js';
import * as jobs from './jobs.js';
import { show, start } from './live.js';
import * as messages from './messages.js';
import { age, wireNotice } from './notice.js';
import * as process from './process.js';
import * as processes from './processes.js';
import * as task from './task.js';
import * as tasks from './tasks.js';
import { theme } from './theme.js';

/** By the first segment of the fragment: the section and view for the list, and for one item. */
const VIEWS = {
  processes: [
    ['processes', processes],
    ['process', process],
  ],
  instances: [
    ['instances', instances],
    ['instance', instance],
  ],
  tasks: [
    ['tasks', tasks],
    ['task', task],
  ],
  incidents: [['incidents', incidents]],
  jobs: [['jobs', jobs]],
  messages: [['messages', messages]],
  decisions: [['decisions', decisions]],
};

let current = null;

function route() {
  const { name, key } = address();
  // A link within the page, such as the one that skips to the content.
  const isKnown = Object.hasOwn(VIEWS, name);
  if (current && name && !isKnown) return;
  const [list, item] = VIEWS[isKnown ? name : 'processes'];
  const isItem = Boolean(key && item);
  const [id, view] = isItem ? item : list;
  for (const [section] of Object.values(VIEWS).flat()) $(section).hidden = section !== id;
  for (const link of document.querySelectorAll('nav a')) {
    if (link.hash === `#${list[0]}`) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  for (const form of $(id).querySelectorAll('form[data-filter]')) restoreFilter(form);
  $('dialog').close();
  if (isItem) {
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
  show(view.open(key && encodeURIComponent(key)), isItem ? $(id) : null);
}

theme();
wireNotice();
wireDialog();
wireDeploy();
wireFind();
wireFilter($('tasks-form'));
start();
addEventListener('hashchange', route);
route();
