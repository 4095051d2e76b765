/** One simulated process: the real host, control plane and slot migration, on a simulated clock, disk, network and core. */

import { wholeDatabaseIn } from '../../../src/base/whole-databases.js';
import { ControlPlane } from '../../../src/cluster/control-plane.js';
import { Migrations } from '../../../src/cluster/migration/migrations.js';
import type { Link } from '../../../src/cluster/view/node.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import type { Shutdown } from '../../../src/server/shutdown.js';
import { ShardHost } from '../../../src/shard/host.js';
import type { LoadedFile } from '../../../src/shard/recover.js';
import { applyTo, type Change, type Lists, type Snapshot } from './data.js';
import { SimFiles } from './files.js';
import type { Host } from './host.js';
import { SimMigration } from './migration.js';
import { type Ack, SimReplication } from './replication.js';
import type { Simulation } from './simulation.js';
import type { Endpoint, Socket, SocketHandler } from './sockets.js';
import { SimUsers } from './users.js';
import { planeHost, simulatedCore, topologyWorld } from './worlds.js';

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

/** Unwinds the turn of a process that has ended in the middle of it. */
export class ProcessEnded extends Error {}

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
  leaseEndsAt = Infinity;
  /** The slots of the last import that has refused flushes. */
  unflushable: readonly number[] = [];
  readonly files = new SimFiles(this);
  readonly users = new SimUsers(() => this.host);
  readonly shard: ShardHost;
  loadedFile: LoadedFile | null = null;
  shutdown: Shutdown | null = null;
  readonly #migration: SimMigration;
  #frozen: (() => void)[] | null = null;
  #outbox: [Socket, unknown][] = [];
  #logged = 0;
  /** The offset of the last change of each slot (native/core/engine/replication/changed_keys.h). */
  readonly #changedAt = new Map<number, number>();
  readonly #sweeping = new Set<number>();
  #postponed: Request[] = [];
  #held: { request: Request; list: readonly number[]; offset: number }[] = [];
  #wasPrimary = false;
  #timerAt = 0;
  #skipped = 0;

  constructor(
    readonly simulation: Simulation,
    readonly host: Host,
  ) {
    this.ip = host.ip;
    this.replication = new SimReplication(this);
    this.shard = this.#createHost();
    this.plane = this.createPlane();
    this.#migration = new SimMigration(this);
    this.migrations = this.createMigrations(this.#migration);
    this.after(0, () => {
      this.shard.start();
      this.#tick();
    });
    this.after(simulation.random.between(1, host.loadMs), () => this.#loadFiles());
  }

  /** Every turn settles, so a timer only has to cause one. */
  #createHost(): ShardHost {
    const setTimer = (delay: number | null) => {
      // Coarser than the server's timer, which keeps runs short.
      const at = this.now + Math.max(delay ?? 0, 10);
      if (delay === null || (this.#timerAt > this.now && this.#timerAt <= at)) return;
      this.#timerAt = at;
      this.after(at - this.now, () => {});
    };
    return new ShardHost(
      {
        clock: { now: () => this.now, soon: (work) => this.after(0, work), setTimer },
        core: simulatedCore(this),
        saveConf: () => this.saveConf(),
        flush: () => {},
        guard: (work) => work(),
      },
      {
        node: () => this.plane.controller?.node ?? null,
        settle: () => this.#applyChanges(),
        wakeIn: () => this.plane.topology.urgentIn,
      },
    );
  }

  saveConf(): boolean {
    const nodesConf = this.confText;
    return this.host.diskCall((directory) => Object.assign(directory, { nodesConf }));
  }

  protected get confText(): string | null {
    return this.plane.topology.nodesConfBytes(null).toString('latin1');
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
    try {
      event();
      if (this.isAlive) this.#endTurn();
    } catch (error) {
      if (!(error instanceof ProcessEnded)) throw error;
    }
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

  pause(ms: number): void {
    if (this.isFrozen) return;
    this.freeze();
    this.simulation.clock.after(ms, () => this.thaw());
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
    this.shard.settle();
  }

  #applyChanges(): void {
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
    if (this.files.flush()) this.#logged = replication.offset;
    replication.persisted(this.#logged, simulation.settings.minReplicas);
    this.#held = this.#held.filter(({ request, list, offset }) => {
      if (offset > replication.committed || this.now >= this.leaseEndsAt)
        return this.now - request.sentAt < MAX_HOLD;
      request.answer(list);
      return false;
    });
    for (const [socket, what] of this.#outbox.splice(0)) socket.send(what);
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

  /** The list of a slot is in its whole database, if it has one. */
  serves(slot: number): boolean {
    const { myself, table, up, servedDatabases = 0 } = this.plane.topology.view;
    const { databases } = this.host.settings;
    const whole = databases === undefined ? null : wholeDatabaseIn(databases, slot);
    const isUp = whole === null ? up : whole < servedDatabases;
    return this.isLoaded && isUp && table.owner(slot) === myself && !table.unclaimed.has(slot);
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
      if (!this.files.canWrite) return;
      this.write({ kind: 'append', slot, value });
    }
    const offset = Math.max(this.replication.allChangedAt, this.#changedAt.get(slot) ?? 0);
    this.#held.push({ request, list: this.lists.get(slot) ?? [], offset });
  }

  abandonReplies(): void {
    this.#held = [];
  }

  write(change: Change): void {
    applyTo(this.lists, change);
    this.replication.record(change);
    if ('slot' in change) this.#changedAt.set(change.slot, this.replication.offset);
    else if (change.kind !== 'ping') this.replication.allChangedAt = this.replication.offset;
    this.files.append(change, this.replication.offset);
    this.#migration.written(change);
  }

  /** A change from our primary. A replica that cannot log a write exits. */
  replay(change: Change): void {
    if (!this.files.canWrite && change.kind !== 'ping') {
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
    this.#changedAt.clear();
    this.lists.clear();
    for (const [slot, values] of lists) this.lists.set(slot, values);
    this.migrations.adopt(imports);
  }

  #loadFiles(): void {
    const { files, host, plane, replication } = this;
    const { aof, nodesConf, rdb } = host.directory;
    const { primary } = plane.topology.view.myself;
    if (primary !== null && !replication.following)
      replication.step({ type: 'configured', primary: { host: primary.ip, port: PORT } });
    this.loadedFile = files.current;
    const format = this.loadedFile?.mark.format;
    if (format !== undefined) this.load(format === 'aof' ? aof!.base : rdb!.snapshot);
    for (const { change } of format === 'aof' ? aof!.changes : []) {
      applyTo(this.lists, change);
      if (change.kind === 'command') this.#migration.track(change.argv);
    }
    files.open();
    this.isLoaded = true;
    // The variable `durability` vouches for nothing here, so the node has only its own record.
    this.shard.loaded('incomplete', host.group !== null && nodesConf !== null);
    replication.suspend();
    this.migrations.restored();
    plane.loaded({ outdatedAt: replication.offset, intact: false, isFromAof: false });
  }
}
