// Applies an action to many items, and shows its progress.

import { count } from '../format.js';
import { showProgress } from '../ui/notice.js';

/** A browser has six connections to a host, and the view needs some for its updates. */
const CONCURRENCY = 4;
/** Milliseconds between two reports of progress. */
const INTERVAL = 1000;
/** Maximum number of failures that a notice names. */
const NAMED_MAX = 10;

/** A second action could repeat the commands of the first. */
let isRunning = false;

/**
 * The first of some failures, one in each line.
 * @param {string[]} lines
 */
export function someOf(lines) {
  const more = lines.length > NAMED_MAX ? [`and ${count(lines.length - NAMED_MAX)} more`] : [];
  return [...lines.slice(0, NAMED_MAX), ...more].join('\n');
}

/**
 * Adds lines to an outcome, which is then no longer a plain success. Falsy ones are left out.
 * @param {import('../action.js').Outcome} outcome
 * @param {...(string | false)} lines
 */
export function withLines(outcome, ...lines) {
  const more = lines.filter(Boolean);
  if (more.length === 0) return outcome;
  return { tone: outcome.tone === 'bad' ? 'bad' : 'warn', message: [outcome.message, ...more].join('\n') };
}

/**
 * Acts once on each item, and returns the failures. They do not stop the rest, unless the gateway
 * keeps refusing all calls: then each further item would wait as long.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => Promise<unknown>} action
 * @param {() => void} [close] Closes the confirmation, which would cover the progress.
 * @returns {Promise<{ item: T, message: string }[]>}
 */
export async function applyToAll(items, action, close) {
  if (isRunning) throw new Error('An earlier action on several items is still running. Try again when it ends.');
  isRunning = true;
  const [queue, failures] = [items.values(), []];
  let done = 0;
  let refusal = null;
  let succeeded = 0;
  const act = async (item) => {
    const before = succeeded;
    try {
      await action(item);
      succeeded += 1;
    } catch (error) {
      // Under a quota, the other items may have taken every turn.
      if (!error.isRefusal || succeeded === before) throw error;
      await act(item);
    }
  };
  const work = async () => {
    for (const item of queue) {
      try {
        if (refusal) throw refusal;
        await act(item);
      } catch (error) {
        if (error.isRefusal) refusal = error;
        failures.push({ item, message: error.message });
      }
      done += 1;
    }
  };
  const report = () => showProgress(`${count(done)} of ${count(items.length)} are done. Keep this page open.`);
  close?.();
  const timer = setInterval(report, INTERVAL);
  await Promise.all(Array.from({ length: CONCURRENCY }, work));
  clearInterval(timer);
  showProgress('');
  isRunning = false;
  return failures;
}
