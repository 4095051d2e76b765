/**
 * Remembers, across restarts, up to which time each recent run of this node has written. A run that starts before such a
 * time knows that the clock went back.
 */

import { closeSync, constants, openSync, readFileSync, writeSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { joinPath } from '../config/directory.js';
import type { Standby } from './shard.js';

const MAX_RUNS = 64;
/** The file keeps this size and is overwritten in place, so an update only changes a cached page. */
const FILE_BYTES = 4096;

export class RunHistory {
  /** The node's last sample before it became a primary. record() saves it. */
  standby: (Standby & { readonly until: number }) | undefined;
  readonly #path: Buffer;
  /** The latest time first. */
  #runs: { readonly run: string; readonly until: number }[] = [];

  constructor(
    directory: string,
    readonly id: string,
  ) {
    this.#path = toPath(joinPath(directory, `backup-runs-${id.slice(0, 12)}`));
    try {
      const text = readFileSync(this.#path, 'latin1');
      const [, until, shard, primary, otherShard] = /^standby (\d+) (\w+) (\w+)? (\w+)?$/m.exec(text) ?? [];
      if (shard !== undefined) this.standby = { until: Number(until), shard, primary, otherShard };
      const lines = text.matchAll(/^(\w{16}) (\d+)$/gm);
      this.#runs = [...lines].map(([, run, until]) => ({ run: run!, until: Number(until) }));
    } catch {
      // The node has written no backup yet.
    }
  }

  runsAfter(time: number): string[] {
    return this.#runs.filter(({ until }) => until >= time).map(({ run }) => run);
  }

  record(run: string, until: number): void {
    if (this.runsAfter(until).includes(run)) return;
    const others = this.#runs.filter((other) => other.run !== run).slice(0, MAX_RUNS - 1);
    this.#runs = [{ run, until }, ...others].sort((a, b) => b.until - a.until);
    let text = this.#runs.map((one) => `${one.run} ${one.until}\n`).join('');
    if (this.standby !== undefined) {
      const { until: time, shard, primary = '', otherShard = '' } = this.standby;
      text += `standby ${time} ${shard} ${primary} ${otherShard}\n`;
    }
    try {
      const fd = openSync(this.#path, constants.O_WRONLY | constants.O_CREAT, 0o600);
      try {
        writeSync(fd, text.padEnd(FILE_BYTES));
      } finally {
        closeSync(fd);
      }
    } catch {
      // A full disk must not stop the backup. The next upload tries again.
    }
  }
}
