/** One random fault in a healthy deployment with the default timeouts. The time without service must stay within its bound. */
import { addNode, listPeers } from './group-scenario.js';
import type { Host } from './host.js';
import { SLOTS_IN_USE } from './ledger.js';
import { longestOutage } from './service.js';
import { Simulation } from './simulation.js';

const SLOT = SLOTS_IN_USE[0]!;

/** A group of three, or a cluster whose shards have three nodes. The controller's leadership has come to rest. */
export function steadyShard(kind: 'group' | 'cluster', seed = 1) {
  const simulation = new Simulation(seed, { nodeTimeout: 15_000 });
  if (kind === 'cluster') {
    simulation.form(2, 2);
  } else {
    const hosts = [0, 1, 2].map(() => addNode(simulation));
    listPeers(simulation);
    for (const host of hosts) host.start();
  }
  simulation.untilSettled();
  simulation.until('a primary to lead', () => simulation.leader?.stance === 'primary');
  simulation.run(1000 + simulation.random.below(3000));
  const primary = simulation.hosts.find(({ server }) => server.serves(SLOT))!;
  const replicas = simulation
    .shardOf(primary)!
    .nodes.map((id) => simulation.hostOf(id))
    .filter((host) => host !== primary);
  return { simulation, primary, replicas: replicas as [Host, Host] };
}

type Fault = readonly [
  bound: number,
  victim: 'primary' | 'replica',
  inject: (host: Host, simulation: Simulation) => void,
];

export const SINGLE_FAULTS: Readonly<Record<string, Fault>> = {
  'a replica freezes': [150, 'replica', (host) => host.server.freeze()],
  'a replica crashes': [150, 'replica', (host) => host.crash()],
  'a replica stops': [150, 'replica', (host) => host.stop()],
  "a replica's host vanishes": [150, 'replica', (host) => host.losePower()],
  'the primary crashes': [1000, 'primary', (host) => host.crash()],
  'the primary stops': [500, 'primary', (host) => host.stop()],
  "the primary's host vanishes": [3000, 'primary', (host) => host.losePower()],
  'the primary is cut off': [3000, 'primary', (host, simulation) => simulation.separate([host])],
};

export function runSingleFault(kind: 'group' | 'cluster', seed: number, chosen?: string): void {
  const { simulation, primary, replicas } = steadyShard(kind, seed);
  const name = chosen ?? simulation.random.pick(Object.keys(SINGLE_FAULTS));
  const [bound, victim, inject] = SINGLE_FAULTS[name]!;
  const host = victim === 'primary' ? primary : simulation.random.pick(replicas);
  simulation.log(null, `${name} ${host.name}`);
  inject(host, simulation);
  const outage = longestOutage(simulation, SLOT, 3500);
  if (outage > bound) throw new Error(`no write for ${outage} ms when ${name}; the bound is ${bound}`);
  simulation.network.heal();
  host.process?.thaw();
  host.start();
  simulation.verify();
}
