// The table of how long the selected task, or each task inside it, waited and worked, with its attempts.

import { $, buttons, make, rows, text } from '../dom.js';
import { plural, span } from '../format.js';
import { pathOf } from './nodes.js';
import { exactly, withLocalTimes } from '../ui/times.js';

const ROWS_MAX = 50;
const TONES = { failed: 'bad', timed_out: 'bad', returned: 'muted' };

/** @type {(ms: number) => string} */
const duration = (ms) => span(ms).replace('µs', 'ms');

/** @type {(times: { waitingMs: ?number, workingMs: ?number, isComplete: boolean }) => string} */
function summary({ waitingMs, workingMs, isComplete }) {
  if (workingMs === null) return 'Its times are unknown';
  /** @type {(ms: ?number, bound: string) => string} */
  const time = (ms, bound) => (ms === null ? 'an unknown time' : (isComplete ? '' : bound) + duration(ms));
  return `Waited ${time(waitingMs, 'at most ')}, worked ${time(workingMs, 'at least ')}`;
}

/** @type {(attempt: Record<string, any>) => HTMLElement} */
function line({ startTime, worker, outcome, durationMs, note }) {
  const result = make('span', { class: TONES[outcome] }, outcome.replaceAll('_', ' '));
  const rest = `, ${duration(durationMs)}${note ? ` (${note})` : ''}`;
  return make('div', {}, make('span', { class: 'muted' }, exactly(startTime)), ` ${worker || '–'}: `, result, rest);
}

/** @type {(times: { attempts: any[], omittedAttempts: number }) => (HTMLElement | string)[]} */
function lines({ attempts, omittedAttempts }) {
  if (attempts.length === 0) return ['No attempt is recorded.'];
  return [omittedAttempts > 0 ? plural(omittedAttempts, 'earlier attempt') : '', ...attempts.map(line)];
}

/**
 * `inside` are the nodes of the subtree of `node`.
 * @type {(selected: { node: any, inside: any[], select: (node: any) => void }, notices: string[]) => void}
 */
export function drawAttempts({ node: top, inside, select }, notices) {
  const tasks = inside.filter((node) => node.times);
  const shown = tasks.slice(-ROWS_MAX);
  const omitted = tasks.length - shown.length;
  $('attempts').hidden = tasks.length === 0 && (notices.length === 0 || Boolean(top.parent));
  rows(
    $('attempts-rows'),
    shown.map((node) => ({
      key: node.key,
      cells: [
        { ...buttons([pathOf(node, top), () => select(node)]), class: 'names' },
        summary(node.times),
        { parts: lines(node.times), class: 'below' },
      ],
    })),
    'No attempt is known.',
  );
  const more = omitted > 0 ? [`Select one of the ${plural(omitted, 'earlier task')} in the tree to see it.`] : [];
  text($('attempts-notices'), [...more, ...notices.map(withLocalTimes)].join(' '));
}
