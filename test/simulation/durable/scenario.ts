/**
 * A random run of a durable cluster under writes. It excuses no loss. Instead it stays within the guarantee: it never destroys the
 * last complete copy of a shard or a majority of the voters' files, and it copies and rolls back directories only while the other
 * nodes are reachable.
 */
import { SLOTS } from '../../../src/base/slots.js';
import { decodeSaved } from '../../../src/controller/file-format.js';
import { holdersOf } from '../../../src/controller/metadata/state.js';
import { copyOf, type Directory, hasAof, type Persistence } from './data.js';
import type { Host } from './host.js';
import { SLOTS_IN_USE } from './ledger.js';
import { Simulation } from './simulation.js';

const REQUEST_INTERVAL = 25;

export interface Result {
  readonly acknowledged: number;
  /** The migrations whose source saw them succeed. */
  readonly moves: number;
  readonly faults: Readonly<Record<string, number>>;
}

export class Scenario {
  readonly simulation: Simulation;
  readonly #faults: Record<string, number> = {};
  protected readonly backups = new Map<Host, Directory>();
  readonly #exports = new Set<{ readonly state: string }>();
  #isWriting = true;

  /** `mayBeWhole`: with some seeds, each list is a whole database. */
  constructor(seed: number, mayBeWhole = true) {
    const durable = seed % 5 !== 0;
    const isWhole = mayBeWhole && durable && seed % 7 >= 5;
    this.simulation = new Simulation(seed, {
      minReplicas: seed % 4 === 0 ? 1 : 0,
      durable,
      sharesUsers: seed % 3 === 1,
      ...(isWhole && { databases: { count: SLOTS, firstWhole: 1 }, requireFullCoverage: true }),
    });
  }

  run(rounds = 3): Result {
    const { simulation } = this;
    const { random } = simulation;
    this.form();
    if (simulation.settings.sharesUsers) simulation.users.share(true);
    this.#write();
    for (let round = 0; round < rounds; round++) {
      // A directory from when the node was alone reaches no other node, which is a limit of the guarantee (sole-voter.test.ts).
      for (const host of simulation.hosts)
        if (random.chance(0.5) && simulation.hosts.length > 1) this.backups.set(host, copyOf(host.directory));
      for (let left = 4 + random.below(8); left > 0; left--) {
        this.#changeUsers();
        this.#moveDatabase();
        this.#inject();
        simulation.run(random.pick([5, 30, 200, 700, 2500]) * random.between(0.5, 1.5));
      }
      this.#repair();
      this.#maintain();
    }
    this.#isWriting = false;
    simulation.verify();
    this.#loseForGood();
    const moves = [...this.#exports].filter(({ state }) => state === 'success').length;
    return { acknowledged: simulation.ledger.acknowledged, moves, faults: this.#faults };
  }

  protected form(): void {
    const { simulation } = this;
    const { random, settings } = simulation;
    const replicas = Math.max(settings.minReplicas, random.pick([0, 1, 1, 1, 2, 2]));
    simulation.network.maxDelay = random.pick([1, 5, 30]);
    const shards = random.pick(settings.databases === undefined ? [1, 2, 3, 3, 4] : [2, 3, 4]);
    simulation.form(shards, replicas, () => this.persistence(replicas));
    if (!settings.durable) this.#switchMode(true);
  }

  protected persistence(replicas: number): Persistence {
    return replicas === 0
      ? 'always'
      : this.simulation.random.pick(['always', 'everysec', 'everysec', 'rdb', 'none']);
  }

  #write(): void {
    if (!this.#isWriting) return;
    this.simulation.ledger.step();
    this.simulation.clock.after(REQUEST_INTERVAL, () => this.#write());
  }

  /** Several nodes change the users at once, just before a fault. */
  #changeUsers(): void {
    const { hosts, random, settings, users } = this.simulation;
    if (!settings.sharesUsers) return;
    for (const host of hosts) if (host.process?.users.isShared && random.chance(0.5)) users.change(host);
    this.simulation.run(random.below(20));
  }

  /** Half of the faults hit a whole database's move, or come just after it. */
  #moveDatabase(): void {
    const { random, settings } = this.simulation;
    if (settings.databases === undefined || random.chance(0.5)) return;
    this.#migrate();
    this.simulation.run(random.below(500));
  }

  protected note(fault: string, ...hosts: Host[]): void {
    this.#faults[fault] = (this.#faults[fault] ?? 0) + 1;
    this.simulation.log(null, `${fault} ${hosts.map(({ name }) => name).join(' ')}`);
  }

  #repair(): void {
    const { simulation } = this;
    this.note('repair');
    simulation.network.heal();
    for (const host of simulation.hosts) {
      host.isDiskFull = false;
      host.fsyncMs = 0;
      host.onDiskCall = null;
      host.process?.thaw();
    }
    simulation.run(1100);
    simulation.until(
      'the planned stops',
      () => !simulation.hosts.some(({ process }) => process?.shutdown?.draining),
    );
    for (const host of simulation.hosts) host.start();
    simulation.untilSettled();
    simulation.ledger.verify();
    if (simulation.settings.sharesUsers) simulation.users.verify();
  }

  // ------------------------------------------------------------------ faults

  /** Whether the shard's committed writes survive the loss of this host's data, by the newest state in any file or process. */
  #isDispensable(host: Host): boolean {
    const { hosts } = this.simulation;
    const saved = (one: Host) =>
      one.directory.controller && decodeSaved(Buffer.concat(one.directory.controller))?.saved;
    const images = hosts.flatMap(
      (one) => one.process?.plane.controller?.node.store.state.image ?? saved(one)?.image ?? [],
    );
    const shard = images
      .sort((a, b) => b.index - a.index)[0]
      ?.shards.find(({ nodes }) => nodes.includes(host.id));
    return hosts.some((other) => {
      if (other === host || shard === undefined || !holdersOf(shard).includes(other.id)) return false;
      const running = other.process?.isLoaded ? other.process.plane.controller?.node.copy.kind : undefined;
      if (running === undefined) return other.recovered?.copy.kind === 'complete';
      return running === 'complete' && saved(other)?.local.copy.kind === 'complete';
    });
  }

  /** Whether the guarantee covers this end of the process. It promises the AOF of a node that can write its files. */
  #mayEnd(host: Host, how: 'crash' | 'losePower'): boolean {
    const keepsWrites = how === 'crash' ? hasAof(host.persistence) : host.persistence === 'always';
    return keepsWrites || this.#isDispensable(host);
  }

  #crash(host: Host): void {
    if (this.#mayEnd(host, 'crash')) host.crash();
  }

  #inject(): void {
    const { simulation } = this;
    const { hosts, network, random } = simulation;
    const { leader } = simulation;
    const host = leader !== undefined && random.chance(0.25) ? leader : random.pick(hosts);
    const other = random.pick(hosts);
    const server = host.process;
    const restart = (one = host) =>
      simulation.clock.after(
        random.pick([1, 50, 1000, 4000]),
        () => simulation.hosts.includes(one) && one.start(),
      );
    const stop = (one: Host) =>
      one.process &&
      one.stop(
        () => {
          one.crash();
          restart(one);
        },
        () => this.#isDispensable(one),
      );
    const faults: Record<string, () => unknown> = {
      crash: () => {
        this.#crash(host);
        restart();
      },
      'power loss': () => {
        if (this.#mayEnd(host, 'losePower')) host.losePower();
        restart();
      },
      'all crash': () => {
        for (const one of hosts) this.#crash(one);
        for (const one of hosts) simulation.clock.after(random.below(3000), () => one.start());
      },
      stop: () => stop(host),
      'all stop': () => {
        for (const one of hosts) simulation.clock.after(random.below(300), () => stop(one));
      },
      save: () =>
        server?.isLoaded && server.deliver(() => server.files.saveRdb() || server.files.rewriteSoon()),
      'end between disk calls': () => {
        const how = random.pick(['crash', 'losePower'] as const);
        let calls = random.below(random.pick([8, 40]));
        faults[random.pick(['crash', 'stop', 'save', 'failover'])]!();
        host.onDiskCall = () => {
          if (calls-- > 0) return;
          host.onDiskCall = null;
          if (!this.#mayEnd(host, how)) return;
          this.note(`${how} at a disk call`, host);
          host[how]();
          restart();
        };
      },
      freeze: () => {
        server?.freeze();
        simulation.clock.after(random.pick([100, 1500, 5000]), () => server?.thaw());
      },
      stalls: () => {
        for (const one of hosts) {
          const stall = (left: number) => {
            const stalled = one.process;
            stalled?.freeze();
            simulation.clock.after(random.between(10, 80), () => {
              stalled?.thaw();
              if (left > 0) simulation.clock.after(random.below(10), () => stall(left - 1));
            });
          };
          stall(8);
        }
        if (random.chance(0.7)) faults['cancelled migration']?.();
      },
      partition: () =>
        simulation.separate(random.sample(hosts, 1 + random.below(Math.ceil(hosts.length / 2)))),
      'broken link': () => host !== other && simulation.separate([host], [other]),
      'one-way link': () => host !== other && network.cut(host.ip, other.ip),
      firewall: () => {
        network.firewalled.add(host.ip);
        for (const socket of server?.sockets ?? []) socket.reset();
      },
      heal: () => network.heal(),
      'reset connections': () => {
        for (const socket of server?.sockets ?? []) if (random.chance(0.5)) socket.reset();
      },
      'full disk': () => {
        host.isDiskFull = true;
        simulation.clock.after(random.pick([300, 4000]), () => (host.isDiskFull = false));
      },
      'all disks full': () => {
        for (const one of hosts) one.isDiskFull = true;
        for (const one of hosts) simulation.clock.after(random.below(4000), () => (one.isDiskFull = false));
      },
      'slow disks': () => {
        for (const one of new Set([host, other])) one.fsyncMs = random.pick([30, 300, 2000]);
        faults[random.pick(['power loss', 'crash', 'failover', 'short pauses'])]!();
      },
      'short pauses': () => {
        for (let i = 0; i < 5; i++) simulation.clock.after(i * 600, () => server?.pause(150));
      },
      ...this.operatorFaults(host),
    };
    const likelier = ['migration with a fault', 'crash', 'end between disk calls', 'slow disks'].filter(
      (fault) => fault in faults,
    );
    const name = random.pick([...Object.keys(faults), ...likelier]);
    this.note(name, host, other);
    faults[name]!();
  }

  protected operatorFaults(host: Host): Record<string, () => unknown> {
    const { simulation } = this;
    const { random } = simulation;
    const server = host.process;
    return {
      failover: () => server && host.order((commands) => commands.failover('default', 'simulation', false)),
      'forced failover': () =>
        server && host.order((commands) => commands.failover('force', 'simulation', false)),
      migration: () => this.#migrate(),
      'migration with a fault': () => {
        this.#migrate();
        simulation.run(random.between(0, 250));
        this.#inject();
      },
      'handover without a majority': () => {
        const source = this.#migrate();
        const isGranted = () => source?.migrations.jobs[0]?.state === 'failover-granted';
        for (let waited = 0; source !== undefined && waited < 500 && !isGranted(); waited++)
          simulation.run(1);
        if (!isGranted()) return;
        simulation.separate([source!.host]);
        simulation.run(random.pick([500, 6000]));
      },
      'cancelled migration': () => {
        const source = this.#migrate();
        simulation.clock.after(random.between(0, 300), () =>
          source?.deliver(() => source.migrations.cancel('simulation')),
        );
      },
    };
  }

  #migrate(slot = this.simulation.random.pick(SLOTS_IN_USE), to?: Host) {
    const { hosts, random } = this.simulation;
    const source = hosts.find(({ process }) => process?.serves(slot))?.server;
    const targets = hosts.filter((host) => host.stance === 'primary' && host.process !== source);
    if (source === undefined || targets.length === 0) return undefined;
    const argv = [
      'CLUSTER',
      'MIGRATESLOTS',
      'SLOTSRANGE',
      `${slot}`,
      `${slot}`,
      'NODE',
      (to ?? random.pick(targets)).id,
    ];
    source.deliver(() => {
      const earlier = new Set(source.migrations.jobs);
      source.migrations.migrate(argv, 'simulation');
      for (const job of source.migrations.jobs) if (!earlier.has(job)) this.#exports.add(job);
    });
    return source;
  }

  // ------------------------------------------------------------------ maintenance, from rest to rest

  #maintain(): void {
    const { simulation } = this;
    const { hosts, random } = simulation;
    const host = random.pick(hosts);
    const tasks = this.tasks(host, this.backups.get(host));
    const name = random.pick(Object.keys(tasks));
    this.note(name, host);
    tasks[name]!();
    simulation.run(300);
    simulation.untilSettled();
  }

  protected tasks(host: Host, backup: Directory | undefined): Record<string, () => unknown> {
    const { simulation } = this;
    const { hosts, random, settings } = simulation;
    const peers = simulation.shardOf(host)!.nodes.length - 1;
    // A sole voter's file is the log.
    const isReplaceable = hosts.length >= 3 && peers > 0;
    return {
      'new replica': () => this.#join(simulation.shardOf(host)!.primary),
      'new shard': () => {
        const primary = this.#join(null);
        for (let i = 0; i < Math.max(settings.minReplicas, random.below(2)); i++) this.#join(primary.id);
        simulation.untilSettled();
        this.#migrate(undefined, primary);
      },
      removal: () => peers > settings.minReplicas && this.#remove(host),
      'forgotten last copy': () => {
        const other = hosts.find((one) => one !== host);
        if (peers > 0 || hosts.length < 3 || !hasAof(host.persistence) || host.server.lists.size === 0)
          return;
        host.crash();
        simulation.run(2 * settings.nodeTimeout);
        this.#expectOk(other!.order((commands) => commands.forget(host.id, 'simulation')));
        host.start();
        this.backups.clear();
      },
      'rolled-back directory': () => {
        if (!isReplaceable || backup === undefined) return;
        host.crash();
        host.directory = backup;
        this.backups.delete(host);
        host.start();
      },
      'another program': () => {
        const shard = hosts.filter((one) => simulation.shardOf(host)!.nodes.includes(one.id));
        if (!shard.some((one) => one !== host && hasAof(one.persistence))) return;
        for (const one of shard) one.crash();
        host.runOtherProgram(random.pick(SLOTS_IN_USE), random.pick(['append', 'rewrite']));
        for (const one of shard) one.start();
      },
      'rolling restart': () => {
        for (const one of hosts.filter(({ persistence }) => persistence !== 'none').slice(0, 4)) {
          this.#stopAndWait(one);
          one.start();
          simulation.untilSettled();
        }
      },
      'copied directory': () => {
        if (hosts.length < 3) return;
        const twin = host.clone(backup);
        twin.start();
        simulation.run(3 * settings.nodeTimeout);
        if (random.chance(0.5) && !twin.group?.isWitness) {
          twin.server.deliver(() => twin.node.operations.takeOver(() => {}));
          simulation.run(8000);
        }
        if (twin.node.session.isCopy && host.persistence !== 'none') {
          this.#stopAndWait(host);
          simulation.run(settings.nodeTimeout);
          host.start();
        }
        if (twin.stance !== 'waiting') throw new Error(`the copy of ${host.name} has taken its place`);
        twin.crash();
        simulation.hosts = simulation.hosts.filter((one) => one !== twin);
      },
      'lost controller file': () => {
        if (!isReplaceable) return;
        host.crash();
        host.directory.controller = null;
        host.start();
      },
      'new address': () => {
        if (!isReplaceable) return;
        host.losePower();
        host.moveTo(simulation.newIp());
        host.start();
      },
      'mode off and on': () => {
        if (settings.minReplicas > 0 || settings.databases !== undefined) return;
        if (random.chance(0.5)) this.#migrate();
        this.#switchMode(false);
        this.#switchMode(true);
        if (settings.sharesUsers) simulation.users.share(true);
        this.backups.clear();
      },
    };
  }

  #stopAndWait(host: Host): void {
    const { server } = host;
    host.stop();
    this.simulation.until('the stop', () => !server.isAlive);
  }

  /** Some nodes never return, perhaps after all have stopped. They are a minority of the voters, and each shard keeps a copy. */
  #loseForGood(): void {
    const { simulation } = this;
    const { hosts, ledger, random, settings } = simulation;
    const { voters } = simulation.state!;
    const how = random.pick([
      'lost nodes',
      'lost nodes after a crash of all',
      'lost node after a stop of all',
    ]);
    const isClean = how.includes('stop');
    const keepsCopy = ({ persistence }: Host) =>
      how === 'lost nodes' || hasAof(persistence) || (isClean && persistence === 'rdb');
    const lost: Host[] = [];
    // A stop moves votes and roles, so only the loss of one node is sure to be tolerable.
    for (const host of random.sample(hosts, isClean ? 1 : hosts.length)) {
      const { nodes, slots } = simulation.shardOf(host)!;
      const left = nodes
        .map((id) => simulation.hostOf(id))
        .filter((one) => one !== host && !lost.includes(one));
      const lostVotes = [host, ...lost].filter(({ node }) => isClean || voters.includes(node.store.raft.key));
      if (2 * lostVotes.length < voters.length && (slots.length === 0 || left.length > settings.minReplicas))
        lost.push(host);
    }
    if (!hosts.every(keepsCopy)) return;
    this.note(how, ...lost);
    simulation.hosts = hosts.filter((host) => !lost.includes(host));
    if (isClean) {
      // Restarts that earlier faults have scheduled would come in between.
      simulation.run(4000);
      for (const host of hosts) simulation.clock.after(random.below(300), () => host.stop());
      simulation.until('the stops', () => hosts.every(({ process }) => process === null));
    }
    for (const host of lost) host.losePower();
    for (const host of how === 'lost nodes' ? [] : simulation.hosts) {
      host.crash();
      host.start();
    }
    for (const slot of SLOTS_IN_USE) {
      const replies: { answered: boolean }[] = [];
      simulation.until(`a write to slot ${slot} without the lost nodes`, () => {
        const owner = simulation.hosts.find(({ server }) => server.serves(slot));
        if (owner !== undefined) replies.push(ledger.send(owner, slot, 'append'));
        simulation.run(100);
        return replies.some(({ answered }) => answered);
      });
    }
    ledger.verify();
  }

  #switchMode(durable: boolean): void {
    const { simulation } = this;
    for (const host of simulation.random.sample(simulation.hosts, simulation.hosts.length)) {
      host.configure({ wantsController: durable });
      simulation.run(simulation.random.below(300));
    }
    simulation.until('the change of mode', () =>
      simulation.hosts.every(({ server }) => (server.plane.controller !== null) === durable),
    );
    if (durable) simulation.untilSettled();
    else simulation.run(3 * simulation.settings.nodeTimeout);
  }

  #join(primary: string | null): Host {
    const { simulation } = this;
    const other = simulation.random.pick(simulation.hosts);
    const host = simulation.addHost(primary === null ? 'always' : this.persistence(1));
    host.settings = { ...host.settings, wantsController: true };
    host.start();
    simulation.until('the start', () => host.server.isLoaded);
    if (simulation.random.chance(0.5)) simulation.meet(host, other);
    else simulation.meet(other, host);
    simulation.until(
      'the new node to join',
      () => host.node.store.state.nodes.has(other.id) && host.node.session.isConnected,
    );
    if (primary !== null) this.#expectOk(host.order((commands) => commands.replicate(primary)));
    return host;
  }

  #remove(host: Host): void {
    const { simulation } = this;
    const other = simulation.hosts.find(
      (one) => one !== host && simulation.shardOf(one)!.id === simulation.shardOf(host)!.id,
    )!;
    if (host.stance === 'primary') {
      this.#expectOk(other.order((commands) => commands.failover('force', 'simulation', false)));
      simulation.untilSettled();
    }
    if (simulation.random.chance(0.5))
      this.#expectOk(other.order((commands) => commands.forget(host.id, 'simulation')));
    this.#expectOk(host.order((commands) => commands.reset(false, 'simulation')));
    host.crash();
    simulation.hosts = simulation.hosts.filter((one) => one !== host);
    // An old copy of a voter would count the removed node among the voters.
    this.backups.clear();
  }

  #expectOk(outcome: Parameters<Simulation['outcomeOf']>[0]): void {
    const refusal = this.simulation.outcomeOf(outcome);
    if (refusal !== null) throw new Error(`a command was refused: ${refusal}`);
  }
}
