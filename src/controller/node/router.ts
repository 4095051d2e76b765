/** Passes each message, and the end of each connection, to the parts of the node that it concerns. */

import { compareGenerations, type Image, nodeOfVoter } from '../metadata/state.js';
import type { Operations } from './commands/operations.js';
import type { Consensus } from './leader/consensus.js';
import type { Meeting } from './membership/meeting.js';
import type { Registration } from './membership/registration.js';
import { Rivals } from './membership/rivals.js';
import type { TwinCheck } from './membership/twin.js';
import type { Envelope } from './messages.js';
import type { PeerTable } from './peers/peer-table.js';
import type { Peers } from './peers/peers.js';
import type { Session } from './peers/session.js';
import type { Pulses } from './roles/pulses.js';
import type { Role } from './roles/role.js';
import type { Store } from './storage/store.js';
import { isLarge } from './timing.js';
import type { UserSync } from './users/user-sync.js';
import type { Connection, ControllerWorld, Ending } from './world.js';

/** `refused`: nothing listens at the address. `ended`: the far end has closed an established connection. */
export type Closing = 'refused' | 'failed' | 'ended';

interface Parts {
  readonly store: Store;
  readonly peers: Peers;
  readonly table: PeerTable;
  readonly session: Session;
  readonly consensus: Consensus;
  readonly registration: Registration;
  readonly twin: TwinCheck;
  readonly role: Role;
  readonly pulses: Pulses;
  readonly meeting: Meeting;
  readonly operations: Operations;
  readonly users: UserSync;
}

export class Router {
  readonly #rivals: Rivals;

  constructor(
    private readonly world: ControllerWorld,
    private readonly parts: Parts,
    private readonly end: (ending: Ending) => void,
  ) {
    this.#rivals = new Rivals(parts.store, parts.session);
  }

  close(connection: Connection): void {
    this.closed(connection, 'failed');
    this.world.close(connection);
  }

  /** After an outage, TCP may wait as long again before it retransmits. */
  redial(node: string): void {
    const { peers, role, session } = this.parts;
    // Without a leader, the outage may have been ours, and have hit the links to voters whose hosts we do not watch.
    for (const connection of peers.unanswered((other) => other === node || !session.isAtRest))
      this.close(connection);
    peers.endBackoff(node);
    if (!session.isConnected) session.hurry();
    if (role.stance.kind === 'replica' && role.stance.replica.primary === node) role.stance.replica.redial();
  }

  closed(connection: Connection, how: Closing): void {
    const { consensus, meeting, peers, session } = this.parts;
    const destination = peers.destinationOf(connection);
    if (how === 'ended' && destination?.address && destination.node === '' && !peers.hasAnswered(connection))
      meeting.metGossip(destination.address);
    if (destination?.address && peers.hasAnswered(connection)) consensus.leader?.probeAgain(destination.node);
    peers.forget(connection);
    meeting.closed(connection);
    consensus.closed(connection);
    if (destination === undefined) return;
    if (destination.address === null) session.lost(destination.node);
    if (how === 'refused') this.#vacated(destination.node);
  }

  received(connection: Connection, envelope: Envelope): void {
    const { peers, registration, session, store, twin } = this.parts;
    const { from, to, message } = envelope;
    const expected = peers.destinationOf(connection)?.node ?? '';
    if (expected === store.id && from === store.id && envelope.process !== store.process)
      twin.answered(registration.describe(false));
    if (session.isCopy || (from !== store.id && connection.inbound && !this.#rivals.admit(envelope))) {
      peers.close(connection);
      return;
    }
    if (expected !== '' && expected !== from) {
      if (envelope.cluster === store.state.header.cluster) peers.learn(from, peers.addressOf(connection)!);
      this.close(connection);
      this.#vacated(expected);
      return;
    }
    peers.heard(connection, envelope);
    // A node may lead the controller before its new process is recorded.
    const isLeading =
      message.type === 'update' || (message.type === 'raft' && message.raft.body.type === 'append');
    this.parts.table.heard((isLeading && store.state.nodes.get(from)?.process) || envelope.process);
    if (to !== '' && to !== store.id) {
      peers.reply(connection, { type: 'present' });
      return;
    }
    if (message.type !== 'present') registration.learnAddress(connection);
    if (this.#receiveFromAnyCluster(connection, envelope)) return;
    const { cluster, generation } = store.state.header;
    const lead = envelope.cluster === cluster ? compareGenerations(envelope.generation, generation) : null;
    if (lead === 0) this.#receiveFromOurLog(connection, envelope);
    else if (lead !== null && lead > 0) peers.reply(connection, { type: 'want-state' });
    else if (lead !== null) peers.replyState(connection);
    else if (store.state.nodes.has(from)) peers.replyStateLater(connection);
    else peers.reply(connection, { type: 'present' });
  }

  /** Returns false for the messages that only make sense within one log. */
  #receiveFromAnyCluster(connection: Connection, envelope: Envelope): boolean {
    const { consensus, meeting, operations, peers, registration, session, store } = this.parts;
    const { from, process, message } = envelope;
    switch (message.type) {
      case 'meet':
      case 'met':
        if (registration.isLoaded && !operations.isResetting) meeting.met(connection, envelope, message.rank);
        return true;
      case 'join':
        meeting.join(connection, message.image);
        return true;
      case 'want-state':
        peers.reply(connection, {
          type: 'state',
          image: store.state.image,
          confirmedAgo: session.confirmedAgo,
        });
        // A node that takes over asks again.
        session.renew();
        return true;
      case 'state':
        operations.answered(
          from,
          message.image.header.cluster === store.state.header.cluster ? message.confirmedAgo : undefined,
        );
        this.#consider(message.image);
        return true;
      case 'present':
        if (store.state.nodes.get(from)?.process !== process) consensus.leader?.vacated(from);
        else consensus.leader?.answered(from);
        return true;
      case 'gossip': {
        const address = peers.destinationOf(connection)?.address;
        if (
          message.ended === store.state.header.cluster &&
          registration.isLoaded &&
          store.myself !== undefined
        )
          this.end({ kind: 'gossip' });
        else if (address) meeting.metGossip(address);
        return true;
      }
      default:
        return false;
    }
  }

  #receiveFromOurLog(connection: Connection, envelope: Envelope): void {
    const { consensus, peers, pulses, role, session, store, table } = this.parts;
    const { from, process, message } = envelope;
    const { leader } = consensus;
    switch (message.type) {
      case 'raft':
        consensus.received(connection, message);
        break;
      case 'heartbeat':
        if (leader !== null) leader.heartbeat(connection, envelope, message);
        else this.#redirect(connection, message.index);
        break;
      case 'moved':
        for (const voter of message.voters) peers.learn(voter.id, voter);
        break;
      case 'request':
        leader?.request({ node: from, process, change: message.change });
        break;
      case 'update':
        session.received(connection, envelope, message);
        break;
      case 'redirect':
        consensus.notLeading(from);
        session.redirected(from, message.leader);
        break;
      case 'cut-off':
        peers.cutOffAt = this.world.now();
        if (leader !== null) leader.yieldTo(from);
        else if (session.isConnected && session.leader === message.leader)
          peers.send(message.leader, message);
        break;
      case 'pulse':
        pulses.received(connection, envelope, message);
        break;
      case 'echo':
        table.echoed(process, message.sentAt);
        break;
      case 'ask-serving':
        peers.reply(connection, { type: 'serving', term: pulses.servingTerm });
        break;
      case 'serving':
        table.serves(process, message.term);
        break;
      case 'probe':
        peers.reply(connection, { type: 'present' });
        if (from !== store.id) session.suggest(from);
        break;
      case 'switch-to-me':
        if (role.stance.kind === 'primary' && store.myShard?.nodes.includes(from)) {
          this.world.log('notice', `Manual failover requested by replica ${from}.`);
          role.stance.primary.switchover.begin(from, { isWanted: true });
        }
        break;
      case 'want-users':
        this.parts.users.answerComparison(connection);
        break;
      case 'users':
        this.parts.users.compare(from, message.lines);
        break;
      case 'abort-migration':
        this.world.data.migrationAborted(from, message.name, message.reason);
        break;
    }
  }

  /** Answers a heartbeat. The redirect goes last: a sole voter decides whether to lead as soon as it has that. */
  #redirect(connection: Connection, index: number): void {
    const { peers, session, store } = this.parts;
    const voters = store.state.voters.map(nodeOfVoter);
    const movedVoters = peers.moved.filter(({ id }) => voters.includes(id));
    if (!session.isConnected && this.#needsState(index)) peers.replyState(connection);
    if (movedVoters.length > 0) peers.reply(connection, { type: 'moved', voters: movedVoters });
    peers.reply(connection, { type: 'redirect', leader: session.isConnected ? session.leader : null });
  }

  /** Whether a node at this index should not wait for a leader. In a large cluster most nodes lag a little. */
  #needsState(index: number): boolean {
    const { state, keptEntries } = this.parts.store;
    const mayLag = isLarge(state) && state.header.successor === null && index > 0;
    return index < state.index - (mayLag ? keptEntries : 0);
  }

  /** Adopts another node's state if it continues ours: later in the log, in a newer generation, or after a merge. */
  #consider(image: Image): void {
    const { consensus, session, store } = this.parts;
    const { header } = store.state;
    if (image.header.cluster === header.cluster) {
      const lead = compareGenerations(image.header.generation, header.generation);
      if (lead === 0) store.advanceTo(image);
      if (lead <= 0) return;
      if (store.state.index > 0 && store.state.nodes.size > 1)
        store.update({ inherited: store.local.inherited ?? store.myShard ?? null });
      this.world.log('notice', `Joining generation ${image.header.generation.number} of the controller.`);
    } else {
      const theirs = image.nodes.find(({ id }) => id === store.id);
      const ours = store.myself;
      if (ours === undefined || theirs?.origin !== ours.origin || theirs.merges <= ours.merges) return;
      this.world.log('notice', `Joined a cluster of ${image.nodes.length} nodes.`);
    }
    consensus.resign();
    store.switchTo(image, false);
    session.follow(null);
    session.hurry();
  }

  /** The node is not at its address. */
  #vacated(node: string): void {
    const { consensus, session } = this.parts;
    consensus.leader?.vacated(node);
    consensus.notLeading(node);
    session.vacated(node);
  }
}
