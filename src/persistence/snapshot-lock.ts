/**
 * Keeps servers, in one process or in several, from saving over each other's snapshot and from changing each other's
 * journal. A server with save points or an AOF holds the lock while it runs, and any other during a save.
 */
import { toUtf8 } from '../base/bytes.js';
import { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import { type NativeServer, openAddon } from '../native/addon.js';
import { placeOf, snapshotPath } from './choice/facts.js';

export class SnapshotLock {
  /** The path of the locked snapshot. */
  #held: string | null = null;

  constructor(
    private readonly config: Config,
    private readonly native: NativeServer,
  ) {}

  /** The lock follows CONFIG SET. @throws ServerError */
  acquire(): void {
    const refusal = this.#follow();
    if (refusal !== undefined)
      throw new ServerError(
        'ERR_KVASIR_CONFIG',
        `${toUtf8(refusal)} Stop it first, or give each server its own dir or dbfilename.`,
      );
    this.config.onApply(['dir', 'dbfilename', 'save', 'appendonly'], () => this.#follow());
  }

  release(): void {
    this.native.rdb.unlock();
    this.#held = null;
  }

  holds(snapshot: string): boolean {
    return this.#held === snapshot;
  }

  /** This server may then load the file, but not replace it. */
  get isHeldByAnother(): boolean {
    const { config } = this;
    if (this.#held !== null || config.directory.scratch !== null) return false;
    return openAddon().isLocked(config.directory.path, config.str('dbfilename'));
  }

  /** Holds the lock for one replacement of the snapshot. Null: another server has it. */
  take(): Disposable | null {
    const isScratch = this.config.directory.scratch !== null;
    if (!isScratch && this.#held === null && !this.#lock()) return null;
    return {
      [Symbol.dispose]: () => {
        if (this.#held !== null && !this.#isKept) this.release();
      },
    };
  }

  get #isKept(): boolean {
    const { config } = this;
    return (
      (config.value('save').length > 0 || config.bool('appendonly')) && config.directory.scratch === null
    );
  }

  #lock(): boolean {
    const place = placeOf(this.config);
    this.#held = this.native.rdb.lock(place.dir, place.dbfilename) ? snapshotPath(place) : null;
    return this.#held !== null;
  }

  #follow(): string | undefined {
    const { config } = this;
    this.release();
    // Servers without save points may differ only in the names of their AOFs.
    if (!this.#isKept || this.#lock() || config.value('save').length === 0) return undefined;
    return `Another server saves to ${snapshotPath(placeOf(config))}.`;
  }
}
