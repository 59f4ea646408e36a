// Runs the operator's actions, and shows their outcomes over every view: one may arrive after its view was left.

import { isBusy, runAction, wireActions } from './action.js';
import { $, button, make, withCode } from './dom.js';
import { refreshNow, show } from './gateway.js';

/** @import { Outcome } from './action.js' */

/** Only a plain success goes away by itself. */
const SUCCESS_MS = 20_000;

/** @type {Map<Element, Outcome>} */
const shown = new Map();

let readOnly = false;
/** Whether the operator has entered `admin.read_token`, which can change nothing. */
export const isReadOnly = () => readOnly;

/** @param {(outcome: Outcome) => boolean} isOver */
function remove(isOver) {
  for (const [notice, outcome] of shown) {
    if (!isOver(outcome)) continue;
    shown.delete(notice);
    notice.remove();
  }
}

/** @param {Outcome} outcome */
function report(outcome) {
  const dismiss = () => remove((one) => one === outcome);
  const message = make('span', { class: outcome.tone }, ...withCode(outcome.message));
  const notice = make('p', {}, message, button('Dismiss', dismiss));
  shown.set(notice, outcome);
  $('notices').append(notice);
  if (outcome.tone === 'good') setTimeout(dismiss, SUCCESS_MS);
}

/** Removes the notices that newer data contradicts. Those are the outcomes whose `holds` returns false. */
export const removeOutdated = () => remove((outcome) => outcome.holds?.() === false);

/**
 * Runs an action. The failure of another one stays until it is dismissed, because it may have just appeared.
 * @param {Element} control
 * @param {string} subject
 * @param {() => Promise<Outcome | void>} perform
 */
export async function act(control, subject, perform) {
  if (isBusy(control)) return;
  remove(({ tone, message }) => tone !== 'bad' || message.startsWith(`${subject} failed`));
  const table = /** @type {HTMLElement} */ (control.closest('.scroll'));
  await runAction({ control, subject, perform });
  // A button may have disappeared with its row.
  if (document.activeElement === document.body) table?.focus({ preventScroll: true });
}

/** @type {Map<Element, { values: string, done: Promise<void> }>} The last submission of each form, until it ends. */
const submissions = new Map();

/**
 * Runs the action of a form, after those that it is still busy with. Only the same `input` again is a repetition.
 * @param {Element} button
 * @param {unknown} input
 * @param {string} subject
 * @param {() => Promise<Outcome>} perform
 */
export async function submit(button, input, subject, perform) {
  const values = JSON.stringify(input);
  const last = submissions.get(button);
  if (last?.values === values) return;
  const done = Promise.allSettled([last?.done]).then(() => act(button, subject, perform));
  submissions.set(button, { values, done });
  try {
    await done;
  } finally {
    if (submissions.get(button).done === done) submissions.delete(button);
  }
}

/**
 * A button for a table's row. It asks first, because a refresh may have moved another row under the pointer.
 * @param {string} label
 * @param {{ confirmation: string, subject: string, perform: () => Promise<Outcome> }} action
 */
export function rowButton(label, { confirmation, subject, perform }) {
  const onClick = ({ currentTarget: button }) => {
    if (!isBusy(button) && confirm(confirmation)) act(button, subject, perform);
  };
  return [label, onClick, readOnly];
}

wireActions({ report, refresh: refreshNow });
show(['/gateway'], 1, (gateway) => {
  $('read-only').hidden = !gateway.read_only;
  if (readOnly === gateway.read_only) return;
  readOnly = gateway.read_only;
  for (const id of ['rule-apply', 'level-set']) $(id).disabled = readOnly;
  // Tables that were drawn before have their buttons in the other state.
  for (const control of document.querySelectorAll('td.buttons button, #levels td select')) {
    control.toggleAttribute('disabled', readOnly);
  }
});
