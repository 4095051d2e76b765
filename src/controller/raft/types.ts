/** The entries, messages and saved state of a Raft log. `Data` is the payload of an entry. Voters are opaque keys. */

export interface Entry<Data> {
  readonly index: number;
  readonly term: number;
  /** Null in a leader's first entry and in a change of voters. */
  readonly data: Data | null;
  /** The new voters. They take effect when the entry is appended. */
  readonly voters: readonly string[] | null;
}

/** The last entry that the log no longer holds. The host's state includes it. */
export interface Base {
  readonly index: number;
  readonly term: number;
  readonly voters: readonly string[];
}

export interface Vote {
  readonly term: number;
  readonly votedFor: string | null;
}

export interface SavedLog<Data> {
  readonly vote: Vote;
  readonly base: Base;
  readonly entries: readonly Entry<Data>[];
}

export const EMPTY_LOG: SavedLog<never> = {
  vote: { term: 0, votedFor: null },
  base: { index: 0, term: 0, voters: [] },
  entries: [],
};

/** What the next save must write. */
export type Unsaved<Data> =
  | { readonly kind: 'all' }
  /** `entries` replace those from their first index on. */
  | { readonly kind: 'tail'; readonly vote: Vote; readonly entries: readonly Entry<Data>[] };

/** `pre`: a pre-vote, which changes no state. `transfer`: the leader has asked for this election. */
export type VoteKind = 'pre' | 'normal' | 'transfer';

export type RaftBody<Data> =
  | { readonly type: 'vote'; readonly kind: VoteKind; readonly lastIndex: number; readonly lastTerm: number }
  | { readonly type: 'voted'; readonly pre: boolean; readonly granted: boolean }
  | {
      readonly type: 'append';
      readonly prevIndex: number;
      readonly prevTerm: number;
      readonly entries: readonly Entry<Data>[];
      readonly commit: number;
      /** The highest index that the receiver has acknowledged to this leader. */
      readonly matched: number;
    }
  /** `index`: the last matching entry if `ok`, otherwise the last one that may match. */
  | { readonly type: 'appended'; readonly ok: boolean; readonly index: number }
  /** The sending host attaches its state, and the receiving host adopts that before it calls step(). */
  | { readonly type: 'snapshot'; readonly base: Base }
  | { readonly type: 'campaign' };

export interface RaftMessage<Data> {
  readonly from: string;
  readonly to: string;
  readonly term: number;
  readonly body: RaftBody<Data>;
}

export interface RaftHost {
  /** Monotonic ms. */
  now(): number;
  /** An integer in [0, below). */
  random(below: number): number;
  /** A follower campaigns after one to two times this much silence, in ms. */
  electionTimeout(): number;
  /** The longest interval of the leader's heartbeats, in ms. */
  longestHeartbeat(): number;
  mayCampaign(): boolean;
}
