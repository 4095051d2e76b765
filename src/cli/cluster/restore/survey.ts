/** Compares a backup with the cluster before anything is written, and refuses a restore that would overwrite or drop data. */

import { ToolError } from '../../../client/errors.js';
import { counted } from '../../../client/node-state.js';
import { describeFit, fits } from '../../../client/room.js';
import type { ClusterView } from '../../../client/view.js';
import type { DataRecord } from '../../../native/import.js';
import type { Deployment, Shard } from '../../import/deployment.js';
import { Findings } from '../../import/findings.js';
import { KeySizes } from '../../import/key-sizes.js';
import { compareStates, describeKey, hasExpired, readKey } from '../../import/key-state.js';
import { libraryName } from '../../import/library.js';
import { lacksEngine } from '../../import/preflight.js';
import { missingDatabase } from '../../import/writer.js';
import type { Context } from '../context.js';
import type { Backup } from './backup.js';
import { minKeyBytes, readRoom } from './memory.js';

export interface RestoreOptions {
  readonly replace?: boolean;
  readonly allowIncomplete?: boolean;
  readonly skipStrayKeys?: boolean;
  readonly skipFunctions?: boolean;
  readonly skipUnsupported?: boolean;
}

export interface Demand {
  keys: number;
  /** A low estimate of the memory needed for the keys that the shard does not have yet. */
  bytes: number;
  readonly sizes: KeySizes;
}

export class Survey {
  /** The number of keys in the backup, including expired ones. */
  keys = 0;
  expired = 0;
  /** The source of each function library, by name. */
  readonly libraries = new Map<string, string>();
  /** The commands that define search indexes. */
  readonly indexes: DataRecord[] = [];
  readonly demands = new Map<Shard, Demand>();
  readonly #obstacles = new Set<string>();

  constructor(
    private readonly context: Context,
    private readonly target: Deployment,
    private readonly options: RestoreOptions,
  ) {
    for (const shard of target.shards) this.demands.set(shard, { keys: 0, bytes: 0, sizes: new KeySizes() });
  }

  /** @throws ToolError that lists every obstacle */
  async run(backup: Backup, view: ClusterView): Promise<void> {
    await this.#readBackup(backup);
    await this.#compareKeys(backup);
    await this.#compareLibraries(view);
    for (const [shard, { bytes }] of this.demands) {
      const room = await readRoom(shard);
      // A value can take several times its size in a file.
      const need = { bytes, low: 1, high: 3 };
      if (fits(need, room.free) === 'no') this.#obstacles.add(`${describeFit(need, room)} Raise it.`);
      else if (room.free !== Infinity) this.context.report.line(describeFit(need, room));
    }
    if (this.#obstacles.size > 0)
      throw new ToolError([...this.#obstacles, 'Nothing was written.'].join('\n'));
  }

  /** A problem is a warning if an option has allowed it. */
  #reportProblem(allowed: boolean | undefined, problem: string, remedy: string): void {
    if (allowed) this.context.report.warning(problem);
    else this.#obstacles.add(`${problem} ${remedy}`);
  }

  async #readBackup(backup: Backup): Promise<void> {
    const { report } = this.context;
    if (backup.gaps.length > 0) {
      const problem = `The backup is incomplete. ${backup.gaps.join(' ')}`;
      this.#reportProblem(this.options.allowIncomplete, problem, '--allow-incomplete restores what it has.');
    }
    report.step(`Reading ${counted(backup.files.length, 'file')}`);
    const progress = report.progress(backup.files.length, 'files');
    const { keys, strays } = await backup.index(() => progress.advance(1)).finally(() => progress.end());
    this.keys = keys;
    if (strays.length > 0) {
      this.#reportProblem(
        this.options.skipStrayKeys,
        `Keys saved only by a node that did not own their slot: ${strays.length}, such as ${describeKey(strays[0]!)}.`,
        'Clients could not see them. --skip-stray-keys leaves them out.',
      );
    }
  }

  async #compareKeys(backup: Backup): Promise<void> {
    const { target, options } = this;
    const { report } = this.context;
    report.step('Comparing the backup with the cluster');
    const progress = report.progress(this.keys, 'keys');
    const conflicts = new Findings((line) => progress.line(line));
    const unsupported = new Findings((line) => progress.line(line));
    const occupied = new Set((await target.each((shard) => shard.databases())).flat().map(([db]) => db));
    const compare = async (record: DataRecord): Promise<void> => {
      const demand = this.demands.get(target.shardOf(record.key))!;
      demand.keys++;
      const present = occupied.has(record.db) ? await readKey(target, record) : null;
      if (!present?.data) demand.bytes += minKeyBytes(record, demand.sizes);
      // An equal key is no conflict, so an interrupted restore can be repeated.
      else if (compareStates(record, present, target.now()) !== null)
        conflicts.add(`Key ${describeKey(record)} exists with another value or TTL.`);
    };
    try {
      for await (const records of backup.records()) {
        for (const { kind, data } of records) {
          if (kind === 'library' && !options.skipFunctions) this.#addLibrary(data.toString('latin1'));
          if (kind === 'unsupported-key' || kind === 'unsupported-data')
            unsupported.add(data.toString('latin1'));
        }
        for (const record of records) if (record.kind === 'index') this.indexes.push(record);
        const keys = records.filter(({ kind }) => kind === 'key');
        const live = keys.filter(({ deadline }) => !hasExpired(deadline, target.now()));
        this.expired += keys.length - live.length;
        for (const db of new Set(live.map((record) => record.db)))
          if (!(await target.hasDatabase(db))) this.#obstacles.add(missingDatabase(target, db));
        await Promise.all(live.map(compare));
        if (keys.length > 0) progress.advance(keys.length);
      }
    } finally {
      progress.end();
    }
    if (conflicts.count > 0)
      this.#reportProblem(
        options.replace,
        `Keys that differ in the cluster: ${conflicts.count}.`,
        '--replace overwrites them.',
      );
    if (unsupported.count > 0)
      this.#reportProblem(
        options.skipUnsupported,
        `Unsupported items: ${unsupported.count}.`,
        '--skip-unsupported leaves them out.',
      );
  }

  #addLibrary(source: string): void {
    const name = libraryName(source) ?? '';
    if ((this.libraries.get(name) ?? source) !== source)
      this.#obstacles.add(
        `The backup has several versions of function library '${name}'. --skip-functions restores only keys.`,
      );
    this.libraries.set(name, source);
  }

  async #compareLibraries({ primaries }: ClusterView): Promise<void> {
    if (this.libraries.size === 0) return;
    const lists = await Promise.all(
      primaries.map(({ connection }) => connection.ask(['FUNCTION', 'LIST', 'WITHCODE'])),
    );
    const present = new Set((lists as string[][][]).flat().map((fields) => fields.at(-1)!));
    for (const [name, source] of this.libraries) {
      if (await lacksEngine(this.target, source))
        this.#obstacles.add(
          `The cluster has no engine for function library '${name}'. --skip-functions restores only keys.`,
        );
      if ([...present].some((other) => other !== source && libraryName(other) === name))
        this.#reportProblem(
          this.options.replace,
          `Another function library '${name}' exists.`,
          '--replace overwrites it.',
        );
    }
  }
}
