'use strict';

const { JOB_TIMEOUT, pause } = require('./tour');

const JOBS = 60;

/** Workers that poll, and workers with a stream: every job is handled, and handled once. */
async function tour(tour) {
  // Over REST, the library's worker reads the key from a field that 8.6 does not send.
  if (tour.rest && !tour.beegate) return;
  await worker(tour, 'polling', (...how) => tour.api.worker(...how));
  if (!tour.rest) await worker(tour, 'streaming', (...how) => tour.api.stream(...how));
}

async function worker(tour, kind, open) {
  // A poll may outlive its worker and activate jobs, so each kind has its own job type.
  await tour.api.deploy([tour.resource('tasks.bpmn', tour.name(kind))]);
  await tour.known(tour.name(`${kind}none`), 1);
  const keys = [];
  const numbers = [];
  const handle = async (key, { n }, complete) => {
    keys.push(key);
    const done = await complete();
    numbers.push(n);
    return done;
  };
  const start = (from, to) => {
    const process = tour.name(`${kind}work`);
    const all = Array.from({ length: to - from }, (_, at) => ({ n: from + at, more: 'not asked' }));
    return Promise.all(all.map((variables) => tour.api.create({ process, variables })));
  };
  for (const round of [1, 2]) {
    const [from, to] = [((round - 1) * JOBS) / 2, (round * JOBS) / 2];
    const opened = await open(tour.name(`${kind}work`), JOB_TIMEOUT, handle);
    await start(from, to);
    const what = `a ${kind} worker handles all jobs`;
    await tour.eventually(
      what,
      () => numbers.length >= to,
      () => numbers,
    );
    await opened.close();
  }
  await pause(300); // for jobs that come twice
  tour.equal(JOBS, keys.length, 'a reopened worker handles the rest');
  tour.equal(JOBS, new Set(keys).size, 'none twice');
  const expected = Array.from({ length: JOBS }, (_, n) => n);
  tour.equal(
    expected,
    numbers.sort((a, b) => a - b),
    'each with its variables',
  );
}

module.exports = { tour };
