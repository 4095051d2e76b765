/** The two ways in which the requests of call() reach a server: a pipe on the same thread, or a socket pair to a worker. */
import { Socket, type SocketConstructorOpts } from 'node:net';
import { useRealTicks } from '../../base/real-ticks.js';
import { ReplyError } from '../../base/reply-reader.js';
import { type NativeServer, openAddon } from '../../native/addon.js';
import type { PipeEnd, ReplyFactories, Word } from '../../native/direct.js';
import { toBuffer } from './requests.js';

export const REPLY_FACTORIES: ReplyFactories = {
  array: (...items) => items,
  append: (array, ...items) => void array.push(...items),
  allocate: (size) => Buffer.allocUnsafe(size),
  error: (text) => new ReplyError(text),
};

const READ_BYTES = 256 * 1024;
/** Requests are joined into one write up to this length. */
const MAX_JOINED_TEXT = 1 << 20;

export interface Channel extends PipeEnd {
  close(): void;
  /** Why it never opened. */
  readonly failure?: Error | undefined;
}

/** `onNews` runs outside the server's turn, after replies have arrived or the channel has closed. */
export function openPipe(native: NativeServer, onNews: () => void): Channel {
  const pipe = native.openPipe(REPLY_FACTORIES, () => setImmediate(onNews));
  return {
    ...pipe,
    close() {
      if (pipe.isOpen()) native.closeDirectClients();
    },
  };
}

export class SocketChannel implements Channel {
  failure: Error | undefined;
  readonly #replies = openAddon().createReplyQueue(REPLY_FACTORIES);
  readonly next = this.#replies.next;
  #socket: Socket | undefined;
  #isOpen = true;
  /** The requests of the running synchronous code, or all requests until the socket exists. */
  #unsent: Word[] = [];

  constructor(descriptor: Promise<number>, onNews: () => void) {
    const onClose = (): void => {
      this.#isOpen = false;
      onNews();
    };
    const onRead = (size: number, buffer: Uint8Array): void => {
      this.#replies.push(buffer.subarray(0, size));
      onNews();
    };
    descriptor.then(
      (fd) => {
        const options = { fd, onread: { buffer: Buffer.allocUnsafe(READ_BYTES), callback: onRead } };
        this.#socket = useRealTicks(new Socket(options as SocketConstructorOpts)).unref();
        // 'close' follows an error.
        this.#socket.on('error', () => {}).on('close', onClose);
        if (this.#isOpen) this.#flush();
        else this.#socket.destroy();
      },
      (error: Error) => {
        this.failure = error;
        onClose();
      },
    );
  }

  isOpen(): boolean {
    return this.#isOpen;
  }

  write(requests: Word): boolean {
    if (!this.#isOpen) return false;
    const unsent = this.#unsent;
    const last = unsent.at(-1);
    if (last === undefined) void Promise.resolve().then(this.#flush);
    if (typeof last === 'string' && typeof requests === 'string' && last.length < MAX_JOINED_TEXT)
      unsent[unsent.length - 1] = last + requests;
    else unsent.push(requests);
    return true;
  }

  close(): void {
    this.#isOpen = false;
    this.#socket?.destroy();
  }

  readonly #flush = (): void => {
    const [socket, unsent] = [this.#socket, this.#unsent];
    if (socket === undefined || unsent.length === 0) return;
    this.#unsent = [];
    socket.write(unsent.length === 1 ? unsent[0]! : Buffer.concat(unsent.map(toBuffer)));
  };
}
