/** Measures the idle bus traffic of a large cluster, and its recovery after half of the primaries are killed at once. */
import type { SimNode } from './node.js';
import { Simulation } from './simulation.js';
import { valkeyTraffic } from './traffic.js';

export interface MassacreSettings {
  readonly seed: number;
  readonly shards: number;
  readonly replicas: number;
  /** ms */
  readonly nodeTimeout: number;
  /** The warm-up time before traffic is counted, in ms. */
  readonly settle: number;
  /** ms over which the traffic of the healthy cluster is counted. */
  readonly steady: number;
  readonly say: (line: string) => void;
}

/** The results. Times are in ms. */
export interface Massacre {
  /** The idle traffic that one node sends per second. */
  readonly bytes: number;
  readonly messages: number;
  /** From the kill until all survivors see all slots served again; null if that did not happen. */
  readonly recovered: number | null;
  /** Like `recovered`, but measured from the first PFAIL. */
  readonly sinceSuspicion: number | null;
}

/**
 * V8 starts a garbage collection for every 64 MB of typed arrays, and each one traverses the node tables of thousands of nodes.
 * The failure reports of a large cluster take gigabytes, so they use shared buffers, which V8 does not count.
 */
function shareTypedArrays(): void {
  const Plain = globalThis.Uint32Array;
  const Shared = class extends Plain {
    constructor(length: number) {
      super(new SharedArrayBuffer(length * Plain.BYTES_PER_ELEMENT) as unknown as ArrayBuffer);
    }
  };
  globalThis.Uint32Array = Shared as unknown as Uint32ArrayConstructor;
}

/** Returns null if the cluster does not form. Recovery may take ten node timeouts plus the election delays. */
export function massacre(settings: MassacreSettings): Massacre | null {
  const { seed, shards, replicas, nodeTimeout, settle, steady, say } = settings;
  const began = Date.now();
  const wall = () =>
    `${((Date.now() - began) / 1000).toFixed(0)} s, with ${Math.round(process.memoryUsage.rss() / 2 ** 20)} MB`;
  const nodes = shards * (replicas + 1);
  if (nodes > 1000) shareTypedArrays();
  const simulation = new Simulation({
    seed,
    shards,
    replicas,
    bus: { nodeTimeout },
    skew: 100,
    drift: 1e-4,
    delay: [0.1, 2],
    disks: false,
    verbosity: 'warning',
    startWithin: 0,
    warm: true,
    longestOverlap: 3 * nodeTimeout,
    checkEvery: 1000,
    keys: null,
  });
  say(`${nodes} nodes, ${shards} shards, made after ${wall()}`);
  // At the start every primary pings every node. If reading those pings took simulated time, the queued pings
  // would not fit in memory.
  simulation.chargesCosts = false;
  const formed = simulation.until(() => simulation.covered(simulation.live.slice(0, 5)), 60_000);
  if (formed === null) {
    say('it does not form');
    return null;
  }
  // Let pings and gossip reach a steady state.
  for (let left = settle; left > 0; left -= 5000) {
    simulation.run(Math.min(left, 5000));
    say(`${Math.round(simulation.elapsed / 1000)} s of simulated time after ${wall()}`);
  }
  simulation.chargesCosts = true;
  const { network } = simulation;
  const before = { bytes: network.bytes, messages: network.messages };
  simulation.run(steady);
  const perNode = (count: number) => (count * 1000) / steady / nodes;
  const bytes = perNode(network.bytes - before.bytes);
  const messages = perNode(network.messages - before.messages);
  const valkey = valkeyTraffic(nodes, nodeTimeout);
  say(
    `steady: each node sends ${Math.round(bytes)} bytes in ${messages.toFixed(1)} messages a second, after ${wall()}; ` +
      `Valkey, derived: ${Math.round(valkey.bytes)} in ${valkey.messages.toFixed(1)}, ` +
      `${valkey.size} bytes a message`,
  );
  // Fewer than half, because the survivors must be a majority.
  const primaries = simulation.live.filter((node) => node.bus!.myself.isPrimary);
  const victims = simulation.random.sample(primaries, Math.ceil(primaries.length / 2) - 1);
  say(`kills ${victims.length} of ${primaries.length} primaries`);
  for (const node of victims) node.kill(false);
  const most = 10 * nodeTimeout + 2 * shards * Math.min(nodeTimeout / 30, 500);
  const { recovered, suspected } = recovery(simulation, shards, most, (line) =>
    say(`${line}; after ${wall()}`),
  );
  const sinceSuspicion = recovered === null ? null : recovered - suspected;
  if (recovered === null) say(`not recovered within ${most} ms`);
  return { bytes, messages, recovered, sinceSuspicion };
}

/** The times in ms from now until all slots are served again, and until the first PFAIL. */
function recovery(
  simulation: Simulation,
  shards: number,
  most: number,
  say: (line: string) => void,
): { recovered: number | null; suspected: number } {
  const survivors = simulation.live;
  const begin = simulation.clock.now;
  let suspected = -1;
  let told = 0;
  const recovered = simulation.until(() => {
    const { now } = simulation.clock;
    if (suspected < 0 && survivors.some((node) => node.bus!.table.pfail.size > 0)) suspected = now - begin;
    const leading = survivors.filter((node) => node.bus!.myself.isPrimary).length;
    if (now - told >= 1000) {
      told = now;
      say(`  ${leading} primaries, ${suspicions(survivors[0]!)}`);
    }
    return leading >= shards && simulation.covered(survivors.slice(0, 5)) && simulation.covered(survivors);
  }, most);
  return { recovered, suspected };
}

function suspicions(node: SimNode): string {
  const { nodes, pfail } = node.bus!.table;
  return `one sees ${pfail.size} PFAIL, ${nodes.filter((other) => other.failed).length} FAIL`;
}
