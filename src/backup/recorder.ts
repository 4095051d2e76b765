import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { Rdb } from '../persistence/rdb.js';
import type { ChainHeader } from './archive/manifest.js';
import type { Chain, Tenure } from './chain.js';
import type { BackupShard } from './shard.js';

/** Starts and fills the chains of a primary, from its AOF or from snapshots. */
export interface Recorder {
  /** Called between commands, several times a second. `tenure` is null while the node has no claim. */
  sample(now: number, tenure: Tenure | null): void;
  /** Called before stop() at a clean shutdown. It may block the server. */
  recordLastState?(): void;
  /** Seals its chains. What is not committed yet stays out of them. */
  stop(): void;
}

export interface RecorderContext {
  readonly config: Config;
  readonly native: NativeServer;
  readonly aof: AppendOnlyFile;
  readonly rdb: Rdb;
  readonly shard: BackupShard;
  /** The time that BGSAVE BACKUP has last asked for; 0 if none. */
  requestedTime(): number;
  /** Null for a while after a chain was given up. */
  startChain(contents: Pick<ChainHeader, 'baseFormat' | 'snapshotIntervalMs'>): Chain | null;
  /** Closes a chain whose writes cannot all be published, and reports the gap. */
  giveUp(chain: Chain, reason: string): void;
}
