/**
 * One server of a Raft log, as in Ongaro's dissertation, with pre-vote, check-quorum, single voter changes and leadership
 * transfer. It does no I/O. After any call the host sends takeMessages(), applies committedAfter(), and begins to save
 * `unsaved` unless a save is under way. Votes and acknowledgements wait for the save that has them; heartbeats do not.
 */
import { check } from '../../base/check.js';
import { Log } from './log.js';
import type {
  Base,
  Entry,
  RaftBody,
  RaftHost,
  RaftMessage,
  SavedLog,
  Unsaved,
  Vote,
  VoteKind,
} from './types.js';

const HEARTBEATS_PER_TIMEOUT = 3;
/** Replaces the election timeout while the last leader is known to be dead, in ms. */
const QUICK_ELECTION = 100;
const MAX_ENTRIES_PER_MESSAGE = 64;

interface Follower {
  next: number;
  matched: number;
  heardAt: number;
}

interface Leading {
  readonly name: 'leader';
  readonly followers: Map<string, Follower>;
  /** The index of this leader's first entry. */
  readonly firstIndex: number;
  heartbeatAt: number;
  transfer: { readonly to: string; readonly until: number } | null;
}

type Role =
  | { readonly name: 'follower'; readonly leader: string | null }
  | {
      readonly name: 'campaigner';
      readonly kind: VoteKind;
      readonly preVotes: Set<string>;
      /** Of our last real campaign. They still count during the next pre-vote, because a disk may be slower than the timeout. */
      readonly votes: Set<string> | null;
    }
  | Leading;

type Body<Data, Type> = Extract<RaftBody<Data>, { type: Type }>;

export class Raft<Data> {
  readonly #log: Log<Data>;
  #vote: Vote;
  #savedVote: Vote;
  /** The vote in the last save that has begun. */
  #savingVote: Vote;
  #hasNewBase = false;
  /** Requests for votes and granted votes, until `#vote` is saved. */
  #heldVotes: RaftMessage<Data>[] = [];
  /** The index that we would have acknowledged to this term's leader, had it been saved. */
  #owed: { readonly to: string; readonly index: number } | null = null;
  #role: Role = { name: 'follower', leader: null };
  #commit: number;
  #leaderHeardAt = Number.NEGATIVE_INFINITY;
  #campaignAt = 0;
  #quickUntil = Number.NEGATIVE_INFINITY;
  #messages: RaftMessage<Data>[] = [];
  #rolledBack = false;

  constructor(
    readonly key: string,
    saved: SavedLog<Data>,
    private readonly host: RaftHost,
  ) {
    this.#log = new Log(saved.base, saved.entries);
    this.#vote = this.#savedVote = this.#savingVote = saved.vote;
    this.#commit = saved.base.index;
    this.#delayCampaign();
  }

  get term(): number {
    return this.#vote.term;
  }

  get voters(): readonly string[] {
    return this.#log.voters;
  }

  get lastIndex(): number {
    return this.#log.lastIndex;
  }

  get baseIndex(): number {
    return this.#log.base.index;
  }

  get commitIndex(): number {
    return this.#commit;
  }

  get isLeader(): boolean {
    return this.#role.name === 'leader';
  }

  get leader(): string | null {
    const role = this.#role;
    return role.name === 'leader' ? this.key : role.name === 'follower' ? role.leader : null;
  }

  /** When another server last spoke to us as the leader. */
  get leaderHeardAt(): number {
    return this.#leaderHeardAt;
  }

  /** The log lacks entries that it has acknowledged. The host must continue under a new key. */
  get rolledBack(): boolean {
    return this.#rolledBack;
  }

  /** We lead, and the whole log is committed, so it includes an entry of our term. */
  get isReady(): boolean {
    const role = this.#role;
    return role.name === 'leader' && role.transfer === null && this.#commit === this.lastIndex;
  }

  /** As the leader: how long a follower has not answered. */
  silenceOf(key: string): number {
    const follower = this.#role.name === 'leader' ? this.#role.followers.get(key) : undefined;
    return follower === undefined ? 0 : this.host.now() - follower.heardAt;
  }

  /** As the leader: the follower has missed two heartbeats. */
  isSilent(key: string): boolean {
    return this.silenceOf(key) > 2 * this.host.longestHeartbeat();
  }

  /** As the leader: for how long no majority has answered. */
  get majoritySilence(): number {
    const silences = this.voters.map((key) => this.silenceOf(key)).sort((a, b) => a - b);
    return silences[Math.floor(silences.length / 2)] ?? 0;
  }

  /** When tick() next has work. */
  get dueAt(): number {
    if (this.#role.name === 'leader')
      return this.#role.followers.size === 0 ? Number.POSITIVE_INFINITY : this.#role.heartbeatAt;
    return this.voters.includes(this.key) ? this.#campaignAt : Number.POSITIVE_INFINITY;
  }

  // ------------------------------------------------------------------ what the host saves, sends and applies

  get image(): SavedLog<Data> {
    return { vote: this.#vote, base: this.#log.base, entries: this.#log.after(this.baseIndex) };
  }

  get unsaved(): Unsaved<Data> | null {
    if (this.#hasNewBase) return { kind: 'all' };
    const entries = this.#log.unsaved;
    if (entries.length === 0 && this.#vote === this.#savingVote) return null;
    return { kind: 'tail', vote: this.#vote, entries };
  }

  /** The host has taken `unsaved` or `image`. After a save that it does not confirm, it must take `image`. */
  beginSave(): void {
    this.#savingVote = this.#vote;
    this.#hasNewBase = false;
    this.#log.beginSave();
  }

  /** The last save that has begun is on disk. */
  confirmSave(): void {
    this.#savedVote = this.#savingVote;
    this.#log.confirmSave();
    if (!this.#isVoteSaved) return;
    if (this.#heldVotes.length > 0) this.#delayCampaign();
    this.#messages.push(...this.#heldVotes.splice(0));
    if (this.#role.name === 'leader') this.#advanceCommit(this.#role);
    else if (this.#owed !== null) this.#acknowledgeSaved(this.#owed.to, this.#owed.index);
  }

  get #isVoteSaved(): boolean {
    return this.#vote === this.#savedVote;
  }

  takeMessages(): RaftMessage<Data>[] {
    const messages = this.#messages;
    this.#messages = [];
    return messages;
  }

  /** Null if some of the entries have been compacted. */
  committedAfter(index: number): Entry<Data>[] | null {
    return index < this.baseIndex ? null : this.#log.after(index, this.#commit);
  }

  /** Drops committed entries up to `index`. The host's state must include them. */
  compact(index: number): void {
    this.#log.compact(Math.min(index, this.#commit));
  }

  // ------------------------------------------------------------------ requests of the host

  propose(data: Data): void {
    this.#append(data, null);
  }

  changeVoters(voters: readonly string[]): void {
    const role = this.#leading;
    const current = this.voters;
    const changed = [...voters, ...current].filter((key) => voters.includes(key) !== current.includes(key));
    check(changed.length === 1 && voters.includes(this.key), 'one other voter changes at a time');
    check(
      this.#commit >= Math.max(role.firstIndex, this.#log.votersIndex),
      "voters change only after the leader's first entry and the previous change are committed",
    );
    if (!role.followers.delete(changed[0]!)) role.followers.set(changed[0]!, this.#newFollower());
    this.#append(null, voters);
  }

  transferTo(key: string): void {
    const role = this.#leading;
    if (role.transfer !== null || !role.followers.has(key)) return;
    role.transfer = { to: key, until: this.host.now() + this.host.electionTimeout() };
    this.#replicate(role, key);
    this.#offerLeadership(role);
  }

  /** The leader's process is known to be dead, so there is no need to wait for the election timeout. */
  leaderDied(): void {
    if (this.#role.name !== 'follower' || this.#role.leader === null) return;
    this.#quickUntil = this.host.now() + this.host.electionTimeout();
    this.#follow(this.term, null);
  }

  /** The host cannot save. */
  stepDown(): void {
    this.#heldVotes = [];
    if (this.#role.name !== 'follower') this.#follow(this.term, null);
  }

  tick(): void {
    const role = this.#role;
    const now = this.host.now();
    if (role.name === 'leader') {
      if (now >= role.heartbeatAt) this.#heartbeat(role, now);
    } else if (this.voters.includes(this.key) && (now >= this.#campaignAt || this.voters.length === 1)) {
      if (this.#heldVotes.length > 0) this.#delayCampaign();
      else if (this.host.mayCampaign()) this.#campaign('pre');
      else this.#follow(this.term, null);
    } else if (this.leader !== null && now >= this.#campaignAt) {
      // A server that is not a voter yet would name a dead leader for ever.
      this.#follow(this.term, null);
    }
  }

  step({ from, to, term, body }: RaftMessage<Data>): void {
    if (to !== this.key || this.#rolledBack) return;
    // A pre-vote, and an answer that grants it, carry a term that has not begun.
    const isPreVote =
      (body.type === 'vote' && body.kind === 'pre') || (body.type === 'voted' && body.pre && body.granted);
    if (body.type === 'vote' && body.kind !== 'transfer' && this.#hasLiveLeader) return;
    if (term > this.term && !isPreVote) this.#follow(term, null);
    if (term < this.term) {
      // An answer would depose the leader before we can ask for votes, and a voter with a quicker disk would win.
      if (this.#role.name === 'campaigner' && this.#heldVotes.length > 0) return;
      if (body.type === 'vote') this.#send(from, { type: 'voted', pre: isPreVote, granted: false });
      else if (body.type === 'append' || body.type === 'snapshot') this.#acknowledge(from, false, 0);
      return;
    }
    switch (body.type) {
      case 'vote':
        this.#answerVote(from, term, body);
        break;
      case 'voted':
        this.#countVote(from, term, body);
        break;
      case 'append':
        this.#receiveEntries(from, body);
        break;
      case 'appended':
        this.#receiveAcknowledgement(from, body);
        break;
      case 'snapshot':
        this.#receiveSnapshot(from, body.base);
        break;
      case 'campaign':
        if (this.voters.includes(this.key) && !this.isLeader) this.#campaign('transfer');
        break;
    }
  }

  // ------------------------------------------------------------------ elections

  get #hasLiveLeader(): boolean {
    if (this.isLeader) return true;
    return this.leader !== null && this.host.now() - this.#leaderHeardAt < this.host.electionTimeout();
  }

  #isMajority(includes: (key: string) => boolean): boolean {
    return this.voters.filter(includes).length * 2 > this.voters.length;
  }

  #delayCampaign(): void {
    const now = this.host.now();
    const timeout = now < this.#quickUntil ? QUICK_ELECTION : this.host.electionTimeout();
    this.#campaignAt = now + timeout + this.host.random(timeout);
  }

  #setVote(vote: Vote): void {
    const isFirstVote = vote.term === this.term && this.#vote.votedFor === null;
    check(vote.term > this.term || isFirstVote, 'terms only advance, and each has one vote');
    this.#vote = vote;
  }

  #enterTerm(term: number, votedFor: string | null): void {
    this.#setVote({ term, votedFor });
    this.#heldVotes = [];
    this.#owed = null;
  }

  #follow(term: number, leader: string | null): void {
    if (term > this.term) this.#enterTerm(term, null);
    this.#role = { name: 'follower', leader };
    if (leader !== null) {
      this.#leaderHeardAt = this.host.now();
      this.#quickUntil = Number.NEGATIVE_INFINITY;
    }
    this.#delayCampaign();
  }

  #campaign(kind: VoteKind): void {
    const term = this.term + 1;
    if (kind !== 'pre') this.#enterTerm(term, this.key);
    const lastVotes = this.#role.name === 'campaigner' ? this.#role.votes : null;
    this.#role = {
      name: 'campaigner',
      kind,
      preVotes: new Set(),
      votes: kind === 'pre' ? lastVotes : new Set(),
    };
    this.#delayCampaign();
    const { lastIndex, lastTerm } = this.#log;
    for (const key of this.voters)
      if (key !== this.key) this.#send(key, { type: 'vote', kind, lastIndex, lastTerm }, term);
    this.#countVote(this.key, term, { type: 'voted', pre: kind === 'pre', granted: true });
  }

  #answerVote(from: string, term: number, { kind, lastIndex, lastTerm }: Body<Data, 'vote'>): void {
    const log = this.#log;
    const isCurrent = lastTerm > log.lastTerm || (lastTerm === log.lastTerm && lastIndex >= log.lastIndex);
    const pre = kind === 'pre';
    // A new election would void the one for which our vote is being saved.
    const isFree = pre
      ? term > this.term && this.#heldVotes.length === 0
      : (this.#vote.votedFor ?? from) === from;
    const granted = isCurrent && isFree;
    if (granted && !pre) {
      if (this.#vote.votedFor === null) this.#setVote({ term, votedFor: from });
      this.#follow(term, null);
    }
    this.#send(from, { type: 'voted', pre, granted }, granted ? term : this.term);
  }

  #countVote(from: string, term: number, { pre, granted }: Body<Data, 'voted'>): void {
    const role = this.#role;
    if (role.name !== 'campaigner' || !granted || (pre && role.kind !== 'pre')) return;
    if (term !== this.term + (pre ? 1 : 0)) return;
    const votes = (pre ? role.preVotes : role.votes)?.add(from);
    if (votes === undefined || !this.#isMajority((key) => votes.has(key))) return;
    if (pre) this.#campaign('normal');
    else this.#lead();
  }

  // ------------------------------------------------------------------ as the leader

  get #leading(): Leading {
    const role = this.#role;
    check(role.name === 'leader', 'only the leader changes the log');
    return role as Leading;
  }

  #newFollower(): Follower {
    return { next: this.lastIndex + 1, matched: 0, heardAt: this.host.now() };
  }

  #lead(): void {
    const others = this.voters.filter((key) => key !== this.key);
    this.#role = {
      name: 'leader',
      followers: new Map(others.map((key) => [key, this.#newFollower()])),
      firstIndex: this.lastIndex + 1,
      heartbeatAt: this.host.now(),
      transfer: null,
    };
    this.#append(null, null);
  }

  #append(data: Data | null, voters: readonly string[] | null): void {
    const role = this.#leading;
    this.#log.put({ index: this.lastIndex + 1, term: this.term, data, voters });
    this.#advanceCommit(role);
    for (const key of role.followers.keys()) this.#replicate(role, key);
  }

  #heartbeat(role: Leading, now: number): void {
    const timeout = this.host.electionTimeout();
    const isHeard = (key: string) => key === this.key || now - role.followers.get(key)!.heardAt < 2 * timeout;
    if (!this.#isMajority(isHeard)) {
      this.#follow(this.term, null);
      return;
    }
    // Nothing is decided during a transfer, so a target that has fallen silent gets no more time.
    if (role.transfer !== null && (now >= role.transfer.until || this.isSilent(role.transfer.to)))
      role.transfer = null;
    role.heartbeatAt = now + Math.min(timeout / HEARTBEATS_PER_TIMEOUT, this.host.longestHeartbeat());
    for (const key of role.followers.keys()) this.#replicate(role, key);
  }

  /** Assumes that the message arrives. Otherwise the follower rejects the next one. */
  #replicate(role: Leading, key: string): void {
    const follower = role.followers.get(key)!;
    const log = this.#log;
    const prevIndex = follower.next - 1;
    if (prevIndex < log.base.index) {
      this.#send(key, { type: 'snapshot', base: log.base });
      follower.next = log.base.index + 1;
      return;
    }
    const entries = log.after(prevIndex, Math.min(log.lastIndex, prevIndex + MAX_ENTRIES_PER_MESSAGE));
    const prevTerm = log.termAt(prevIndex)!;
    const { matched } = follower;
    this.#send(key, { type: 'append', prevIndex, prevTerm, entries, commit: this.#commit, matched });
    follower.next += entries.length;
  }

  #receiveAcknowledgement(from: string, { ok, index }: Body<Data, 'appended'>): void {
    const role = this.#role;
    const follower = role.name === 'leader' ? role.followers.get(from) : undefined;
    if (role.name !== 'leader' || follower === undefined || (ok && index > this.lastIndex)) return;
    follower.heardAt = this.host.now();
    if (ok) follower.matched = Math.max(follower.matched, index);
    else follower.next = Math.min(follower.next, index + 1);
    follower.next = Math.max(follower.next, follower.matched + 1);
    this.#advanceCommit(role);
    if (follower.next <= this.lastIndex) this.#replicate(role, from);
    if (role.transfer?.to === from) this.#offerLeadership(role);
  }

  /** An entry of an earlier term is committed only by a later entry of ours. */
  #advanceCommit({ followers, firstIndex }: Leading): void {
    const matched = this.voters.map((key) => followers.get(key)?.matched ?? this.#log.savedIndex);
    const index = matched.sort((a, b) => b - a)[Math.floor(matched.length / 2)]!;
    if (index >= firstIndex) this.#commit = Math.max(this.#commit, index);
  }

  #offerLeadership({ followers, transfer }: Leading): void {
    if (transfer !== null && followers.get(transfer.to)?.matched === this.lastIndex)
      this.#send(transfer.to, { type: 'campaign' });
  }

  // ------------------------------------------------------------------ as a follower

  #receiveEntries(from: string, body: Body<Data, 'append'>): void {
    const { prevIndex, prevTerm, entries, commit, matched } = body;
    const log = this.#log;
    if (matched > log.lastIndex) {
      this.#rolledBack = true;
      return;
    }
    this.#follow(this.term, from);
    if (prevIndex > this.#commit && log.termAt(prevIndex) !== prevTerm) {
      this.#acknowledge(from, false, prevIndex > log.lastIndex ? log.lastIndex : this.#commit);
      return;
    }
    for (const entry of entries)
      if (entry.index > this.#commit && log.termAt(entry.index) !== entry.term) log.put(entry);
    const last = prevIndex + entries.length;
    this.#commit = Math.max(this.#commit, Math.min(commit, last));
    this.#acknowledgeSaved(from, last, entries.length > 0);
  }

  #receiveSnapshot(from: string, base: Base): void {
    this.#follow(this.term, from);
    if (base.index > this.#commit && this.#log.termAt(base.index) !== base.term) {
      this.#log.reset(base);
      this.#hasNewBase = true;
    }
    this.#commit = Math.max(this.#commit, base.index);
    this.#acknowledgeSaved(from, base.index);
  }

  /** Acknowledges what is on disk, and the rest after its save. `mayWait`: the leader needs no sign of life meanwhile. */
  #acknowledgeSaved(to: string, matching: number, mayWait = false): void {
    const index = Math.max(matching, this.#owed?.index ?? 0);
    const saved = this.#savedVote.term === this.term ? Math.min(index, this.#log.savedIndex) : 0;
    this.#owed = saved < index ? { to, index } : null;
    if (saved === index || !mayWait) this.#acknowledge(to, true, saved);
  }

  #acknowledge(to: string, ok: boolean, index: number): void {
    this.#send(to, { type: 'appended', ok, index });
  }

  #send(to: string, body: RaftBody<Data>, term = this.term): void {
    const isVote =
      body.type === 'vote' ? body.kind !== 'pre' : body.type === 'voted' && body.granted && !body.pre;
    (isVote && !this.#isVoteSaved ? this.#heldVotes : this.#messages).push({
      from: this.key,
      to,
      term,
      body,
    });
  }
}
