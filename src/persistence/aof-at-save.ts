/**
 * Brings the writes that a snapshot has to the disk in the AOF too, before the snapshot is installed. Otherwise a power loss
 * could leave the record naming an AOF that is behind it.
 */

import { ifAccessible } from '../base/errno.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Cancel } from '../base/file-steps.js';
import type { AofBinding } from '../native/aof.js';
import type { HeaderField } from '../native/rdb.js';
import { aofName, findAof, type Place } from './choice/facts.js';
import { headerFields } from './choice/rdb-header.js';
import type { Coverage } from './data-directory.js';

const POLL_MS = 2;

export class AofAtSave {
  /** For the snapshot. */
  readonly header: HeaderField[];

  /** The writer, or the result once that has been stopped. */
  #source: AofBinding | Coverage;

  /** `writer` is null if the AOF in that place is off. */
  constructor(place: Place, writer: AofBinding | null, isAofOfAnother: boolean) {
    this.#source = writer ?? 'off';
    writer?.startSync();
    const { fingerprint = 'none', baseFingerprint = 'none' } = ifAccessible(() => findAof(place)) ?? {};
    this.header = headerFields(
      { wasOn: writer?.state().error === 0, fingerprint, baseFingerprint },
      isAofOfAnother ? '' : aofName(place),
    );
  }

  /** Blocks. It must also be called before the writer is stopped. */
  syncNow(): Coverage {
    if (typeof this.#source === 'string') return this.#source;
    this.#source.sync();
    this.#source = this.#poll() ?? 'damaged';
    return this.#source;
  }

  /** `done` may be called at once. */
  whenSynced(boundary: ErrorBoundary, done: (coverage: Coverage) => void): Cancel {
    let timer: NodeJS.Timeout | undefined;
    const check = (): void => {
      const coverage = this.#poll();
      if (coverage === null) timer = setTimeout(boundary.wrap('a save', 'stop', check), POLL_MS);
      else done(coverage);
    };
    check();
    return () => clearTimeout(timer);
  }

  #poll(): Coverage | null {
    const writer = this.#source;
    if (typeof writer === 'string') return writer;
    // An error that came later does not matter. The AOF is then ahead of the snapshot.
    if (writer.hasSynced()) return 'complete';
    const { error, needsRewrite, pendingSyncs } = writer.state();
    if (needsRewrite) return 'damaged';
    return error !== 0 && pendingSyncs === 0 ? 'behind' : null;
  }
}
