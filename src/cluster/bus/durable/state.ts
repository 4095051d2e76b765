/** A node's `durable-replication` state. The other parts of the bus read it. */
import { Records } from './records.js';

/** The part of the state that is saved in nodes.conf and sent on the bus. */
export interface StoredDurableState {
  /** Identifies this node's data; 0: the mode is off. */
  readonly copyId: number;
  /** This node has learned the records of all shards, and represents its shard in a quorum (quorum.ts). */
  readonly isKeeper: boolean;
  /** The previous keeper, until a new primary has become the keeper. Meanwhile the two represent the shard together. */
  readonly predecessor: string | null;
  readonly records: Records;
}

export class DurableState implements StoredDurableState {
  copyId = 0;
  isKeeper = false;
  predecessor: string | null = null;
  records = new Records();
  /**
   * This node is a primary whose data and slots have been confirmed by the members of its shard (the nodes in
   * the in-sync record, records.ts).
   */
  settled = false;
  /** This node is a primary that is not a member, and waits for a member to take over. */
  lacksData = false;
  /** A primary with a record that a quorum has not confirmed yet. */
  changing = false;
  /** A primary whose ballot or record has no quorum yet. */
  awaitsMajority = false;
  /** The operator has waived the durability guarantee for this promotion. */
  forced = false;

  restore({ copyId, isKeeper, records }: StoredDurableState): void {
    this.copyId = copyId;
    this.isKeeper = isKeeper;
    this.records = records;
  }
}

export function encodeState({ copyId, isKeeper, predecessor, records }: StoredDurableState): string {
  return `${copyId}/${isKeeper ? 1 : (predecessor ?? 0)}/${records.encode()}`;
}

/** Null if the text is malformed. */
export function decodeState(text: string): StoredDurableState | null {
  const [, copyId, keeper, entries] = /^(\d{1,15})\/([01]|[0-9a-z]{40})\/(.*)$/s.exec(text) ?? [];
  const records = entries === undefined ? null : Records.decode(entries);
  if (records === null) return null;
  return {
    copyId: Number(copyId),
    isKeeper: keeper === '1',
    predecessor: keeper!.length > 1 ? keeper! : null,
    records,
  };
}
