/** This node's copy of the state, its Raft log and its local facts, and their file. */

import { check } from '../../../base/check.js';
import { randomId } from '../../../base/node-id.js';
import type { CopyRecord } from '../../../shard/copy.js';
import { CopyKeeper, type RecordStore } from '../../../shard/copy-keeper.js';
import {
  type Image,
  type LogEntry,
  Metadata,
  type NodeRecord,
  type Patch,
  type ShardRecord,
  type Users,
  voterKey,
} from '../../metadata/state.js';
import { fits } from '../../metadata/verify.js';
import { Raft } from '../../raft/raft.js';
import { EMPTY_LOG, type RaftHost, type SavedLog } from '../../raft/types.js';
import type { ControllerWorld } from '../world.js';
import { endedWrite, type FileWrite, type Local, type Saved, savedFrom } from './saved.js';

const RETRY_SAVE = 1000;

/** A save confirms only what it was given. */
interface Save {
  readonly write: FileWrite;
  readonly isRewrite: boolean;
  readonly raft: Raft<Patch>;
  readonly local: Local;
  readonly users: Users | null;
}

export class Store {
  state: Metadata;
  raft: Raft<Patch>;
  readonly copy: CopyKeeper;
  #local: Local;
  #savedLocal: Local;
  #applied: LogEntry[] = [];
  #needsRewrite = true;
  #saving: Save | null = null;
  #savedUsers: Users | null = null;
  /** Any message may reveal the unsaved change, as with another log or voter ID. Those are rare, so their save blocks. */
  #mustBlock = true;
  /** The entries up to here are dropped from the log early. */
  #obsoleteIndex = 0;
  /** When the last save failed; null if it succeeded. */
  #failedAt: number | null = null;

  /** `process`: the random ID of this run of the server. */
  constructor(
    private readonly world: ControllerWorld,
    private readonly raftHost: RaftHost,
    readonly process: string,
    saved: Saved,
  ) {
    this.state = new Metadata(saved.image);
    this.#local = this.#savedLocal = saved.local;
    const records: RecordStore = {
      current: () => this.#local,
      saved: () => this.#savedLocal,
      set: (record) => {
        this.#local = { ...this.#local, ...record };
      },
      save: () => this.saveNow(),
    };
    this.copy = new CopyKeeper(records, world.data.files);
    this.raft = this.#newRaft(saved.log);
  }

  get id(): string {
    return this.#local.node;
  }

  get local(): Local {
    return this.#local;
  }

  /** Undefined once this node has been removed. */
  get myself(): NodeRecord | undefined {
    return this.state.nodes.get(this.id);
  }

  get myShard(): ShardRecord | undefined {
    return this.state.shardOf(this.id);
  }

  /** The state has this process's start entry. Until then it is only history. */
  get isRegistered(): boolean {
    return this.myself?.process === this.process;
  }

  /** How many committed entries stay in the log, for nodes that lag a little. */
  get keptEntries(): number {
    return Math.max(100, this.state.nodes.size >> 1);
  }

  get isFailing(): boolean {
    return this.#failedAt !== null;
  }

  /** The controller's file or a data file cannot be written. */
  get isDiskFailing(): boolean {
    return this.isFailing || !this.world.data.canWriteFiles();
  }

  /** The write that awaits its fsync. */
  get pendingWrite(): FileWrite | null {
    return this.#saving?.write ?? null;
  }

  get areUsersSaved(): boolean {
    return this.#savedUsers === this.state.users;
  }

  update(fields: Partial<Omit<Local, keyof CopyRecord>>): void {
    this.#mustBlock ||= fields.inherited !== undefined;
    this.#local = { ...this.#local, ...fields };
  }

  /** Skips the entries that are applied already. Returns false if some before them are missing, or one is invalid. */
  apply(entries: readonly LogEntry[]): boolean {
    const fresh = entries.filter(({ index }) => index > this.state.index);
    const patches = fresh.map(({ data }) => data).filter((data) => data !== null);
    if (patches.length > 0 && !fits(this.state, patches)) return false;
    for (const entry of fresh) {
      const before = this.myself;
      if (!this.state.apply(entry)) return false;
      this.#applied.push(entry);
      if (entry.data?.users !== undefined) this.#usersChanged(entry.index);
      this.#reviewLogins(before);
      this.world.stateChanged(entry.data ?? { header: null, nodes: [], shards: [], moves: [] });
    }
    return true;
  }

  /** Each entry about users has them all, so the log keeps only the last one. The rewrite also syncs them. */
  #usersChanged(index: number): void {
    this.#obsoleteIndex = index - 1;
    this.#needsRewrite = true;
    this.announceUsers();
  }

  /** Passes on the log's verdict on whether this node got the users in time. `before`: its previous record in the same log. */
  #reviewLogins(before: NodeRecord | undefined): void {
    const { users } = this.state;
    if (users === null) return;
    const { myself } = this;
    const isLate = before === undefined || myself === undefined || myself.usersMissed !== before.usersMissed;
    if (isLate || myself.usersVersion === users.version) this.world.users.caughtUp(isLate);
  }

  /** Gives the server the users of the state, unless that only stands in for a lost file. */
  announceUsers(): void {
    if (this.state.index > 0) this.world.users.follow(this.state.users?.lines ?? null);
  }

  /** Takes a later state of the same log. */
  advanceTo(image: Image): void {
    if (image.index > this.state.index) this.#replace(image, this.state.index > 0 ? this.myself : undefined);
  }

  /** Takes the state of another cluster or generation, whose log is unrelated to ours. */
  switchTo(image: Image, isFounder: boolean): void {
    this.raft = this.#newRaft(savedFrom(this.#local, image, isFounder).log);
    this.#replace(image);
  }

  /** Continues as another voter, with an empty log. */
  discardLog(): void {
    this.update({ file: randomId(this.world) });
    this.raft = this.#newRaft(EMPTY_LOG);
    this.#needsRewrite = true;
  }

  /** As the sole voter, continues from a state that is ahead of our log. */
  continueLog(): void {
    const { index, voters } = this.state;
    check(index > this.raft.lastIndex, 'a log is continued only from a state that has all its entries');
    // Each term of a sole voter has an entry, so no lost term exceeds the index.
    const term = Math.max(this.raft.term, index);
    this.raft = this.#newRaft({ vote: { term, votedFor: null }, base: { index, term, voters }, entries: [] });
    this.#needsRewrite = true;
  }

  /** Confirms the save that has ended, and begins the next in the background. */
  save(): void {
    // A node that is alone has entries only for its own commands, which can then reply at once.
    if (this.#mustBlock || this.#mayEnd || this.state.nodes.size === 1) this.saveNow();
    else this.#proceed(false);
  }

  /** Waits for the disk. Returns false on failure. */
  saveNow(): boolean {
    if (this.#saving?.write.outcome === 'pending') this.cancelSave();
    this.#proceed(true);
    this.#mustBlock &&= this.isFailing;
    return !this.isFailing;
  }

  cancelSave(): void {
    if (this.#saving === null) return;
    this.#saving.write.cancel();
    this.#saving = null;
    this.#needsRewrite = true;
  }

  /** With the mode off the log may end, and then no node could send the entries again. */
  get #mayEnd(): boolean {
    return !this.world.settings.description.durable && (this.#applied.length > 0 || this.#needsRewrite);
  }

  #proceed(blocks: boolean): void {
    this.#saving ??= this.#beginSave(blocks);
    while (this.#saving !== null && this.#saving.write.outcome !== 'pending') {
      this.#endSave(this.#saving);
      this.#saving = this.#beginSave(blocks);
    }
  }

  #beginSave(blocks: boolean): Save | null {
    const { raft, state, world } = this;
    const { file } = world;
    const { unsaved } = raft;
    const local = this.#local === this.#savedLocal ? null : this.#local;
    const mustSync = unsaved !== null || local !== null || this.#mayEnd;
    if (!mustSync && !this.#needsRewrite && this.#applied.length === 0) return null;
    if (this.#failedAt !== null && world.now() - this.#failedAt < RETRY_SAVE) return null;
    const applied = this.#applied.splice(0);
    const contents = { raft, local: this.#local, users: state.users };
    raft.beginSave();
    if (unsaved?.kind !== 'all' && !this.#needsRewrite) {
      const change = { local, applied, log: unsaved };
      const write =
        blocks || !mustSync ? endedWrite(file.append(change, mustSync)) : file.beginAppend(change);
      return { write, isRewrite: false, ...contents };
    }
    this.#needsRewrite = false;
    raft.compact(Math.max(state.index - this.keptEntries, this.#obsoleteIndex));
    const saved = { local: this.#local, image: state.image, log: raft.image };
    return {
      write: blocks ? endedWrite(file.rewrite(saved)) : file.beginRewrite(saved),
      isRewrite: true,
      ...contents,
    };
  }

  #endSave({ write, isRewrite, raft, local, users }: Save): void {
    if (write.outcome === 'failed') {
      this.#needsRewrite = true;
      if (isRewrite) this.#failedAt = this.world.now();
      return;
    }
    check(isRewrite || !this.isFailing, 'only a rewrite repairs the file');
    this.#failedAt = null;
    this.#savedLocal = local;
    this.#savedUsers = users;
    raft.confirmSave();
  }

  /** Writes the whole file at the next save(). */
  invalidate(): void {
    this.#needsRewrite = true;
    if (this.#failedAt !== null) this.#failedAt = Number.NEGATIVE_INFINITY;
  }

  #replace(image: Image, before?: NodeRecord): void {
    this.state = new Metadata(image);
    this.#usersChanged(image.users?.version ?? 0);
    this.#reviewLogins(before);
    this.world.stateChanged(null);
  }

  #newRaft(log: SavedLog<Patch>): Raft<Patch> {
    this.#mustBlock = true;
    return new Raft(voterKey(this.id, this.#local.file), log, this.raftHost);
  }
}
