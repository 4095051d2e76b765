import { fstatSync, linkSync, realpathSync, rmSync, statSync } from 'node:fs';
import { type FileHandle, open, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { toUtf8 } from '../../base/bytes.js';
import { errorCode, ifAccessible, strerror } from '../../base/errno.js';
import { ToolError } from '../../client/errors.js';
import type { DataRecord } from '../../native/import.js';
import { RdbFormatError, readChunks, readOpenRdbFile } from '../../persistence/rdb-records.js';
import { type DatabasePair, flushCommand, type Policy } from '../policy.js';
import type { Deployment } from '../server/deployment.js';
import type { Shard } from '../server/shard.js';
import type { Source } from '../source.js';

export interface RdbSelection {
  readonly path: string;
  readonly keeps: (record: DataRecord) => boolean;
}

const IN_DATABASE: ReadonlySet<DataRecord['kind']> = new Set(['key', 'unsupported-key', 'index']);

export class RdbFile implements Source {
  readonly server = null;
  readonly mayFollow = false;
  readonly #files: (RdbSelection & { readonly handle: FileHandle })[] = [];

  /** The number that the records' database gets; null keeps it. */
  #db: number | null = null;

  private constructor(readonly path: string) {}

  /** @throws ToolError */
  static open(path: string): Promise<RdbFile> {
    return RdbFile.select([{ path, keeps: () => true }]);
  }

  /** Some records of several files, read as if they were one file. @throws ToolError */
  static async select(selections: readonly RdbSelection[]): Promise<RdbFile> {
    const file = new RdbFile(selections[0]!.path);
    for (const selection of selections) {
      try {
        file.#files.push({ ...selection, handle: await open(selection.path) });
      } catch (error) {
        await file.close();
        throw toToolError(selection.path, error);
      }
    }
    return file;
  }

  /** The result shares the handles of `files`, and needs no close(). */
  static join(files: readonly RdbFile[]): RdbFile {
    const joined = new RdbFile(files[0]?.path ?? '');
    joined.#files.push(...files.flatMap((file) => file.#files));
    return joined;
  }

  /** The result shares this file's handles, and needs no close(). */
  filter(keeps: RdbSelection['keeps']): RdbFile {
    const filtered = new RdbFile(this.path);
    filtered.#db = this.#db;
    for (const file of this.#files)
      filtered.#files.push({ ...file, keeps: (record) => file.keeps(record) && keeps(record) });
    return filtered;
  }

  /** One database under its number on the target, without function libraries. As filter(), it needs no close(). */
  confine({ from, to }: DatabasePair): RdbFile {
    const confined = this.filter(({ kind, db }) =>
      IN_DATABASE.has(kind) ? db === from : kind !== 'library',
    );
    confined.#db = to;
    return confined;
  }

  async *preview(target: Deployment | null, policy: Policy): AsyncGenerator<DataRecord[]> {
    if (
      policy.flush &&
      flushCommand(policy) === 'FLUSHALL' &&
      (await target?.each((shard) => this.#isReplacedByFlush(shard)))?.includes(true)
    )
      throw new ToolError(
        `${this.path} is the target's own file, which --flush would empty. Import a copy of it.\nNothing was written.`,
      );
    yield* this.records();
  }

  /** Without `payloads`, the records of keys have no data. @throws ToolError */
  async *records(payloads = true): AsyncGenerator<DataRecord[]> {
    const db = this.#db;
    for (const { path, handle, keeps } of this.#files) {
      try {
        for await (const records of readOpenRdbFile(handle, payloads)) {
          const kept = records.filter(keeps);
          yield db === null ? kept : kept.map((record) => ({ ...record, db }));
        }
      } catch (error) {
        throw toToolError(path, error);
      }
    }
  }

  /** Whether FLUSHALL on the shard would save its empty data set over this file. False if that cannot be seen from here. */
  async #isReplacedByFlush(shard: Shard): Promise<boolean> {
    const [save, dir, name] = await Promise.all(
      ['save', 'dir', 'dbfilename'].map((one) => shard.setting(one)),
    );
    if (!save || !dir || !name) return false;
    const own = toUtf8(join(dir, name));
    if (!this.#isAt(own)) return false;
    // The source may be another link to the file, such as a copy made with `ln`, which the server leaves alone.
    const { nlink } = await this.#files[0]!.handle.stat();
    return nlink === 1 || ifAccessible(() => realpathSync(this.path) === realpathSync(own)) === true;
  }

  /** A server replaces its file by a rename, so a hard link keeps the data as a copy does. */
  async saveIn(directory: string, signal: AbortSignal): Promise<string> {
    const path = join(directory, `source-${basename(this.path)}`);
    ifAccessible(() => linkSync(realpathSync(this.path), path));
    if (this.#isAt(path)) return path;
    rmSync(path, { force: true });
    await writeFile(path, readChunks(this.#files[0]!.handle), { mode: 0o600, flush: true, signal });
    return path;
  }

  #isAt(path: string): boolean {
    const ours = fstatSync(this.#files[0]!.handle.fd);
    const theirs = ifAccessible(() => statSync(path));
    return theirs?.dev === ours.dev && theirs.ino === ours.ino;
  }

  async close(): Promise<void> {
    await Promise.all(this.#files.map(({ handle }) => handle.close()));
  }
}

function toToolError(path: string, error: unknown): unknown {
  if (error instanceof RdbFormatError) return new ToolError(`Cannot import ${path}:\n${error.message}`);
  return errorCode(error) ? new ToolError(`Cannot read ${path}: ${strerror(error)}`) : error;
}
