// The entry point: routes the URL fragment to a view.

import { $, text } from './dom.js';
import { moveOn, wireActing } from './ui/act.js';
import { address, restoreFilter, visit } from './ui/address.js';
import * as decisions from './views/decisions.js';
import { wireDeploy } from './actions/deploy.js';
import { mayCloseDialog, wireDialog } from './ui/dialog.js';
import { wireFind } from './views/find.js';
import { linkToAdminPage } from './ui/header.js';
import * as incidents from './views/incidents.js';
import * as instance from './instance/instance.js';
import * as instances from './views/instances.js';
import * as jobs from './views/jobs.js';
import { show, start } from './ui/live.js';
import * as messages from './views/messages.js';
import { age, wireNotice } from './ui/notice.js';
import * as process from './views/process.js';
import * as processes from './views/processes.js';
import * as task from './views/task.js';
import * as tasks from './views/tasks.js';

/**
 * By the first segment of the fragment: the section and view for the list, and for one item.
 * @type {Record<string, [string, { open: Function }][]>}
 */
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

/** What the history entry of the current view remembers. */
let current = null;

async function route() {
  const { name, key } = address();
  const [list, item] = VIEWS[Object.hasOwn(VIEWS, name) ? name : 'processes'];
  const isItem = Boolean(key && item);
  if (current) current.scrollY = scrollY;
  moveOn();
  const [id, view] = isItem ? item : list;
  for (const [section] of Object.values(VIEWS).flat()) $(section).hidden = section !== id;
  for (const link of document.querySelectorAll('nav a')) {
    if (link.getAttribute('href') === `#${list[0]}`) link.setAttribute('aria-current', 'page');
    else link.removeAttribute('aria-current');
  }
  for (const form of $(id).querySelectorAll('form[data-filter]')) restoreFilter(form);
  if (mayCloseDialog()) $('dialog').close();
  if (isItem) {
    // Clear the content of the previous item.
    text($(`${id}-h`), '…');
    for (const body of $(id).querySelectorAll('tbody')) body.replaceChildren();
  }
  if (current) {
    $(`${id}-h`).focus({ preventScroll: true });
    scrollTo(0, 0);
  }
  const own = visit();
  const top = own.scrollY;
  current = own;
  age();
  await show(view.open(key && encodeURIComponent(key)), isItem ? $(id) : null);
  // Only now is the view as tall as it was.
  if (top && current === own && scrollY === 0) scrollTo(0, top);
}

wireActing();
wireNotice();
wireDialog();
wireDeploy();
wireFind();
start();
addEventListener('hashchange', route);
route();
await linkToAdminPage();
