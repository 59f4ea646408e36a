// Connects this page's buttons and dialogs to the function that runs actions. An action returns its
// outcome or the dialog for its next step, and leaves the page itself alone: by the time that it
// ends, the user may be elsewhere.

import { NO_CHANGE, isBusy, runAction, wireActions } from '../action.js';
import { sinceShift } from '../dom.js';
import { address, go } from './address.js';
import { Dialog } from './dialog.js';
import { expectView, keepFocus, reload, viewHeading } from './live.js';
import { retire, notice } from './notice.js';

/** The milliseconds that a user needs to notice that a row has moved, and to hold back a click. */
const REACTION_TIME = 700;

/** Counts the user's actions and changes of view. */
let steps = 0;

/** Keeps the actions that are still running from opening a dialog or a view. */
export function moveOn() {
  steps += 1;
}

/** @param {Dialog} dialog */
function open(dialog) {
  const subject = dialog.title.replace(/\?$/, '');
  const perform = () => dialog.submit(() => dialog.close());
  dialog.open((control) => act({ control, subject, perform, dialog, showFailure: (why) => dialog.showFailure(why) }));
}

/**
 * Runs an action as `runAction` does. Its outcome may name the view to `go` to next.
 * @param {object} action
 * @param {Element} [action.control]
 * @param {string} action.subject
 * @param {() => any} action.perform
 * @param {(message: string) => boolean} [action.showFailure]
 * @param {Dialog} [action.dialog] The dialog that it was submitted in.
 */
export async function act({ control, subject, perform, showFailure, dialog }) {
  if (isBusy(control)) return;
  moveOn();
  retire();
  const began = { steps, path: address().path, heading: viewHeading()?.textContent };
  let isLate = false;
  const performInPlace = async () => {
    let result;
    try {
      result = await perform();
    } finally {
      isLate = steps !== began.steps || Boolean(dialog?.isDismissed);
    }
    dialog?.close();
    if (!(result instanceof Dialog)) return result;
    if (isLate) return { tone: 'warn', message: `The dialog “${result.title}” was not opened: you had moved on.` };
    open(result);
    return NO_CHANGE;
  };
  const report = (outcome) => {
    const message = address().path === began.path ? outcome.message : `${began.heading}: ${outcome.message}`;
    const link = outcome.link ?? (isLate && outcome.go && [outcome.go, 'Open']);
    expectView(outcome.go ?? outcome.link?.[0]);
    if (outcome.go && !isLate) go(outcome.go);
    notice({ tone: outcome.tone, message, link }, isLate);
  };
  await runAction({ control, subject, perform: performInPlace, showFailure, report });
  keepFocus(control);
}

/** Returns the click handler that runs an action, which is named by its button. */
export const buttonAction =
  (perform) =>
  ({ currentTarget: control }) =>
    act({ control, subject: control.textContent.replace('…', ''), perform });

/** Cancels a click in a table if it may have been meant for another row. */
export function refuseIfMoved(event) {
  const isByPointer = event.detail > 0;
  if (!isByPointer || sinceShift(event.currentTarget) > REACTION_TIME) return;
  event.preventDefault();
  notice({ tone: 'warn', message: 'The rows moved just before your click, so nothing was changed.' }, true);
}

/** Like `buttonAction`, for a button in a row that acts without a dialog. It refuses a click meant for another row. */
export const rowAction = (perform) => (event) => {
  refuseIfMoved(event);
  if (!event.defaultPrevented) buttonAction(perform)(event);
};

/**
 * The outcome of an action that has succeeded.
 * @returns {import('../action.js').Outcome}
 */
export const done = (message, more = {}) => ({ tone: 'good', message, ...more });

export function wireActing() {
  wireActions({ report: notice, refresh: reload });
}
