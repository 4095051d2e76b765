/** The connections of `failover-sentinel-port`. They never reach the core, so they have no way to the data. */
import { createServer as createTcpServer, isIPv6, type Socket } from 'node:net';
import { createServer, type Server } from 'node:tls';
import { isLoopback, plainIp } from '../base/announced.js';
import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { freeDescriptors } from '../base/open-files.js';
import { useRealTicks } from '../base/real-ticks.js';
import { keepAlive, Listeners } from '../bus/listen.js';
import type { PeerTls } from '../bus/peer-tls.js';
import type { NativeServer } from '../native/addon.js';
import { endsOf } from '../native/tcp-ends.js';
import type { PortStats } from './sentinel.js';
import { parseRequest } from './sentinel-request.js';
import { type SentinelHost, SentinelSession } from './sentinel-session.js';

/** A client with more unread bytes is closed. */
const OUTPUT_LIMIT = 256 * 1024;
const LONGEST_TIMER = 2 ** 31 - 1;
/** How long the last replies on a connection may take, in ms. */
const FAREWELL = 250;
/** Left for files, links and the clients of the server's own port. */
const SPARE_DESCRIPTORS = 64;

const DENIED =
  '-DENIED Running in protected mode because protected mode is enabled and no password is set for the default user.\r\n';
const OTHER_ACCOUNT =
  '-DENIED Without a password, this embedded server serves only the account that runs it.\r\n';
const TOO_MANY = '-ERR max number of clients reached\r\n';

export interface SentinelPortDependencies extends SentinelHost {
  readonly boundary: ErrorBoundary;
  readonly native: Pick<NativeServer, 'reactor'>;
  /** Protected mode is in effect. */
  isProtected(): boolean;
  tls(): PeerTls | null;
}

function hangUp(client: Socket, lastBytes: string): void {
  client.resume().end(lastBytes);
  setTimeout(() => client.destroy(), FAREWELL).unref();
}

export class SentinelPort extends Listeners {
  /** Includes those in a TLS handshake. */
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<SentinelSession>();
  /** Performs the TLS handshakes, with the settings that it was created from. */
  #secured: { readonly server: Server; readonly tls: PeerTls; readonly check: string } | null = null;
  #lastId = 0;
  readonly #startedAt = monotonicMs();
  readonly #stats = (): PortStats => ({
    uptimeMs: monotonicMs() - this.#startedAt,
    clients: this.#sessions.size,
    connectionsReceived: this.#lastId,
  });

  constructor(private readonly deps: SentinelPortDependencies) {
    super(deps.config, () =>
      createTcpServer({ noDelay: true, allowHalfOpen: true }, (client) =>
        this.#guard(client, () => this.#accept(useRealTicks(client))),
      ),
    );
  }

  publish(channel: string, message: string): void {
    for (const session of this.#sessions) session.deliver(channel, message);
  }

  override close(): void {
    super.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** An exception closes only this connection. */
  #guard(client: Socket, work: () => void): void {
    this.deps.boundary.run('the Sentinel port', () => client.destroy(), work);
  }

  #accept(client: Socket): void {
    keepAlive(client, this.deps.config);
    const tls = this.deps.tls();
    const refusal = this.#refusalOf(client);
    client.unref().on('error', () => client.destroy());
    if (refusal !== null) {
      hangUp(client, tls === null ? refusal : '');
      return;
    }
    this.#sockets.add(client.once('close', () => this.#sockets.delete(client)));
    client.allowHalfOpen = false;
    if (tls === null) this.#serve(client, false);
    else this.#securedBy(tls).emit('connection', client);
  }

  #refusalOf(client: Socket): string | null {
    if (this.deps.isProtected()) {
      if (!isLoopback(plainIp(client.remoteAddress))) return DENIED;
      if (this.deps.native.reactor.refusesAccount(endsOf(client))) return OTHER_ACCOUNT;
    }
    const isFull =
      this.#sockets.size >= this.deps.config.int('maxclients') || freeDescriptors() < SPARE_DESCRIPTORS;
    return isFull ? TOO_MANY : null;
  }

  #securedBy(tls: PeerTls): Server {
    const check = this.deps.config.text('tls-auth-clients');
    if (this.#secured?.tls !== tls || this.#secured.check !== check) {
      const options = { ...tls.server, requestCert: check === 'yes', rejectUnauthorized: true };
      const server = createServer(options, (client) =>
        this.#guard(client, () => this.#serve(useRealTicks(client), true)),
      );
      server.on('tlsClientError', (_, client) => client.destroy());
      this.#secured = { server, tls, check };
    }
    return this.#secured.server;
  }

  #serve(client: Socket, tls: boolean): void {
    const session = new SentinelSession(
      this.deps,
      {
        id: ++this.#lastId,
        tls,
        ipv6: isIPv6(plainIp(client.remoteAddress)),
        write: (bytes) => {
          if (client.writableLength > OUTPUT_LIMIT) client.destroy();
          else if (client.writable) client.write(bytes, 'latin1');
        },
        end: () => hangUp(client, ''),
      },
      this.#stats,
    );
    const limitIdleTime = () =>
      client.setTimeout(
        session.isSubscribed ? 0 : Math.min(this.deps.config.int('timeout') * 1000, LONGEST_TIMER),
      );
    limitIdleTime().on('timeout', () => client.destroy());
    let input = '';
    const read = (chunk: Buffer) => {
      if (client.writable) input += chunk.toString('latin1');
      while (client.writable) {
        const request = parseRequest(input);
        if (request === 'invalid') hangUp(client, '-ERR Protocol error: invalid or too long request\r\n');
        if (typeof request === 'string') return;
        input = input.slice(request.length);
        if (request.args.length > 0) session.run(request.args);
        limitIdleTime();
      }
    };
    this.#sessions.add(session);
    client.on('data', (chunk: Buffer) => this.#guard(client, () => read(chunk)));
    client.on('error', () => client.destroy()).once('close', () => this.#sessions.delete(session));
  }
}
