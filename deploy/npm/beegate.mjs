#!/usr/bin/env node
// The command of the npm package. It runs the package's binary for this platform.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { fileURLToPath } from 'node:url';

const isWindows = process.platform === 'win32';
const platform = `${process.platform}-${process.arch}`;
const binary = fileURLToPath(new URL(`${platform}/beegate${isWindows ? '.exe' : ''}`, import.meta.url));
const args = process.argv.slice(2);

if (!existsSync(binary)) {
  console.error(`This beegate package has no binary for ${platform}. Install one that has, or build from source.`);
  process.exit(1);
}

if (process.execve && !isWindows) {
  // beegate replaces Node, so it gets every signal exactly once.
  process.execve(binary, [binary, ...args], process.env);
} else {
  const child = spawn(binary, args, { stdio: 'inherit' });
  // A terminal sends Ctrl-C to both processes, and a second one would cut beegate's shutdown short.
  // Windows has no other source of this signal.
  process.on('SIGINT', () => {
    if (!isWindows && !isatty(0)) child.kill('SIGINT');
  });
  process.on('SIGTERM', () => child.kill('SIGTERM'));
  process.on('SIGHUP', () => child.kill('SIGHUP'));
  child.on('exit', (code, signal) => process.exit(code ?? 128 + constants.signals[signal]));
}
