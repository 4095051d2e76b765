/**
 * A store in a directory. Its calls are synchronous, so that a hung mount blocks only the calling thread, and not the
 * thread pool that the server also uses.
 */
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { errorCode, strerror } from '../../base/errno.js';
import { syncDirectory } from '../../base/sync-directory.js';
import { BackupError, DeniedError, type Store } from './store.js';

export class DirectoryStore implements Store {
  readonly location: string;

  constructor(location: string) {
    this.location = resolve(location);
  }

  device(): number | undefined {
    return this.#ifPresent('read', '', (path) => statSync(path))?.dev;
  }

  async folders(): Promise<string[]> {
    const entries = this.#ifPresent('list', '', (path) => readdirSync(path, { withFileTypes: true }));
    return (entries ?? []).filter((entry) => entry.isDirectory()).map(({ name }) => name);
  }

  async files(folder: string): Promise<Map<string, number>> {
    const sizes = new Map<string, number>();
    for (const name of this.#ifPresent('list', folder, (path) => readdirSync(path)) ?? []) {
      const stats = this.#ifPresent('read', join(folder, name), (path) => statSync(path));
      if (stats?.isFile()) sizes.set(name, stats.size);
    }
    return sizes;
  }

  async has(path: string): Promise<boolean> {
    return this.#ifPresent('read', path, (file) => statSync(file)) !== null;
  }

  async read(path: string): Promise<Buffer | null> {
    return this.#ifPresent('read', path, (file) => readFileSync(file));
  }

  async write(path: string, bytes: Buffer): Promise<void> {
    const file = join(this.location, path);
    const temporary = `${file}.tmp`;
    try {
      const created = mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
      if (created !== undefined) syncDirectory(Buffer.from(this.location));
      try {
        writeFileSync(temporary, bytes, { mode: 0o600, flush: true });
        renameSync(temporary, file);
      } finally {
        rmSync(temporary, { force: true });
      }
      syncDirectory(Buffer.from(dirname(file)));
    } catch (error) {
      throw new BackupError(`Cannot write ${file}: ${strerror(error)}`);
    }
  }

  async remove(path: string): Promise<void> {
    this.#ifPresent('remove', path, unlinkSync);
    try {
      rmdirSync(dirname(join(this.location, path)));
    } catch {
      // It has other files.
    }
  }

  #ifPresent<Result>(verb: string, path: string, access: (absolute: string) => Result): Result | null {
    const absolute = join(this.location, path);
    try {
      return access(absolute);
    } catch (error) {
      if (errorCode(error) === 'ENOENT') return null;
      const message = `Cannot ${verb} ${absolute}: ${strerror(error)}`;
      throw errorCode(error) === 'EACCES' ? new DeniedError(message) : new BackupError(message);
    }
  }
}
