// Resolving incidents, and reporting whether they came back.

import { OPERATIONS, send, withBackoff } from '../client/api.js';
import { count } from '../format.js';
import { applyToAll, someOf } from './many.js';
import { notice } from '../ui/notice.js';

/** The label of the button for an incident. */
export const verbOf = ({ jobKey }) => (jobKey ? 'Retry' : 'Resolve');

/**
 * Resolves an incident. After a refusal it starts again, which is safe because the resolution is its last change.
 * @param {{ incidentKey: string }} incident
 * @returns {Promise<{ recurrence: string | null, isUnchecked?: boolean }>}
 */
export const resolveIncident = ({ incidentKey }) =>
  withBackoff(() => send('POST', `${OPERATIONS}/incidents/${incidentKey}/resolution`));

/**
 * The line for resolved incidents of which the searches show nothing yet; empty if there are none.
 * @param {number} number
 */
export const uncheckedLine = (number) =>
  number > 0 ? `${count(number)} could not be checked yet. If the cause remains, new incidents appear shortly.` : '';

export async function resolveOne(incident) {
  const { recurrence, isUnchecked } = await resolveIncident(incident);
  if (recurrence !== null) notice('bad', `The incident occurred again: ${recurrence}`);
  else if (isUnchecked) notice('warn', 'The incident is resolved. Whether it occurred again cannot be checked yet.');
  else if (incident.jobKey) notice('good', 'The incident is resolved, and the job can run again.');
  else notice('good', 'The incident is resolved.');
}

/** Resolves incidents, and reports the counts. */
export async function resolveAll(incidents) {
  const recurred = [];
  let unchecked = 0;
  const failures = await applyToAll(incidents, async (incident) => {
    const { recurrence, isUnchecked } = await resolveIncident(incident);
    if (recurrence !== null) recurred.push(`In instance ${incident.processInstanceKey}: ${recurrence}`);
    if (isUnchecked) unchecked += 1;
  });
  const resolved = incidents.length - failures.length - recurred.length;
  const failed = failures.map(({ item, message }) => `Incident ${item.incidentKey}: ${message}`);
  const lines = [
    `Resolved ${count(resolved)} of ${count(incidents.length)} incidents.`,
    uncheckedLine(unchecked),
    recurred.length > 0 && `${count(recurred.length)} occurred again:\n${someOf(recurred)}`,
    failed.length > 0 && `${count(failed.length)} failed:\n${someOf(failed)}`,
  ];
  const tone = unchecked > 0 ? 'warn' : 'good';
  notice(resolved === incidents.length ? tone : 'bad', lines.filter(Boolean).join('\n'));
}
