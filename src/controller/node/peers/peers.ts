/** Connections to other nodes, opened on demand and closed when idle. A message that cannot be sent is dropped. */
import type { BusAddress, Contact } from '../../metadata/state.js';
import { type Envelope, FORMAT, type Message } from '../messages.js';
import type { Store } from '../storage/store.js';
import { answerTimeout, isLarge } from '../timing.js';
import type { Connection, ControllerWorld } from '../world.js';

/** Messages to this node itself take this connection. */
export const LOOPBACK: Connection = { inbound: true, peerIp: '', localIp: '' };

const FIRST_BACKOFF = 25;
const LONGEST_BACKOFF = 1000;
/** In answer timeouts. The side that has accepted a connection waits longer. */
const OUTBOUND_IDLE = 4;
const INBOUND_IDLE = 60_000;
/** How long an address has to accept a connection, in ms, if its node has been heard at another. */
const MOVED_TIMEOUT = 500;
const UNANSWERED: readonly Message['type'][] = [
  'request',
  'present',
  'join',
  'cut-off',
  'switch-to-me',
  'switch-over',
  'serving',
  'abort-migration',
];

/** The far end of an outbound connection. */
export interface Destination {
  /** '' for any node. */
  readonly node: string;
  /** Null: wherever the node is. */
  readonly address: BusAddress | null;
}

interface Route extends Destination {
  connection: Connection | null;
  dialled?: BusAddress;
  /** The process that has answered on the connection. */
  process: string | null;
  /** The node's process that we have last heard from. A new one ends the backoff. */
  lastProcess?: string;
  /** The connections in a row that got no answer. It selects the next address. */
  failures: number;
  notBefore: number;
  usedAt: number;
  askedAt: number | null;
}

const isSame = (a: BusAddress, b: BusAddress | undefined): boolean =>
  a.ip === b?.ip && a.busPort === b.busPort;

export class Peers {
  /** When a node last told us that it cannot reach the leader. */
  cutOffAt = Number.NEGATIVE_INFINITY;
  /** By node ID, or by node ID and address. */
  readonly #routes = new Map<string, Route>();
  readonly #outbound = new Map<Connection, Route>();
  /** When each inbound connection last had a message. */
  readonly #inbound = new Map<Connection, number>();
  /** Where nodes have connected from that are not at their recorded addresses, as after a restart. */
  readonly #learned = new Map<string, BusAddress>();
  readonly #stateSentAt = new WeakMap<Connection, number>();
  #loopback: Envelope[] = [];

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
  ) {}

  send(node: string, message: Message): void {
    if (node === this.store.id) this.reply(LOOPBACK, message);
    else this.#sendOn(this.#route(node, { node, address: null }), message);
  }

  sendTo(address: BusAddress, node: string, message: Message): void {
    this.#sendOn(this.#route(`${node} ${address.ip} ${address.busPort}`, { node, address }), message);
  }

  reply(connection: Connection, message: Message): void {
    if (connection === LOOPBACK) this.#loopback.push(this.envelope('', message));
    else this.world.send(connection, this.envelope('', message));
  }

  /** The receiver repeats its question until it has read the state, so a large one is not sent each time. */
  replyState(connection: Connection): void {
    const { store, world } = this;
    const sentAt = this.#stateSentAt.get(connection) ?? Number.NEGATIVE_INFINITY;
    if (isLarge(store.state) && world.now() - sentAt < answerTimeout(world.settings.nodeTimeout)) return;
    this.#stateSentAt.set(connection, world.now());
    this.reply(connection, { type: 'state', image: store.state.image });
  }

  /** For a node that is getting the state elsewhere. In a large cluster we send it only if the node keeps asking. */
  replyStateLater(connection: Connection): void {
    if (!this.#stateSentAt.has(connection)) this.#stateSentAt.set(connection, this.world.now());
    this.replyState(connection);
  }

  takeLoopback(): Envelope[] {
    const envelopes = this.#loopback;
    this.#loopback = [];
    return envelopes;
  }

  destinationOf(connection: Connection): Destination | undefined {
    return this.#outbound.get(connection);
  }

  /** Whether the far end has answered on this outbound connection. */
  hasAnswered(connection: Connection): boolean {
    return (this.#outbound.get(connection)?.process ?? null) !== null;
  }

  /** Whether this process has answered on our current connection to its node. */
  reaches(node: string, process: string): boolean {
    return this.#routes.get(node)?.process === process;
  }

  /** The address to which an outbound connection was opened. */
  addressOf(connection: Connection): BusAddress | undefined {
    return this.#outbound.get(connection)?.dialled;
  }

  /** Called for each message from the node that the connection was meant for. */
  heard(connection: Connection, { from, process, ip, busPort }: Envelope): void {
    if (connection === LOOPBACK) return;
    const own = this.#outbound.get(connection);
    if (own !== undefined) {
      if (own.node === '' && own.address !== null) this.learn(from, own.address);
      own.process = own.lastProcess = process;
      own.askedAt = null;
      return;
    }
    this.#inbound.set(connection, this.world.now());
    const record = this.store.state.nodes.get(from);
    if (record === undefined) return;
    this.learn(from, { ip: ip || connection.peerIp, busPort });
    const route = this.#routes.get(from);
    if (route === undefined) return;
    // Our connection may lead to a dead process, or to a copy of the node.
    const isNew = route.process === null && route.lastProcess !== process;
    const isReplaced = route.process !== null && route.process !== process && record.process === process;
    if (route.connection !== null && (isReplaced || (isNew && route.lastProcess !== undefined)))
      this.close(route.connection);
    if (isNew) {
      route.failures = this.#learned.has(from) ? 1 : 0;
      route.notBefore = 0;
    }
    route.lastProcess = process;
  }

  /** The node may be at this address. If it does not answer at its recorded one, that is tried next. */
  learn(node: string, { ip, busPort }: BusAddress): void {
    const address = { ip, busPort };
    const recorded = this.store.state.nodes.get(node)?.description;
    if (recorded === undefined || node === this.store.id) return;
    if (isSame(address, this.#learned.get(node) ?? recorded)) return;
    if (isSame(address, recorded)) {
      this.#learned.delete(node);
      return;
    }
    this.#learned.set(node, address);
    const route = this.#routes.get(node);
    if (route === undefined || route.process !== null) return;
    if (route.connection !== null) this.close(route.connection);
    route.failures = 1;
    route.notBefore = 0;
  }

  /** The nodes that we have found away from their recorded addresses. */
  get moved(): Contact[] {
    return [...this.#learned].flatMap(([id, found]) => {
      const recorded = this.store.state.nodes.get(id)?.description;
      return found.ip === '' || isSame(found, recorded) ? [] : [{ id, ...found }];
    });
  }

  close(connection: Connection): void {
    if (connection === LOOPBACK) return;
    this.forget(connection);
    this.world.close(connection);
  }

  /** Our connections to these nodes that still await an answer. */
  unanswered(matches: (node: string) => boolean): Connection[] {
    return [...this.#outbound]
      .filter(([, { node, askedAt }]) => askedAt !== null && matches(node))
      .map(([connection]) => connection);
  }

  endBackoff(node: string): void {
    const route = this.#routes.get(node);
    if (route !== undefined) route.failures = route.notBefore = 0;
  }

  /** The connection has ended. */
  forget(connection: Connection): void {
    this.#inbound.delete(connection);
    const route = this.#outbound.get(connection);
    if (route === undefined) return;
    this.#outbound.delete(connection);
    route.failures = route.process === null ? route.failures + 1 : 0;
    const backoff = route.failures === 0 ? 0 : FIRST_BACKOFF * 2 ** Math.min(route.failures - 1, 8);
    route.notBefore = this.world.now() + Math.min(backoff, LONGEST_BACKOFF);
    route.connection = route.process = route.askedAt = null;
  }

  /** Returns the connections that are idle, or have left a question unanswered. */
  expired(): Connection[] {
    const now = this.world.now();
    const timeout = answerTimeout(this.world.settings.nodeTimeout);
    const expired: Connection[] = [];
    for (const [key, { connection, dialled, usedAt, askedAt }] of this.#routes) {
      const learned = this.#learned.get(key);
      const hasMoved = connection?.localIp === '' && learned !== undefined && !isSame(learned, dialled);
      const isIdle = now - usedAt > OUTBOUND_IDLE * timeout;
      if (connection === null && isIdle) this.#routes.delete(key);
      else if (
        connection !== null &&
        (isIdle || now - (askedAt ?? now) > (hasMoved ? MOVED_TIMEOUT : timeout))
      )
        expired.push(connection);
    }
    for (const [connection, heardAt] of this.#inbound)
      if (now - heardAt > INBOUND_IDLE) expired.push(connection);
    for (const node of this.#learned.keys())
      if (!this.store.state.nodes.has(node)) this.#learned.delete(node);
    return expired;
  }

  /** After a stall of this process, answers may be waiting to be read. */
  excuseSilence(): void {
    for (const route of this.#outbound.values()) if (route.askedAt !== null) route.askedAt = this.world.now();
  }

  #route(key: string, { node, address }: Destination): Route {
    let route = this.#routes.get(key);
    if (route === undefined) {
      route = {
        node,
        address,
        connection: null,
        process: null,
        failures: 0,
        notBefore: 0,
        usedAt: 0,
        askedAt: null,
      };
      this.#routes.set(key, route);
    }
    return route;
  }

  #sendOn(route: Route, message: Message): void {
    const now = this.world.now();
    route.usedAt = now;
    if (route.connection === null) {
      const addresses = route.address === null ? this.#addressesOf(route.node) : [route.address];
      const address = addresses[route.failures % addresses.length];
      if (address === undefined || now < route.notBefore) return;
      route.dialled = address;
      route.connection = this.world.connect(address.ip, address.busPort);
      this.#outbound.set(route.connection, route);
    }
    if (!UNANSWERED.includes(message.type)) route.askedAt ??= now;
    this.world.send(route.connection, this.envelope(route.node, message));
  }

  #addressesOf(node: string): BusAddress[] {
    const recorded = this.store.state.nodes.get(node)?.description;
    if (recorded === undefined) return [];
    const addresses: BusAddress[] = recorded.ip === '' ? [] : [recorded];
    const learned = this.#learned.get(node);
    if (learned !== undefined && !isSame(learned, recorded)) addresses.push(learned);
    const { hostname } = recorded.announced;
    if (hostname !== '') addresses.push({ ip: hostname, busPort: recorded.busPort });
    return addresses;
  }

  envelope(to: string, message: Message): Envelope {
    const { id: from, process, state } = this.store;
    const { cluster, generation } = state.header;
    const { ip, busPort } = this.world.settings.description;
    return { cluster, generation, from, process, to, ip, busPort, format: FORMAT, message };
  }
}
