/** A simulated machine with its directory, on which one server runs at a time. */

import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import { DEFAULT_SETTINGS } from '../../../src/cluster/gossip/world.js';
import type { Outcome, TopologyCommands, TopologySettings } from '../../../src/cluster/topology.js';
import { decodeSaved } from '../../../src/controller/file-format.js';
import type { GroupSettings } from '../../../src/group/world.js';
import { Shutdown } from '../../../src/server/shutdown.js';
import { recover } from '../../../src/shard/recover.js';
import { copyOf, type Directory, emptyDirectory, examine, type Persistence } from './data.js';
import { GroupServer } from './group-server.js';
import { BUS_PORT, PORT, ProcessEnded, SimServer } from './server.js';
import type { Simulation } from './simulation.js';
import type { Machine } from './sockets.js';

const SHUTDOWN_TIMEOUT = 10_000;

export class Host implements Machine {
  directory = emptyDirectory();
  process: SimServer | null = null;
  isPowered = true;
  isDiskFull = false;
  /** How long an fsync of the control plane takes beyond the usual, in ms. */
  fsyncMs = 0;
  /** The kernel's boot ID. */
  boot = '0';
  /** Called before and after each disk call, and may end the process there. */
  onDiskCall: (() => void) | null = null;
  /** The longest time that the load of a received snapshot takes. */
  syncLoadMs = 50;
  settings: TopologySettings;
  /** Set on a node of a group. */
  group: Pick<GroupSettings, 'name' | 'peers' | 'isWitness'> | null = null;
  loadMode: 'file' | 'direct';
  /** The longest time that a load at start-up takes. */
  loadMs = 50;
  bytesSent = 0;
  /** The users of the configuration file. */
  configuredUsers: readonly string[] = ['user default on'];
  readonly published: string[] = [];

  constructor(
    private readonly simulation: Simulation,
    readonly name: string,
    public ip: string,
    public persistence: Persistence,
  ) {
    const { durable, ...shared } = simulation.settings;
    const own = { tcpPort: PORT, busPort: BUS_PORT, announced: NOTHING_ANNOUNCED, boundIp: '', machine: '' };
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
    directory.controllerSynced = directory.controller?.length ?? 0;
    this.boot = `${Number(this.boot) + 1}`;
    const { aof } = directory;
    if (aof === null) return;
    aof.changes.splice(Math.max(aof.synced, aof.changes.length - simulation.random.below(30)));
    aof.synced = aof.changes.length;
  }

  /** Returns false if the disk is full. @throws ProcessEnded */
  diskCall(change: (directory: Directory) => unknown): boolean {
    const interrupt = () => {
      this.onDiskCall?.();
      if (this.process === null) throw new ProcessEnded();
    };
    if (this.isDiskFull) return false;
    interrupt();
    change(this.directory);
    interrupt();
    return true;
  }

  /** An fsync on the serving thread. The process stands still for its duration, from the end of this turn. */
  blockOnSync(): void {
    const { fsyncMs, process, simulation } = this;
    if (fsyncMs === 0 || process === null) return;
    simulation.clock.after(0, () => process.pause(fsyncMs));
  }

  /** Another machine with a copy of the directory, as after a restore. */
  clone(directory = this.directory): Host {
    const twin = this.simulation.addHost(this.persistence);
    return Object.assign(twin, { group: this.group, settings: this.settings, directory: copyOf(directory) });
  }

  /** What the node would make of its files if it started now. */
  get recovered() {
    const { boot, directory, persistence } = this;
    const local = directory.controller && decodeSaved(Buffer.concat(directory.controller))?.saved.local;
    return (
      local &&
      recover(local, local.copy.shard, { file: examine(directory, persistence), boot, verdict: 'incomplete' })
    );
  }

  /** Another program loads the files of the stopped node, overwrites a slot, and saves. */
  runOtherProgram(slot: number, how: 'append' | 'rewrite'): void {
    const { directory } = this;
    const { aof, rdb } = directory;
    const id = this.simulation.random.id();
    const snapshot = { lists: new Map([[slot, [0]]]), imports: [], offset: 0 };
    if (rdb !== null)
      directory.rdb = { id, seal: id, snapshot: { ...snapshot, offset: rdb.snapshot.offset + 1 } };
    if (aof !== null && how === 'rewrite') directory.aof = { id, base: snapshot, changes: [], synced: 0 };
    else if (aof !== null)
      aof.synced = aof.changes.push({ change: { kind: 'set', slot, values: [0] }, offset: null });
  }

  /** SIGTERM. `done` ends the process. The stop is refused if no file has every write, and `mayLoseData` denies that. */
  stop(done = () => this.crash(), mayLoseData = () => true): void {
    const { server } = this;
    const nothing = () => {};
    if (server.shutdown?.draining) return;
    const save = () => {
      server.files.finalSave();
      const isRecorded = server.files.isFinal && server.plane.controller?.node.store.isFailing !== true;
      return isRecorded || mayLoseData() ? null : 'Error trying to save the DB';
    };
    const shutdown = new Shutdown({
      log: { notice: (text) => server.log(text), warning: (text) => server.log(text) },
      now: () => server.now,
      isLoading: () => !server.isLoaded,
      timeoutMs: () => SHUTDOWN_TIMEOUT,
      departure: () => server.shard.departure,
      drain: { inSync: () => true, begin: nothing, cancel: nothing, report: nothing },
      steps: [save],
      ...{ requestTick: nothing, onRequested: nothing, onStatus: nothing },
      commit: () => {
        server.shard.stopped();
        done();
      },
    });
    const proceed = () => {
      shutdown.tick();
      if (shutdown.draining) server.after(20, proceed);
    };
    server.shutdown = shutdown;
    server.deliver(() => shutdown.request(new Set(), null) === 'draining' && proceed());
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
