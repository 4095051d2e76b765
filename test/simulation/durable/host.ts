/** A simulated machine with its directory, on which one server runs at a time. */

import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import { DEFAULT_SETTINGS } from '../../../src/cluster/gossip/world.js';
import type { Outcome, TopologyCommands, TopologySettings } from '../../../src/cluster/topology.js';
import type { GroupSettings } from '../../../src/group/world.js';
import { emptyDirectory, type Persistence } from './data.js';
import { GroupServer } from './group-server.js';
import { BUS_PORT, PORT, SimServer } from './server.js';
import type { Simulation } from './simulation.js';
import type { Machine } from './sockets.js';

const LONGEST_DEPARTURE = 1000;

export class Host implements Machine {
  directory = emptyDirectory();
  process: SimServer | null = null;
  isPowered = true;
  isDiskFull = false;
  settings: TopologySettings;
  /** Set on a node of a group. */
  group: Pick<GroupSettings, 'name' | 'peers' | 'isWitness'> | null = null;
  loadMode: 'file' | 'direct';
  /** The longest time that a load at start-up takes. */
  loadMs = 50;
  bytesSent = 0;
  readonly published: string[] = [];

  constructor(
    private readonly simulation: Simulation,
    readonly name: string,
    public ip: string,
    public persistence: Persistence,
  ) {
    const { durable, ...shared } = simulation.settings;
    const own = { tcpPort: PORT, busPort: BUS_PORT, announced: NOTHING_ANNOUNCED, boundIp: '' };
    this.settings = { ...DEFAULT_SETTINGS, ...shared, ...own, wantsController: durable };
    this.loadMode = simulation.random.pick(['file', 'direct']);
    simulation.network.machines.set(ip, this);
  }

  get server(): SimServer {
    if (this.process === null) throw new Error(`${this.name} is not running`);
    return this.process;
  }

  get node() {
    return this.server.plane.controller!.node;
  }

  get id(): string {
    return this.process?.id ?? /^(\S+) \S+ myself/m.exec(this.directory.nodesConf ?? '')?.[1] ?? '';
  }

  get stance(): string {
    return this.process?.plane.controller?.node.role.stance.kind ?? 'down';
  }

  start(): void {
    this.isPowered = true;
    this.process ??= new (this.group === null ? SimServer : GroupServer)(this.simulation, this);
  }

  /** The process ends, and its host closes its connections. */
  crash(): void {
    this.#end((socket) => socket.close());
  }

  /** The files lose what was not synced, and no connection is closed. */
  losePower(): void {
    const { directory, simulation } = this;
    this.#end((socket) => socket.abandon());
    this.isPowered = false;
    directory.controller?.splice(directory.controllerSynced + simulation.random.below(3));
    if (this.persistence !== 'everysec' || directory.aof === null) return;
    directory.aof.changes.length = Math.max(0, directory.aof.changes.length - simulation.random.below(30));
    directory.isIntact = false;
  }

  /** SIGTERM. `done` is called once the process has ended. */
  stop(done: () => void = () => {}): void {
    const { server, simulation } = this;
    const until = server.now + LONGEST_DEPARTURE;
    const proceed = () => {
      const node = server.plane.controller?.node;
      if (node !== undefined) node.isStopping = true;
      if (node?.hasLeft === false && server.now < until) server.after(20, proceed);
      else simulation.clock.after(0, () => this.process === server && done());
    };
    server.deliver(proceed);
  }

  /** Starts on another address next time. */
  moveTo(ip: string): void {
    const { machines } = this.simulation.network;
    machines.delete(this.ip);
    machines.set(ip, this);
    this.ip = ip;
  }

  configure(settings: Partial<TopologySettings>): void {
    this.settings = { ...this.settings, ...settings };
    this.process?.deliver(() => this.server.plane.configured(this.settings));
  }

  /** Runs a CLUSTER command. */
  order(run: (commands: TopologyCommands) => Outcome): Outcome {
    const { server } = this;
    let outcome: Outcome = 'not running';
    server.deliver(() => {
      outcome = server.isLoaded ? run(server.plane.topology.commands) : 'loading';
    });
    return outcome;
  }

  #end(release: (socket: { close(): void; abandon(): void }) => void): void {
    const server = this.process;
    if (server === null) return;
    server.isAlive = false;
    this.process = null;
    for (const socket of [...server.sockets]) release(socket);
  }
}
