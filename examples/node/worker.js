const LATE_FEE = 5;

/** Starts the worker that adds a late fee. */
export function startWorker(client) {
  return client.createJobWorker({
    jobType: 'add-late-fee',
    jobTimeoutMs: 30_000,
    jobHandler: (job) => job.complete({ amount: job.variables.amount + LATE_FEE }),
  });
}
