'use strict';

const { randomBytes } = require('node:crypto');
const { readFileSync } = require('node:fs');
const { join } = require('node:path');
const { setTimeout: pause } = require('node:timers/promises');
const { check, equal } = require('./tap');

const RESOURCES = join('tests', 'interop', 'resources', 'clients');
/** Long enough for a busy machine, in milliseconds. */
const WAIT_LIMIT = 20_000;
/** Long enough that no job times out during the tour. */
const JOB_TIMEOUT = 30 * 60_000;
/** Instances start round robin, so this many successes in a row cover every partition. */
const ENOUGH = 12;
/** An unused key on partition 1. */
const UNKNOWN = String(2n ** 51n + 1n);

/** One tour: its transport, its resource names, and helpers for all steps. */
class Tour {
  constructor(api, grpc, { lacking, beegate }) {
    this.api = api;
    /** Used in both modes to get keys that REST does not return. */
    this.grpc = grpc;
    this.rest = api !== grpc;
    /** Features that the broker does not support and rejects. */
    this.lacking = lacking;
    /** Whether the gateway is beegate itself. */
    this.beegate = beegate;
    this.prefix = `tour-${randomBytes(4).toString('hex')}-`;
    this.check = check;
    this.equal = equal;
  }

  /** Whether the broker does not support a feature. The tour tests all supported ones. */
  lacks(what) {
    return this.lacking.includes(what);
  }

  /** A name that is unique to this tour. */
  name(word) {
    return this.prefix + word;
  }

  /** A resource with this tour's names substituted. */
  resource(file, prefix = this.prefix) {
    const text = readFileSync(join(RESOURCES, file), 'utf8');
    return { name: file, content: text.replaceAll('"tour-', `"${prefix}`) };
  }

  async start(process, variables = {}) {
    return (await this.api.create({ process: this.name(process), variables })).instance;
  }

  /** Waits until a deployed process has reached all partitions. */
  async known(process, version) {
    const deadline = Date.now() + WAIT_LIMIT;
    for (let inARow = 0; inARow < ENOUGH; inARow += 1) {
      try {
        await this.api.create({ process, version });
      } catch (error) {
        const unknown = this.api.refusal(error).code === this.api.codes.notFound;
        if (!unknown || Date.now() > deadline) throw error;
        inARow = -1;
        await pause(50);
      }
    }
  }

  /** Waits for the one job of a type and activates it. */
  async take(type, fetch) {
    const timeout = JOB_TIMEOUT;
    const ask = { type: this.name(type), timeout, requestTimeout: WAIT_LIMIT, fetch };
    const jobs = await this.api.activate(ask);
    if (jobs.length !== 1) throw new Error(`${jobs.length} jobs ${type}, not one`);
    return jobs[0];
  }

  async finish(job) {
    await this.api.complete(job.key);
    await this.api.complete((await this.take('second')).key);
  }

  /** Checks that the command is rejected with this code and message. */
  async refused(code, words, command, what, api = this.api) {
    let found;
    try {
      await command();
    } catch (error) {
      found = api.refusal(error);
      if (found.code === undefined) throw error;
    }
    const so = found !== undefined && found.code === api.codes[code] && found.text.includes(words);
    check(so, so ? what : `${what}: expected ${code}, ${words}; found ${JSON.stringify(found)}`);
  }

  /** Checks that the embedded broker reports this command as unsupported. */
  notEmbedded(command, what) {
    const words = 'the embedded broker does not support it';
    return this.refused('state', words, command, `${what} is rejected with a clear message`);
  }

  /**
   * Runs a command on an entity whose key clients cannot read, such as an incident or a user task.
   * Keys are sequential within a partition, so it is one of the last few before a fresh key.
   */
  async guess(scope, command) {
    const { key: newest } = await this.grpc.set(scope, { asked: true }, true);
    for (let key = BigInt(newest) - 1n; key > BigInt(newest) - 400n; key -= 1n) {
      try {
        await command(String(key));
        return String(key);
      } catch (error) {
        if (this.api.refusal(error).code !== this.api.codes.notFound) throw error;
      }
    }
    throw new Error(`not among the 400 keys before ${newest}`);
  }

  /** Waits for a condition. */
  async eventually(what, condition, found) {
    const deadline = Date.now() + WAIT_LIMIT;
    while (!condition()) {
      if (Date.now() > deadline) throw new Error(`never: ${what}: ${JSON.stringify(found())}`);
      await pause(20);
    }
    check(true, what);
  }
}

module.exports = { Tour, pause, WAIT_LIMIT, JOB_TIMEOUT, UNKNOWN };
