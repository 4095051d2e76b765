import type { Claim, Origin } from './archive/manifest.js';

/** The IDs that tie a cluster node to its deployment before it writes a backup. */
export interface Standby {
  readonly shard: string;
  /** The node that it replicates. */
  readonly primary: string | undefined;
  /** Any other shard that has slots. */
  readonly otherShard: string | undefined;
}

/** What a backup needs to know of this node's place in its deployment. */
export interface BackupShard {
  /** Only a primary that has slots writes a backup. */
  isPrimary(): boolean;
  /** @throws BackupError if a server cannot store its ID. */
  origin(): Origin;
  /** Null while another node may have taken over. It leaves out slots of which this node has only some keys. */
  claim(): Claim | null;
  /** A key-by-key migration has a slot open, so the deployment cannot be restored to this time. */
  hasOpenSlots(): boolean;
  /** The IDs of the other cluster nodes. */
  peers(): string[];
  /** Undefined outside a cluster. */
  standby(): Standby | undefined;
  /** The replication offset at which the last write ends. */
  lastWrite(): number;
  /** Whether no failover can take back the writes up to this replication offset. True without durable replication. */
  isCommitted(offset: number): boolean;
}
