/** A subscription as server-sent events, such as `data: message,CHANNEL,TEXT`. */
import { HttpError } from '../errors.js';
import type { Words } from './input.js';
import type { Link, Receiver } from './link.js';
import { encodeCommands, ReplyCursor } from './resp.js';
import type { RestCall } from './runner.js';

/** Keeps proxies and our own idle limit from ending a quiet stream. */
const HEARTBEAT_MS = 15_000;

/**
 * Upstash's client takes each line that begins with `data: ` for a message. The further lines of a text therefore leave out the
 * optional space, or have two, so that they cannot pose as messages.
 */
function eventOf(reply: ReplyCursor): string {
  const text: string = JSON.parse(reply.outcome()).result.join(',');
  return `data: ${text.replace(/(?:\r\n?|\n)( ?)/g, '\ndata:$1$1')}\n\n`;
}

/** Resolves when the stream has ended, and closes the link. Rejects only before the response has begun. */
export async function streamMessages(
  link: Link,
  command: Words,
  { caller, response, held }: RestCall,
): Promise<void> {
  const heartbeat = setInterval(() => {
    if (response.headersSent && !response.writableNeedDrain) response.write(':\n\n');
  }, HEARTBEAT_MS).unref();
  const close = (): void => link.close();
  const resume = (): void => void link.socket.resume();
  response.on('close', close).on('drain', resume);
  if (caller.socket.destroyed) link.close();
  const error = await new Promise<HttpError>((end) => {
    const receiver: Receiver = {
      count: 1,
      held,
      reject: end,
      resolve(bytes) {
        const reply = new ReplyCursor(bytes);
        if (reply.isAtError) return end(new HttpError(400, reply.line()));
        if (!response.headersSent) {
          link.enter('subscribed');
          response.writeHead(200, {
            'Content-Type': 'text/event-stream',
            'Cache-Control': 'no-store',
            // Otherwise nginx holds events back until its buffer is full.
            'X-Accel-Buffering': 'no',
          });
        }
        // A slow reader's backlog stays in the server, under client-output-buffer-limit.
        if (!response.write(eventOf(reply), () => held.release(bytes.length))) link.socket.pause();
        link.expect(receiver);
      },
    };
    link.expect(receiver);
    link.send(encodeCommands([command]));
  });
  clearInterval(heartbeat);
  response.off('close', close).off('drain', resume);
  link.close();
  if (!response.headersSent) throw error;
  // In this form Upstash's client passes it to its `error` listeners.
  response.end(`data: error,,The subscription has ended. ${error.message.split('. ', 1)[0]}.\n\n`);
}
