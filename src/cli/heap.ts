/**
 * Heap settings of the standalone programs. Eight seconds after heap activity, V8's memory reducer runs two
 * full collections. With an 8 MB heap they block the event loop for 4 to 8 ms, and on one core the marking
 * threads compete with it. That would delay a briefly idle server's next requests and save only a megabyte or
 * two, so the reducer's timer is disabled. Collections under memory pressure are unaffected.
 *
 * V8 sets the first timer early, so the programs import this module first. An embedded server leaves its
 * host's V8 alone.
 */
import v8 from 'node:v8';
import { claimHeap } from '../scripting/heap.js';

// Bun has no V8. Skip this there, so that the user reaches the message that a server needs Node.js.
if (process.versions.bun === undefined) {
  v8.setFlagsFromString('--gc-memory-reducer-start-delay-ms=2000000000');
  claimHeap();
}
