/** Describes a server's data for the rules in formation.ts. */

import { createHash } from 'node:crypto';
import type { NativeServer } from '../native/addon.js';
import { COUNTER_DIGITS } from '../native/index-version.js';
import type { NodeDependencies } from '../node/server-host.js';
import type { Replication } from '../replication/replication.js';
import type { Holdings } from './standing.js';

/** Covers all that a full sync replaces: keys, function libraries and index definitions. So does holdsData(). */
export function digestOf(native: NativeServer, databases: number): string {
  // Equal definitions need not share their count of changes.
  const indexes = Array.from({ length: native.info.hasSearchIndexes() ? databases : 0 }, (_, db) =>
    native.cluster.indexVersion(db).slice(COUNTER_DIGITS),
  );
  const parts = [native.debug.digest(), native.scripts.libraries().sort(), indexes];
  return createHash('sha256').update(JSON.stringify(parts)).digest('hex');
}

export function holdsData(native: NativeServer): boolean {
  return native.cluster.hasKeys() || native.scripts.libraries().length > 0 || native.info.hasSearchIndexes();
}

/** Changes whenever replication changes the data. */
function versionOf({ history, replicaSide }: Replication): string {
  return `${replicaSide.fullSyncs} ${history.id} ${history.offset}`;
}

/** `isAsLoaded`: no client has written since the start. */
export function holdingsOf(
  native: NativeServer,
  { history, replicaSide }: Replication,
  isAsLoaded: boolean,
): Omit<Holdings, 'isServing' | 'isGivenUp' | 'digest'> {
  const follows = replicaSide.primary;
  const isLinked = replicaSide.phase === 'connected';
  const current = { id: history.id, offset: history.offset };
  const earlier =
    history.secondOffset > 0 ? { id: history.secondId, offset: history.secondOffset - 1 } : null;
  const isTrusted = !replicaSide.diverged && (follows === null || isLinked || replicaSide.cached);
  // A primary that has loaded a file starts a new history, in which it has only deleted the keys that had expired.
  const position = !isTrusted ? null : isAsLoaded && follows === null ? earlier : current;
  return {
    hasData: holdsData(native),
    position,
    includes: isTrusted ? [current, ...(earlier === null ? [] : [earlier])] : [],
    follows,
    isLinked,
  };
}

/** Remembers what is costly to compute, or what only an operator knows. */
export class Inventory {
  #digest: { readonly version: string; readonly value: string } | null = null;
  /** The version of the data that an operator has given up. */
  #givenUp: string | null = null;

  constructor(private readonly deps: Pick<NodeDependencies, 'config' | 'native' | 'replication'>) {}

  /** A newcomer has obeyed REPLICAOF. */
  roleChosen(): void {
    const { replication } = this.deps;
    this.#givenUp = replication.following ? versionOf(replication) : null;
  }

  forgetDigest(): void {
    this.#digest = null;
  }

  /** See GroupWorld. `isHolding`: writes are paused. */
  holdings(
    withDigest: boolean,
    { isHolding, isServing }: { isHolding: boolean; isServing: boolean },
  ): Holdings | null {
    const { config, native, replication } = this.deps;
    if (replication.failingOver || native.rdb.loading().active) return null;
    const holdings = holdingsOf(native, replication, isHolding);
    const version = versionOf(replication);
    const standsStill = holdings.follows === null ? isHolding : !holdings.isLinked;
    if (!withDigest || !standsStill || !holdings.hasData) this.#digest = null;
    else if (this.#digest?.version !== version)
      this.#digest = { version, value: digestOf(native, config.int('databases')) };
    return {
      ...holdings,
      isServing,
      isGivenUp: this.#givenUp === version,
      digest: this.#digest?.value ?? '',
    };
  }
}
