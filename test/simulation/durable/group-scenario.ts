/** A random run of a group: the faults of scenario.ts, also while the group forms, and a group's own maintenance. */
import type { Peer } from '../../../src/config/peers.js';
import { type Directory, emptyDirectory } from './data.js';
import type { GroupServer } from './group-server.js';
import type { Host } from './host.js';
import { SLOTS_IN_USE } from './ledger.js';
import { Scenario } from './scenario.js';
import { BUS_PORT, PORT } from './server.js';
import type { Simulation } from './simulation.js';

const peerOf = ({ ip }: Host): Peer => ({ host: ip, port: PORT, busPort: BUS_PORT });

export const planeOf = (host: Host) => (host.server as GroupServer).group;

/** Gives each host the addresses of all, in an order of its own. */
export function listPeers({ hosts, random }: Simulation): void {
  for (const host of hosts)
    host.group = { ...host.group!, peers: random.sample(hosts, hosts.length).map(peerOf) };
}

export function addNode(
  simulation: Simulation,
  isWitness = false,
  persistence: Host['persistence'] = 'always',
): Host {
  const host = simulation.addHost(isWitness ? 'always' : persistence);
  host.group = { name: 'main', peers: simulation.hosts.map(peerOf), isWitness };
  return host;
}

/** Puts data into a directory, as a server outside the group would have left them. */
export function seed(host: Host, values: readonly number[]): void {
  const base = { lists: new Map([[SLOTS_IN_USE[0]!, values]]), imports: [], offset: 0 };
  host.directory = { ...emptyDirectory(), aof: { id: 'seed', base, changes: [], synced: 0 } };
}

export class GroupScenario extends Scenario {
  constructor(seed: number) {
    super(seed, false);
  }

  protected override form(): void {
    const { simulation } = this;
    const { random, settings, network } = simulation;
    const [nodes, witnesses] = random.pick([
      [2, 0],
      [2, 1],
      [2, 1],
      [3, 0],
      [3, 0],
      [3, 0],
      [4, 1],
      [3, 2],
    ] as const);
    network.maxDelay = random.pick([1, 5, 30]);
    const hosts = Array.from({ length: nodes + witnesses }, (_, i) =>
      addNode(simulation, i >= nodes, this.persistence(1)),
    );
    listPeers(simulation);
    for (const host of hosts) host.settings = { ...host.settings, wantsController: true };
    if (random.chance(0.5)) {
      const owner = hosts[random.below(nodes)]!;
      owner.persistence = 'always';
      seed(owner, [-1, -2]);
      simulation.ledger.shown.set(SLOTS_IN_USE[0]!, [-1, -2]);
    }
    for (const host of hosts) simulation.clock.after(random.below(1500), () => host.start());
    for (let left = random.below(6); left > 0; left--) {
      simulation.run(random.below(settings.nodeTimeout / 3));
      const host = random.pick(hosts);
      const fault = random.pick(['crash', 'partition', 'heal'] as const);
      this.note(`${fault} while forming`, host);
      if (fault === 'heal') network.heal();
      else if (fault === 'partition') simulation.separate([host]);
      else {
        host.crash();
        simulation.clock.after(random.pick([1, 300]), () => host.start());
      }
    }
    network.heal();
    simulation.run(1600);
    simulation.untilSettled();
    simulation.ledger.verify();
  }

  protected override operatorFaults(host: Host): Record<string, () => unknown> {
    const server = host.process;
    const member = server && planeOf(host).member;
    return {
      failover: () =>
        server?.deliver(
          () => member?.primary && member.node.peers.send(member.primary.id, { type: 'switch-over' }),
        ),
      'forced failover': () =>
        server?.deliver(() => {
          if (!member || host.group!.isWitness || !server.isLoaded) return;
          const { operations, role, store } = member.node;
          const force = () =>
            ({
              type: 'force',
              incarnation: store.myself!.incarnation,
              complete: role.report.complete,
            }) as const;
          operations.promote(force, () => {});
        }),
    };
  }

  protected override tasks(host: Host, backup: Directory | undefined): Record<string, () => unknown> {
    const { simulation } = this;
    const { hosts, random, settings } = simulation;
    const { isWitness } = host.group!;
    const copies = hosts.filter(({ group }) => !group!.isWitness).length;
    const shared = super.tasks(host, backup);
    // A sole voter's file is the log.
    const hasMajority = hosts.length >= 3;
    const isReplaceable = hasMajority && (isWitness || copies > 1);
    return {
      'rolled-back directory': shared['rolled-back directory']!,
      'lost controller file': shared['lost controller file']!,
      'another program': shared['another program']!,
      'rolling restart': shared['rolling restart']!,
      'copied directory': super.tasks(host, undefined)['copied directory']!,
      'new node': () => {
        const added = addNode(simulation, random.chance(0.3), this.persistence(1));
        added.settings = host.settings;
        added.start();
        listPeers(simulation);
      },
      removal: () => {
        if (planeOf(host).member!.leading || !(isWitness || copies > settings.minReplicas + 1)) return;
        // GROUP LEAVE closes the bus at once, so the node cannot ask to join again.
        host.group = { ...host.group!, peers: [] };
        host.server.deliver(() => host.node.operations.reset(true, () => {}));
        simulation.until('the removal', () => planeOf(host).member === null);
        host.crash();
        simulation.hosts = hosts.filter((one) => one !== host);
        listPeers(simulation);
        this.backups.clear();
      },
      replacement: () => {
        if (!isReplaceable) return;
        host.crash();
        host.directory = emptyDirectory();
        host.start();
        this.backups.clear();
      },
      'new addresses': () => {
        const moving = hosts.filter((one) => (one.persistence === 'always' ? random.chance(0.8) : false));
        for (const one of moving) {
          one.losePower();
          one.moveTo(simulation.newIp());
        }
        listPeers(simulation);
        for (const one of moving) one.start();
      },
    };
  }
}
