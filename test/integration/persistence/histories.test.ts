/**
 * Runs a server through seeded histories of starts, commands, crashes and power losses, and stops it at every file step.
 * What a crash or a power loss would leave there must start, with the newer file's data.
 *
 * The data are one key, whose value counts the writes. KVASIR_HISTORIES=FIRST-LAST chooses the seeds.
 */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createServer } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { Random } from '../../interop/differential/random.js';
import { type Fault, FaultyDisk } from '../../support/faulty-disk.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { infoField, linked, until } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const [FIRST, LAST] = (process.env.KVASIR_HISTORIES ?? '1-4').split('-').map(Number) as [number, number];
const OPERATIONS = 30;
const STEPS = ['sync', 'directory-sync', 'rename', 'unlink'] as const;
const FIRST_PARTS = ['base.rdb', 'base.aof', 'incr.aof'];
const RECORD = 'appendonlydir/appendonly.aof.dump.rdb.order';
const SETTINGS = [{ appendonly: 'yes' }, { appendonly: 'no' }, {}, { save: '' }];

const versionIn = (text: unknown): number =>
  Math.max(0, ...[...`${text}`.matchAll(/version-(\d+)-/g)].map(([, digits]) => Number(digits)));
const read = (path: string): string => (existsSync(path) ? readFileSync(path, 'latin1') : '');

/** By the bytes of the snapshot and of the files that the manifest lists. The first of those need no manifest. */
function newestIn(dir: string): number {
  const manifest = read(join(dir, 'appendonlydir/appendonly.aof.manifest'));
  if (manifest === '' && !existsSync(join(dir, 'dump.rdb')))
    return versionIn(FIRST_PARTS.map((part) => read(join(dir, `appendonlydir/appendonly.aof.1.${part}`))));
  const listed = [...manifest.matchAll(/^file (\S+) seq \d+ type [bi]/gm)].map(
    ([, name]) => `appendonlydir/${name}`,
  );
  // A base that BGREWRITEAOF has written with the AOF off counts only for a server that keeps an AOF.
  const base = /seq (\d+) type b/.exec(manifest)?.[1];
  const isRetired = new RegExp(`^retired ${base}-\\w+ 0 `, 'm').test(read(join(dir, RECORD)));
  return versionIn(['dump.rdb', ...(isRetired ? [] : listed)].map((name) => read(join(dir, name))));
}

/** A start has the data of newestIn(), or later ones that the journal or a retired base has. */
function expectNewest(served: unknown, least: number, files: readonly string[], what: string): void {
  const later = files.filter((text) => /^[^:]*\.(journal|base\.\w+):/.test(text));
  expect(served, what).toBeGreaterThanOrEqual(least);
  expect(served, what).toBeLessThanOrEqual(Math.max(least, versionIn(later)));
}

const contentsOf = (dir: string): string[] =>
  readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.startsWith('temp-'))
    .map(({ parentPath, name }) => `${name}: ${read(join(parentPath, name))}`)
    .sort();

class History {
  readonly disk = new FaultyDisk();
  readonly told: string[] = [];
  readonly #images = temporaryDirectory();
  readonly #checked = new Set<string>();
  readonly #primary = createServer({
    rdbcompression: false,
    'repl-diskless-sync-delay': 0,
    loglevel: 'nothing',
  });
  #process: KvasirProcess | null = null;
  #client!: RespClient;
  /** Holds the fsync of a background save or rewrite. */
  #job: Fault | null = null;
  #versions = 0;
  /** The version in memory, and the highest one that a power loss would have left so far. */
  #present = 0;
  #durable = 0;
  /** The last version that was acknowledged with a live journal, since the last power loss. */
  #journaled = 0;

  constructor(readonly random: Random) {
    onTestFinished(async () => {
      await this.#process?.kill();
      await this.#primary.close();
      this.disk.remove();
    });
  }

  async run(): Promise<void> {
    const { port } = await this.#primary.listen();
    const send = (...args: (string | number)[]) => this.#client.send(...args);
    const operations: Record<string, () => Promise<unknown>> = {
      write: async () => {
        await send('SET', 'k', this.#nextVersion());
        if ((await infoField(this.#client, 'journal_status')) === 'live') this.#journaled = this.#present;
      },
      SAVE: async () => {
        if ((await infoField(this.#client, 'rdb_bgsave_in_progress')) === '1') await send('BGSAVE', 'CANCEL');
        expect(await send('SAVE')).toBe('OK');
        this.#durable = Math.max(this.#durable, this.#present);
      },
      'AOF on': () => this.#begin('CONFIG', 'SET', 'appendonly', 'yes'),
      'AOF off': () => send('CONFIG', 'SET', 'appendonly', 'no'),
      BGSAVE: () => this.#begin('BGSAVE'),
      BGREWRITEAOF: () => this.#begin('BGREWRITEAOF'),
      'job ends': () => this.#endJob(),
      'job fails': async () => {
        const fault = this.disk.fail('sync', { path: 'temp-*', once: true });
        await this.#endJob().finally(() => fault.end());
      },
      'full sync': async () => {
        await this.#endJob();
        await this.#primary.call('SET', 'k', this.#nextVersion());
        await send(
          'CONFIG',
          'SET',
          'repl-diskless-load',
          this.random.pick(['disabled', 'disabled', 'swapdb']),
        );
        await send('REPLICAOF', '127.0.0.1', port);
        await linked(this.#client);
        await send('REPLICAOF', 'NO', 'ONE');
        await this.#endJob();
      },
      stop: async () => {
        await this.#endJob();
        const process = this.#process!;
        await process.kill('SIGTERM');
        expect(await process.exited).toBe(0);
        this.#durable = this.#present;
        this.#process = null;
      },
    };
    for (let i = 0; i < OPERATIONS; i++) {
      if (this.#process === null) {
        await this.#inSteps('start', () => this.#start());
        continue;
      }
      const name = this.random.pick([...Object.keys(operations), 'job ends']);
      if (this.random.chance(0.7)) await this.#inSteps('write', operations.write!);
      if (this.#process !== null) await this.#inSteps(name, operations[name]!);
    }
  }

  #nextVersion(): string {
    this.#present = ++this.#versions;
    return `version-${this.#present}-`;
  }

  async #start(): Promise<void> {
    const [newest, files] = [newestIn(this.disk.directory), contentsOf(this.disk.directory)];
    const appendonly = this.random.pick([['--appendonly', 'yes'], ['--appendonly', 'no'], []]);
    this.told.push(appendonly.join(' '));
    const options = ['--save', '3600 1', '--rdbcompression', 'no', '--stop-writes-on-bgsave-error', 'no'];
    const preamble = ['--aof-use-rdb-preamble', this.random.pick(['yes', 'yes', 'no'])];
    this.#process = await KvasirProcess.launch(
      this.disk.directory,
      [...options, ...preamble, ...appendonly],
      {
        env: this.disk.env,
      },
    );
    await this.#process.ready();
    this.#client = await this.#process.connect();
    this.#present = versionIn(await this.#client.send('GET', 'k'));
    expectNewest(this.#present, newest, files, this.told.join('; '));
  }

  /** Sends a command that may begin a job, which then waits before its fsync. */
  async #begin(...command: string[]): Promise<void> {
    await this.#client.send(...command);
    await until(
      'the job',
      () => this.#hasJob(),
      (runs) => !runs || !this.#job?.armed,
    );
  }

  async #hasJob(): Promise<boolean> {
    return /(rdb_bgsave|aof_rewrite)_in_progress:1/.test(`${await this.#client.send('INFO', 'persistence')}`);
  }

  async #endJob(): Promise<void> {
    this.#job?.end();
    this.#job = null;
    await until(
      'the job',
      () => this.#hasJob(),
      (runs) => !runs,
    );
  }

  /** Holds each file step of `operation` while it checks the disk, and may kill the server there. */
  async #inSteps(name: string, operation: () => Promise<unknown>): Promise<void> {
    const { disk, random } = this;
    this.told.push(name);
    const beginsJob = /^(BG|AOF on)/.test(name) && this.#job === null;
    if (beginsJob) this.#job = disk.hold('sync', { path: 'temp-*', once: true });
    const holds = STEPS.map((step) => disk.hold(step, { once: true }));
    const cutAt = random.chance(0.15) ? random.pick([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12]) : Infinity;
    let isDone = false;
    const done = operation().finally(() => {
      isDone = true;
    });
    done.catch(() => {});
    for (let steps = 0; !isDone; await sleep(1)) {
      const i = holds.findIndex(({ armed }) => !armed);
      if (i < 0) continue;
      await this.#checkImages();
      if (steps++ === cutAt) return this.#crash(`cut at step ${steps}`, done);
      const held = holds[i]!;
      holds[i] = disk.hold(STEPS[i]!, { once: true });
      held.end();
    }
    for (const hold of holds) hold.end();
    await done;
    if (this.#job?.armed) await this.#endJob();
    await this.#checkImages();
    if (this.#process !== null && random.chance(0.05)) await this.#crash('crash', done);
  }

  async #crash(what: string, operation: Promise<unknown>): Promise<void> {
    await this.#process!.kill();
    await operation.catch(() => {});
    this.#process = this.#job = null;
    this.disk.heal();
    const loss = this.random.pick([null, {}, { entries: true }]);
    this.told.push(`${what}${loss === null ? '' : `, power loss ${JSON.stringify(loss)}`}`);
    if (loss === null) return;
    this.disk.losePower(loss);
    this.#journaled = 0;
  }

  async #checkImages(): Promise<void> {
    const { disk } = this;
    const [crash, loss, entries] = ['crash', 'loss', 'entries'].map((name) =>
      join(this.#images, name),
    ) as string[];
    rmSync(this.#images, { recursive: true });
    mkdirSync(this.#images);
    const before = contentsOf(disk.directory);
    try {
      disk.copyAfterPowerLoss(loss!);
      disk.copyAfterPowerLoss(entries!, { entries: true });
      cpSync(disk.directory, crash!, { recursive: true });
    } catch (error) {
      // A thread that is not held has moved or synced a file.
      if (['ENOENT', 'EEXIST'].includes((error as NodeJS.ErrnoException).code ?? ''))
        return this.#checkImages();
      throw error;
    }
    if (`${before}` !== `${contentsOf(disk.directory)}`) return this.#checkImages();
    const durable = this.#durable;
    this.#durable = Math.max(durable, newestIn(loss!));
    for (const dir of [crash!, loss!, entries!]) {
      const [newest, files] = [newestIn(dir), contentsOf(dir)];
      const contents = files.join('\n');
      const what = `${dir} after: ${this.told.join('; ')}\n${contents.match(/^.*\.order: [^:]*/m)}`;
      expect(newest, `a file has lost data in ${what}`).toBeGreaterThanOrEqual(durable);
      if (this.#checked.has(contents)) continue;
      this.#checked.add(contents);
      const setting = SETTINGS[this.#checked.size % SETTINGS.length];
      const server = createServer({ dir, loglevel: 'nothing', ...setting } as never);
      const served = await server.listen().then(() => server.call('GET', 'k').then(versionIn), String);
      await server.close({ save: false });
      expectNewest(served, newest, files, `${JSON.stringify(setting)} in ${what}`);
      if (dir === crash)
        expect(served, `a crash has lost data in ${what}`).toBeGreaterThanOrEqual(this.#journaled);
      expect(existsSync(join(dir, 'unloaded')), `a guess in ${what}`).toBe(false);
    }
  }
}

test.each(Array.from({ length: LAST - FIRST + 1 }, (_, i) => FIRST + i))('history %d', (seed) =>
  new History(new Random(seed)).run(),
);
