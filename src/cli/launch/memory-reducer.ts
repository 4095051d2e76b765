import { setFlagsFromString } from 'node:v8';

/**
 * Some seconds after heap activity, V8's memory reducer runs two full collections. With an 8 MB heap they block the event
 * loop for 4 to 8 ms, and on one core the marking threads compete with it. That would delay a briefly idle server's next
 * requests and save only a megabyte or two. Collections under memory pressure are unaffected.
 *
 * V8 sets the reducer's timer before any of our code runs, so the number of its collections is set to none. An embedded server
 * leaves its host's V8 alone.
 */
export function disableMemoryReducer(): void {
  // Bun has no V8. Skip this there, so that the user reaches the message that a server needs Node.js.
  if (process.versions.bun !== undefined) return;
  setFlagsFromString('--memory-reducer-gc-count=0');
}
