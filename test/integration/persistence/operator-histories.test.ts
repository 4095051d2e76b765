/**
 * Seeded histories of what operators do with a default server and its directory. A default Valkey passes them too: every
 * start must succeed, with Valkey's data or those plus later writes of the same history. Kvasir must also keep each write
 * that it acknowledged while its journal was live.
 *
 * The data are one string, to which each write appends a number. KVASIR_OPERATOR_SEEDS=FIRST-LAST chooses the seeds.
 */
import { randomInt } from 'node:crypto';
import { copyFileSync, cpSync, existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Random } from '../../interop/differential/random.js';
import { type Fault, FaultyDisk } from '../../support/faulty-disk.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { infoField } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { temporaryDirectory } from '../../support/tool-process.js';
import { findValkeyServer } from '../../support/valkey.js';

const OPERATIONS = 40;
const SAVE_POINTS = '3600 1 300 100 60 10000';
const valkey = findValkeyServer();

function seeds(): number[] {
  const [first, last] = process.env.KVASIR_OPERATOR_SEEDS?.split('-').map(Number) ?? [];
  if (first !== undefined) return Array.from({ length: last! - first + 1 }, (_, i) => first + i);
  return process.env.KVASIR_SHORT_TESTS === '1' ? [1] : [1, 2, 3, randomInt(2 ** 31), randomInt(2 ** 31)];
}

/** A start must load data that begin with `least`, and with which `most` begins. */
interface Expected {
  least: string;
  most: string;
}

const exactly = (data: string): Expected => ({ least: data, most: data });

class Operator {
  readonly told: string[] = [];
  readonly #disk = new FaultyDisk();
  readonly #dir = this.#disk.directory;
  readonly #snapshot = join(this.#dir, 'dump.rdb');
  readonly #backups: { path: string; data: string }[] = [];
  readonly #copies: { path: string; expected: Expected; saved: string }[] = [];
  #process: KvasirProcess | null = null;
  #client!: RespClient;
  #writes = 0;
  /** The data in memory, those of the last save that Valkey makes too, and those that the start has loaded. */
  #data = '';
  #saved = '';
  #found = '';
  #expected = exactly('');
  #saves = true;
  #full: Fault | null = null;
  /** The journal has paused since the last save, so the server may have saved by itself. */
  #mayHaveSaved = false;

  constructor(
    readonly random: Random,
    readonly isValkey: boolean,
  ) {
    onTestFinished(async () => {
      await this.#process?.kill();
      this.#disk.remove();
    });
  }

  async run(): Promise<void> {
    for (let i = 0; i < OPERATIONS; i++) {
      const [name, operation] = this.random.pick(
        Object.entries(this.#process ? this.#whileRunning : this.#whileStopped),
      );
      this.told.push(name);
      await operation();
      if (this.#process !== null && this.random.chance(0.7)) await this.#write();
    }
  }

  get #whileRunning(): Record<string, () => Promise<unknown>> {
    const always = { 'kill -9': () => this.#end(this.#process!.kill()), write: () => this.#write() };
    if (this.#full !== null) return { ...always, 'free the disk': async () => this.#freeDisk() };
    return {
      ...always,
      'back up': () => this.#backUp(),
      'copy the directory': async () => this.#copyDirectory(),
      FLUSHALL: () => this.#flush(),
      SIGTERM: () => this.#stop(this.#process!.kill('SIGTERM')),
      SHUTDOWN: () => this.#stop(this.#shutDown()),
      'SHUTDOWN NOSAVE': async () => {
        this.#discardUnsaved();
        await this.#end(this.#shutDown('NOSAVE'));
      },
      'toggle saves': () => this.#toggleSaves(),
      'fill the disk': async () => {
        this.#full = this.#disk.fill(this.random.pick([0, 20]));
        this.#mayHaveSaved = true;
      },
    };
  }

  get #whileStopped(): Record<string, () => Promise<unknown>> {
    const start = () => this.#start(this.isValkey);
    return {
      start,
      'start again': start,
      'start once more': start,
      'run Valkey': async () => {
        if (valkey === undefined) return;
        const before = this.#expected;
        this.#expected = { least: this.#saved, most: before.most };
        await this.#start(true);
        await this.#write();
        await this.#stop(this.#process!.kill('SIGTERM'));
      },
      'restore dump.rdb': async () => {
        if (this.#backups.length === 0) return;
        const { path, data } = this.random.pick(this.#backups);
        copyFileSync(path, this.#snapshot);
        // The journal that a crash has left may continue this very snapshot.
        const { most } = this.#expected;
        const hasJournal = readdirSync(this.#dir).some((name) => name.endsWith('.journal'));
        this.#expected = { least: data, most: hasJournal && most.startsWith(data) ? most : data };
        this.#saved = data;
      },
      'restore the directory': async () => {
        if (this.#copies.length === 0) return;
        const { path, expected, saved } = this.random.pick(this.#copies);
        this.#remove(() => true);
        cpSync(path, this.#dir, { recursive: true });
        [this.#expected, this.#saved] = [expected, saved];
      },
      'delete dump.rdb': async () => {
        this.#remove((name) => name === 'dump.rdb');
        this.#saved = '';
        await this.#start(this.isValkey, exactly(''));
      },
      'delete the other files': async () => {
        this.#remove((name) => name !== 'dump.rdb');
        this.#expected = { ...this.#expected, least: this.#saved };
      },
    };
  }

  #remove(isRemoved: (name: string) => boolean): void {
    for (const name of readdirSync(this.#dir).filter(isRemoved))
      rmSync(join(this.#dir, name), { recursive: true });
  }

  async #start(isValkey: boolean, { least, most } = this.#expected): Promise<void> {
    // KvasirProcess turns saves off, and gives Node's flags to the command that `node` names.
    const options = ['--save', SAVE_POINTS, '--rdbcompression', 'no'];
    const node = isValkey ? ['sh', '-c', 'shift 2; exec "$0" "$@"', valkey!] : undefined;
    this.#process = await KvasirProcess.launch(this.#dir, options, { env: this.#disk.env, node });
    await this.#process.ready();
    this.#client = await this.#process.connect();
    const data = `${(await this.#client.send('GET', 'data')) ?? ''}`;
    const what = `"${data}" is not between "${least}" and "${most}" after: ${this.told.join('; ')}`;
    expect(data.startsWith(least) && most.startsWith(data), what).toBe(true);
    expect(existsSync(join(this.#dir, 'unloaded')), what).toBe(false);
    this.#data = this.#found = data;
    this.#expected = exactly(data);
    this.#saves = true;
    this.#mayHaveSaved = false;
  }

  async #write(): Promise<void> {
    const token = `<${++this.#writes}>`;
    expect(await this.#client.send('APPEND', 'data', token)).toBeTypeOf('number');
    this.#data += token;
    if (!this.#saves) return;
    const isLive = (await infoField(this.#client, 'journal_status')) === 'live';
    this.#expected = { least: isLive ? this.#data : this.#expected.least, most: this.#data };
  }

  #noteSave(): void {
    this.#saved = this.#found = this.#data;
    this.#expected = exactly(this.#data);
    this.#mayHaveSaved = false;
  }

  async #backUp(): Promise<void> {
    expect(await this.#client.send('BGSAVE')).toBe('Background saving started');
    await expect.poll(() => infoField(this.#client, 'rdb_bgsave_in_progress')).toBe('0');
    expect(await infoField(this.#client, 'rdb_last_bgsave_status')).toBe('ok');
    const path = join(temporaryDirectory(), 'dump.rdb');
    copyFileSync(this.#snapshot, path);
    this.#backups.push({ path, data: this.#data });
    this.#noteSave();
  }

  #copyDirectory(): void {
    // A save in between would delete a file that was listed.
    if (this.#mayHaveSaved) return;
    const path = temporaryDirectory();
    cpSync(this.#dir, path, { recursive: true });
    this.#copies.push({ path, expected: this.#expected, saved: this.#saved });
  }

  async #flush(): Promise<void> {
    if (!this.#saves) return;
    expect(await this.#client.send('FLUSHALL')).toBe('OK');
    this.#data = '';
    this.#noteSave();
    // Valkey too would return to these backups, so they do not belong to the new history.
    this.#backups.length = 0;
  }

  #discardUnsaved(): void {
    if (!this.#saves) return;
    this.#expected = this.#mayHaveSaved ? { least: this.#found, most: this.#data } : exactly(this.#found);
  }

  async #toggleSaves(): Promise<void> {
    this.#discardUnsaved();
    this.#saves = !this.#saves;
    expect(await this.#client.send('CONFIG', 'SET', 'save', this.#saves ? SAVE_POINTS : '')).toBe('OK');
    if (this.#saves) {
      this.#mayHaveSaved = true;
      this.#expected = { ...this.#expected, most: this.#data };
    } else if (!this.#mayHaveSaved) {
      await this.#write();
      const files = readdirSync(this.#dir).map((name) => readFileSync(join(this.#dir, name), 'latin1'));
      expect(files.join()).not.toContain(`<${this.#writes}>`);
    }
  }

  #freeDisk(): void {
    this.#full?.end();
    this.#full = null;
  }

  async #shutDown(...flags: string[]): Promise<void> {
    await expect(this.#client.send('SHUTDOWN', ...flags)).rejects.toThrow();
  }

  async #stop(stopping: Promise<void>): Promise<void> {
    const process = this.#process!;
    await this.#end(stopping);
    expect(await process.exited).toBe(0);
    if (!this.#saves) return;
    this.#noteSave();
    const isForeign = /Kvasir/.test(process.log) !== !this.isValkey;
    if (!isForeign)
      expect(readdirSync(this.#dir).filter((name) => !name.startsWith('temp-'))).toEqual(['dump.rdb']);
  }

  async #end(ending: Promise<void>): Promise<void> {
    await ending;
    await this.#process!.exited;
    this.#process = null;
    this.#freeDisk();
  }
}

describe.each(['Kvasir', 'Valkey'])('%s', (program) => {
  const isValkey = program === 'Valkey';
  test.skipIf(isValkey && valkey === undefined).each(seeds())('history %d', (seed) =>
    new Operator(new Random(seed), isValkey).run(),
  );
});
