/** A command-line program that a test talks to. Input and output are latin1. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { packageRoot } from '../../src/base/package-root.js';
import { WAIT_MS } from './timeouts.js';

export const KVASIR = [process.execPath, join(packageRoot, 'bin/kvasir')];

export function temporaryDirectory() {
  const directory = mkdtempSync(join(tmpdir(), 'kvasir-tool-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

export class ToolProcess {
  readonly child;
  readonly exited;
  stdout = '';
  stderr = '';
  #seen = 0;

  constructor(command: readonly (string | number)[], env: NodeJS.ProcessEnv = {}) {
    const [program, ...args] = command.map(String);
    this.child = spawn(program!, args, { env: { ...process.env, ...env } });
    for (const name of ['stdout', 'stderr'] as const) {
      this.child[name].setEncoding('latin1').on('data', (text) => {
        this[name] += text;
      });
    }
    this.child.stdin.on('error', () => {});
    this.exited = once(this.child, 'close').then(([code]) => ({
      code,
      stdout: this.stdout,
      stderr: this.stderr,
    }));
    onTestFinished(async () => void (await this.kill('SIGTERM')));
  }

  /** Writes `input`, then waits for `expected` in the output after the previous match. */
  async exchange(input: string, expected: string) {
    this.child.stdin.write(input, 'latin1');
    await expect
      .poll(() => this.stdout.slice(this.#seen), { interval: 5, timeout: WAIT_MS })
      .toContain(expected);
    this.#seen = this.stdout.indexOf(expected, this.#seen) + expected.length;
  }

  printed(expected: string) {
    return this.exchange('', expected);
  }

  finish(input = '') {
    this.child.stdin.end(input, 'latin1');
    return this.exited;
  }

  kill(signal: NodeJS.Signals) {
    this.child.kill(signal);
    return this.exited;
  }
}
