/**
 * An RDB file as a source. It is read several times, so it stays open: a server or a backup that replaces the file meanwhile
 * does not change what is imported.
 */
import { readdirSync, statSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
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

export class RdbFile {
  private constructor(
    readonly path: string,
    private readonly handle: FileHandle,
  ) {}

  /** @throws ToolError */
  static async open(path: string): Promise<RdbFile> {
    try {
      return new RdbFile(path, await open(path));
    } catch (error) {
      throw toToolError(path, error);
    }
  }

  /** @throws ToolError */
  async *records(payloads: boolean): AsyncGenerator<DataRecord[]> {
    try {
      yield* readOpenRdbFile(this.handle, payloads);
    } catch (error) {
      throw toToolError(this.path, error);
    }
  }

  /** Whether FLUSHALL on the shard would save its empty data set over this file. False if that cannot be seen from here. */
  async isReplacedByFlush(shard: Shard): Promise<boolean> {
    const [save, dir, name] = await Promise.all(
      ['save', 'dir', 'dbfilename'].map((one) => shard.setting(one)),
    );
    if (!save || !dir || !name) return false;
    const ours = await this.handle.stat();
    const theirs = ifAccessible(() => statSync(toUtf8(join(dir, name))));
    // Another link, such as a copy made with `ln`, keeps the file.
    return theirs?.dev === ours.dev && theirs.ino === ours.ino && ours.nlink === 1;
  }

  close(): Promise<void> {
    return this.handle.close();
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
