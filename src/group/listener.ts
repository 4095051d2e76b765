/** A port for clients that Node serves, at every address of `bind`. */

import { createServer, type Socket } from 'node:net';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { freeDescriptors } from '../base/open-files.js';
import { useRealTicks } from '../base/real-ticks.js';
import { keepAlive, Listeners } from '../bus/listen.js';
import type { Config } from '../config/config.js';

export const DENIED =
  '-DENIED Running in protected mode because protected mode is enabled and no password is set for the default user.\r\n';
export const TOO_MANY = '-ERR max number of clients reached\r\n';
/** How long the last replies on a connection may take, in ms. */
export const FAREWELL = 250;

/** Left for files, links and direct clients. */
const SPARE_DESCRIPTORS = 64;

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
  readonly #listeners: Listeners;

  /** `task` names the port in the log. */
  constructor(
    protected readonly deps: Dependencies,
    private readonly task: string,
  ) {
    const accept = (client: Socket) => {
      keepAlive(client, deps.config);
      this.accept(useRealTicks(client));
    };
    this.#listeners = new Listeners(deps.config, () =>
      createServer({ noDelay: true, allowHalfOpen: true }, (client) =>
        this.guard(client, () => accept(client)),
      ),
    );
  }

  protected abstract accept(client: Socket): void;

  /** @throws ServerError */
  listen(port: number): Promise<void> {
    return this.#listeners.listen(port, 'failover');
  }

  rebind(): void {
    this.#listeners.rebind();
  }

  setSuspended(isSuspended: boolean): void {
    this.#listeners.setSuspended(isSuspended);
  }

  close(): void {
    this.#listeners.close();
  }

  /** `promised`: descriptors that the present clients have yet to open. */
  protected isFull(clients: number, promised = 0): boolean {
    return clients >= this.deps.config.int('maxclients') || freeDescriptors() < SPARE_DESCRIPTORS + promised;
  }

  /** An exception closes only this connection. */
  protected guard(client: Socket, work: () => void): void {
    this.deps.boundary.run(this.task, () => client.destroy(), work);
  }
}
