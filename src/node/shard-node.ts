/** What a server needs of its node, whether that is in a cluster or in a group. */
import type { ClusterStatus } from '../replication/durable-replication.js';
import type { PrimaryNode } from '../replication/replica-types.js';
import type { ShardHost } from '../shard/host.js';
import type { DataFiles } from './data-files.js';

export interface ShardNode {
  readonly host: ShardHost;
  readonly dataFiles: DataFiles;
  /** The controller decides its role. */
  readonly isControlled: boolean;
  /** Null until it has joined its group. */
  readonly nodeId: string | null;
  readonly isReplica: boolean;
  readonly primaryNode: PrimaryNode | null;
  readonly durableStatus: ClusterStatus | null;
  /** A sync could replace a replica's data with older data. */
  readonly refusesSyncs: boolean;
  /** Opens the bus. @throws ServerError */
  start(): Promise<void>;
  /** Called once the data have been loaded at start-up. */
  loaded(): void;
  /** Makes a server that keeps no files write the node's files from now on. */
  keepFiles(): void;
  close(): void;
}
