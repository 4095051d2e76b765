/** Raft servers with a manual clock and network. Each saves what Raft asks for before its messages leave, as a node does. */
import { Raft } from '../../../src/controller/raft/raft.js';
import {
  EMPTY_LOG,
  type RaftBody,
  type RaftMessage,
  type SavedLog,
} from '../../../src/controller/raft/types.js';

export const ELECTION_TIMEOUT = 900;

export type Message = RaftMessage<string>;

/** A log whose entries have these terms, from index 1. */
export function logOf(voters: string, ...terms: number[]): SavedLog<string> {
  return {
    vote: { term: terms.at(-1) ?? 0, votedFor: null },
    base: { index: 0, term: 0, voters: [...voters] },
    entries: terms.map((term, i) => ({ index: i + 1, term, data: `${i + 1}@${term}`, voters: null })),
  };
}

/** Servers are named by one letter, and a string names several. */
export class RaftGroup {
  now = 0;
  mayCampaign = true;
  readonly disks = new Map<string, SavedLog<string>>();
  /** All messages so far, including the lost ones. */
  readonly sent: Message[] = [];
  isLost: (message: Message) => boolean = () => false;
  readonly #servers = new Map<string, Raft<string>>();

  constructor(voters: string, logs: Record<string, SavedLog<string>> = {}) {
    for (const key of voters) this.start(key, logs[key] ?? logOf(voters));
  }

  /** A group that `a` leads in term 1. */
  static led(voters: string): RaftGroup {
    const group = new RaftGroup(voters);
    group.timeOut('a');
    group.heartbeat('a');
    return group;
  }

  get leaders(): string {
    return [...this.#servers.keys()].filter((key) => this.server(key).isLeader).join('');
  }

  server(key: string): Raft<string> {
    return this.#servers.get(key)!;
  }

  terms(key: string): number[] {
    return this.server(key).image.entries.map(({ term }) => term);
  }

  /** Starts or restarts a server. */
  start(key: string, saved: SavedLog<string> = this.disks.get(key) ?? EMPTY_LOG): void {
    this.disks.set(key, saved);
    const host = {
      now: () => this.now,
      random: () => 0,
      electionTimeout: () => ELECTION_TIMEOUT,
      longestHeartbeat: () => Infinity,
      mayCampaign: () => this.mayCampaign,
    };
    this.#servers.set(key, new Raft(key, saved, host));
  }

  /** From now on, only the messages between `keys` and the other servers are lost. */
  isolate(keys: string): void {
    this.isLost = ({ from, to }) => keys.includes(from) !== keys.includes(to);
  }

  /** Lets the election timeout pass, which only this server notices. */
  timeOut(key: string): void {
    this.#tick(key, ELECTION_TIMEOUT);
  }

  heartbeat(key: string): void {
    this.#tick(key, ELECTION_TIMEOUT / 3);
  }

  propose(key: string, data: string): void {
    this.server(key).propose(data);
    this.deliver();
  }

  /** Gives a server one message, and returns its answers without delivering them. */
  ask(from: string, to: string, term: number, body: RaftBody<string>): RaftBody<string>[] {
    this.server(to).step({ from, to, term, body });
    return this.#flush(to).map((message) => message.body);
  }

  /** Runs until no message is left. */
  deliver(): void {
    for (let round = 0; round < 1000; round++) {
      const messages = [...this.#servers.keys()].flatMap((key) => this.#flush(key));
      if (messages.length === 0) return;
      for (const message of messages) if (!this.isLost(message)) this.#servers.get(message.to)?.step(message);
    }
    throw new Error('the servers do not come to rest');
  }

  #tick(key: string, ms: number): void {
    this.now += ms;
    this.server(key).tick();
    this.deliver();
  }

  #flush(key: string): Message[] {
    const raft = this.server(key);
    const { unsaved } = raft;
    if (unsaved?.kind === 'all') this.disks.set(key, raft.image);
    if (unsaved?.kind === 'tail') {
      const { base, entries } = this.disks.get(key)!;
      const kept = entries.filter(({ index }) => index < (unsaved.entries[0]?.index ?? Infinity));
      this.disks.set(key, { vote: unsaved.vote, base, entries: [...kept, ...unsaved.entries] });
    }
    raft.beginSave();
    raft.confirmSave();
    const messages = raft.takeMessages();
    this.sent.push(...messages);
    return messages;
  }
}
