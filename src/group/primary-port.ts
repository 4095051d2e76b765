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
/** How much of a waiting client's input is read, in bytes. The end of its connection shows only after its input. */
const READ_AHEAD = 64 * 1024;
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
  #port = 0;
  /** The last opening of the listeners. */
  #opening: Promise<unknown> = Promise.resolve();
  #isClosed = false;
  /** Each client that is relayed, with its connection to the primary. */
  readonly #relayed = new Map<Socket, Socket>();
  /** Each client that waits for a primary, with the function that ends its wait. */
  readonly #waiting = new Map<Socket, () => void>();

  constructor(
    private readonly deps: PrimaryPortDependencies,
    readonly isTls: boolean,
  ) {}

  /** @throws ServerError */
  listen(port: number): Promise<void> {
    this.#port = port;
    const opened = this.#opening.then(() => this.#open());
    this.#opening = opened.catch(() => {});
    return opened;
  }

  /** Moves the listeners to the addresses in `bind`. Connections stay. */
  rebind(): void {
    this.listen(this.#port).catch(() =>
      this.deps.config.log(
        'warning',
        `Port ${this.#port} does not lead to the primary at every address of bind.`,
      ),
    );
  }

  async #open(): Promise<void> {
    const { boundary, config } = this.deps;
    const port = this.#port;
    this.#stopListening();
    await listenOnAll(config, port, 'failover', async (host) => {
      if (this.#isClosed) return null;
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
        for (const event of ['listening', 'close']) server.once(event, () => resolve(null));
        withRealTicks(() => server.listen({ host, port, ipv6Only: host.includes(':') }));
      });
    });
  }

  /** Ends the connections with a former primary, and connects the clients that wait. */
  leadTo(target: Address | null): void {
    if (target?.host === this.#target?.host && target?.port === this.#target?.port) return;
    this.#target = target;
    // No half-close: the server would take it for the client's, and answer a waiting command with an error.
    for (const client of this.#relayed.keys()) setTimeout(() => client.destroy(), FAREWELL).unref();
    if (target !== null) for (const client of this.#waiting.keys()) this.#relay(client, target);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopListening();
    for (const client of [...this.#relayed.keys(), ...this.#waiting.keys()]) client.destroy();
  }

  #stopListening(): void {
    for (const server of this.#servers.splice(0)) server.close();
  }

  #accept(client: Socket): void {
    const { config } = this.deps;
    client.unref().on('error', () => client.destroy());
    if (!isLoopback(plainIp(client.remoteAddress)) && this.deps.isProtected()) {
      this.#refuse(client, DENIED);
      return;
    }
    if (this.#relayed.size + this.#waiting.size >= config.int('maxclients')) {
      this.#refuse(client, TOO_MANY);
      return;
    }
    client.once('close', () => {
      this.#waiting.get(client)?.();
      this.#relayed.get(client)?.destroy();
      this.#relayed.delete(client);
    });
    if (this.#target !== null) this.#relay(client, this.#target);
    else this.#wait(client);
  }

  /** The requests of a client that has given up must not run later, when they could undo those of its next connection. */
  #wait(client: Socket): void {
    const input: Buffer[] = [];
    let length = 0;
    const read = (chunk: Buffer) => {
      input.push(chunk);
      length += chunk.length;
      if (length >= READ_AHEAD) client.pause();
    };
    const giveUp = () => this.#refuse(client, NO_PRIMARY);
    const timer = setTimeout(giveUp, this.deps.config.int('cluster-node-timeout') + 1000).unref();
    client.on('data', read).on('end', giveUp);
    this.#waiting.set(client, () => {
      this.#waiting.delete(client);
      clearTimeout(timer);
      client.pause().off('data', read).off('end', giveUp);
      if (client.readable && length > 0) client.unshift(Buffer.concat(input));
    });
  }

  /** A TLS client cannot read a reply before its handshake. */
  #refuse(client: Socket, error: string): void {
    this.#waiting.get(client)?.();
    client.resume().end(this.isTls ? '' : error);
    setTimeout(() => client.destroy(), FAREWELL).unref();
  }

  #relay(client: Socket, { host, port }: Address): void {
    this.#waiting.get(client)?.();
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
    this.#relayed.set(client, upstream.unref());
    upstream.on('error', () => client.destroy());
    // The client may never close its side.
    upstream.once('end', () => client.once('finish', () => client.destroy()));
    client.pipe(upstream).pipe(client);
  }
}
