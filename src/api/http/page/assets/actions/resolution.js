// Resolving incidents, and reporting whether they came back.

import { OPERATIONS, send } from '../client/api.js';
import { hasExplanations } from '../client/embedded.js';
import { count } from '../format.js';
import { applyToAll } from './many.js';
import { notice } from '../ui/notice.js';

/** The label of the button for an incident. */
export const verbOf = ({ jobKey }) => (jobKey ? 'Retry' : 'Resolve');

/** Resolves an incident. Returns the message of the one that replaced it at once, if any. */
export const resolveIncident = async ({ incidentKey }) =>
  (await send('POST', `${OPERATIONS}/incidents/${incidentKey}/resolution`)).recurrence;

/** A cluster's searches lag, so that a new incident may not have been seen. */
const caveat = async () => ((await hasExplanations()) ? '' : ' If the cause remains, a new incident appears shortly.');

export async function resolveOne(incident) {
  const again = await resolveIncident(incident);
  if (again) notice('bad', `The incident occurred again: ${again}`);
  else if (incident.jobKey) notice('good', 'The incident is resolved, and the job can run again.');
  else notice('good', `The incident is resolved.${await caveat()}`);
}

/** Resolves incidents, and reports the counts. */
export async function resolveAll(incidents) {
  const recurred = [];
  const failures = await applyToAll(incidents, async (incident) => {
    const again = await resolveIncident(incident);
    if (again) recurred.push(again);
  });
  const resolved = incidents.length - failures.length - recurred.length;
  const lines = [
    `Resolved ${count(resolved)} of ${count(incidents.length)} incidents.${await caveat()}`,
    recurred.length > 0 && `${count(recurred.length)} occurred again: ${recurred[0]}`,
    failures.length > 0 && `${count(failures.length)} failed: ${failures[0].message}`,
  ];
  notice(resolved === incidents.length ? 'good' : 'bad', lines.filter(Boolean).join('\n'));
}
