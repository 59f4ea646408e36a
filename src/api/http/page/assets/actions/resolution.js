// Resolving incidents, and reporting whether they came back.

import { howMany } from '../action.js';
import { HttpError, OPERATIONS, send, withBackoff } from '../client/api.js';
import { modelOf } from '../client/models.js';
import { count } from '../format.js';
import { copiesAt } from '../model/copies.js';
import { done } from '../ui/act.js';
import { applyToAll, someOf, withLines } from './many.js';

/** The label of the button for an incident. */
export const verbOf = ({ jobKey }) => (jobKey ? 'Retry' : 'Resolve');

/**
 * Resolves an incident. After a refusal it starts again, which is safe because the resolution is its last change.
 * @param {{ incidentKey: string }} incident
 * @param {boolean} [waits] Whether lagging searches get a few seconds to show if it came back.
 * @returns {Promise<{ recurrence: string | null, isUnchecked?: boolean }>}
 */
export const resolveIncident = ({ incidentKey }, waits = false) =>
  withBackoff(() => send('POST', `${OPERATIONS}/incidents/${incidentKey}/resolution`, { waits }));

/**
 * The line for resolved incidents of which the searches show nothing yet; empty if there are none.
 * @param {number} number
 */
export const uncheckedLine = (number) =>
  number > 0 ? `${count(number)} could not be checked yet. If the cause remains, new incidents appear shortly.` : '';

/** The variables of which the job of an incident has its own copy. */
export async function copiesFor(incident, signal) {
  if (!incident.jobKey) return [];
  try {
    return copiesAt(await modelOf(incident, signal), incident.elementId);
  } catch (error) {
    // An incident can be resolved without this hint.
    if (error instanceof HttpError) return [];
    throw error;
  }
}

/**
 * The hint for the names from `copiesFor`; empty if there are none.
 * @param {string[]} names
 */
export function copiesLine(names) {
  if (names.length === 0) return '';
  const list = [...new Set(names)].map((name) => `“${name}”`).join(', ');
  return `The task has its own copy of ${list}, which a change in the process does not reach. Select the task to change it.`;
}

/** Resolves an incident. `hint` says which corrections do not reach its job. */
export async function resolveOne(incident, hint) {
  const { recurrence, isUnchecked } = await resolveIncident(incident, true);
  if (recurrence !== null) return { tone: 'bad', message: `The incident occurred again: ${recurrence}` };
  const runs = incident.jobKey && !isUnchecked ? ', and the job can run again' : '';
  const caveat = isUnchecked && 'Whether it occurred again cannot be checked yet.';
  return withLines(done(`The incident is resolved${runs}.`), caveat, hint);
}

/** Resolves incidents, and reports the counts. */
export async function resolveAll(incidents, close) {
  const recurred = [];
  const copies = [];
  let unchecked = 0;
  const resolve = async (incident) => {
    copies.push(...(await copiesFor(incident)));
    const { recurrence, isUnchecked } = await resolveIncident(incident);
    if (recurrence !== null) recurred.push(`In instance ${incident.processInstanceKey}: ${recurrence}`);
    if (isUnchecked) unchecked += 1;
  };
  const failures = await applyToAll(incidents, resolve, close);
  const failed = failures.map(({ item, message }) => `Incident ${item.incidentKey}: ${message}`);
  return withLines(
    howMany('Resolved', incidents.length - failures.length - recurred.length, incidents.length, 'incident'),
    uncheckedLine(unchecked),
    copiesLine(copies),
    recurred.length > 0 && `${count(recurred.length)} occurred again:\n${someOf(recurred)}`,
    failed.length > 0 && `${count(failed.length)} failed:\n${someOf(failed)}`,
  );
}
