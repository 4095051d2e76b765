/**
 * `failover-port` and `failover-tls-port`: relay each connection to the current primary. The bytes pass unchanged, so the
 * primary itself checks passwords, ACLs and TLS certificates.
 */

import { connect, isIP, type Socket } from 'node:net';
import { useRealTicks, withRealTicks } from '../base/real-ticks.js';
import { keepAlive } from '../bus/listen.js';
import type { Address } from '../replication/replica-types.js';
import {
  DENIED,
  FAREWELL,
  hangUp,
  isLoopback,
  Listener,
  type PortDependencies,
  plainIp,
  TOO_MANY,
} from './listener.js';

/** How much of a waiting client's input is read, in bytes. The end of its connection shows only after its input. */
const READ_AHEAD = 64 * 1024;
const NO_PRIMARY = '-MASTERDOWN The group has no primary that this node can reach.\r\n';

export class PrimaryPort extends Listener {
  #target: Address | null = null;
  /** Each client that is relayed, with its connection to the primary. */
  readonly #relayed = new Map<Socket, Socket>();
  /** Each client that waits for a primary, with the function that ends its wait. */
  readonly #waiting = new Map<Socket, () => void>();

  constructor(
    deps: PortDependencies,
    readonly isTls: boolean,
  ) {
    super(deps, 'the port that leads to the primary');
  }

  /** Ends the connections with a former primary, and connects the clients that wait. */
  leadTo(target: Address | null): void {
    if (target?.host === this.#target?.host && target?.port === this.#target?.port) return;
    this.#target = target;
    // No half-close: the server would take it for the client's, and answer a waiting command with an error.
    for (const client of this.#relayed.keys()) setTimeout(() => client.destroy(), FAREWELL).unref();
    if (target !== null) for (const client of this.#waiting.keys()) this.#relay(client, target);
  }

  override close(): void {
    super.close();
    for (const client of [...this.#relayed.keys(), ...this.#waiting.keys()]) client.destroy();
  }

  protected accept(client: Socket): void {
    client.unref().on('error', () => client.destroy());
    if (!isLoopback(plainIp(client.remoteAddress)) && this.deps.isProtected()) {
      this.#refuse(client, DENIED);
      return;
    }
    if (this.isFull(this.#relayed.size + this.#waiting.size, this.#waiting.size)) {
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
    hangUp(client, this.isTls ? '' : error);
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
    const configured = this.deps.config.str('bind-source-addr');
    const isUsable =
      isIP(configured) !== 0 &&
      isIP(configured) === isIP(host) &&
      (isLoopback(remote) || !isLoopback(configured));
    const localAddress = needsSource ? local : isUsable ? configured : '';
    const source = localAddress === '' ? {} : { localAddress, family: isIP(localAddress) };
    const options = { host, port, noDelay: true, allowHalfOpen: true, ...source };
    const upstream = useRealTicks(withRealTicks(() => connect(options)));
    this.#relayed.set(client, upstream.unref());
    keepAlive(upstream, this.deps.config);
    upstream.on('error', () => client.destroy());
    // The client may never close its side.
    upstream.once('end', () => client.once('finish', () => client.destroy()));
    client.pipe(upstream).pipe(client);
  }
}
