/**
 * Feeds Node's HTTP parser in small slices. The parser consumes its whole input, even after destroy(), and
 * keeps each request until the socket has closed. One read of a socket can hold thousands of requests.
 */
import type { IncomingMessage, Server } from 'node:http';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';

const SLICE_BYTES = 512;

class SlicedSocket extends Duplex {
  constructor(readonly socket: Socket) {
    super();
    socket.on('data', (chunk: Buffer) => {
      for (let at = 0; at < chunk.length && !this.destroyed; at += SLICE_BYTES) {
        if (!this.push(chunk.subarray(at, at + SLICE_BYTES))) socket.pause();
      }
    });
    socket.on('end', () => this.push(null));
    socket.on('error', (error) => this.destroy(error));
    socket.on('close', () => this.destroy());
    socket.on('timeout', () => this.emit('timeout'));
  }

  setTimeout(ms: number): this {
    this.socket.setTimeout(ms);
    return this;
  }

  override _read(): void {
    this.socket.resume();
  }

  override _writev(chunks: { chunk: Buffer }[], done: (error?: Error | null) => void): void {
    // One response per iteration of the event loop, so that a pipeline cannot keep other clients waiting.
    const written = (error?: Error | null): void => void setImmediate(done, error);
    this.socket.cork();
    for (const [i, { chunk }] of chunks.entries())
      this.socket.write(chunk, i === chunks.length - 1 ? written : undefined);
    this.socket.uncork();
  }

  /** Closes without waiting for the peer, as Node does after the last response. */
  override _final(done: () => void): void {
    this.socket.destroySoon();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.socket.writableEnded) this.socket.destroy();
    done(error);
  }
}

/** Call on a new listener. `event` is the one on which the listener starts parsing a socket. */
export function sliceInput(listener: Server, event: 'connection' | 'secureConnection'): void {
  const handlers = listener.listeners(event);
  listener.removeAllListeners(event).on(event, (socket: Socket) => {
    const sliced = new SlicedSocket(socket);
    for (const handler of handlers) handler.call(listener, sliced);
  });
}

/** The TCP or TLS socket of a request. */
export function socketOf({ socket }: IncomingMessage): Socket {
  return socket instanceof SlicedSocket ? socket.socket : socket;
}
