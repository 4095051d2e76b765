/** The console, metrics and probes. */
import { once } from 'node:events';
import type { Server } from 'node:http';
import type { SecureContextOptions } from 'node:tls';
import type { Address } from '../client/address.js';
import type { Backend } from './backend.js';
import { Router } from './router.js';
import { type HttpLimits, HttpServers } from './servers.js';
import { createSessionPool, type SessionPool } from './session-pool.js';

const LIMITS: HttpLimits = { connections: 512, connectionsPerPeer: 256, requestMs: 10_000, idleMs: 30_000 };

export class HttpService {
  readonly #pool: SessionPool;
  readonly #servers: HttpServers;
  readonly #listeners: Server[] = [];

  constructor(private readonly backend: Backend) {
    this.#pool = createSessionPool(backend);
    this.#servers = new HttpServers(LIMITS, new Router(backend, this.#pool), backend);
  }

  /**
   * Only the returned listener keeps the process alive.
   * @param tls as for HttpServers.create()
   */
  async listen({ host, port }: Address, tls?: () => SecureContextOptions): Promise<Server> {
    const listener = this.#servers.create(tls);
    await once(listener.listen({ host, port, ipv6Only: host.includes(':'), exclusive: true }), 'listening');
    listener.on('error', (error) => this.backend.logError(`Accepting an HTTP connection: ${error.message}`));
    this.#listeners.push(listener);
    return listener;
  }

  close(): void {
    for (const listener of this.#listeners.splice(0)) listener.close();
    this.#servers.closeConnections();
    this.#pool.close();
  }
}
