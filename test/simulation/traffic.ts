/**
 * What the bus of a healthy Valkey cluster costs, derived from Valkey's rules alone (docs/internals/cluster-protocol.md):
 *
 *  - a message has a header of 2256 bytes, 104 bytes for each of max(3, nodes / 10) nodes that it gossips about, and 48
 *    that name the shard;
 *  - each second a node pings one other, the one of five with the oldest pong, and each 100 ms all whose last pong is
 *    older than half of the node timeout; each ping is answered by a pong;
 *  - a pong that others tell of in their gossip, in whole seconds, counts as if we had got it: the more messages there
 *    are, the fewer are needed.
 *
 * How often one node is pinged is found by following what all others know of its last pong; how much gossip there is
 * follows from that, and is put in again until both agree.
 */
import { Random } from './random.js';

const HEADER = 2256;
const GOSSIP_ENTRY = 104;
const SHARD_ID = 48;
const TICK = 0.1;
/** In node timeouts: until there is an equilibrium, and over which pings are counted. */
const SETTLE = 4;
const COUNT = 8;
const ROUNDS = 8;

/** Of one node in one second, sent. */
export interface Traffic {
  readonly bytes: number;
  readonly messages: number;
  /** Bytes of a message. */
  readonly size: number;
}

/** nodeTimeout in ms. */
export function valkeyTraffic(nodes: number, nodeTimeout: number): Traffic {
  const gossiped = Math.min(Math.max(3, Math.floor(nodes / 10)), nodes - 2);
  const size = HEADER + GOSSIP_ENTRY * gossiped + SHARD_ID;
  // Without gossip all others are pinged in each half of a node timeout.
  let pings = 1 + (nodes - 1) / (nodeTimeout / 2000);
  for (let round = 0; round < ROUNDS; round++) {
    const mentions = (2 * pings * gossiped) / (nodes - 1);
    // In the middle between what was assumed and what follows from it, or it swings.
    pings = (pings + 1 + (nodes - 1) * pingRate(nodes - 1, nodeTimeout / 1000, mentions)) / 2;
  }
  return { bytes: 2 * pings * size, messages: 2 * pings, size };
}

/** How often one of `observers` pings the same node in a second, if each hears of it so often in a second. */
function pingRate(observers: number, nodeTimeout: number, mentions: number): number {
  const random = new Random(observers);
  const pongs = Float64Array.from({ length: observers }, () => -random.between(0, nodeTimeout / 2));
  let pings = 0;
  for (let tick = 1; tick * TICK < (SETTLE + COUNT) * nodeTimeout; tick++) {
    const now = tick * TICK;
    for (let i = 0; i < observers; i++) {
      // At random once a second, whomever it hits; that is counted elsewhere.
      if (random.chance(TICK / observers)) pongs[i] = now;
      if (now - pongs[i]! <= nodeTimeout / 2) continue;
      pongs[i] = now;
      if (now > SETTLE * nodeTimeout) pings++;
    }
    for (let told = mentions * TICK * observers; told > random.next(); told--) {
      const heard = Math.floor(pongs[random.below(observers)]!);
      const hearer = random.below(observers);
      pongs[hearer] = Math.max(pongs[hearer]!, heard);
    }
  }
  return pings / observers / (COUNT * nodeTimeout);
}
