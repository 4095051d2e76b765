/** The limits of `rest-port`. docs/guides/serverless.md states them. */
import { HttpError } from '../errors.js';
import type { HttpLimits } from '../servers.js';

export const MB = 2 ** 20;
export const MAX_BODY_MB = 16;
export const MAX_REPLY_MB = 16;
export const MAX_COMMANDS = 10_000;
/** Of all commands of a request. Each takes about 100 bytes on its way, however short it is. */
export const MAX_ARGUMENTS = 1_000_000;
export const MAX_SUBSCRIBERS = 1024;
/** The sum of the timeouts of a request's blocking commands. */
export const MAX_BLOCK_S = 30;
export const MAX_REPLY_WAIT_S = 60;
export const MAX_PRIMARY_WAIT_S = 10;
export const MAX_LOAD_WAIT_S = 10;
/** Every request may hold this much, even before its token is checked. */
export const SMALL_BYTES = 32 * 1024;
const MAX_HELD_MB = 256;

/** A proxy is one peer. It usually drops an idle connection after 60 s, and must be the first to do so. */
export const HTTP_LIMITS: HttpLimits = {
  connections: 4096,
  connectionsPerPeer: 4096,
  requestMs: 60_000,
  idleMs: 75_000,
};

/** The bytes of bodies and replies that one request holds, out of a total for all requests. */
export class HeldBytes {
  #own = 0;

  constructor(private readonly total: { bytes: number }) {}

  get isSmall(): boolean {
    return this.#own <= SMALL_BYTES;
  }

  /** Returns false if the request should not keep them. They count until release() either way. */
  add(bytes: number): boolean {
    this.#own += bytes;
    this.total.bytes += bytes;
    return this.isSmall || this.total.bytes <= MAX_HELD_MB * MB;
  }

  release(bytes = this.#own): void {
    const released = Math.min(bytes, this.#own);
    this.total.bytes -= released;
    this.#own -= released;
  }
}

export function overloaded(consequence: string): HttpError {
  return new HttpError(503, `ERR HTTP requests and replies hold more than ${MAX_HELD_MB} MB. ${consequence}`);
}
