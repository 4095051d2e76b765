import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext, type SecureContext, connect as tlsConnect } from 'node:tls';

export interface Endpoint {
  readonly port: number;
  readonly tls: boolean;
}

export const TIMEOUT_MS = 500;
export const CONNECT_TIMEOUT_MS = 5000;
const TAIL_BYTES = 64;
const SHORT_REPLY = /^(\+.*|:\d+|\$-1|\$\d+\r\n.*)\r\n$/;

let secureContext: SecureContext | undefined;

/**
 * Closes its connection after a timeout or an error, and opens another for the next attempt, as client
 * libraries do. It looks only at the end of a reply, so that long replies cost the load's core little.
 */
export class RetryingClient {
  #socket: Socket | undefined;

  constructor(
    private readonly endpoint: Endpoint,
    private readonly timeoutMs = TIMEOUT_MS,
  ) {}

  /** Whether a reply came in time and was no error. `ending` matches the last bytes of a complete one. */
  attempt(request: string | Buffer, ending = SHORT_REPLY): Promise<boolean> {
    if (this.#socket === undefined || this.#socket.destroyed) this.#socket = this.#connect();
    const socket = this.#socket;
    return new Promise((resolve) => {
      let tail = '';
      const finish = (answered: boolean): void => {
        clearTimeout(timer);
        socket.off('data', receive).off('close', fail);
        if (!answered) socket.destroy();
        resolve(answered);
      };
      const fail = (): void => finish(false);
      const receive = (chunk: Buffer): void => {
        const isError = tail === '' && chunk.toString('latin1', 0, 1) === '-';
        tail = (tail + chunk.subarray(-TAIL_BYTES).toString('latin1')).slice(-TAIL_BYTES);
        if (isError || ending.test(tail)) finish(!isError);
      };
      let timer = setTimeout(fail, socket.connecting ? CONNECT_TIMEOUT_MS : this.timeoutMs);
      if (socket.connecting) {
        socket.once(this.endpoint.tls ? 'secureConnect' : 'connect', () => {
          clearTimeout(timer);
          timer = setTimeout(fail, this.timeoutMs);
        });
      }
      socket.on('data', receive).on('close', fail).write(request);
    });
  }

  close(): void {
    this.#socket?.destroy();
  }

  #connect(): Socket {
    const address = { host: '127.0.0.1', port: this.endpoint.port };
    if (this.endpoint.tls) secureContext ??= createSecureContext();
    const socket = this.endpoint.tls
      ? tlsConnect({ ...address, secureContext, rejectUnauthorized: false })
      : connect(address);
    // 'close' follows each error.
    return socket.setNoDelay().on('error', () => {});
  }
}

/** Yields once a period, first after `phase` periods. Turns that pass while the caller is busy are lost. */
export async function* timetable(periodMs: number, phase: number): AsyncGenerator<void> {
  for (let due = performance.now() + phase * periodMs; ;) {
    await sleep(Math.max(0, Math.ceil(due - performance.now())));
    yield;
    due += periodMs * Math.max(1, Math.ceil((performance.now() - due) / periodMs));
  }
}
