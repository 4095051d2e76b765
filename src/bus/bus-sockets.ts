/**
 * Puts the links of the bus on sockets. Messages sent during a turn (one batch of bus events) are queued until `flush`,
 * because a vote must be on disk before any other node receives it.
 */

import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Config } from '../config/config.js';
import type { ConnectionAttempt } from '../controller/node/world.js';
import type { NativeServer } from '../native/addon.js';
import { BusAccess, type BusAccessRules } from './bus-access.js';
import { BusListeners } from './bus-listeners.js';
import { BusSocket, type Route, SocketEvent, type SocketHost } from './bus-socket.js';
import { attemptConnection } from './connection-attempt.js';
import { Handshakes } from './handshakes.js';
import { KeySurvey, Question, type SurveyRules, type SurveySockets } from './key-survey.js';
import { KeyedLinks, type LinkRules } from './keyed-links.js';
import type { BusLink, BusLinks } from './link.js';
import { MessageArena } from './message-arena.js';
import type { BacklogState } from './publish-backlog.js';
import { PublishedOutput } from './published-output.js';
import { Routes } from './routes.js';
import { SendQueue } from './send-queue.js';
import { UnknownPeers } from './unknown-peers.js';
import { UnsentMemory } from './unsent-memory.js';
import { Framer } from './wire/framer.js';

const TASK = 'a cluster bus link';
const INPUT_BYTES = 256 * 1024;

/** Every read of this thread's servers goes here. */
let input: Buffer | undefined;

export interface SocketRules extends BusAccessRules, LinkRules, SurveyRules {
  /** An outbound link has this local address. */
  connectedFrom(localIp: string): void;
}

export class BusSockets {
  /** flush() resets it. */
  readonly arena = new MessageArena();
  readonly survey: KeySurvey;
  readonly #host: SocketHost;
  readonly #links: BusLinks;
  readonly #boundary: ErrorBoundary;
  readonly #settleSoon: () => void;
  readonly #config: Config;
  readonly #listeners: BusListeners;
  readonly #routes: Routes;
  /** Those that have a link. */
  readonly #sockets = new Set<BusSocket>();
  readonly #handshakes = new Handshakes();
  readonly #unknown = new UnknownPeers();
  readonly #outgoing = new SendQueue<BusLink>();
  readonly #published: PublishedOutput<BusLink>;
  /** Messages queued for links that have no socket yet. */
  readonly #queuedBeforeConnect = new Map<BusLink, Buffer[]>();
  readonly #access: BusAccess;
  readonly #rules: SocketRules;
  /** The control plane's connections, until release(). The members would refuse them without a withheld key. */
  #held: Map<BusLink, () => void> | null;
  /** See KeyedSockets.withheld. */
  readonly #withheld = new Set<BusSocket>();

  /** `settleSoon` schedules the end of the turn, and is called after an event was reported to the bus. */
  constructor(
    links: BusLinks,
    settleSoon: () => void,
    { boundary, config, native }: { boundary: ErrorBoundary; config: Config; native: NativeServer },
    rules: SocketRules,
  ) {
    this.#rules = rules;
    this.#held = rules.offered.some((key) => rules.isWithheld(key)) ? new Map() : null;
    this.#access = new BusAccess(rules, boundary);
    this.#boundary = boundary;
    const surveySockets: SurveySockets = {
      connect: (link, host, port) => this.connect(link, host, port),
      close: (link) => this.close(link),
      send: (link, bytes) => {
        this.send(link, bytes);
        settleSoon();
      },
    };
    this.survey = new KeySurvey(rules, surveySockets, boundary);
    this.#links = new KeyedLinks(links, this.survey, rules, {
      keyOf: (link) => this.#access.keyOf(link.handle as BusSocket),
      withheld: (link) => this.#withheld.add(link.handle as BusSocket),
      refused: ({ peerIp }) =>
        this.#access.refused(
          peerIp,
          `Refusing ${peerIp} on the bus: it is no member, and has only a former password.`,
        ),
    });
    this.#settleSoon = settleSoon;
    this.#config = config;
    this.#routes = new Routes(config);
    this.#listeners = new BusListeners(config, native.bus);
    this.#host = { native: native.bus, arena: this.arena, memory: new UnsentMemory(), open: new Map() };
    this.#published = new PublishedOutput(this.#host, this.#access);
    input ??= Buffer.allocUnsafeSlow(INPUT_BYTES);
    native.bus.open(input, (event, id, value) => this.#onEvent(event, id, value));
  }

  /** @throws ServerError */
  listenOnAll(port: number, kind: string): Promise<void> {
    return this.#listeners.listen(port, kind);
  }

  rebind(): void {
    this.#listeners.rebind();
  }

  #onEvent(event: number, id: number, value: number): void {
    const { open } = this.#host;
    try {
      if (event === SocketEvent.accepted) this.#accept(id);
      else open.get(id)!.handle(event, value, input!);
    } catch (error) {
      this.#boundary.report(TASK, () => open.get(id)?.destroy(), error);
    }
  }

  #accept(id: number): void {
    const { native } = this.#host;
    if (native.refusesAccount(id)) {
      native.close(id);
      return;
    }
    const socket = new BusSocket(this.#host, this.#config.bool('tls-cluster'));
    const serve = () =>
      this.#serve(this.#links.accepted(socket.remoteAddress, socket.localAddress, socket), socket, null);
    this.#unknown.add(socket);
    socket.accept(id);
    if (socket.usesTls) socket.on('secureConnect', serve);
    else serve();
  }

  connect(link: BusLink, host: string, port: number): void {
    this.#queuedBeforeConnect.set(link, []);
    if (this.#held === null || link instanceof Question) this.#connect(link, host, port);
    else this.#held.set(link, () => this.#connect(link, host, port));
  }

  /** Makes the connections that were postponed. */
  release(): void {
    const held = this.#held?.values() ?? [];
    this.#held = null;
    for (const connect of held) connect();
  }

  #connect(link: BusLink, host: string, port: number): void {
    const guard = (step: () => void) => this.#guard(link, step);
    guard(() =>
      this.#routes.find(host, port, guard, (route) => {
        if (typeof route === 'string') this.#fail(link, route);
        else this.#open(link, route, `${host}:${port}`);
      }),
    );
  }

  /** Uses the links' last lookup of bind-source-addr, because a slow name server must not make a host seem lost. */
  attemptConnection(host: string, port: number): ConnectionAttempt {
    return attemptConnection(host, port, this.#routes.knownSource(host), this.#boundary);
  }

  /** An exception closes the link. The bus reconnects, and gossip repeats the lost information. */
  #guard<Result>(link: BusLink, work: () => Result): Result | undefined {
    return this.#boundary.run(TASK, () => this.#fail(link, 'internal error'), work);
  }

  /** Notifies the bus asynchronously, because the bus may be the caller. */
  #fail(link: BusLink, reason: string): void {
    this.close(link);
    setImmediate(
      this.#boundary.wrap(TASK, 'continue', () => {
        this.#links.linkFailed(link, reason);
        this.#published.closed(link);
        this.#settleSoon();
      }),
    );
  }

  #open(link: BusLink, route: Route, destination: string): void {
    const open = () => this.#openSocket(link, route, destination);
    if (this.#config.bool('tls-cluster')) this.#handshakes.add(() => this.#guard(link, open) ?? null);
    else open();
  }

  /** Returns null if the link was closed while it waited. */
  #openSocket(link: BusLink, route: Route, destination: string): BusSocket | null {
    const early = this.#queuedBeforeConnect.get(link);
    if (early === undefined) return null;
    this.#queuedBeforeConnect.delete(link);
    const socket = new BusSocket(this.#host, this.#config.bool('tls-cluster'));
    this.#serve(link, socket, destination);
    socket.on(socket.usesTls ? 'secureConnect' : 'connect', () => {
      link.localIp = socket.localAddress;
      this.#rules.connectedFrom(link.localIp);
      if (!this.#access.isProving(socket)) this.#linkUp(link);
    });
    socket.connect(route);
    for (const bytes of early) this.#access.write(socket, bytes);
    return socket;
  }

  #linkUp(link: BusLink): void {
    this.#links.linkUp(link);
    this.#settleSoon();
  }

  /** `destination` is null for an inbound link. */
  #serve(link: BusLink, socket: BusSocket, destination: string | null): void {
    const links = this.#links;
    const framer = new Framer(() => link.node !== null);
    this.#sockets.add(socket);
    link.handle = socket;
    let isUnknown = link.inbound;
    const takeMessage = (bytes: Buffer): boolean => {
      links.received(link, bytes);
      this.#settleSoon();
      return !link.closed;
    };
    const takePublishes = (bytes: Buffer): number => links.receivedPublishes(link, bytes);
    const receive = this.#access.add(
      socket,
      destination,
      {
        established: () => link.inbound || this.#linkUp(link),
        deliver: (bytes) => {
          if (!framer.push(bytes, takeMessage, takePublishes) && !link.closed) {
            links.invalidFrame(link);
            this.#settleSoon();
          }
          return !link.closed;
        },
      },
      // Every node that can answer a question accepts the handshake.
      link instanceof Question,
    );
    socket.onData = (chunk) => {
      try {
        receive(chunk);
      } catch (error) {
        this.#boundary.report(TASK, () => this.#fail(link, 'internal error'), error);
      }
      if (!isUnknown) return;
      isUnknown = link.node === null;
      if (isUnknown) this.#unknown.setBytes(socket, framer.memory + this.buffered(link));
      else this.#unknown.remove(socket);
    };
    socket.onDrain = () => this.#published.drained(link);
    socket.on('close', () =>
      this.#guard(link, () => {
        this.#sockets.delete(socket);
        this.#withheld.delete(socket);
        if (socket.connectError !== null) links.linkFailed(link, socket.connectError);
        links.linkDown(link);
        this.#published.closed(link);
        this.#settleSoon();
      }),
    );
  }

  send(link: BusLink, bytes: Buffer): void {
    this.#outgoing.add(link, bytes);
  }

  /** See BusWorld.sendPublished. */
  sendPublished(link: BusLink, bytes: Buffer): void {
    this.#published.queue.add(link, bytes);
  }

  backlog(link: BusLink): BacklogState | null {
    return this.#published.backlog(link);
  }

  /** See BusWorld.isPathBroken. */
  isPathBroken(link: BusLink): boolean {
    return (link.handle as BusSocket | null)?.isPathBroken ?? false;
  }

  /** Closes the link instead if its earlier messages exceed cluster-link-sendbuf-limit. */
  sendWithinLimit(link: BusLink, bytes: Buffer): void {
    const limit = this.#config.int('cluster-link-sendbuf-limit');
    if (limit > 0 && this.buffered(link) - this.#outgoing.bytesFor(link) > limit)
      this.#fail(link, 'send buffer limit');
    else this.send(link, bytes);
  }

  get isFlushed(): boolean {
    return this.#outgoing.isEmpty && this.#published.queue.isEmpty;
  }

  flush(): void {
    this.#outgoing.drain(this.#write);
    this.#published.flush();
    this.arena.reset();
  }

  readonly #write = (link: BusLink, bytes: Buffer): void => {
    const socket = link.handle as BusSocket | null;
    if (socket === null) this.#queuedBeforeConnect.get(link)?.push(this.arena.keep(bytes));
    else if (!socket.destroyed) this.#access.write(socket, bytes);
  };

  /** Closes the links whose key is no longer offered, or was withheld. */
  keysChanged(): void {
    this.survey.reset();
    this.#access.enforce();
    for (const socket of this.#withheld) socket.destroy();
  }

  /** See BusAccess. */
  get refusedPeer(): string | null {
    return this.#access.refusedPeer;
  }

  close(link: BusLink): void {
    (link.handle as BusSocket | null)?.destroy();
    this.#queuedBeforeConnect.delete(link);
    this.#held?.delete(link);
    this.#published.closed(link);
  }

  /** The number of unsent bytes. */
  buffered(link: BusLink): number {
    const socket = link.handle as BusSocket | null;
    let bytes = this.#outgoing.bytesFor(link) + this.#published.bytesFor(link);
    if (socket !== null) bytes += socket.unsentBytes + this.#access.buffered(socket);
    else for (const early of this.#queuedBeforeConnect.get(link) ?? []) bytes += early.length;
    return bytes;
  }

  get count(): number {
    return this.#sockets.size;
  }

  /** The memory of all unsent messages. */
  get memory(): number {
    return this.#outgoing.bytes + this.#published.queue.bytes + this.#host.memory.bytes;
  }

  end(): void {
    this.#listeners.close();
    this.#published.end();
    for (const socket of this.#host.open.values()) socket.destroy();
    this.#outgoing.clear();
    this.#queuedBeforeConnect.clear();
    this.#held = null;
  }
}
