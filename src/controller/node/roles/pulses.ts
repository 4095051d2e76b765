/**
 * Sends and answers the pulses that fill the table of peers. A primary sends them to its shard, or to its whole group, and a node
 * that stops sends them to the voters.
 */
import {
  holdersOf,
  nodeOfVoter,
  observersOf,
  pulsingShardOf,
  type ShardRecord,
} from '../../metadata/state.js';
import type { Envelope, Message, MessageOf, Suspect } from '../messages.js';
import type { Store } from '../storage/store.js';
import { pulseInterval, SILENT_PULSES } from '../timing.js';
import type { Connection, ControllerWorld } from '../world.js';
import type { Contacts } from './lease.js';
import type { Role } from './role.js';

export class Pulses {
  /** When update() next has work. */
  dueAt = Infinity;
  /** By the primary's last pulse: the replicas outside the in-sync set that had caught up, and when that was. */
  caughtUp: { readonly nodes: readonly string[]; readonly at: number } = { nodes: [], at: -Infinity };
  #sentAt = -Infinity;
  /** A change of this is worth a pulse at once. */
  #news = '';
  #askedAt = -Infinity;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly contacts: Contacts,
    private readonly role: Role,
  ) {}

  /** The term in which this node serves as a primary, or 0. */
  get servingTerm(): number {
    const { leading } = this.role;
    return leading?.lease.mayServe ? leading.term : 0;
  }

  get #isGroup(): boolean {
    return this.world.settings.description.confirms === true;
  }

  get #shard(): ShardRecord | undefined {
    return pulsingShardOf(this.store.state, this.store.id, this.#isGroup);
  }

  /** The nodes with which our role exchanges pulses. A cluster that is still forming has no clients to protect. */
  get #partners(): string[] {
    const { id, state } = this.store;
    const shard = this.#shard;
    const { kind } = this.role.stance;
    if (!shard?.led || (kind !== 'primary' && kind !== 'replica')) return [];
    if (!state.header.used && !this.role.leading?.switchover.isPending) return [];
    if (shard.primary !== id) return [shard.primary];
    return (this.#isGroup ? [...state.nodes.keys()] : shard.nodes).filter((other) => other !== id);
  }

  /** Watches the hosts of our partners. Returns those that the leader should hear of. */
  watchHosts(): Suspect[] {
    const { id, state } = this.store;
    const suspects: Suspect[] = [];
    for (const other of this.#partners) {
      const node = state.nodes.get(other)!;
      const shard = this.#shard!;
      const counts = observersOf(shard, other).includes(id);
      if (node.health !== 'up' && !(counts && holdersOf(shard).includes(other))) continue;
      const verdict = this.contacts.table.watch(node);
      if (counts && verdict !== 'alive') suspects.push([other, verdict]);
    }
    return suspects;
  }

  received(
    connection: Connection,
    { from, process }: Envelope,
    { sentAt, term, caughtUp }: MessageOf<'pulse'>,
  ): void {
    const { peers, table } = this.contacts;
    const { stance } = this.role;
    table.serves(process, term);
    if (caughtUp !== undefined) this.caughtUp = { nodes: caughtUp, at: this.world.now() };
    const follows = stance.kind === 'replica' && stance.replica.primary === from;
    peers.reply(connection, follows ? { type: 'echo', sentAt } : { type: 'present' });
  }

  update(isStopping: boolean): void {
    const { id, state } = this.store;
    const now = this.world.now();
    const interval = pulseInterval(this.world.settings.nodeTimeout);
    const ids = this.#shard?.primary === id ? this.#partners : [];
    if (isStopping)
      ids.push(...state.voters.map(nodeOfVoter).filter((voter) => voter !== id && !ids.includes(voter)));
    this.dueAt = this.#isGroup ? this.#askPrimary(now, interval) : Infinity;
    if (ids.length === 0) return;
    const news = `${this.servingTerm} ${isStopping} ${this.role.leading?.switchover.since}`;
    if (now >= this.#sentAt + interval || news !== this.#news) this.#send(ids, now);
    this.#news = news;
    this.dueAt = Math.min(this.dueAt, this.#sentAt + interval);
  }

  #send(ids: readonly string[], now: number): void {
    const { peers, table } = this.contacts;
    const { leading } = this.role;
    const caughtUp = leading?.takeCaughtUp() ?? [];
    const pulse: Message = {
      type: 'pulse',
      sentAt: Math.floor(now),
      term: this.servingTerm,
      ...(caughtUp.length > 0 && { caughtUp }),
    };
    if (caughtUp.length > 0) this.caughtUp = { nodes: caughtUp, at: now };
    this.#sentAt = now;
    for (const id of ids) {
      const node = this.store.state.nodes.get(id);
      if (node === undefined) continue;
      peers.send(id, pulse);
      table.pulsed(node.process);
    }
    leading?.lease.renewIfUnconfirmed();
  }

  /** Asks for the term if no pulse brings it, because the primary cannot dial us. Returns when to look again. */
  #askPrimary(now: number, interval: number): number {
    const { peers, table } = this.contacts;
    const { id, state } = this.store;
    const shard = this.#shard;
    const primary = shard?.led && shard.primary !== id ? state.nodes.get(shard.primary) : undefined;
    if (primary === undefined) return Infinity;
    const dueAt = Math.max(
      this.#askedAt + interval,
      table.of(primary).servingAt + SILENT_PULSES * table.pulseOf(primary),
    );
    if (now < dueAt) return dueAt;
    this.#askedAt = now;
    peers.send(primary.id, { type: 'ask-serving' });
    return now + interval;
  }
}
