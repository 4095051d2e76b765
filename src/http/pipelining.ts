/** Bounds the requests that peers send ahead without reading the responses. Node would queue all that it has read. */
import { type IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/**
 * The limit on requests that wait behind an earlier request on their connection, summed over all connections.
 */
const MAX_PIPELINED = 128;

/**
 * Returns a response class that closes the connection whose request exceeds the limit. Unlike the `request` event, the
 * class also sees the requests that Node answers itself, such as those without a Host header.
 */
export function limitPipelining(): typeof ServerResponse {
  const unanswered = new Map<Socket, number>();
  let pipelined = 0;
  const setUnanswered = (socket: Socket, count: number): void => {
    pipelined += Math.max(count - 1, 0) - Math.max((unanswered.get(socket) ?? 0) - 1, 0);
    unanswered.set(socket, count);
  };
  const answered = (socket: Socket): void => {
    if (unanswered.has(socket)) setUnanswered(socket, unanswered.get(socket)! - 1);
  };
  return class<Request extends IncomingMessage> extends ServerResponse<Request> {
    constructor(...args: [request: Request]) {
      super(...args);
      const { socket } = args[0];
      if (!unanswered.has(socket)) {
        socket.once('close', () => {
          setUnanswered(socket, 0);
          unanswered.delete(socket);
        });
      }
      const earlier = unanswered.get(socket) ?? 0;
      if (earlier > 0 && pipelined >= MAX_PIPELINED) {
        // Without pause(), the slices that are already buffered would still be parsed.
        socket.pause().destroy();
        return;
      }
      setUnanswered(socket, earlier + 1);
      // A pipeline counts until the iteration of the event loop ends, so that it cannot keep other clients waiting.
      this.on('finish', () =>
        unanswered.get(socket) === 1 ? answered(socket) : setImmediate(answered, socket),
      );
    }
  };
}
