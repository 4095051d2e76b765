/**
 * Feeds Node's HTTP parser in small slices. The parser consumes its whole input, even after destroy(), and
 * keeps each request until the socket has closed. One read of a socket can hold thousands of requests.
 */
import type { Socket } from 'node:net';

const SLICE_BYTES = 512;
const LF = 10;

/** Call after the HTTP server has taken the socket. */
export function sliceInput(socket: Socket): void {
  const push = socket.push.bind(socket);
  socket.push = (chunk: Buffer | null): boolean => {
    if (chunk === null || chunk.length <= SLICE_BYTES) return push(chunk);
    let wantsMore = false;
    for (let at = 0; at < chunk.length && !socket.destroyed;) {
      // No request is complete before a line ends, so a body without line breaks stays whole.
      const end = chunk.indexOf(LF, at + SLICE_BYTES) + 1 || chunk.length;
      wantsMore = push(chunk.subarray(at, end));
      at = end;
    }
    return wantsMore;
  };
  // Without a listener, the parser would read from the descriptor itself.
  socket.on('data', () => {});
}
