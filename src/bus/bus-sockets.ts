/**
 * Node sockets for the links of the bus. Messages sent during a turn (one batch of bus
 * events) are queued until `flush`, because a vote must be on disk before any other node receives it.
 */

import { lookup } from 'node:dns';
import { connect, createServer, isIP, type Server, type Socket, type TcpNetConnectOpts } from 'node:net';
import {
  type ConnectionOptions,
  createServer as createTlsServer,
  type SecureContextOptions,
  type Server as TlsServer,
  connect as tlsConnect,
} from 'node:tls';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { useRealTicks, withRealTicks } from '../base/real-ticks.js';
import type { Config } from '../config/config.js';
import type { ConnectionAttempt } from '../controller/node/world.js';
import { BusAccess, type BusAccessRules } from './bus-access.js';
import { attemptConnection } from './connection-attempt.js';
import { Handshakes } from './handshakes.js';
import type { BusLink, BusLinks } from './link.js';
import { keepAlive, Listeners } from './listen.js';
import { unsentBytes } from './paced-writes.js';
import { SendQueue } from './send-queue.js';
import { connectionId, MAX_CONNECTIONS, UnknownPeers } from './unknown-peers.js';
import { Framer } from './wire/framer.js';

const TASK = 'a cluster bus link';

const sourceKey = (source: string, host: string): string => `${isIP(host)} ${source}`;

export class BusSockets<Link extends BusLink = BusLink> {
  readonly #links: BusLinks<Link>;
  readonly #boundary: ErrorBoundary;
  readonly #settleSoon: () => void;
  readonly #config: Config;
  readonly #listeners: Listeners;
  readonly #sockets = new Set<Socket>();
  readonly #handshakes = new Handshakes();
  readonly #unknown = new UnknownPeers();
  readonly #outgoing = new SendQueue<Link>();
  /** Messages queued for links that have no socket yet. */
  readonly #queuedBeforeConnect = new Map<Link, Buffer[]>();
  /** The last address of a host name in bind-source-addr, by sourceKey(). */
  readonly #sourceAddresses = new Map<string, string>();
  readonly #tls: () => PeerTls | null;
  readonly #access: BusAccess;
  /** Performs the TLS handshake on accepted connections. `tls` holds the settings it was created with. */
  #secured: { server: TlsServer; tls: PeerTls } | null = null;

  /**
   * `settleSoon` schedules the end of the turn, and is called after an event was reported to the bus. `tls`
   * returns the settings for new connections.
   */
  constructor(
    links: BusLinks<Link>,
    settleSoon: () => void,
    { boundary, config, tls }: { boundary: ErrorBoundary; config: Config; tls: () => PeerTls | null },
    rules: BusAccessRules,
  ) {
    this.#access = new BusAccess(rules, boundary);
    this.#boundary = boundary;
    this.#links = links;
    this.#settleSoon = settleSoon;
    this.#tls = tls;
    this.#config = config;
    this.#listeners = new Listeners(config, () => this.#createServer(), MAX_CONNECTIONS);
  }

  /** @throws ServerError */
  listenOnAll(port: number, kind: string): Promise<void> {
    return this.#listeners.listen(port, kind);
  }

  rebind(): void {
    this.#listeners.rebind();
  }

  #createServer(): Server {
    return createServer({ noDelay: true }, (socket) =>
      this.#boundary.run(
        TASK,
        () => socket.destroy(),
        () => {
          this.#unknown.add(useRealTicks(socket));
          const tls = this.#tls();
          if (tls === null) this.#accepted(socket);
          else this.#securedBy(tls).emit('connection', socket.unref());
        },
      ),
    );
  }

  #accepted(socket: Socket): void {
    const ip = (address: string | undefined) => (address ?? '').replace(/^::ffff:/, '');
    this.#serve(
      this.#links.accepted(ip(socket.remoteAddress), ip(socket.localAddress), socket),
      socket,
      null,
    );
  }

  #securedBy(tls: PeerTls): TlsServer {
    if (this.#secured?.tls !== tls) {
      const server = createTlsServer(
        { ...tls.server, requestCert: true, rejectUnauthorized: true },
        (socket) =>
          this.#boundary.run(
            TASK,
            () => socket.destroy(),
            () => this.#accepted(useRealTicks(socket)),
          ),
      );
      // Node leaves the socket open after a handshake has timed out.
      server.on(
        'tlsClientError',
        this.#boundary.wrap(TASK, 'continue', (_: Error, socket: Socket) => socket.destroy()),
      );
      this.#secured = { server, tls };
    }
    return this.#secured.server;
  }

  connect(link: Link, host: string, port: number): void {
    const source = this.#config.str('bind-source-addr');
    const to = { host, port, noDelay: true };
    this.#queuedBeforeConnect.set(link, []);
    this.#guard(link, () => {
      if (source === '') return this.#open(link, to);
      if (isIP(source) !== 0) return this.#open(link, { ...to, localAddress: source });
      lookup(source, { family: isIP(host) }, (error, localAddress) =>
        this.#guard(link, () => {
          if (error !== null) return this.#fail(link, `bind-source-addr: ${error.message}`);
          this.#sourceAddresses.set(sourceKey(source, host), localAddress);
          this.#open(link, { ...to, localAddress });
        }),
      );
    });
  }

  /** Uses the links' last lookup of bind-source-addr, because a slow name server must not make a host seem lost. */
  attemptConnection(host: string, port: number): ConnectionAttempt {
    const source = this.#config.str('bind-source-addr');
    const address = this.#sourceAddresses.get(sourceKey(source, host)) ?? source;
    return attemptConnection(host, port, address, this.#boundary);
  }

  /** An exception closes the link. The bus reconnects, and gossip repeats the lost information. */
  #guard<Result>(link: Link, work: () => Result): Result | undefined {
    return this.#boundary.run(TASK, () => this.#fail(link, 'internal error'), work);
  }

  /** Notifies the bus asynchronously, because the bus may be the caller. */
  #fail(link: Link, reason: string): void {
    this.close(link);
    setImmediate(
      this.#boundary.wrap(TASK, 'continue', () => {
        this.#links.linkFailed(link, reason);
        this.#settleSoon();
      }),
    );
  }

  #open(link: Link, to: TcpNetConnectOpts): void {
    const tls = this.#tls();
    if (tls === null) this.#openSocket(link, to, null);
    else this.#handshakes.add(() => this.#guard(link, () => this.#openSocket(link, to, tls)) ?? null);
  }

  /** Returns null if the link was closed while it waited. */
  #openSocket(link: Link, to: TcpNetConnectOpts, tls: PeerTls | null): Socket | null {
    const early = this.#queuedBeforeConnect.get(link);
    if (early === undefined) return null;
    this.#queuedBeforeConnect.delete(link);
    const socket = useRealTicks(
      withRealTicks(() => (tls === null ? connect(to) : tlsConnect({ ...to, ...tls.client }))),
    );
    this.#serve(link, socket, `${to.host}:${to.port}`);
    socket.once(tls === null ? 'connect' : 'secureConnect', () =>
      this.#guard(link, () => {
        link.localIp = socket.localAddress ?? '';
        if (!this.#access.isProving(socket)) this.#linkUp(link);
      }),
    );
    for (const bytes of early) this.#access.write(socket, bytes);
    return socket;
  }

  #linkUp(link: Link): void {
    this.#links.linkUp(link);
    this.#settleSoon();
  }

  /** `destination` is null for an inbound link. */
  #serve(link: Link, socket: Socket, destination: string | null): void {
    const links = this.#links;
    const framer = new Framer(() => link.node !== null);
    this.#sockets.add(socket.unref());
    link.handle = socket;
    keepAlive(socket, this.#config);
    let unknownId = link.inbound ? connectionId(socket) : null;
    const limitUnknown = (id: string): void => {
      if (link.node === null) {
        this.#unknown.setBytes(id, framer.memory + this.buffered(link));
      } else {
        this.#unknown.remove(id);
        unknownId = null;
      }
    };
    const takeMessage = (bytes: Buffer): boolean => {
      links.received(link, bytes);
      this.#settleSoon();
      return !link.closed;
    };
    const takePublishes = (bytes: Buffer): number => links.receivedPublishes(link, bytes);
    const receive = this.#access.add(socket, destination, {
      established: () => link.inbound || this.#linkUp(link),
      deliver: (bytes) => {
        if (!framer.push(bytes, takeMessage, takePublishes) && !link.closed) {
          links.invalidFrame(link);
          this.#settleSoon();
        }
        return !link.closed;
      },
    });
    socket.on('data', (chunk) =>
      this.#guard(link, () => {
        receive(chunk);
        if (unknownId !== null) limitUnknown(unknownId);
      }),
    );
    socket.on('error', (error) =>
      this.#guard(link, () => {
        // A name with several addresses has an error for each, and has refused only if all have.
        const errors: NodeJS.ErrnoException[] = error instanceof AggregateError ? error.errors : [error];
        const { syscall, message } = errors.find(({ code }) => code !== 'ECONNREFUSED') ?? errors[0]!;
        if (!link.inbound && (syscall === 'connect' || syscall === 'getaddrinfo'))
          links.linkFailed(link, message);
      }),
    );
    socket.on('close', () =>
      this.#guard(link, () => {
        this.#sockets.delete(socket);
        links.linkDown(link);
        this.#settleSoon();
      }),
    );
  }

  send(link: Link, bytes: Buffer): void {
    this.#outgoing.add(link, bytes);
  }

  /** Closes the link instead if its earlier messages exceed cluster-link-sendbuf-limit. */
  sendWithinLimit(link: Link, bytes: Buffer): void {
    const limit = this.#config.int('cluster-link-sendbuf-limit');
    if (limit > 0 && this.buffered(link) - this.#outgoing.bytesFor(link) > limit)
      this.#fail(link, 'send buffer limit');
    else this.send(link, bytes);
  }

  flush(): void {
    this.#outgoing.drain((link, bytes) => {
      const socket = link.handle as Socket | null;
      if (socket === null) this.#queuedBeforeConnect.get(link)?.push(bytes);
      else if (!socket.destroyed) this.#guard(link, () => this.#access.write(socket, bytes));
    });
  }

  /** Closes the links that the current passwords no longer allow. */
  enforcePassword(): void {
    this.#access.enforce();
  }

  close(link: Link): void {
    (link.handle as Socket | null)?.destroy();
    this.#queuedBeforeConnect.delete(link);
  }

  /** The number of unsent bytes. */
  buffered(link: Link): number {
    const socket = link.handle as Socket | null;
    let bytes = this.#outgoing.bytesFor(link);
    if (socket !== null) bytes += unsentBytes(socket) + this.#access.buffered(socket);
    else for (const early of this.#queuedBeforeConnect.get(link) ?? []) bytes += early.length;
    return bytes;
  }

  get count(): number {
    return this.#sockets.size;
  }

  /** The unsent bytes of all links. */
  get memory(): number {
    let { bytes } = this.#outgoing;
    for (const socket of this.#sockets) bytes += unsentBytes(socket);
    return bytes;
  }

  end(): void {
    this.#listeners.close();
    for (const socket of this.#sockets) socket.destroy();
    this.#unknown.closeAll();
    this.#outgoing.clear();
    this.#queuedBeforeConnect.clear();
  }
}

/** TLS options for accepting and opening connections to other servers. Every change creates a new object. */
export interface PeerTls {
  server: SecureContextOptions;
  /** One context for all connections: reading the certificates takes milliseconds. */
  client: Pick<ConnectionOptions, 'secureContext' | 'checkServerIdentity' | 'rejectUnauthorized'>;
}
