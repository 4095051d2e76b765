/**
 * `failover-port` and `failover-tls-port`: relay each connection to the current primary. The bytes pass unchanged, so the
 * primary itself checks passwords, ACLs and TLS certificates.
 */
import { connect, createServer, isIP, type Server, type Socket } from 'node:net';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { useRealTicks, withRealTicks } from '../base/real-ticks.js';
import { listenOnAll } from '../cluster/listen.js';
import type { Config } from '../config/config.js';
import type { Address } from '../replication/replica-types.js';

const TASK = 'the port that leads to the primary';
/** How long the last replies of a former primary may take, in ms. */
const FAREWELL = 250;
const DENIED =
  '-DENIED Running in protected mode because protected mode is enabled and no password is set for the default user.\r\n';
const NO_PRIMARY = '-MASTERDOWN The group has no primary that this node can reach.\r\n';
const TOO_MANY = '-ERR max number of clients reached\r\n';

export interface PrimaryPortDependencies {
  readonly config: Config;
  readonly boundary: ErrorBoundary;
  /** Protected mode is in effect. */
  isProtected(): boolean;
}

const plainIp = (address: string | undefined): string => (address ?? '').replace(/^::ffff:/, '');
const isLoopback = (ip: string): boolean => ip.startsWith('127.') || ip === '::1';

export class PrimaryPort {
  #servers: Server[] = [];
  #target: Address | null = null;
  /** Each client with its connection to the primary; null while it waits for one. */
  readonly #clients = new Map<Socket, Socket | null>();

  constructor(
    private readonly deps: PrimaryPortDependencies,
    readonly isTls: boolean,
  ) {}

  /** @throws ServerError */
  async listen(port: number): Promise<void> {
    const { boundary, config } = this.deps;
    await listenOnAll(config, port, 'failover', (host) => {
      const server = createServer({ noDelay: true, allowHalfOpen: true, keepAlive: true }, (client) =>
        boundary.run(
          TASK,
          () => client.destroy(),
          () => this.#accept(useRealTicks(client)),
        ),
      );
      this.#servers.push(server.unref());
      return new Promise((resolve) => {
        server.on('error', resolve);
        server.once('listening', () => resolve(null));
        withRealTicks(() => server.listen({ host, port, ipv6Only: host.includes(':') }));
      });
    });
  }

  /** Ends the connections with a former primary, and connects the clients that wait. */
  leadTo(target: Address | null): void {
    if (target?.host === this.#target?.host && target?.port === this.#target?.port) return;
    this.#target = target;
    for (const [client, upstream] of this.#clients) {
      // No half-close: the server would take it for the client's, and answer a waiting command with an error.
      if (upstream !== null) setTimeout(() => client.destroy(), FAREWELL).unref();
      else if (target !== null) this.#relay(client, target);
    }
  }

  close(): void {
    for (const server of this.#servers.splice(0)) server.close();
    for (const client of this.#clients.keys()) client.destroy();
  }

  #accept(client: Socket): void {
    const { config } = this.deps;
    client.unref().on('error', () => client.destroy());
    if (!isLoopback(plainIp(client.remoteAddress)) && this.deps.isProtected()) {
      this.#refuse(client, DENIED);
      return;
    }
    if (this.#clients.size >= config.int('maxclients')) {
      this.#refuse(client, TOO_MANY);
      return;
    }
    this.#clients.set(client, null);
    client.once('close', () => {
      this.#clients.get(client)?.destroy();
      this.#clients.delete(client);
    });
    if (this.#target !== null) this.#relay(client, this.#target);
    else client.setTimeout(config.int('cluster-node-timeout') + 1000, () => this.#refuse(client, NO_PRIMARY));
  }

  /** A TLS client cannot read a reply before its handshake. */
  #refuse(client: Socket, error: string): void {
    this.#clients.delete(client);
    client.resume().end(this.isTls ? '' : error);
    setTimeout(() => client.destroy(), FAREWELL).unref();
  }

  #relay(client: Socket, { host, port }: Address): void {
    const [remote, local] = [plainIp(client.remoteAddress), plainIp(client.localAddress)];
    // The primary trusts loopback connections: in protected mode, and for DEBUG and protected parameters.
    const needsSource = !isLoopback(remote) && (isLoopback(host) || isIP(host) === 0);
    if (port === 0 || (needsSource && isLoopback(local))) {
      this.#refuse(client, NO_PRIMARY);
      return;
    }
    const source = needsSource ? { localAddress: local, family: isIP(local) } : {};
    const options = { host, port, noDelay: true, allowHalfOpen: true, keepAlive: true, ...source };
    const upstream = useRealTicks(withRealTicks(() => connect(options)));
    this.#clients.set(client.setTimeout(0), upstream.unref());
    upstream.on('error', () => client.destroy());
    // The client may never close its side.
    upstream.once('end', () => client.once('finish', () => client.destroy()));
    client.pipe(upstream).pipe(client);
  }
}
