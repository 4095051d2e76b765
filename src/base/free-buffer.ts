import { MessageChannel, type MessagePort } from 'node:worker_threads';

let closedPort: MessagePort | undefined;

/**
 * Frees the memory behind a large buffer at once, and leaves all its views empty. V8 would let tens of megabytes gather first.
 * The caller must own that memory, and no I/O on it may be under way.
 */
export function freeBuffer({ buffer }: Buffer): void {
  // Small buffers share their memory.
  if (buffer.byteLength <= 2 * Buffer.poolSize) return;
  if (closedPort === undefined) {
    closedPort = new MessageChannel().port1;
    closedPort.close();
  }
  // Node 20 lacks ArrayBuffer.transfer(). A closed port takes the memory, and drops it with the message.
  closedPort.postMessage(null, [buffer as ArrayBuffer]);
}
