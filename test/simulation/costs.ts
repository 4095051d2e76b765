/**
 * The time in ms that cluster bus work takes on a simulated node. The CPU times are rounded from `npm run
 * bench -- --peers` with 2,000 nodes, and assumed to be linear in the message size and in the number of
 * nodes.
 */

/**
 * The cost of sending or receiving a message. The fixed part was measured on an announcement, the per-byte
 * part on answering a 23 KB ping.
 */
export function messageCost(bytes: number): number {
  return 0.005 + 0.005 * (bytes / 1000);
}

/** The assumed time for a local SSD to fsync the file and its directory. */
const FSYNC_WAIT = 2;

/** The cost of saving nodes.conf, derived from the measured cost of a vote. */
export function saveCost(nodes: number, fsync: boolean): number {
  return 0.5 + 0.0015 * nodes + (fsync ? FSYNC_WAIT : 0);
}

/**
 * The cost of updating the core's slot map, derived from the cost of writing one node's slots to it. It is an
 * upper bound, because a real server writes only the slots that have changed.
 */
export function slotMapCost(nodes: number): number {
  return 0.002 * nodes;
}
