/**
 * An RDB file as a source. It is read several times, so it stays open: a server or a backup that replaces the file meanwhile
 * does not change what is imported.
 */
import { fstatSync, linkSync, readdirSync, realpathSync, rmSync, statSync } from 'node:fs';
import { type FileHandle, open, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fromUtf8, toUtf8 } from '../../base/bytes.js';
import { errorCode, strerror } from '../../base/errno.js';
import { ToolError } from '../../client/errors.js';
import { splitWords } from '../../config/quoting.js';
import type { DataRecord } from '../../native/import.js';
import { RdbFormatError, readOpenRdbFile } from '../../persistence/rdb-records.js';
import { readText } from '../read-text.js';
import type { Shard } from './deployment.js';

const AOF_PART = /\.\d+\.(base|incr)\.(rdb|aof)$|\.manifest$/;
const COPY_BYTES = 1 << 20;

export interface RdbSelection {
  readonly path: string;
  readonly keeps: (record: DataRecord) => boolean;
}

export class RdbFile {
  readonly #files: (RdbSelection & { readonly handle: FileHandle })[] = [];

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
    for (const file of this.#files)
      filtered.#files.push({ ...file, keeps: (record) => file.keeps(record) && keeps(record) });
    return filtered;
  }

  /** @throws ToolError */
  async *records(payloads: boolean): AsyncGenerator<DataRecord[]> {
    for (const { path, handle, keeps } of this.#files) {
      try {
        for await (const records of readOpenRdbFile(handle, payloads)) yield records.filter(keeps);
      } catch (error) {
        throw toToolError(path, error);
      }
    }
  }

  /** Whether FLUSHALL on the shard would save its empty data set over this file. False if that cannot be seen from here. */
  async isReplacedByFlush(shard: Shard): Promise<boolean> {
    const [save, dir, name] = await Promise.all(
      ['save', 'dir', 'dbfilename'].map((one) => shard.setting(one)),
    );
    if (!save || !dir || !name) return false;
    // Another link, such as a copy made with `ln`, keeps the file.
    return this.#isAt(toUtf8(join(dir, name))) && (await this.#files[0]!.handle.stat()).nlink === 1;
  }

  /** Whether the path still leads to the file that was opened. */
  isInPlace(): boolean {
    return this.#isAt(this.path);
  }

  /** Makes a hard link if it can, and otherwise a copy. A server replaces its file by a rename, so both keep the data. */
  async saveAs(path: string, signal: AbortSignal): Promise<void> {
    ifAccessible(() => linkSync(realpathSync(this.path), path));
    if (this.#isAt(path)) return;
    rmSync(path, { force: true });
    await writeFile(path, readChunks(this.#files[0]!.handle), { mode: 0o600, flush: true, signal });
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

/**
 * A base file of an AOF is a valid RDB, but lacks every write since the last rewrite. One that began as a single
 * AOF keeps that file's name, so only the manifest beside it tells.
 */
export function isAofPart(path: string): boolean {
  if (AOF_PART.test(path)) return true;
  const directory = dirname(path);
  const listsFile = (manifest: string): boolean =>
    fromUtf8(ifAccessible(() => readText(join(directory, manifest))) ?? '')
      .split('\n')
      .some((line) => splitWords(line)?.slice(0, 2).join(' ') === `file ${fromUtf8(basename(path))}`);
  const names = ifAccessible(() => readdirSync(directory)) ?? [];
  return names.filter((name) => name.endsWith('.manifest')).some(listsFile);
}

async function* readChunks(handle: FileHandle): AsyncGenerator<Buffer> {
  for (let position = 0; ; ) {
    const { buffer, bytesRead } = await handle.read({ buffer: Buffer.allocUnsafe(COPY_BYTES), position });
    if (bytesRead === 0) return;
    position += bytesRead;
    yield buffer.subarray(0, bytesRead);
  }
}

function ifAccessible<T>(access: () => T): T | undefined {
  try {
    return access();
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return undefined;
  }
}

function toToolError(path: string, error: unknown): unknown {
  if (error instanceof RdbFormatError) return new ToolError(`Cannot import ${path}:\n${error.message}`);
  return errorCode(error) ? new ToolError(`Cannot read ${path}: ${strerror(error)}`) : error;
}
