/** A simulated server's disk and data files. The real counterparts are src/shard/disk.ts and src/persistence. */
import { NO_RETENTION, type Retention, rdbMark } from '../../../src/shard/copy.js';
import type { Disk } from '../../../src/shard/disk.js';
import { type Change, type Directory, examine, hasAof, type Snapshot } from './data.js';
import type { Host } from './host.js';
import type { SimServer } from './server.js';

const isCopyMark = (path: string) => path.endsWith('.copy');

/** Holds the controller's file, and the mark of a copy. */
export function simulatedDisk(server: SimServer): Disk {
  const { host, simulation } = server;
  const afterSync = (work: () => void) => {
    let isCancelled = false;
    server.after(host.fsyncMs + simulation.random.between(0.1, 1), () => isCancelled || work());
    return () => {
      isCancelled = true;
    };
  };
  const write = (bytes: Buffer) => {
    const { controller } = host.directory;
    return controller !== null && controller.length <= 150 && host.diskCall(() => controller.push(bytes));
  };
  const sync = () =>
    host.diskCall((directory) =>
      Object.assign(directory, { controllerSynced: directory.controller?.length ?? 0 }),
    );
  const store = (files: Partial<Directory>) =>
    host.diskCall((directory) => Object.assign(directory, files))
      ? null
      : { step: 'write', reason: 'No space left on device' };
  const install = (bytes: Buffer) => store({ controller: [bytes], controllerSynced: 1 });
  return {
    read: (path) => {
      const { controller, copyMark } = host.directory;
      return isCopyMark(path) ? copyMark : controller && Buffer.concat(controller);
    },
    replace: (path, bytes) => {
      host.blockOnSync();
      return isCopyMark(path) ? store({ copyMark: bytes }) : install(bytes);
    },
    append: (_, bytes, syncs) => {
      if (syncs) host.blockOnSync();
      return write(bytes) && (!syncs || sync());
    },
    replaceInBackground: (_, bytes, _isSecret, done) => afterSync(() => done(install(bytes))),
    appendInBackground: (_, bytes, done) => {
      const isWritten = write(bytes);
      return afterSync(() => done(isWritten && sync()));
    },
    remove: () => {
      host.directory.controller = null;
    },
  };
}

export class SimFiles {
  /** The AOF is on, and has the present data as far as they are written. */
  hasBase = false;
  /** After the final save: the data file has every write. */
  isFinal = false;
  #unwritten: { change: Change; offset: number }[] = [];

  constructor(private readonly server: SimServer) {}

  get #host(): Host {
    return this.server.host;
  }

  get current() {
    return examine(this.#host.directory, this.#host.persistence);
  }

  get canWrite(): boolean {
    return this.#unwritten.length === 0 || !this.#host.isDiskFull;
  }

  /** A restart would load the data of the last full sync, if it loads any. */
  get isOnDisk(): boolean {
    return this.hasBase || !hasAof(this.#host.persistence);
  }

  get retention(): Retention {
    const { boot, persistence } = this.#host;
    return !this.hasBase
      ? NO_RETENTION
      : persistence === 'always'
        ? { kind: 'synced' }
        : { kind: 'written', boot };
  }

  append(change: Change, offset: number): void {
    if (this.hasBase && change.kind !== 'ping') this.#unwritten.push({ change, offset });
  }

  /** Returns whether all changes are written. */
  flush(sync = this.#host.persistence === 'always'): boolean {
    const { aof } = this.#host.directory;
    if (!this.hasBase) return true;
    if (this.#unwritten.length > 0)
      this.#host.diskCall(() => aof!.changes.push(...this.#unwritten.splice(0)));
    if (sync && aof!.synced < aof!.changes.length)
      this.#host.diskCall(() => Object.assign(aof!, { synced: aof!.changes.length }));
    return this.#unwritten.length === 0;
  }

  /** At the start. */
  open(): void {
    if (!hasAof(this.#host.persistence)) return;
    this.hasBase = this.#host.directory.aof !== null;
    if (this.hasBase) this.flush(true);
    else if (!this.#writeBase()) this.rewriteSoon();
  }

  /** The old files stay, and a restart would load them. */
  stopAof(): void {
    this.hasBase = false;
    this.#unwritten = [];
  }

  rewriteSoon(): void {
    const { server } = this;
    if (!hasAof(this.#host.persistence)) return;
    server.after(server.simulation.random.between(1, 100), () => {
      if (!server.replication.state.aofStopped && !this.#writeBase()) this.rewriteSoon();
    });
  }

  #writeBase(): boolean {
    const { server } = this;
    if (this.#host.isDiskFull) return false;
    const aof = { id: server.simulation.random.id(), base: server.snapshot(), changes: [], synced: 0 };
    server.shard.fileWritten({ format: 'aof', id: aof.id, length: 0 });
    this.#host.diskCall((directory) => Object.assign(directory, { aof }));
    this.#unwritten = [];
    server.shard.aofInstalled();
    this.hasBase = true;
    return true;
  }

  saveRdb(): boolean {
    const { server } = this;
    if (this.#host.persistence !== 'rdb' || !server.isLoaded || server.replication.discarded) return false;
    const { id = '', offset = 0 } = server.shard.position ?? {};
    server.shard.fileWritten(rdbMark(id));
    return this.installRdb(id, { ...server.snapshot(), offset });
  }

  installRdb(id: string, snapshot: Snapshot): boolean {
    const rdb = { id, snapshot, seal: this.server.simulation.random.id() };
    return (
      this.#host.persistence !== 'rdb' ||
      this.#host.diskCall((directory) => Object.assign(directory, { rdb }))
    );
  }

  finalSave(): void {
    this.isFinal = !this.#host.isDiskFull && (this.hasBase ? this.flush(true) : this.saveRdb());
  }
}
