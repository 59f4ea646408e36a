// Runs the actions of both pages: once for each gesture, and with a result that the user gets to see.

import { count, plural } from './format.js';

/**
 * The result of an action. A page may add fields for its own `report`.
 * @typedef {{ tone: 'good' | 'warn' | 'bad', message: string, [more: string]: any }} Outcome
 */

/** @type {{ report: (outcome: Outcome) => void, refresh: () => unknown }} */
let page;
/** How many actions are sending their requests. */
let running = 0;

/**
 * Ignores the second click of a double click, and a held Enter key. The first click may have redrawn the
 * page, so that the second would reach a control that the user never chose. A control within an element
 * with `data-repeats` takes every click.
 */
function ignoreRepeats() {
  let first = null;
  const onClick = (event) => {
    if (event.detail === 1) first = event.target;
    if (event.detail <= 1) return;
    const control = event.target.closest('a, button, input, label, summary');
    if (!control) return;
    const isSame = control.contains(first) || [...(control.labels ?? [])].some((label) => label.contains(first));
    // A button keeps its element when a redraw gives it another action.
    if (isSame && (control.localName !== 'button' || control.closest('[data-repeats]'))) return;
    event.preventDefault();
    event.stopImmediatePropagation();
  };
  const onKey = (event) => {
    if (event.repeat && event.key === 'Enter' && event.target.localName !== 'textarea') event.preventDefault();
  };
  addEventListener('click', onClick, true);
  addEventListener('keydown', onKey, true);
}

/**
 * Lets the browser ask before a reload, or before the tab is closed.
 * @param {() => boolean} isAtRisk Whether that would lose something now.
 */
export function askBeforeLeaving(isAtRisk) {
  addEventListener('beforeunload', (event) => isAtRisk() && event.preventDefault());
}

/**
 * Called once by a page. `report` shows an outcome outside of any dialog. `refresh` redraws the view,
 * and returns a promise for the end of that.
 * @param {typeof page} hooks
 */
export function wireActions(hooks) {
  page = hooks;
  ignoreRepeats();
  // An action with several requests would stop halfway.
  askBeforeLeaving(() => running > 0);
}

/** What an action returns if it has sent no change, so that there is nothing to report or refresh. */
export const NO_CHANGE = Symbol('no change');

/** @type {(control?: Element) => boolean} */
export const isBusy = (control) => control?.getAttribute('aria-disabled') === 'true';

/**
 * Runs an action, reports its outcome and refreshes the view. Until then `control` is busy, and starts
 * no other action: it may still show what has just changed. Unlike a disabled one, it keeps the focus.
 *
 * `perform` returns the outcome, or nothing if the view itself shows it. If it throws, `showFailure` may
 * show the message where the user entered the input, and returns false if that place has gone. Otherwise
 * the page reports the failure, after `subject`, which names the action.
 * @param {object} action
 * @param {Element} [action.control]
 * @param {string} action.subject
 * @param {() => Promise<Outcome | symbol | void> | Outcome | symbol | void} action.perform
 * @param {(message: string) => boolean} [action.showFailure]
 * @param {(outcome: Outcome) => void} [action.report] Replaces the page's own.
 */
export async function runAction({ control, subject, perform, showFailure, report = page.report }) {
  if (isBusy(control)) return;
  control?.setAttribute('aria-disabled', 'true');
  try {
    let outcome;
    try {
      running += 1;
      outcome = await perform();
    } catch (error) {
      // The user can correct the input and try again at once.
      if (showFailure?.(error.message)) return;
      outcome = /** @type {Outcome} */ ({ tone: 'bad', message: `${subject} failed: ${error.message}` });
    } finally {
      running -= 1;
    }
    if (typeof outcome === 'symbol') return;
    if (outcome) report(outcome);
    await page.refresh();
  } finally {
    control?.removeAttribute('aria-disabled');
  }
}

/**
 * The outcome of an action on several things: "Canceled 3 instances." or "Canceled 3 of 5 instances."
 * It is good only if all have changed.
 * @type {(verb: string, changed: number, wanted: number, noun: string) => Outcome}
 */
export function howMany(verb, changed, wanted, noun) {
  if (changed === wanted) return { tone: 'good', message: `${verb} ${plural(changed, noun)}.` };
  return { tone: 'bad', message: `${verb} ${count(changed)} of ${plural(wanted, noun)}.` };
}
