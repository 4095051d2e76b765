/** The two ways in which the requests of call() reach a server: its pipe, or a socket pair for a worker or a Keyv store. */
import { Socket } from 'node:net';
import { useRealTicks } from '../../base/real-ticks.js';
import { ReplyError } from '../../base/reply-reader.js';
import { type NativeServer, openAddon } from '../../native/addon.js';
import type { PipeEnd, ReplyFactories, Word } from '../../native/direct.js';

export const REPLY_FACTORIES: ReplyFactories = {
  array: (...items) => items,
  append: (array, ...items) => void array.push(...items),
  allocate: (size) => Buffer.allocUnsafe(size),
  error: (text) => new ReplyError(text),
};

/** Of the buffers that a socket's reads and writes reuse. */
const BUFFER_BYTES = 256 * 1024;
const MOST_BYTES_PER_UNIT = 3;
const NO_BUFFER = Buffer.alloc(0);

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
  #unsent = NO_BUFFER;
  #unsentBytes = 0;

  constructor(descriptor: Promise<number>, onNews: () => void) {
    const onClose = (): void => {
      this.#isOpen = false;
      onNews();
    };
    const onRead = (size: number, buffer: Uint8Array): boolean => {
      this.#replies.push(buffer.subarray(0, size));
      onNews();
      return true;
    };
    descriptor.then(
      (fd) => {
        const options = { fd, onread: { buffer: Buffer.allocUnsafe(BUFFER_BYTES), callback: onRead } };
        this.#socket = useRealTicks(new Socket(options)).unref();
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
    const at = this.#unsentBytes;
    if (at === 0) void Promise.resolve().then(this.#flush);
    if (at + MOST_BYTES_PER_UNIT * requests.length > this.#unsent.length)
      this.#reserve(Buffer.byteLength(requests));
    if (typeof requests === 'string') {
      this.#unsentBytes += this.#unsent.write(requests, at);
    } else {
      this.#unsent.set(requests, at);
      this.#unsentBytes += requests.length;
    }
    return true;
  }

  close(): void {
    this.#isOpen = false;
    this.#socket?.destroy();
  }

  #reserve(bytes: number): void {
    const used = this.#unsentBytes;
    if (used + bytes <= this.#unsent.length) return;
    const larger = Buffer.allocUnsafe(2 * used + bytes + BUFFER_BYTES);
    this.#unsent.copy(larger, 0, 0, used);
    this.#unsent = larger;
  }

  readonly #flush = (): void => {
    const socket = this.#socket;
    if (socket === undefined || this.#unsentBytes === 0) return;
    socket.write(this.#unsent.subarray(0, this.#unsentBytes));
    this.#unsentBytes = 0;
    // The socket keeps the buffer if it could not write everything at once.
    if (socket.writableLength > 0 || this.#unsent.length > 4 * BUFFER_BYTES) this.#unsent = NO_BUFFER;
  };
}
