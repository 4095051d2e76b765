/** What a node tells its operator in the terms of a cluster or a group. ../texts.ts words it. Nodes are named by address. */

/** Why a node is outside the shards. */
export type Exclusion = 'removed' | 'conflict';

/** What keeps a node or its shard from serving, or from failing over. */
export type Wait =
  | { readonly type: 'removed' }
  | { readonly type: 'conflict' }
  | { readonly type: 'merge' }
  | { readonly type: 'disk' }
  /** No majority of the voters runs without these, whose fsyncs are slow. */
  | { readonly type: 'slow-disks'; readonly voters: readonly string[] }
  | { readonly type: 'majority'; readonly voters: readonly string[] }
  | { readonly type: 'previous-process'; readonly address: string }
  /** Another node has other whole databases. */
  | { readonly type: 'databases'; readonly disagreement: string }
  /** The original has answered at this address. */
  | { readonly type: 'copy'; readonly address: string }
  /** After a TAKEOVER without a majority, these nodes have yet to say what they knew. */
  | { readonly type: 'confirmation'; readonly absent: readonly string[] }
  | { readonly type: 'election'; readonly isFormerPrimary: boolean }
  /** `best` has the newest reachable data. */
  | {
      readonly type: 'copies';
      readonly absent: readonly string[];
      readonly best: string | null;
      readonly isComplete: boolean;
    }
  /** `best` has the data to continue from, but may not be promoted automatically. */
  | { readonly type: 'consent'; readonly best: string; readonly isComplete: boolean }
  /** Fewer replicas than min-replicas-to-write are in sync. */
  | { readonly type: 'replicas'; readonly absent: readonly string[] };

export type Notice =
  | { readonly type: 'became-primary'; readonly shard: string; readonly term: number }
  | {
      readonly type: 'became-replica';
      readonly shard: string;
      readonly term: number;
      readonly primary: string;
    }
  | { readonly type: 'excluded'; readonly reason: Exclusion }
  | { readonly type: 'writes-lost' }
  | { readonly type: 'twin'; readonly address: string }
  | { readonly type: 'waiting'; readonly wait: Wait };
