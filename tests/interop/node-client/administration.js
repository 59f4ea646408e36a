'use strict';

const { UNKNOWN } = require('./tour');

/**
 * A JVM gateway sends resets to partitions round robin; this many are sure to reach the pinned one.
 */
const RESETS = 30;

/** The licence, pinning and resetting the clock, searches, and unsupported paths. */
async function tour(tour) {
  const { client } = tour.api;
  const licence = await client.getLicenseStatus();
  tour.equal([false, 'unknown'], [licence.validLicense, licence.licenseType], 'the licence');
  await client.pinInternalClock(Date.now());
  for (let count = 0; count < RESETS; count += 1) await client.resetClock();
  tour.check(true, 'the clock is pinned and reset');
  await searches(tour);
  await absent(tour);
}

/**
 * The embedded broker serves searches. With a cluster, the gateway forwards them to its REST API if
 * one is configured.
 */
async function searches(tour) {
  const { client } = tour.api;
  const { TEST_TOUR_ADMIN: admin, TEST_TOUR_EMBEDDED: embedded } = process.env;
  const answered = Boolean(admin) && admin === embedded; // one process is both
  const calls = {
    'process instances': () => client.searchProcessInstances({ filter: {} }),
    'user tasks': () => client.searchUserTasks({}),
    variables: () => client.searchVariables({ filter: {} }),
    incidents: () => client.searchIncidents({ filter: {} }),
  };
  for (const [what, call] of Object.entries(calls)) {
    const found = await call().catch((error) => error.status);
    if (answered) {
      tour.check(Array.isArray(found.items), `${what} are searched`);
    } else {
      tour.equal(403, found, `${what} are searched elsewhere`);
    }
  }
  const unknown = {
    'user task': () => client.getUserTask(UNKNOWN),
    'process definition': () => client.getProcessDefinitionXML(UNKNOWN),
  };
  for (const [what, call] of Object.entries(unknown)) {
    const status = await call().catch((error) => error.status);
    tour.equal(answered ? 404 : 403, status, `no such ${what}`);
  }
}

/** Paths that the library uses but no gateway from 8.6 to 8.8 has. */
async function absent(tour) {
  const { client } = tour.api;
  const calls = {
    'the link of a document': () => client.createDocumentLink({ documentId: 'unknown' }),
    'changes of a user task': () => client.updateTask({ userTaskKey: UNKNOWN, changeset: {} }),
  };
  for (const [what, call] of Object.entries(calls)) {
    const status = await call().then(
      () => 200,
      (error) => error.status,
    );
    tour.check([404, 405].includes(status), `not served: ${what} (${status})`);
  }
}

module.exports = { tour };
