import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';

const BEEGATE = process.env.BEEGATE ?? 'beegate';
const TIMEOUT_MS = 60_000;

/** Starts a broker for one test, and resolves when it is ready. */
export async function startBroker() {
  const child = spawn(BEEGATE, ['dev', '--ephemeral'], { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(child, 'spawn');
  const exited = once(child, 'exit');
  const { value: ready } = await createInterface(child.stdout)[Symbol.asyncIterator]().next();
  if (!ready) throw new Error('beegate did not start');
  const addresses = JSON.parse(ready);
  return {
    ...addresses,

    /** Moves the broker's clock, which fires the timers that become due. */
    async advance(milliseconds) {
      const response = await fetch(`${addresses.monitoring}/actuator/clock/add`, {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ offsetMilli: milliseconds }),
      });
      if (!response.ok) throw new Error(`the clock did not move: ${await response.text()}`);
    },

    /** Waits until an instance has completed. Fails at once on an incident, with the instance's description. */
    async completed(key) {
      const deadline = Date.now() + TIMEOUT_MS;
      for (;;) {
        const response = await fetch(`${addresses.rest}/v2/process-instances/${key}`);
        // With a search lag, as on a cluster, a new instance is not found yet.
        if (response.status === 404 && Date.now() < deadline) {
          await setTimeout(20);
          continue;
        }
        if (!response.ok) throw new Error(await response.text());
        const { state, hasIncident } = await response.json();
        if (state === 'COMPLETED') return;
        if (hasIncident || state !== 'ACTIVE' || Date.now() > deadline) {
          const description = execFileSync(BEEGATE, ['instances', 'describe', key, '--address', addresses.grpc]);
          throw new Error(`the instance ${hasIncident ? 'has an incident' : 'did not complete'}\n${description}`);
        }
        await setTimeout(20);
      }
    },

    /** Closes the broker's standard input, which stops it. */
    async stop() {
      child.stdin.end();
      await exited;
    },
  };
}
