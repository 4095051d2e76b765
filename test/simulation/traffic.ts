/**
 * The bus traffic of a healthy Valkey cluster, derived from Valkey's rules alone (docs/internals/cluster-protocol.md):
 *
 *  - a message has a header of 2256 bytes, 104 bytes for each of max(3, nodes / 10) nodes that it gossips about, and 48
 *    that name the shard;
 *  - each second a node pings the one of five random nodes with the oldest pong, and each 100 ms all whose last pong is
 *    older than half of the node timeout; each ping is answered by a pong;
 *  - a pong time learned by gossip, in whole seconds, counts like a received pong, so more gossip means fewer pings.
 *
 * The ping rate to one node is found by simulating every other node's last pong time for it. That rate determines the amount of
 * gossip, which is fed back until the two converge.
 */
import { Random } from './random.js';

const HEADER = 2256;
const GOSSIP_ENTRY = 104;
const SHARD_ID = 48;
const TICK = 0.1;
/** The lengths of the warm-up and of the period over which pings are counted, in node timeouts. */
const SETTLE = 4;
const COUNT = 8;
const ROUNDS = 8;

/** The traffic that one node sends per second. */
export interface Traffic {
  readonly bytes: number;
  readonly messages: number;
  /** The size of a message in bytes. */
  readonly size: number;
}

/** nodeTimeout in ms. */
export function valkeyTraffic(nodes: number, nodeTimeout: number): Traffic {
  const gossiped = Math.min(Math.max(3, Math.floor(nodes / 10)), nodes - 2);
  const size = HEADER + GOSSIP_ENTRY * gossiped + SHARD_ID;
  // Without gossip, every other node is pinged once per half node timeout.
  let pings = 1 + (nodes - 1) / (nodeTimeout / 2000);
  for (let round = 0; round < ROUNDS; round++) {
    const mentions = (2 * pings * gossiped) / (nodes - 1);
    // Average the old and the new estimate, or the iteration oscillates.
    pings = (pings + 1 + (nodes - 1) * pingRate(nodes - 1, nodeTimeout / 1000, mentions)) / 2;
  }
  return { bytes: 2 * pings * size, messages: 2 * pings, size };
}

/** How often per second each of `observers` pings one node, if each gets `mentions` gossip entries about it per second. */
function pingRate(observers: number, nodeTimeout: number, mentions: number): number {
  const random = new Random(observers);
  const pongs = Float64Array.from({ length: observers }, () => -random.between(0, nodeTimeout / 2));
  let pings = 0;
  for (let tick = 1; tick * TICK < (SETTLE + COUNT) * nodeTimeout; tick++) {
    const now = tick * TICK;
    for (let i = 0; i < observers; i++) {
      // Models the once-a-second ping to a random node. The caller counts those pings.
      if (random.chance(TICK / observers)) pongs[i] = now;
      if (now - pongs[i]! <= nodeTimeout / 2) continue;
      pongs[i] = now;
      if (now > SETTLE * nodeTimeout) pings++;
    }
    for (let told = mentions * TICK * observers; told > random.next(); told--) {
      const heard = Math.floor(pongs[random.below(observers)]!);
      const observer = random.below(observers);
      pongs[observer] = Math.max(pongs[observer]!, heard);
    }
  }
  return pings / observers / (COUNT * nodeTimeout);
}
