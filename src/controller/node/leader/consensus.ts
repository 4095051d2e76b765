/** Drives this node's Raft log: saves it, sends its messages, applies what is committed, and starts and ends the leader's duties. */
import { nodeOfVoter } from '../../metadata/state.js';
import type { MessageOf } from '../messages.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peers } from '../peers/peers.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import { answerTimeout, isLarge } from '../timing.js';
import type { Connection, ControllerWorld } from '../world.js';
import { Leader } from './leader.js';

export class Consensus {
  #leader: Leader | null = null;
  /** The connections on which other voters have last asked, by voter. */
  readonly #askers = new Map<string, Connection>();
  readonly #startedAt: number;
  #linksAt = 0;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    private readonly peers: Peers,
    private readonly table: PeerTable,
  ) {
    this.#startedAt = world.now();
  }

  /** Null unless this node leads the log. Any message may end that, before advance() notices. */
  get leader(): Leader | null {
    const { raft } = this.store;
    return raft.isLeader && this.#leader?.term === raft.term ? this.#leader : null;
  }

  get mayCampaign(): boolean {
    const { raft, state, isFailing, isRegistered } = this.store;
    if (isFailing || this.session.isCopy || state.index > raft.lastIndex) return false;
    if (isRegistered) return true;
    // A leader that ignores our log has another process as this voter. A sole voter needs no vote, so nothing else would
    // stop an old copy of its directory from leading beside the real leader.
    return raft.voters.length === 1
      ? this.session.knowsNoLeader
      : !this.session.isConnected && !this.session.hasTwin;
  }

  received(connection: Connection, { raft, image }: MessageOf<'raft'>): void {
    const { store } = this;
    if (store.isFailing || raft.to !== store.raft.key) return;
    // A former voter's log has stopped, but its state shows what a voter that campaigns from an old directory lacks.
    if (raft.body.type === 'vote' && raft.body.lastIndex < store.state.index) return;
    if (raft.body.type === 'snapshot') {
      if (image === null || image.index < raft.body.base.index) return;
      store.advanceTo(image);
    }
    if (connection.inbound) this.#askers.set(raft.from, connection);
    store.raft.step(raft);
  }

  closed(connection: Connection): void {
    this.leader?.closed(connection);
    for (const [voter, asked] of this.#askers) if (asked === connection) this.#askers.delete(voter);
  }

  /**
   * When the leader dies, all nodes connect to the voters. In a large cluster the voters' own connections would wait behind
   * those, so they are kept open.
   */
  keepLinks(): void {
    const { id, raft, state } = this.store;
    const now = this.world.now();
    if (!isLarge(state) || raft.isLeader || !raft.voters.includes(raft.key) || now < this.#linksAt) return;
    this.#linksAt = now + answerTimeout(this.world.settings.nodeTimeout);
    for (const node of raft.voters.map(nodeOfVoter))
      if (node !== id) this.peers.send(node, { type: 'present' });
  }

  /** Starts an election early if the leader's host is lost. */
  watchLeader(): void {
    const { raft, state } = this.store;
    const leader =
      raft.leader === null || raft.isLeader ? undefined : state.nodes.get(nodeOfVoter(raft.leader));
    if (leader !== undefined && this.table.watch(leader, raft.leaderHeardAt) === 'lost') raft.leaderDied();
  }

  /** The node is dead, or says that it does not lead. */
  notLeading(node: string): void {
    const { raft } = this.store;
    if (raft.leader !== null && nodeOfVoter(raft.leader) === node) raft.leaderDied();
  }

  resign(): void {
    this.#leader?.resign();
    this.#leader = null;
  }

  /** Proceeds with saving the log, sends the messages that are ready, and applies what is committed. */
  advance(): void {
    const { peers, store, world } = this;
    this.#repairLog();
    const { raft } = store;
    store.save();
    const isSilent = store.isFailing || this.session.isCopy;
    if (isSilent) raft.stepDown();
    for (const message of raft.takeMessages()) {
      if (isSilent) break;
      const { type } = message.body;
      const image = type === 'snapshot' ? store.state.image : null;
      const asker = type === 'voted' || type === 'appended' ? this.#askers.get(message.to) : undefined;
      if (asker !== undefined) peers.reply(asker, { type: 'raft', raft: message, image });
      else peers.send(nodeOfVoter(message.to), { type: 'raft', raft: message, image });
    }
    if (!isSilent && raft.commitIndex > store.state.index)
      store.apply(raft.committedAfter(store.state.index)!);
    if (this.leader === null) this.resign();
    if (raft.isLeader && this.leader === null) {
      if (store.state.nodes.size > 1) world.log('notice', `Leading the controller in term ${raft.term}.`);
      const silentSince = Math.max(raft.leaderHeardAt, this.session.heardAt, this.#startedAt);
      this.#leader = new Leader(world, store, peers, this.table, raft.term, silentSince);
    }
  }

  /** Continues after the file was rolled back. */
  #repairLog(): void {
    const { store, world } = this;
    const { raft, state } = store;
    if (raft.rolledBack) {
      world.log('warning', "The controller's file is older than what it has acknowledged. Voting anew.");
      store.discardLog();
    } else if (
      state.index > raft.lastIndex &&
      state.voters.join() === raft.key &&
      raft.voters.every((key) => key === raft.key)
    ) {
      world.log('warning', "The controller's file is older than another node's state. Continuing from that.");
      store.continueLog();
    }
  }
}
