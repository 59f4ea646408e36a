// Shows the list of /problems below the map, and their summaries in one line above every view.

import { $, fill, make, text, tone, withCode } from './dom.js';
import { plural } from './format.js';
import { show } from './gateway.js';

/**
 * @typedef {{ kind: string, severity: string, summary: string, evidence: string, job_error: string | null,
 *   next_step: string, since: string, gateways: string[] }} Problem
 */

/** @type {(problem: Problem) => string} */
const toneOf = ({ severity }) => (severity === 'critical' ? 'bad' : 'warn');

/**
 * Reuses the list's elements, so that a selection survives a changing count.
 * @param {{ problems: Problem[], is_joining?: boolean }} response
 */
function draw({ problems, is_joining: isJoining }) {
  const calm = isJoining ? 'warn' : 'good';
  const worst = problems.length > 0 ? toneOf(problems[0]) : calm;
  const count = problems.length > 0 ? plural(problems.length, 'problem') : 'No problems';
  const summaries = problems.map((one) => one.summary).join(' · ');
  tone($('verdict'), worst, isJoining && problems.length === 0 ? 'Joining' : count);
  tone($('problem-line'), worst, summaries || (isJoining ? 'Still looking for a broker' : 'No problems found'));
  $('problems').dataset.severity = worst;
  $('no-problems').hidden = problems.length > 0 || Boolean(isJoining);
  const list = $('problem-list');
  while (list.children.length > problems.length) list.lastChild.remove();
  while (list.children.length < problems.length) {
    const next = make('p', {}, make('b', {}, 'Next: '), make('span'));
    list.append(make('li', {}, make('strong'), make('p'), make('p'), next, make('small')));
  }
  problems.forEach((problem, index) => {
    const [summary, evidence, error, next, origin] = list.children[index].children;
    const since = new Date(problem.since).toLocaleString();
    tone(summary, toneOf(problem), problem.summary);
    text(evidence, problem.evidence);
    text(error, problem.job_error ? `One of the errors: ${problem.job_error}` : '');
    fill(next.lastChild, ...withCode(problem.next_step));
    text(origin, `${problem.kind} since ${since}, reported by ${problem.gateways.join(', ')}`);
  });
}

show(['/problems'], 1, draw);
