// Resolving incidents, and reporting whether they came back.

import { search, send } from './api.js';
import { hasExplanations } from './embedded.js';
import { count } from './format.js';
import { notice } from './notice.js';

/** The label of the button for an incident. */
export const verbOf = ({ jobKey }) => (jobKey ? 'Retry' : 'Resolve');

/**
 * Resolves an incident. If it belongs to a job, that job first gets one retry. Otherwise the engine
 * repeats the step at once, and the result is the incident that this raises, if any.
 */
export async function resolveIncident({ incidentKey, jobKey, elementInstanceKey }) {
  if (jobKey) await send('PATCH', `jobs/${jobKey}`, { changeset: { retries: 1 } });
  await send('POST', `incidents/${incidentKey}/resolution`);
  if (jobKey) return undefined;
  const { items } = await search('incidents', { filter: { elementInstanceKey, state: 'ACTIVE' } });
  return items.find((one) => BigInt(one.incidentKey) > BigInt(incidentKey));
}

/** A cluster's searches lag, so that a new incident may not have been seen. */
const caveat = async () => ((await hasExplanations()) ? '' : ' If the cause remains, a new incident appears shortly.');

export async function resolveOne(incident) {
  const again = await resolveIncident(incident);
  if (again) notice('bad', `The incident occurred again: ${again.errorMessage}`);
  else if (incident.jobKey) notice('good', 'The incident is resolved, and the job has one more attempt.');
  else notice('good', `The incident is resolved.${await caveat()}`);
}

/** Resolves incidents one after the other. A failure does not stop the rest. */
export async function resolveAll(incidents) {
  const [failures, recurred] = [[], []];
  for (const incident of incidents) {
    try {
      const again = await resolveIncident(incident);
      if (again) recurred.push(again.errorMessage);
    } catch (error) {
      failures.push(error.message);
    }
  }
  const resolved = incidents.length - failures.length - recurred.length;
  const lines = [
    `Resolved ${count(resolved)} of ${count(incidents.length)} incidents.${await caveat()}`,
    recurred.length > 0 && `${count(recurred.length)} occurred again: ${recurred[0]}`,
    failures.length > 0 && `${count(failures.length)} failed: ${failures[0]}`,
  ];
  notice(resolved === incidents.length ? 'good' : 'bad', lines.filter(Boolean).join('\n'));
}
