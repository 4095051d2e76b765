/** Models a simulated node's data as keys in slots, with replication, blocked writers, deletion of lost slots, and migrations. */

import { slotsIn } from '../../src/base/slots.js';
import { Migrations } from '../../src/cluster/migration/migrations.js';
import type { DataWorld, NodeData } from './data.js';
import { type Change, type DataSet, Keyspace } from './keyspace.js';
import { type MigrationAcceptor, migrationWorld } from './migration-world.js';
import type { End, Holder } from './network.js';
import type { SimNode } from './node.js';
import { ReplicaStream } from './replica-stream.js';
import type { SlotExport } from './slot-export.js';

/** The interval between deleting the keys of one slot and the next, in ms. */
const SWEEP_EVERY = 10;

/** The answer to a write that was executed at time `at`, once all replicas have it. */
export interface Confirmed {
  readonly type: 'confirmed';
  /** The previous value. */
  readonly before: number | null;
  /** Whether the write must survive, as decided by `Ledger.mustSurvive` (ledger.ts) at the write and at its confirmation. */
  readonly counts: boolean;
  readonly at: number;
}

export type WriteAnswer =
  Confirmed | { readonly type: 'moved'; readonly to: string } | { readonly type: 'down' };

export interface Write {
  readonly slot: number;
  readonly key: string;
  /** null deletes the key. */
  readonly value: number | null;
  /** Called at most once. */
  readonly answer: (answer: WriteAnswer) => void;
  /** Whether the writer has stopped waiting for the answer. */
  readonly gone: () => boolean;
}

export class KeyedData implements NodeData {
  readonly world: DataWorld;
  readonly keyspace: Keyspace;
  readonly stream: ReplicaStream;
  migrations: Migrations | null = null;
  /** The running exports, by client ID. */
  readonly exports = new Map<number, SlotExport>();
  readonly hidden = new Set<number>();
  /** Set while the data is being loaded from disk. */
  loading = false;
  leaseUntil = Number.POSITIVE_INFINITY;
  /** The data that the process loads at its next start after loseUnsaved(). */
  #saved: DataSet | null = null;
  /** The data that it has loaded then. */
  loadedData: Pick<DataSet, 'offset' | 'trail'> = { offset: 0, trail: null };
  /** Those come from an AOF. It has every write of the last process, but the next one cannot know that. */
  #hasAof = false;
  /** The last process ended while it waited for its replicas. */
  #wasRecovering = false;
  /** The data are from an old file, and no full sync has replaced them yet. */
  #outdated = false;
  #acceptor: MigrationAcceptor | null = null;
  /** The command being executed, for propagateRunning(). */
  #running: readonly string[] | null = null;
  #wasPrimary = false;
  #paused = false;
  /** We were promoted without the previous primary's data. */
  #empty = false;
  readonly #sweeping = new Set<number>();
  /** Writes that are blocked by a slot migration or by a pause. */
  #waiting: Write[] = [];
  /** Writes that the replicas have not acknowledged yet, with their offsets. */
  #unconfirmed: { offset: number; write: Write; answer: Confirmed }[] = [];

  constructor(readonly node: SimNode) {
    const keyspace = new Keyspace(node.simulation.random);
    this.keyspace = keyspace;
    this.stream = new ReplicaStream(node, keyspace, {
      change: (change) => this.#follow(change),
      imports: () => this.migrations!.imports(),
      replacing: () => {
        this.migrations!.resynchronised();
        this.migrations!.replaced();
      },
      replaced: () => {
        this.#outdated = false;
        this.#adopt();
        this.migrations!.restored();
      },
      acknowledged: () => this.#confirm(),
      unrelated: () => {
        this.#empty = true;
      },
    });
    this.world = {
      offset: () => this.stream.offset,
      dataAge: () => this.stream.age,
      replicates: () => this.stream.source !== null,
      hasSynced: ({ id }) => this.stream.hasSynced(id),
      writesAof: () => false,
      keysInSlot: (slot) => keyspace.count(slot),
      slotsWithKeys: (ranges) => slotsIn(ranges).filter((slot) => keyspace.count(slot) > 0),
      hasKeys: () => keyspace.slots.size > 0,
      replicate: (primary, unrelated) => {
        // From now on only the primary changes our data.
        this.#sweeping.clear();
        this.stream.follow(primary, unrelated);
      },
      becomePrimary: () => this.stream.unfollow(),
      flush: () => keyspace.slots.clear(),
      deleteKeys: (slots) => this.sweep(slots),
      pauseWrites: () => {
        this.#paused = true;
      },
      resumeWrites: () => {
        this.#paused = false;
        this.retryWaiting();
      },
      setWriteLease: (until) => {
        const expired = node.now > this.leaseUntil;
        this.leaseUntil = until;
        // Defer the retry, so that it does not run inside the bus's current event.
        if (expired && node.now <= until)
          node.simulation.clock.after(0, () => node.turn(() => this.retryWaiting()));
      },
    };
  }

  /** Takes the snapshot that loseUnsaved() goes back to. */
  save(): void {
    this.#saved = this.keyspace.copy(this.migrations!.imports());
  }

  /** Makes the next process load its data from an AOF, as after a reboot. Call it while the process is down. */
  keepAof(): void {
    this.keyspace.branch();
    // As in a server, the AOF keeps the loaded offset during a recovery, in which only abandoned imports are logged.
    if (!this.#wasRecovering) this.loadedData = { offset: this.keyspace.offset, trail: this.keyspace.trail };
    this.#hasAof = true;
  }

  /**
   * Reverts the files to the last save(), or empties them if there was none. Call it while the process is
   * down.
   */
  loseUnsaved(): void {
    const { keyspace } = this;
    const saved = this.#saved?.id === keyspace.id ? this.#saved : null;
    keyspace.replace(saved ?? { id: '', offset: 0, trail: null, slots: new Map(), imports: [] });
    keyspace.branch();
    this.loadedData = { offset: keyspace.offset, trail: keyspace.trail };
    this.#outdated = true;
  }

  // ------------------------------------------------------------------ the process

  begin(): void {
    this.keyspace.begin();
    this.stream.begin();
    this.migrations = null;
    this.exports.clear();
    this.hidden.clear();
    this.#paused = false;
    this.#sweeping.clear();
    this.#waiting = [];
    this.#unconfirmed = [];
  }

  loaded(): void {
    const { node } = this;
    const { bus } = node;
    this.#wasPrimary = bus!.myself.isPrimary;
    const { world, acceptor } = migrationWorld(this);
    const migrations = new Migrations(world);
    this.migrations = migrations;
    this.#acceptor = acceptor;
    this.loading = true;
    this.#adopt();
    for (const argv of this.keyspace.imports.values()) migrations.establish(argv, 0);
    this.loading = false;
    migrations.restored();
    if (this.#hasAof) bus!.loaded(0, true, this.loadedData.offset);
    else bus!.loaded(this.#outdated ? this.keyspace.offset : null);
    this.#hasAof = false;
    node.settle();
  }

  #adopt(): void {
    this.migrations!.adopt([...this.keyspace.adopted.values()]);
  }

  end(): void {
    this.#wasRecovering = this.node.bus!.recovering;
  }

  tick(): void {
    this.node.turn(() => {
      this.stream.tick(this.node.simulation.settings.keys!.replicationTimeout);
      this.migrations!.tick();
      this.#confirm();
      this.#reportOutdated();
    });
  }

  #reportOutdated(): void {
    const { bus, simulation } = this.node;
    if (!this.#outdated || !bus!.myself.isPrimary || bus!.recovering) return;
    this.#outdated = false;
    simulation.ledger?.servesOldFiles(this.node);
  }

  /** The bus has changed slot ownership, roles or the cluster state. */
  slotsChanged(): void {
    const { bus } = this.node;
    if (this.migrations === null) return;
    const { isPrimary } = bus!.myself;
    for (const slot of [...this.#sweeping]) {
      if (bus!.table.owner(slot) === bus!.myself) this.#sweepNow(slot);
    }
    if (isPrimary && !this.#wasPrimary) this.migrations.promoted();
    if (!isPrimary && this.#wasPrimary && this.#outdated)
      this.node.simulation.ledger?.replacedWithOldFiles(this.node);
    this.#wasPrimary = isPrimary;
    if (this.#empty) this.node.simulation.ledger?.lost(this.node);
    this.#empty = false;
    this.#reportOutdated();
    if (!isPrimary) this.#unconfirmed = [];
    this.migrations.ownershipChanged();
    this.retryWaiting();
  }

  serve(peer: () => End): Holder {
    const replica = this.stream.serve(peer);
    const migration = this.#acceptor!.serve(peer);
    let who: Holder | null = null;
    return {
      up: () => {},
      received: (what) => {
        who ??= typeof what === 'string' ? migration : replica;
        who.received(what);
      },
      down: (error) => who?.down(error),
    };
  }

  // ------------------------------------------------------------------ changes

  /** Applies and propagates a change that originates on this node. */
  change(change: Change): void {
    this.keyspace.apply(change);
    this.stream.feed(change);
    for (const job of this.exports.values()) job.changed(change);
  }

  /** Applies a change from our primary. */
  #follow(change: Change): void {
    this.keyspace.apply(change);
    if (change.kind !== 'command') return;
    if (change.argv[2]!.toLowerCase() === 'establish') this.migrations!.establish(change.argv, 0);
    else if (change.argv[2] === 'CAPA') this.migrations!.primaryCapability(change.argv.slice(3));
    else this.migrations!.finish(change.argv);
  }

  /** Runs `run` with `argv` as the current command, which propagateRunning() propagates. */
  runAsCommand<T>(argv: readonly string[], run: () => T): T {
    this.#running = argv;
    const result = run();
    this.#running = null;
    return result;
  }

  propagateRunning(): void {
    if (this.#running !== null) this.change({ kind: 'command', argv: this.#running });
  }

  /** Deletes the slots' keys incrementally, and calls `swept` when none are left. */
  sweep(slots: readonly number[]): void {
    const { simulation, incarnation } = this.node;
    const idle = this.#sweeping.size === 0;
    for (const slot of slots) this.#sweeping.add(slot);
    if (!idle) return;
    const slice = () => {
      if (this.node.incarnation !== incarnation || this.node.bus === null) return;
      this.node.turn(() => {
        const [slot] = this.#sweeping;
        if (slot !== undefined) this.#sweepNow(slot);
        else this.migrations!.swept();
      });
      if (this.#sweeping.size > 0) simulation.clock.after(SWEEP_EVERY, slice);
    };
    simulation.clock.after(SWEEP_EVERY, slice);
  }

  finishSweeps(): void {
    for (const slot of [...this.#sweeping]) this.#sweepNow(slot);
  }

  #sweepNow(slot: number): void {
    this.#sweeping.delete(slot);
    // A replica does not propagate its deletions.
    if (!this.node.bus!.myself.isPrimary) this.keyspace.slots.delete(slot);
    else if (this.keyspace.count(slot) > 0) this.change({ kind: 'clear', slot });
    if (this.#sweeping.size === 0) this.migrations!.swept();
  }

  hide(slots: readonly number[], hidden: boolean): void {
    for (const slot of slots) {
      if (!hidden) {
        this.hidden.delete(slot);
        continue;
      }
      if (this.#sweeping.has(slot)) this.#sweepNow(slot);
      this.hidden.add(slot);
    }
  }

  // ------------------------------------------------------------------ writers

  write(write: Write): void {
    const bus = this.node.bus!;
    const owner = bus.table.owner(write.slot);
    if (write.gone()) return;
    const doubtful = owner === bus.myself && bus.table.isUnclaimed(write.slot);
    if (!bus.up || owner === null || doubtful) write.answer({ type: 'down' });
    else if (owner !== bus.myself || !bus.myself.isPrimary) write.answer({ type: 'moved', to: owner.id });
    else if (this.waits(write.slot)) this.#waiting.push(write);
    else this.#apply(write);
  }

  /** Whether writes to the slot are blocked. */
  waits(slot: number): boolean {
    if (this.#paused || this.node.now > this.leaseUntil) return true;
    for (const job of this.exports.values()) if (job.gate && job.has(slot)) return true;
    return false;
  }

  #apply(write: Write): void {
    const { slot, key, value } = write;
    const before = this.keyspace.get(slot, key);
    const { ledger, clock } = this.node.simulation;
    const counts = ledger!.counts(this.node, slot);
    this.change({ kind: 'set', slot, key, value });
    const answer: Confirmed = { type: 'confirmed', before, counts, at: clock.now };
    this.#unconfirmed.push({ offset: this.keyspace.offset, write, answer });
  }

  retryWaiting(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const write of waiting) this.write(write);
  }

  /**
   * Whether there is at least one replica, and all known replicas and all other working nodes of the shard
   * have acknowledged the offset.
   */
  replicated(offset: number): boolean {
    const { myself, table } = this.node.bus!;
    // Also wait for the shard's other nodes. A real client passes a fixed count to WAIT, and that count
    // includes a replica that has just been promoted or still follows a former primary.
    const others =
      table.shards
        .get(myself.shardId)
        ?.filter((node) => node !== myself && (node.isReplica || !node.failed)) ?? [];
    const hasAcknowledged = ({ id }: { id: string }) => this.stream.acknowledgedBy(id) >= offset;
    return (
      myself.replicas.length > 0 && myself.replicas.every(hasAcknowledged) && others.every(hasAcknowledged)
    );
  }

  /** Answers the writes that are now replicated, like WAIT. */
  #confirm(): void {
    while (this.#unconfirmed.length > 0 && this.replicated(this.#unconfirmed[0]!.offset)) {
      const { write, answer } = this.#unconfirmed.shift()!;
      const counts = answer.counts && this.node.simulation.ledger!.mustSurvive(this.node, write.slot);
      write.answer({ ...answer, counts });
    }
  }
}
