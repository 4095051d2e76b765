/**
 * The ID under which a standalone server archives. It lasts as long as the server's directory.
 *
 * The file has a random seed, and then lines of an ID and a hash of the path from which that server loads its data.
 * So the ID follows a change of `dbfilename`, while a copy of the directory, or a second server in it, has another.
 */
import { randomBytes } from 'node:crypto';
import { close, fsync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { toPath, toUtf8 } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { sha256 } from './archive/manifest.js';
import { BackupError } from './store/store.js';

const hashOf = (...words: string[]): string => sha256(JSON.stringify(words)).slice(0, 40);

export class ServerId {
  #stored: { id: string; path: string; dataFile: string } | null = null;

  constructor(private readonly config: Config) {}

  /** @throws BackupError */
  get(): string {
    const { config } = this;
    const rdb = config.str('dbfilename');
    const aof = [config.str('appenddirname'), config.str('appendfilename')];
    const dataFile = config.bool('appendonly') ? aof.join('/') : rdb;
    if (this.#stored?.dataFile === dataFile) return this.#stored.id;
    const path = this.#stored?.path ?? joinPath(config.directory.path, 'backup-id');
    // A server that gets its AOF by default has loaded the snapshot before.
    const files = config.presets.has('appendonly') ? [dataFile, rdb] : [dataFile];
    const places = files.map((file) => hashOf(path, file));
    try {
      this.#stored = { id: this.#store(path, places, [rdb, ...aof]), path, dataFile };
    } catch (error) {
      // A server that has its ID keeps archiving, and tries again at the next call.
      if (this.#stored === null) throw new BackupError(`Cannot store ${toUtf8(path)}: ${strerror(error)}`);
    }
    return this.#stored.id;
  }

  /** Returns the ID, after noting the first of `wanted` as its present place. */
  #store(path: string, wanted: readonly string[], names: readonly string[]): string {
    const fd = openSync(toPath(path), 'a+', 0o600);
    try {
      let text = readFileSync(fd, 'latin1');
      if (text === '') {
        text = `${randomBytes(20).toString('hex')}\n`;
        writeFileSync(fd, text);
      }
      const [seed, ...lines] = text.split('\n');
      const entries = lines.map((line) => line.split(' ') as [id: string, place: string]);
      const places = new Map(entries);
      const found = wanted.map((place) => entries.findLast(([id]) => places.get(id) === place)?.[0]);
      const id = this.#stored?.id ?? found.find(Boolean) ?? hashOf(`${seed}\n`, path, ...names);
      if (id !== found[0]) writeFileSync(fd, `${text.endsWith('\n') ? '' : '\n'}${id} ${wanted[0]}\n`);
      return id;
    } finally {
      // Clients do not wait for the disk. If the file is lost, the server's earlier chains stay as another deployment.
      fsync(fd, () => close(fd, () => {}));
    }
  }
}
