/** The messages between the nodes of a durable cluster. An answer returns on the connection of its question. */
import type { Change } from '../metadata/changes.js';
import type { Rank } from '../metadata/cluster-rules.js';
import type { Deadlock, Report } from '../metadata/election.js';
import type {
  BusAddress,
  Contact,
  Generation,
  Image,
  LogEntry,
  Patch,
  UserLines,
} from '../metadata/state.js';
import type { RaftMessage } from '../raft/types.js';

/** A node of the sender's shard whose host it probes, or has found lost. */
export type Suspect = readonly [node: string, verdict: 'silent' | 'lost'];

export type Message =
  /** `image` comes with a snapshot. */
  | { readonly type: 'raft'; readonly raft: RaftMessage<Patch>; readonly image: Image | null }
  /** To the leader, which answers `update`. Another node answers `redirect`. `index`: the last applied entry. `timeout`: the sender's node timeout. */
  | {
      readonly type: 'heartbeat';
      readonly index: number;
      readonly report: Report;
      readonly timeout: number;
      /** On the sender's clock. */
      readonly sentAt: number;
      readonly suspects?: readonly Suspect[] | undefined;
      /** Before the sender's start entry: its previous process, if that has stopped cleanly. */
      readonly stopped?: string | undefined;
    }
  | { readonly type: 'request'; readonly change: Change }
  /** Committed entries, or the whole state. `offsets`: the replication offsets of some nodes, for CLUSTER SHARDS. */
  | {
      readonly type: 'update';
      readonly entries: readonly LogEntry[];
      readonly image: Image | null;
      readonly offsets: readonly (readonly [node: string, offset: number])[];
      /** In the answer to a heartbeat: why the shard has no primary. */
      readonly deadlock?: Deadlock | undefined;
      /** In the answer to a heartbeat: when the leader last had a majority, on the receiver's clock. */
      readonly confirmedAt?: number | undefined;
    }
  | { readonly type: 'redirect'; readonly leader: string | null }
  /** Precedes a redirect. After a change of all addresses, the voters find each other through any node that knows them. */
  | { readonly type: 'moved'; readonly voters: readonly Contact[] }
  /** To a voter that names a leader which the sender cannot reach. The voter passes it on, to be made the leader. */
  | { readonly type: 'cut-off'; readonly leader: string }
  /** See roles/pulses.ts. A node that follows the sender answers `echo`, and any other `present`. */
  | {
      readonly type: 'pulse';
      readonly sentAt: number;
      /** The term in which the sender serves as a primary, or 0. */
      readonly term: number;
      readonly caughtUp?: readonly string[] | undefined;
    }
  | { readonly type: 'echo'; readonly sentAt: number }
  /** From the leader to a silent node's address. The envelope of `present` tells which process is there. */
  | { readonly type: 'probe' }
  | { readonly type: 'present' }
  | { readonly type: 'want-state' }
  /** `confirmedAgo`: the sender has a leader, which had a majority so many ms ago. */
  | { readonly type: 'state'; readonly image: Image; readonly confirmedAgo?: number | undefined }
  /** CLUSTER MEET, and its answer. */
  | { readonly type: 'meet'; readonly rank: Rank }
  | { readonly type: 'met'; readonly rank: Rank }
  /** The last state of a cluster that has ended. Answered with `state` once it is absorbed. */
  | { readonly type: 'join'; readonly image: Image }
  /** The answer of a node that runs gossip. `ended`: the last cluster that it has seen return to gossip. */
  | { readonly type: 'gossip'; readonly ended: string | null }
  /** CLUSTER FAILOVER, from a replica to its primary. */
  | { readonly type: 'switch-to-me' }
  /** SENTINEL FAILOVER, from any node of a group to its primary. */
  | { readonly type: 'switch-over' }
  /** Before users are shared, to name those that differ. */
  | { readonly type: 'want-users' }
  | { readonly type: 'users'; readonly lines: UserLines }
  /** In a group. The answer has the term in which its sender serves as the primary, or 0. */
  | { readonly type: 'ask-serving' }
  | { readonly type: 'serving'; readonly term: number }
  | { readonly type: 'abort-migration'; readonly name: string; readonly reason: string };

export type MessageOf<Type extends Message['type']> = Extract<Message, { type: Type }>;

/** The newest format of the state that this release keeps. 2 adds shared users. */
export const FORMAT = 2;

/** The address is the sender's. Its `ip` is '' if the receiver should take that of the connection. */
export interface Envelope extends BusAddress {
  readonly cluster: string;
  readonly generation: Generation;
  readonly from: string;
  readonly process: string;
  /** The node that the sender expects at this address; '' for any. */
  readonly to: string;
  /** The name of the sender's group. Clusters and newcomers send none. */
  readonly group?: string | undefined;
  /** FORMAT. A node of release 0.8 omits it while it follows no log. */
  readonly format?: number | undefined;
  readonly message: Message;
}
