import { setFlagsFromString } from 'node:v8';

/**
 * Eight seconds after heap activity, V8's memory reducer runs two full collections. With an 8 MB heap they block the event
 * loop for 4 to 8 ms, and on one core the marking threads compete with it. That would delay a briefly idle server's next
 * requests and save only a megabyte or two. Collections under memory pressure are unaffected, and V8 may
 * still start the reducer after one of those.
 *
 * V8 sets the timer when the heap first grows by a megabyte, so call this before loading the program. An embedded server
 * leaves its host's V8 alone.
 */
export function disableMemoryReducer(): void {
  // Bun has no V8. Skip this there, so that the user reaches the message that a server needs Node.js.
  if (process.versions.bun === undefined) setFlagsFromString('--gc-memory-reducer-start-delay-ms=2000000000');
}
