/** A port for clients that Node serves, at every address of `bind`. */
import { createServer, type Server, type Socket } from 'node:net';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { useRealTicks, withRealTicks } from '../base/real-ticks.js';
import { listenOnAll } from '../bus/listen.js';
import type { Config } from '../config/config.js';

export const DENIED =
  '-DENIED Running in protected mode because protected mode is enabled and no password is set for the default user.\r\n';
export const TOO_MANY = '-ERR max number of clients reached\r\n';
/** How long the last replies on a connection may take, in ms. */
export const FAREWELL = 250;

export interface PortDependencies {
  readonly config: Config;
  readonly boundary: ErrorBoundary;
  /** Protected mode is in effect. */
  isProtected(): boolean;
}

export const plainIp = (address: string | undefined): string => (address ?? '').replace(/^::ffff:/, '');
export const isLoopback = (ip: string): boolean => ip.startsWith('127.') || ip === '::1';

export function hangUp(client: Socket, lastBytes: string): void {
  client.resume().end(lastBytes);
  setTimeout(() => client.destroy(), FAREWELL).unref();
}

export abstract class Listener<Dependencies extends PortDependencies = PortDependencies> {
  readonly #servers: Server[] = [];
  #port = 0;
  /** The last opening of the listeners. */
  #opening: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /** `task` names the port in the log. */
  constructor(
    protected readonly deps: Dependencies,
    private readonly task: string,
  ) {}

  protected abstract accept(client: Socket): void;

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
      this.deps.config.log('warning', `Port ${this.#port} is not open at every address of bind.`),
    );
  }

  close(): void {
    this.#isClosed = true;
    this.#stopListening();
  }

  /** An exception closes only this connection. */
  protected guard(client: Socket, work: () => void): void {
    this.deps.boundary.run(this.task, () => client.destroy(), work);
  }

  async #open(): Promise<void> {
    const port = this.#port;
    this.#stopListening();
    await listenOnAll(this.deps.config, port, 'failover', async (host) => {
      if (this.#isClosed) return null;
      const server = createServer({ noDelay: true, allowHalfOpen: true, keepAlive: true }, (client) =>
        this.guard(client, () => this.accept(useRealTicks(client))),
      );
      this.#servers.push(server.unref());
      return new Promise((resolve) => {
        server.on('error', resolve);
        for (const event of ['listening', 'close']) server.once(event, () => resolve(null));
        withRealTicks(() => server.listen({ host, port, ipv6Only: host.includes(':') }));
      });
    });
  }

  #stopListening(): void {
    for (const server of this.#servers.splice(0)) server.close();
  }
}
