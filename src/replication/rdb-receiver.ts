/** Receives the RDB of a full sync, into a file or directly into the loader, and loads it. */
import { constants } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import { joinPath } from '../config/directory.js';
import { openForCore } from '../native/descriptors.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import { unixTime } from '../persistence/effects.js';
import type { Rdb } from '../persistence/rdb.js';
import type { RdbLoaded } from '../persistence/rdb-loader.js';
import { removeFile } from '../persistence/remove-file.js';
import { holdTemporaryFile } from '../persistence/temporary-files.js';
import type { LinkDependencies, PrimaryLinks } from './primary-links.js';
import { findRefusal, hasUnusualMagic, withoutKeyName } from './received-file.js';
import type { Channel, LoadOutcome, ReplicaEffect, ReplicaEvent } from './replica-types.js';

interface ReceiverDependencies extends LinkDependencies {
  aof: AppendOnlyFile;
  rdb: Rdb;
}

interface Transfer {
  channel: Channel;
  /** 0: the payload ends with a mark. */
  length: number;
  /** Bytes that the link had received before the payload. */
  before: number;
  /** The path of the temporary file; null for a diskless load. */
  file: Buffer | null;
}

/** In bytes; `total` is 0 if it is not known. */
export interface TransferProgress {
  readonly total: number;
  readonly read: number;
}

export class RdbReceiver {
  /** Why the data of the last full sync could not be loaded. */
  error: string | null = null;
  readonly #deps: ReceiverDependencies;
  readonly #links: PrimaryLinks;
  readonly #emit: (event: ReplicaEvent) => void;
  /** Identifies the current sync, so that the results of a cancelled one are ignored. */
  #attempt = 0;
  #transfer: Transfer | null = null;
  #loading = false;
  #releaseFile = (): void => {};

  constructor(deps: ReceiverDependencies, links: PrimaryLinks, emit: (event: ReplicaEvent) => void) {
    this.#deps = deps;
    this.#links = links;
    this.#emit = emit;
  }

  get progress(): TransferProgress | null {
    if (this.#transfer === null) return null;
    const { channel, length, before } = this.#transfer;
    return { total: length, read: Math.max(0, this.#links.progress(channel).received - before) };
  }

  /** Called when a sync has succeeded. */
  finish(): void {
    this.error = null;
    this.#transfer = null;
  }

  /** Cancels the load and removes the temporary file. */
  cancel(): void {
    this.#attempt++;
    if (this.#loading) this.#deps.native.links.cancelLoad();
    this.#loading = false;
    const file = this.#transfer?.file ?? null;
    if (file !== null) this.#removeFile(file);
    this.#releaseFile();
    this.#transfer = null;
  }

  receive({ channel, length, mark, mode, serving }: Extract<ReplicaEffect, { type: 'receive' }>): void {
    const { native, config } = this.#deps;
    const link = this.#links.id(channel);
    if (link === null) return;
    this.#transfer = { channel, length, before: this.#links.progress(channel).received, file: null };
    if (mode === 'file') {
      this.#receiveFile(link, length, mark);
      return;
    }
    const begun = native.links.receiveAndLoad(
      link,
      {
        empty: mode === 'direct',
        emptyLazily: config.bool('replica-lazy-flush'),
        aside: mode === 'aside',
        serving,
      },
      length,
      mark,
    );
    if (begun)
      this.#deps.boundary.watch(
        'a full sync',
        'stop',
        this.#awaitLoad(this.#deps.rdb.loader.awaitPushed(mode === 'aside'), false),
      );
    else this.#emit({ type: 'loaded', outcome: 'refused' });
  }

  #receiveFile(link: number, length: number, mark: string): void {
    const name = `temp-${unixTime()}.${this.#deps.config.directory.tempTag}.rdb`;
    const path = this.#path(name);
    let fd: number;
    try {
      fd = openForCore(path, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL);
    } catch (error) {
      this.#transfer = null;
      this.#emit({ type: 'unopened', error: strerror(error) });
      return;
    }
    this.#transfer!.file = path;
    this.#releaseFile = holdTemporaryFile(path);
    this.#deps.native.links.receiveFile(link, fd, length, mark);
  }

  /**
   * Installs the received file. A file that might fail to load is checked before it replaces any data. That
   * applies to a foreign format, and to a sync after this replica failed to apply a write of its primary.
   */
  checkAndInstall(): void {
    const { native, config, log } = this.#deps;
    const path = this.#transfer!.file!;
    const hasData = native.cluster.hasKeys() || native.scripts.libraries().length > 0;
    if (!hasData || !(native.replication.state().diverged || hasUnusualMagic(path))) {
      this.#install();
      return;
    }
    const attempt = this.#attempt;
    const cancelled = (): boolean => attempt !== this.#attempt;
    const databases = config.int(config.bool('cluster-enabled') ? 'cluster-databases' : 'databases');
    const checkLibrary = (source: string) => this.#deps.rdb.loader.checkLibrary(source);
    const strictVersion = config.choice('rdb-version-check') === 'strict';
    const checked = findRefusal(path, databases, strictVersion, checkLibrary, cancelled).then((refusal) => {
      if (cancelled()) return;
      if (refusal === null) return this.#install();
      log.warning(config.bool('hide-user-data-from-log') ? withoutKeyName(refusal) : refusal);
      this.#refuseSync(refusal);
      this.#emit({ type: 'installed', ok: false });
    });
    this.#deps.boundary.watch('a full sync', 'stop', checked);
  }

  #refuseSync(reason: string): void {
    this.error = reason;
    this.#emit({ type: 'unloadable' });
  }

  #install(): void {
    const { rdb, log } = this.#deps;
    const { file } = this.#transfer!;
    const failure = rdb.installReceived(file!);
    this.#releaseFile();
    if (failure === null) this.#transfer = null;
    else log.warning(Buffer.from(failure, 'latin1'));
    this.#emit({ type: 'installed', ok: failure === null });
  }

  loadFile(): void {
    this.#deps.boundary.watch('a full sync', 'stop', this.#loadFile());
  }

  async #loadFile(): Promise<void> {
    const { rdb, log, config, aof } = this.#deps;
    const attempt = this.#attempt;
    await this.#awaitLoad(rdb.loader.load({ empty: true, fromPrimary: true }), true);
    const persistent = aof.stats.enabled || config.bool('appendonly') || config.value('save').length > 0;
    if (attempt !== this.#attempt || persistent || !config.bool('rdb-del-sync-files')) return;
    log.notice('Removing the RDB file obtained from the primary. This replica has persistence disabled');
    rdb.removeReceived();
  }

  async #awaitLoad(loading: RdbLoaded | Promise<RdbLoaded>, fromFile: boolean): Promise<void> {
    const attempt = this.#attempt;
    this.#loading = true;
    // Do not await a result that is already there. Commands run again as soon as the load has ended, and a
    // role change during the await would discard the data as incomplete.
    const result = typeof loading === 'string' ? loading : await loading;
    if (attempt !== this.#attempt) return;
    this.#loading = false;
    if (result !== 'ok' && result !== 'failed' && result !== 'missing') {
      const { native, rdb } = this.#deps;
      // Remove the received file, because the next start would fail to load it.
      if (fromFile) rdb.removeReceived();
      this.#refuseSync(native.rdb.loading().refusal || 'The RDB cannot be read. The log has the reason.');
    }
    const outcome: LoadOutcome =
      result === 'ok' ? 'ok' : result === 'incompatible' || result === 'missing' ? 'refused' : 'failed';
    this.#emit({ type: 'loaded', outcome });
  }

  #path(name: string): Buffer {
    const { path } = this.#deps.config.directory;
    return toPath(path === '' ? name : joinPath(path, name));
  }

  #removeFile(path: Buffer): void {
    try {
      removeFile(path);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return;
      this.#deps.log.warning(`Cannot remove ${path}: ${strerror(error)}`);
    }
  }
}
