/** A client connection to the server or to its group's primary. Replies stay encoded. */
import type { Socket } from 'node:net';
import { monotonicMs } from '../../base/clock.js';
import { HttpError } from '../errors.js';
import type { Target } from '../pool.js';
import { type HeldBytes, MAX_REPLY_MB, MB, overloaded } from './limits.js';
import { ReplyScanner } from './resp.js';

/** Waits for a number of replies. Exactly one of its functions is called. */
export interface Receiver {
  readonly count: number;
  readonly held?: HeldBytes;
  resolve(replies: Buffer): void;
  reject(error: HttpError): void;
}

export class LinkLost extends HttpError {
  constructor() {
    super(502, 'ERR The connection to the server was lost. The request may or may not have taken effect.');
  }
}

export class Link {
  /** `login`: none of a caller's commands has been sent. */
  state: 'login' | 'running' | 'subscribed' | 'idle' | 'closed' = 'login';
  stateSince = monotonicMs();
  hasGreeted = false;
  /** When its target was first seen not to be the primary any more. */
  replacedAt: number | null = null;
  readonly #receivers: Receiver[] = [];
  /** These belong to the first receiver. */
  #scanner: ReplyScanner | null = null;
  #chunks: Buffer[] = [];
  #size = 0;
  #refusal: HttpError | null = null;

  constructor(
    readonly socket: Socket,
    readonly target: Target,
  ) {
    const close = (): void => this.close();
    socket
      .on('data', (chunk: Buffer) => this.#read(chunk))
      .on('error', close)
      .on('end', close)
      .on('close', close);
  }

  enter(state: Link['state']): void {
    if (this.state === 'closed') return;
    this.state = state;
    this.stateSince = monotonicMs();
  }

  send(commands: string): void {
    this.socket.write(commands, 'latin1');
  }

  expect(receiver: Receiver): void {
    if (this.state === 'closed') receiver.reject(new LinkLost());
    else this.#receivers.push(receiver);
  }

  ask(command: string): Promise<Buffer> {
    this.send(command);
    return new Promise((resolve, reject) => this.expect({ count: 1, resolve, reject }));
  }

  close(error?: HttpError): void {
    this.state = 'closed';
    this.socket.destroy();
    for (const receiver of this.#receivers.splice(0)) receiver.reject(error ?? new LinkLost());
  }

  #read(chunk: Buffer): void {
    for (let at = 0; at < chunk.length;) {
      const receiver = this.#receivers[0];
      if (receiver === undefined) {
        this.close();
        return;
      }
      this.#scanner ??= new ReplyScanner(receiver.count);
      const end = this.#scanner.scan(chunk, at);
      if (this.#refusal === null) this.#keep(chunk.subarray(at, end), receiver);
      at = end;
      if (this.#scanner.isDone) this.#deliver();
    }
  }

  #keep(bytes: Buffer, { held }: Receiver): void {
    this.#chunks.push(bytes);
    this.#size += bytes.length;
    if (this.#size > MAX_REPLY_MB * MB)
      this.#refusal = new HttpError(
        413,
        `ERR The reply is larger than ${MAX_REPLY_MB} MB. The request has run.`,
      );
    else if (held?.add(bytes.length) === false)
      this.#refusal = overloaded('The request has run, and its reply was dropped.');
    if (this.#refusal !== null) this.#chunks = [];
  }

  #deliver(): void {
    const receiver = this.#receivers.shift()!;
    const chunks = this.#chunks;
    const refusal = this.#refusal;
    this.#scanner = null;
    this.#chunks = [];
    this.#size = 0;
    this.#refusal = null;
    if (refusal !== null) receiver.reject(refusal);
    else receiver.resolve(chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks));
  }
}
