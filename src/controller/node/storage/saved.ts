/** What a node of a durable cluster keeps on disk: a complete record, followed by changes. */

import type { CopyRecord } from '../../../shard/copy.js';
import { NO_FILES } from '../../../shard/copy.js';
import type { Founder } from '../../metadata/cluster-rules.js';
import { type Image, type LogEntry, Metadata, type Patch, type ShardRecord } from '../../metadata/state.js';
import { EMPTY_LOG, type SavedLog, type Vote } from '../../raft/types.js';

/** The facts that only this node knows. */
export interface Local extends CopyRecord {
  readonly node: string;
  /** See Description. */
  readonly file: string;
  /** The processes that have run on this file and that the log may name. Another one means that the file is an old copy. */
  readonly processes: readonly string[];
  /** The last process that has stopped cleanly. */
  readonly stopped?: string | undefined;
  /** Our last record of our shard in an earlier generation, until the current one is known to continue it. */
  readonly inherited: ShardRecord | null;
}

export interface Saved {
  readonly local: Local;
  readonly image: Image;
  readonly log: SavedLog<Patch>;
}

export interface SavedChange {
  readonly local: Local | null;
  readonly applied: readonly LogEntry[];
  /** `entries` replace those from their first index on. */
  readonly log: { readonly vote: Vote; readonly entries: readonly LogEntry[] } | null;
}

/** A write whose fsync runs on another thread. The host settles the node when it ends. */
export interface FileWrite {
  readonly outcome: 'pending' | 'saved' | 'failed';
  /** The file may or may not get its contents, so the next write must be a rewrite. */
  cancel(): void;
}

/** It takes one write at a time. */
export interface StateFile {
  /** Replaces the file atomically and durably. Returns false on failure. */
  rewrite(saved: Saved): boolean;
  /** Returns false on failure, or if the file should be rewritten instead. */
  append(change: SavedChange, sync: boolean): boolean;
  beginRewrite(saved: Saved): FileWrite;
  beginAppend(change: SavedChange): FileWrite;
  /** Records that the directory is a copy of this member's (membership/twin.ts), until an operator removes the mark. */
  markAsCopyOf(membership: string): void;
  isMarkedAsCopyOf(membership: string): boolean;
}

export const endedWrite = (isSaved: boolean): FileWrite => ({
  outcome: isSaved ? 'saved' : 'failed',
  cancel: () => {},
});

/** A node with an empty file. Its log begins with `image` if it is the voter there. */
export function savedFrom(local: Local, image: Image, isFounder: boolean): Saved {
  const base = { index: image.index, term: 1, voters: image.voters };
  return {
    local,
    image,
    log: isFounder ? { vote: { term: 1, votedFor: null }, base, entries: [] } : EMPTY_LOG,
  };
}

export function replay(saved: Saved, changes: readonly SavedChange[]): Saved {
  const state = new Metadata(saved.image);
  let { local, log } = saved;
  for (const change of changes) {
    local = change.local ?? local;
    for (const entry of change.applied) state.apply(entry);
    if (change.log === null) continue;
    const { vote, entries } = change.log;
    const kept = log.entries.filter(({ index }) => index < (entries[0]?.index ?? Number.POSITIVE_INFINITY));
    log = { vote, base: log.base, entries: [...kept, ...entries] };
  }
  return { local, image: state.image, log };
}

/** What a node saves when it begins to follow a log whose state has it. `file`: see Description. */
export function firstSaved(image: Image, { id, process, description }: Founder, isFounder: boolean): Saved {
  const { shard } = image.nodes.find((node) => node.id === id)!;
  const copy = { kind: 'complete', shard, term: 0, since: 0 } as const;
  const local: Local = {
    node: id,
    file: description.file,
    processes: [process],
    copy,
    files: NO_FILES,
    inherited: null,
  };
  return savedFrom(local, image, isFounder);
}
