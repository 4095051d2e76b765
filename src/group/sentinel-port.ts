/** The connections of `failover-sentinel-port`. They never reach the core, so they have no way to the data. */
import { isIPv6, type Socket } from 'node:net';
import { createServer, type Server } from 'node:tls';
import { monotonicMs } from '../base/clock.js';
import { useRealTicks } from '../base/real-ticks.js';
import type { PeerTls } from '../bus/peer-tls.js';
import {
  DENIED,
  hangUp,
  isLoopback,
  Listener,
  type PortDependencies,
  plainIp,
  TOO_MANY,
} from './listener.js';
import type { PortStats } from './sentinel.js';
import { parseRequest } from './sentinel-request.js';
import { type SentinelHost, SentinelSession } from './sentinel-session.js';

/** A client with more unread bytes is closed. */
const OUTPUT_LIMIT = 256 * 1024;
const LONGEST_TIMER = 2 ** 31 - 1;

export interface SentinelPortDependencies extends PortDependencies, SentinelHost {
  tls(): PeerTls | null;
}

export class SentinelPort extends Listener<SentinelPortDependencies> {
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

  constructor(deps: SentinelPortDependencies) {
    super(deps, 'the Sentinel port');
  }

  publish(channel: string, message: string): void {
    for (const session of this.#sessions) session.deliver(channel, message);
  }

  override close(): void {
    super.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  protected accept(client: Socket): void {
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
    if (!isLoopback(plainIp(client.remoteAddress)) && this.deps.isProtected()) return DENIED;
    return this.isFull(this.#sockets.size) ? TOO_MANY : null;
  }

  #securedBy(tls: PeerTls): Server {
    const check = this.deps.config.text('tls-auth-clients');
    if (this.#secured?.tls !== tls || this.#secured.check !== check) {
      const options = { ...tls.server, requestCert: check === 'yes', rejectUnauthorized: true };
      const server = createServer(options, (client) =>
        this.guard(client, () => this.#serve(useRealTicks(client), true)),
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
    client.on('data', (chunk: Buffer) => this.guard(client, () => read(chunk)));
    client.on('error', () => client.destroy()).once('close', () => this.#sessions.delete(session));
  }
}
