/** Keeps servers, in one process or in several, from saving over each other's snapshot. */
import { toUtf8 } from '../base/bytes.js';
import { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import { type NativeServer, openAddon } from '../native/addon.js';
import { placeOf, snapshotPath } from './choice/facts.js';

export class SnapshotLock {
  #isHeld = false;

  constructor(
    private readonly config: Config,
    private readonly native: NativeServer,
  ) {}

  /** The lock follows CONFIG SET. @throws ServerError */
  acquire(): void {
    const refusal = this.#lock();
    if (refusal !== undefined)
      throw new ServerError(
        'ERR_KVASIR_CONFIG',
        `${toUtf8(refusal)} Stop it first, or give each server its own dir or dbfilename.`,
      );
    this.config.onApply(['dir', 'dbfilename', 'save', 'appendonly'], () => this.#lock());
  }

  release(): void {
    this.native.rdb.unlock();
    this.#isHeld = false;
  }

  /** This server may then load the file, but not replace it. */
  get isHeldByAnother(): boolean {
    const { config } = this;
    if (this.#isHeld || config.directory.scratch !== null) return false;
    return openAddon().isLocked(config.directory.path, config.str('dbfilename'));
  }

  #lock(): string | undefined {
    const { config, native } = this;
    this.release();
    const saves = config.value('save').length > 0;
    if (!(saves || config.bool('appendonly')) || config.directory.scratch !== null) return undefined;
    const place = placeOf(config);
    this.#isHeld = native.rdb.lock(place.dir, place.dbfilename);
    // Servers without save points may differ only in the names of their AOFs.
    return this.#isHeld || !saves ? undefined : `Another server saves to ${snapshotPath(place)}.`;
  }
}
