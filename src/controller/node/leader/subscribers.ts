/**
 * Sends the committed entries from the leader to the nodes. In a large cluster only the nodes that an entry concerns get it at
 * once. The others get all new entries in the answer to their next heartbeat, so their work does not grow with the rate of entries.
 */
import { changes, idOf, type LogEntry, type Move } from '../../metadata/state.js';
import type { MessageOf } from '../messages.js';
import type { Peers } from '../peers/peers.js';
import type { Store } from '../storage/store.js';
import { isLarge } from '../timing.js';
import type { Connection } from '../world.js';

type News = Pick<MessageOf<'update'>, 'offsets' | 'deadlock' | 'confirmedAt'>;

interface Subscriber {
  readonly node: string;
  readonly process: string;
  /** The last entry that the node has, or was sent. */
  index: number;
}

export class Subscribers {
  readonly #all = new Map<Connection, Subscriber>();
  /** The nodes whose requests the next entry answers. */
  readonly #askers = new Set<string>();
  #index: number;
  /** The open moves at `#index`. An entry that closes one has only its ID. */
  #moves: ReadonlyMap<string, Move>;

  constructor(
    private readonly store: Store,
    private readonly peers: Peers,
  ) {
    this.#index = store.state.index;
    this.#moves = new Map(store.state.moves);
  }

  /** Answers a heartbeat. `first` describes the sender if the connection is new. */
  answer(connection: Connection, first: Subscriber, news: News): void {
    if (!this.#all.has(connection)) this.#all.set(connection, first);
    this.#send(connection, this.#all.get(connection)!, news);
  }

  /** Returns the process that was subscribed. */
  remove(connection: Connection): string | undefined {
    const process = this.#all.get(connection)?.process;
    this.#all.delete(connection);
    return process;
  }

  asked(node: string): void {
    this.#askers.add(node);
  }

  /** Tells the nodes to look for the next leader. */
  redirect(): void {
    for (const connection of this.#all.keys())
      this.peers.reply(connection, { type: 'redirect', leader: null });
  }

  /** Returns whether the state has changed since the last call. */
  update(): boolean {
    const { raft, state } = this.store;
    if (state.index === this.#index) return false;
    const entries =
      isLarge(state) && state.header.successor === null ? raft.committedAfter(this.#index) : null;
    const concerned = entries && this.#concernedBy(entries);
    this.#index = state.index;
    this.#moves = new Map(state.moves);
    this.#askers.clear();
    for (const [connection, subscriber] of this.#all)
      if (subscriber.index < state.index && (concerned?.has(subscriber.node) ?? true))
        this.#send(connection, subscriber, { offsets: [] });
    return true;
  }

  /** Null for all nodes. */
  #concernedBy(entries: readonly LogEntry[]): Set<string> | null {
    const { moves, nodes, shards, users } = this.store.state;
    const concerned = new Set(this.#askers);
    const addShard = (id: string | undefined) => {
      for (const node of shards.get(id ?? '')?.nodes ?? []) concerned.add(node);
    };
    for (const { data } of entries) {
      if (data === null) continue;
      if (data.users !== undefined) return null;
      if (
        users !== null &&
        data.nodes.some((write) => changes(write, 'usersVersion') || changes(write, 'usersMissed'))
      )
        concerned.add(users.author);
      for (const id of data.nodes.map(idOf)) {
        concerned.add(id);
        addShard(nodes.get(id)?.shard);
      }
      for (const id of data.shards.map(idOf)) addShard(id);
      for (const id of data.moves.map(idOf)) {
        const move = moves.get(id) ?? this.#moves.get(id);
        addShard(move?.source);
        addShard(move?.target);
      }
    }
    return concerned;
  }

  #send(connection: Connection, subscriber: Subscriber, news: News): void {
    const { raft, state } = this.store;
    // The state may not have the newest committed entries yet.
    const entries =
      raft.committedAfter(subscriber.index)?.filter(({ index }) => index <= state.index) ?? null;
    const image = entries === null ? state.image : null;
    subscriber.index = image?.index ?? entries?.at(-1)?.index ?? subscriber.index;
    this.peers.reply(connection, { type: 'update', entries: entries ?? [], image, ...news });
  }
}
