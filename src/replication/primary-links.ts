/** A replica's connections to its primary, until the main one becomes the primary's client. */
import { type LookupAddress, lookup } from 'node:dns';
import { isIP } from 'node:net';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Log } from '../base/log.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { LinkStatus } from '../native/events.js';
import type { LinkProgress } from '../native/links.js';
import type { Address, Channel, ReplicaEvent } from './replica-types.js';

export interface LinkDependencies {
  config: Config;
  log: Log;
  boundary: ErrorBoundary;
  native: NativeServer;
}

export class PrimaryLinks {
  readonly #deps: LinkDependencies;
  readonly #emit: (event: ReplicaEvent) => void;
  /** The IDs of the native links; null: not open. */
  readonly #ids: Record<Channel, number | null> = { main: null, data: null };
  /** Identifies the current host lookup, so that the result of an abandoned one is ignored. */
  #attempt = 0;
  #bufferPeak = 0;

  constructor(deps: LinkDependencies, emit: (event: ReplicaEvent) => void) {
    this.#deps = deps;
    this.#emit = emit;
  }

  id(channel: Channel): number | null {
    return this.#ids[channel];
  }

  progress(channel: Channel): LinkProgress {
    const link = this.#ids[channel];
    const progress = link === null ? undefined : this.#deps.native.links.progress(link);
    return progress ?? { received: 0, buffered: 0, idle: Infinity };
  }

  /** Bytes of the replication log that are buffered during a dual-channel sync. */
  get buffered(): number {
    return this.progress('main').buffered;
  }

  get bufferPeak(): number {
    return Math.max(this.#bufferPeak, this.buffered);
  }

  /** Handles the event `link`. */
  onEvent(link: number, name: LinkStatus, text: string): void {
    if (link !== this.#ids.main && link !== this.#ids.data) return;
    const channel = link === this.#ids.main ? 'main' : 'data';
    if (name === 'connected') this.#emit({ type: name, channel });
    else if (name === 'line') this.#emit({ type: name, channel, text });
    else if (name === 'failed') this.#emit({ type: name, channel, error: text });
    else if (name === 'received') this.#emit({ type: name });
    else if (name === 'full') this.#logBufferFull();
    else if (name === 'unwritable') this.#emit({ type: name, error: text });
  }

  connect({ host, port }: Address, channel: Channel): void {
    if (isIP(host) !== 0) {
      this.#open([host], port, channel);
      return;
    }
    const attempt = ++this.#attempt;
    const onResolved = (error: Error | null, found: LookupAddress[]): void => {
      if (attempt !== this.#attempt) return;
      if (error !== null) this.#emit({ type: 'refused', channel, error: error.message });
      else
        this.#open(
          found.map(({ address }) => address),
          port,
          channel,
        );
    };
    const retry = (): void => this.#emit({ type: 'refused', channel, error: 'internal error' });
    const { boundary } = this.#deps;
    boundary.run('a host lookup', retry, () =>
      lookup(host, { all: true, verbatim: true }, boundary.wrap('a host lookup', retry, onResolved)),
    );
  }

  #open(addresses: readonly string[], port: number, channel: Channel): void {
    const { native, config } = this.#deps;
    const link = native.links.open({
      addresses,
      port,
      source: config.str('bind-source-addr'),
      mptcp: config.bool('repl-mptcp'),
      keepalive: config.int('tcp-keepalive'),
      tls: config.bool('tls-replication'),
    });
    if (typeof link === 'number') {
      this.#ids[channel] = link;
      if (channel === 'main') this.#emit({ type: 'opening' });
    } else {
      this.#emit({ type: 'refused', channel, error: link });
    }
  }

  readLine(channel: Channel): void {
    const link = this.#ids[channel];
    if (link !== null) this.#deps.native.links.readLine(link);
  }

  write(channel: Channel, bytes: string): void {
    const link = this.#ids[channel];
    if (link !== null) this.#deps.native.links.write(link, bytes);
  }

  bufferLog(): void {
    if (this.#ids.main !== null) this.#deps.native.links.buffer(this.#ids.main, this.#bufferLimit);
  }

  close(channel: Channel): void {
    const link = this.#take(channel);
    if (link !== null) this.#deps.native.links.close(link);
  }

  closeAll(): void {
    this.#attempt++;
    this.close('main');
    this.close('data');
  }

  /** Converts the main link into the primary's client. Returns false if it has closed. */
  convertToPrimary(db: number): boolean {
    const link = this.#take('main');
    return link !== null && this.#deps.native.links.convertToPrimary(link, db) !== 0;
  }

  #take(channel: Channel): number | null {
    // Record the peak now: the buffer only grows until its link is released.
    this.#bufferPeak = this.bufferPeak;
    const link = this.#ids[channel];
    this.#ids[channel] = null;
    return link;
  }

  /** The replica buffers as much as a primary with the same configuration would. */
  get #bufferLimit(): number {
    const limit = Number(this.#deps.config.value('client-output-buffer-limit').replica.hard);
    return limit === 0 ? Number.MAX_SAFE_INTEGER : limit;
  }

  #logBufferFull(): void {
    this.#deps.log.notice(
      `Dual channel replication: Replication buffer limit reached (${this.#bufferLimit} bytes), stopping buffering. ` +
        'Further accumulation will occur on primary side.',
    );
  }
}
