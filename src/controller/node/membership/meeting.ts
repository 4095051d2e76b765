/** CLUSTER MEET. Of two clusters that meet, one without keys ends its log, and the other absorbs its last state. */
import { hasWholeDatabases } from '../../../base/whole-databases.js';
import { hasAbsorbed, type Rank, yieldsTo } from '../../metadata/cluster-rules.js';
import { layoutOfCluster, refuseLayouts } from '../../metadata/database-rules.js';
import type { BusAddress, Contact, Image } from '../../metadata/state.js';
import { refuseMerge, summarizeUsers } from '../../metadata/user-rules.js';
import type { Envelope } from '../messages.js';
import type { Peers } from '../peers/peers.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import { commandTimeout, RETRY } from '../timing.js';
import type { Connection, ControllerWorld, Ending } from '../world.js';

/** The first repeats come quickly, because the other cluster may be in a merge of its own. In ms. */
const FIRST_RETRY = 20;
/** Later repeats are ever rarer, up to this interval, because the other cluster may be admitting many nodes at once. */
const LAST_RETRY = 1000;
const RETRY_GROWTH = 1.25;

const nextDelay = (delay: number): number =>
  delay < RETRY ? Math.min(2 * delay, RETRY) : Math.min(Math.floor(RETRY_GROWTH * delay), LAST_RETRY);

interface Invitation {
  readonly address: BusAddress;
  readonly port: number;
  until: number;
  sendAt: number;
  delay: number;
}

const nameOf = ({ ip, busPort }: BusAddress): string => `${ip}:${busPort}`;

export class Meeting {
  readonly #invitations = new Map<string, Invitation>();
  /** The node whose cluster ours should join: the highest in rank, or each of many MEETs would move all nodes once more. */
  #wish: { readonly into: Contact; readonly rank: Rank; readonly until: number } | null = null;
  /** The clusters that have asked us to be absorbed. */
  readonly #guests = new Map<Connection, Image>();
  #joinAt = 0;
  #joinDelay = RETRY;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    private readonly peers: Peers,
    private readonly end: (ending: Ending) => void,
  ) {}

  get isBusy(): boolean {
    return this.#invitations.size + this.#guests.size > 0 || this.#wish !== null || this.isMerging;
  }

  get isMerging(): boolean {
    const { successor } = this.store.state.header;
    return successor !== null && successor !== 'gossip';
  }

  /** The nodes that we have yet to meet. */
  get invited(): readonly { readonly address: BusAddress; readonly port: number }[] {
    return [...this.#invitations.values()];
  }

  get #rank(): Rank {
    const { state } = this.store;
    const { cluster, createdAt, used } = state.header;
    const databases = layoutOfCluster(state.nodes.values());
    return { cluster, createdAt, used, users: summarizeUsers(state), databases };
  }

  get #deadline(): number {
    return this.world.now() + commandTimeout(this.world.settings.nodeTimeout);
  }

  /** `port`: the other node's port for clients. */
  invite(address: BusAddress, port: number): void {
    const invitation = { address, port, until: this.#deadline, sendAt: 0, delay: FIRST_RETRY };
    this.#invitations.set(nameOf(address), invitation);
  }

  /** Handles `meet`, or its answer `met`. */
  met(connection: Connection, envelope: Envelope, theirs: Rank): void {
    const { store, world } = this;
    const address = this.peers.destinationOf(connection)?.address;
    const invitation = address ? this.#invitations.get(nameOf(address)) : undefined;
    const contact = {
      id: envelope.from,
      ip: envelope.ip || connection.peerIp,
      busPort: envelope.busPort,
      ...address,
    };
    const done = () => invitation !== undefined && this.#invitations.delete(nameOf(invitation.address));
    if (store.myself === undefined) {
      if (!world.data.hasKeys()) this.end({ kind: 'reset', hard: false });
      else
        world.log(
          'warning',
          `Cannot meet ${nameOf(contact)}: this node was removed and has keys. Use CLUSTER RESET.`,
        );
      return;
    }
    // A node alone knows whether it has keys, but its state may not say so yet.
    if (store.state.nodes.size === 1 && store.state.header.used !== world.data.hasKeys()) return;
    const ours = this.#rank;
    const disagreement = refuseLayouts(ours.databases, theirs.databases, 'it');
    // An earlier release cannot see the disagreement, and would end its log for a merge that never comes.
    const mayAnswer =
      disagreement === null || theirs.databases !== undefined || theirs.cluster === ours.cluster;
    if (envelope.message.type === 'meet' && mayAnswer)
      this.peers.reply(connection, { type: 'met', rank: ours });
    const refusal =
      disagreement ??
      (yieldsTo(ours, theirs)
        ? refuseMerge(ours.users, theirs.users)
        : refuseMerge(theirs.users, ours.users));
    if (theirs.cluster === ours.cluster) {
      if (store.state.nodes.has(envelope.from)) done();
    } else if (ours.used && theirs.used) {
      done();
      world.log(
        'warning',
        `Not merging with the cluster of ${nameOf(contact)}: both clusters have had keys, or all slots. Empty one node at a time, ` +
          'and send it CLUSTER RESET first.',
      );
    } else if (refusal !== null) {
      done();
      world.log('warning', `Not merging with the cluster of ${nameOf(contact)}: ${refusal}.`);
    } else if (yieldsTo(ours, theirs)) {
      const { rank = theirs } = this.#wish ?? {};
      if (rank.cluster === theirs.cluster || !yieldsTo(theirs, rank))
        this.#wish = { into: contact, rank: theirs, until: this.#deadline };
    }
  }

  /** The node at this address runs gossip: it has said so, or has closed the connection as other servers do. */
  metGossip(address: BusAddress): void {
    const invitation = this.#invitations.get(nameOf(address));
    if (invitation === undefined) return;
    this.#invitations.delete(nameOf(address));
    this.invitedByGossip(address, invitation.port);
  }

  /** A node alone and without keys can join gossip, unless it has whole databases. */
  invitedByGossip(address: BusAddress, port: number): void {
    if (hasWholeDatabases(this.world.settings.description.databases)) {
      this.world.log(
        'warning',
        `Refusing to meet ${nameOf(address)}: it does not follow the controller, which first-whole-database needs.`,
      );
      return;
    }
    if (this.store.state.nodes.size === 1 && !this.isMerging && !this.world.data.hasKeys()) {
      this.end({ kind: 'meet-gossip', address, port });
      return;
    }
    this.world.log(
      'warning',
      `Refusing to meet ${nameOf(address)}: it does not follow the controller. Run it on Kvasir with ` +
        'durable-replication yes, or set durable-replication no on every node of this cluster.',
    );
  }

  join(connection: Connection, image: Image): void {
    if (image.header.cluster !== this.store.state.header.cluster) this.#guests.set(connection, image);
  }

  closed(connection: Connection): void {
    this.#guests.delete(connection);
  }

  update(): void {
    const { peers, session, store, world } = this;
    const { header, nodes } = store.state;
    const now = world.now();
    if (header.successor !== null && header.successor !== 'gossip') {
      this.#sendInvitations(now);
      if (now < this.#joinAt) return;
      this.#joinAt = now + this.#joinDelay;
      this.#joinDelay = nextDelay(this.#joinDelay);
      peers.sendTo(header.successor, header.successor.id, { type: 'join', image: store.state.image });
      return;
    }
    this.#joinAt = 0;
    this.#joinDelay = RETRY;
    // A node that cannot register may need the MEET to find its cluster.
    if (!store.isRegistered) {
      this.#sendInvitations(now);
      return;
    }
    const hasKeys = (!header.used || nodes.size === 1) && world.data.hasKeys();
    if (header.used ? nodes.size === 1 && !hasKeys : hasKeys) {
      session.ask({ type: 'mark-used', used: hasKeys });
      return;
    }
    const wish =
      this.#wish && refuseMerge(this.#rank.users, this.#wish.rank.users) === null ? this.#wish : null;
    if (wish !== null && now < wish.until && yieldsTo(header, wish.rank) && !nodes.has(wish.into.id))
      session.ask({ type: 'dissolve', into: wish.into });
    else this.#wish = null;
    this.#absorbGuests();
    this.#sendInvitations(now);
  }

  #absorbGuests(): void {
    const { state } = this.store;
    for (const [connection, image] of this.#guests) {
      if (hasAbsorbed(state.nodes, image)) {
        this.#guests.delete(connection);
        this.peers.replyState(connection);
      } else {
        this.session.ask({ type: 'absorb', id: image.header.cluster, image });
      }
    }
  }

  #sendInvitations(now: number): void {
    for (const [name, invitation] of this.#invitations) {
      if (now > invitation.until) {
        this.#invitations.delete(name);
        this.world.log('warning', `Clusterbus handshake timeout ${name}`);
      } else if (now >= invitation.sendAt) {
        invitation.sendAt = now + invitation.delay;
        invitation.delay = nextDelay(invitation.delay);
        this.peers.sendTo(invitation.address, '', { type: 'meet', rank: this.#rank });
      }
    }
  }
}
