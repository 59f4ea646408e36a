import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';

/** Starts a broker for one test, and resolves when it is ready. */
export async function startBroker() {
  const child = spawn(process.env.BEEGATE ?? 'beegate', ['dev', '--ephemeral'], { stdio: ['pipe', 'pipe', 'inherit'] });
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

    /** Closes the broker's standard input, which stops it. */
    async stop() {
      child.stdin.end();
      await exited;
    },
  };
}
