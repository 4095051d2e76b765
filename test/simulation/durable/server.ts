/** One simulated process: the real control plane and slot migration, called as src/cluster/cluster.ts calls them. */
import { ControlPlane } from '../../../src/cluster/control-plane.js';
import { Migrations } from '../../../src/cluster/migration/migrations.js';
import type { Link } from '../../../src/cluster/view/node.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import { applyTo, type Change, type Lists, type Snapshot } from './data.js';
import type { Host } from './host.js';
import { SimMigration } from './migration.js';
import { type Ack, SimReplication } from './replication.js';
import type { Simulation } from './simulation.js';
import type { Endpoint, Socket, SocketHandler } from './sockets.js';
import { planeHost, topologyWorld } from './worlds.js';

export const PORT = 6379;
export const MIGRATION_PORT = 6380;
export const BUS_PORT = 16379;
const TICK = 100;
const MAX_HOLD = 6000;

export interface Request {
  readonly slot: number;
  /** Null for a read. */
  readonly value: number | null;
  readonly sentAt: number;
  /** Called with the list that the reply shows, if there is a reply. */
  readonly answer: (list: readonly number[]) => void;
}

export class SimServer implements Endpoint {
  readonly sockets = new Set<Socket>();
  readonly ip: string;
  readonly plane: ControlPlane;
  readonly replication: SimReplication;
  readonly migrations: Migrations;
  readonly lists: Lists = new Map();
  isAlive = true;
  isLoaded = false;
  isPaused = false;
  /** As a replica, it has failed to apply a write. */
  hasDiverged = false;
  isMapStale = true;
  /** The slots of the last import that has refused flushes. */
  unflushable: readonly number[] = [];
  /** The offset of the loaded data, until this process has led or synchronized. */
  loadedOffset: number | null = null;
  /** False from the start of a full sync until the AOF has its data. */
  isAofCurrent = true;
  readonly #migration: SimMigration;
  #frozen: (() => void)[] | null = null;
  #outbox: [Socket, unknown][] = [];
  #unwritten: { change: Change; offset: number }[] = [];
  #logged = 0;
  readonly #sweeping = new Set<number>();
  #postponed: Request[] = [];
  #held: { request: Request; list: readonly number[]; offset: number }[] = [];
  #wasPrimary = false;
  #urgentAt = 0;
  #skipped = 0;

  constructor(
    readonly simulation: Simulation,
    readonly host: Host,
  ) {
    this.ip = host.ip;
    this.replication = new SimReplication(this);
    this.plane = this.createPlane();
    this.#migration = new SimMigration(this);
    this.migrations = this.createMigrations(this.#migration);
    this.after(0, () => this.#tick());
    this.after(simulation.random.between(1, host.loadMs), () => this.#loadFiles());
  }

  protected createPlane(): ControlPlane {
    const { host } = this;
    const { nodesConf } = host.directory;
    const parsed = nodesConf === null ? null : parseNodesConf(nodesConf, false);
    if (parsed?.ok === false) throw new Error(`nodes.conf cannot be read: ${parsed.line}`);
    return new ControlPlane(topologyWorld(this), planeHost(this), host.settings, parsed?.saved ?? null);
  }

  protected createMigrations({ world }: SimMigration): Migrations {
    return new Migrations(world);
  }

  get now(): number {
    return Math.floor(this.simulation.clock.now);
  }

  get id(): string {
    return this.plane.topology.view.myself.id;
  }

  get isFrozen(): boolean {
    return this.#frozen !== null;
  }

  get refusesSyncs(): boolean {
    return !this.isLoaded || this.plane.topology.refusesSyncs;
  }

  get canWriteAof(): boolean {
    return this.#unwritten.length === 0 || !this.host.isDiskFull;
  }

  log(text: string): void {
    this.simulation.log(this.host, text);
  }

  // ------------------------------------------------------------------ turns

  deliver(event: () => void): void {
    if (!this.isAlive) return;
    if (this.#frozen !== null) {
      this.#frozen.push(event);
      return;
    }
    event();
    if (this.isAlive) this.#endTurn();
  }

  after(delay: number, event: () => void): void {
    this.simulation.clock.after(delay, () => this.deliver(event));
  }

  send(socket: Socket, what: unknown): void {
    this.#outbox.push([socket, what]);
  }

  freeze(): void {
    this.#frozen ??= [];
  }

  /** A real server may take everything that has arrived before it settles. */
  thaw(how = this.simulation.random.pick(['together', 'apart'])): void {
    const events = this.#frozen ?? [];
    this.#frozen = null;
    if (how === 'apart') for (const event of events) this.deliver(event);
    else if (events.length > 0)
      this.deliver(() => {
        for (const event of events) if (this.isAlive) event();
      });
  }

  settle(): void {
    const { migrations, plane } = this;
    plane.settle();
    if (this.isMapStale) {
      this.isMapStale = false;
      if (plane.topology.isPrimary && !this.#wasPrimary) migrations.promoted();
      this.#wasPrimary = plane.topology.isPrimary;
      migrations.ownershipChanged();
    }
    migrations.topologySettled();
  }

  #endTurn(): void {
    const { replication, simulation } = this;
    this.settle();
    for (const request of this.#postponed.splice(0)) this.request(request);
    if (!this.host.isDiskFull && this.isAofCurrent)
      this.host.directory.aof?.changes.push(...this.#unwritten.splice(0));
    if (this.#unwritten.length === 0) this.#logged = replication.offset;
    replication.persisted(this.#logged, simulation.settings.minReplicas);
    this.#held = this.#held.filter(({ request, list, offset }) => {
      if (offset > replication.committed) return this.now - request.sentAt < MAX_HOLD;
      request.answer(list);
      return false;
    });
    for (const [socket, what] of this.#outbox.splice(0)) socket.send(what);
    const { urgentIn } = this.plane.topology;
    if (urgentIn !== null && this.now >= this.#urgentAt) {
      // Coarser than the server's timer, which keeps runs short.
      this.#urgentAt = this.now + Math.max(urgentIn, 10);
      this.after(this.#urgentAt - this.now, () => {});
    }
    simulation.turnEnded(this);
  }

  /** Skips the ticks that the control plane reports as idle. */
  #tick(): void {
    const { migrations, plane, simulation } = this;
    simulation.clock.after(TICK, () => {
      const isIdle = this.#frozen === null && migrations.isIdle && this.#skipped < plane.idleTicks;
      if (isIdle && !this.replication.following && this.replication.replicas.length === 0) {
        this.#skipped++;
        if (this.isAlive) this.#tick();
        return;
      }
      this.deliver(() => {
        plane.tick(this.#skipped);
        this.#skipped = 0;
        this.settle();
        migrations.tick();
        if (this.isLoaded) this.replication.tick(this.isPaused);
        this.#tick();
      });
    });
  }

  accept(socket: Socket, port: number): SocketHandler {
    if (port === MIGRATION_PORT) return this.#migration.accept(socket);
    if (port === BUS_PORT) return this.busHandler(this.plane.accepted(socket.peerIp, this.ip, socket));
    const client = this.replication.accepted(socket);
    return {
      received: (what) => this.replication.asked(client, what as string | Ack),
      closed: () => this.replication.closed(client),
    };
  }

  busHandler(link: Link): SocketHandler {
    const { plane } = this;
    return {
      connected: () => {
        link.localIp = this.ip;
        plane.linkUp(link);
      },
      received: (bytes) =>
        this.simulation.intercept(this, link, bytes as Buffer) || plane.received(link, bytes as Buffer),
      closed: (refused) => (refused ? plane.linkFailed(link, 'connect ECONNREFUSED') : plane.linkDown(link)),
    };
  }

  // ------------------------------------------------------------------ data

  serves(slot: number): boolean {
    const { myself, table, up } = this.plane.topology.view;
    return this.isLoaded && up && table.owner(slot) === myself && !table.unclaimed.has(slot);
  }

  /** A request that this node does not serve gets no answer. */
  request(request: Request): void {
    const { slot, value } = request;
    if (!this.serves(slot) || this.now - request.sentAt > MAX_HOLD) return;
    if (value !== null) {
      if (this.isPaused || this.#migration.isGated(slot)) {
        this.#postponed.push(request);
        return;
      }
      if (!this.canWriteAof) return;
      this.write({ kind: 'append', slot, value });
    }
    this.#held.push({ request, list: this.lists.get(slot) ?? [], offset: this.replication.lastWrite });
  }

  abandonReplies(): void {
    this.#held = [];
  }

  write(change: Change): void {
    applyTo(this.lists, change);
    this.replication.record(change);
    if (this.host.persistence !== 'none' && this.isAofCurrent && change.kind !== 'ping')
      this.#unwritten.push({ change, offset: this.replication.offset });
    this.#migration.written(change);
  }

  /** A change from our primary. A replica that cannot log a write exits. */
  replay(change: Change): void {
    if (!this.canWriteAof && change.kind !== 'ping') {
      this.simulation.exited(this.host);
      return;
    }
    this.write(change);
    if (change.kind === 'command') this.#migration.track(change.argv);
  }

  sweep(slots: readonly number[]): void {
    for (const slot of slots) if (this.lists.has(slot)) this.#sweeping.add(slot);
    this.after(this.simulation.random.between(1, 150), () => {
      this.finishSweeps();
      this.migrations.swept();
    });
  }

  finishSweeps(slots: readonly number[] = [...this.#sweeping]): void {
    for (const slot of slots)
      if (this.#sweeping.delete(slot) && !this.replication.following)
        this.write({ kind: 'set', slot, values: [] });
  }

  snapshot(): Snapshot {
    return {
      lists: new Map(this.lists),
      imports: this.migrations.imports(),
      offset: this.replication.offset,
    };
  }

  load({ lists, imports }: Snapshot): void {
    this.migrations.replaced();
    this.lists.clear();
    for (const [slot, values] of lists) this.lists.set(slot, values);
    this.migrations.adopt(imports);
  }

  /** The old files stay, and a restart would load them. */
  stopAof(): void {
    this.isAofCurrent = this.host.persistence === 'none';
    this.host.directory.isIntact = false;
    this.#unwritten = [];
  }

  rewriteAof(): void {
    if (this.host.persistence === 'none') return;
    this.after(this.simulation.random.between(1, 100), () => {
      if (this.replication.state.aofStopped) return;
      if (this.host.isDiskFull) this.rewriteAof();
      else this.#writeBase();
    });
  }

  #writeBase(): void {
    Object.assign(this.host.directory, { aof: { base: this.snapshot(), changes: [] }, isIntact: true });
    this.#unwritten = [];
    this.isAofCurrent = true;
  }

  #loadFiles(): void {
    const { host, plane, replication } = this;
    const { aof, isIntact } = host.directory;
    const { primary } = plane.topology.view.myself;
    if (primary !== null && !replication.following)
      replication.step({ type: 'configured', primary: { host: primary.ip, port: PORT } });
    if (aof !== null) {
      this.load(aof.base);
      for (const { change } of aof.changes) {
        applyTo(this.lists, change);
        if (change.kind === 'command') this.#migration.track(change.argv);
      }
      replication.offset = aof.changes.at(-1)?.offset ?? aof.base.offset;
    }
    replication.suspend();
    this.loadedOffset = replication.offset;
    this.isLoaded = true;
    this.migrations.restored();
    plane.loaded({ outdatedAt: isIntact ? null : replication.offset, intact: isIntact, isPrefix: true });
    if (host.persistence === 'none') return;
    if (aof === null) this.#writeBase();
    // The variable `durability` is written to nodes.conf only while the controller's file can be.
    host.directory.isIntact = !host.isDiskFull;
  }
}
