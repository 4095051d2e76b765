/**
 * The target's side of an atomic slot migration (docs/internals/cluster-protocol.md):
 *
 *   waiting-for-ack -> receiving-snapshot -> waiting-for-paused -> failover-requested -> failover-granted -> success
 *   any -> cleaning-up -> failed
 *
 * Until the slots are ours, their keys are hidden from commands that do not name them. The source's commands are executed and
 * propagated to our replicas, which track the job (`occurring-on-primary`) from its ESTABLISH to its FINISH.
 *
 * Under the controller there is no grant. From failover-requested on the source may complete the move at any moment, so the keys
 * are deleted only once it has closed.
 */
import { SHORTEST_GRANT } from '../gossip/slots/doubtful.js';
import { ImportSafety } from './import-safety.js';
import { type EndState, Job, type JobOrigin, MOVE_CLOSED, PROBE, TAKEN } from './job.js';
import { ownersOf } from './ranges.js';
import type { GrantHandover, ImportPhase, MigrationWorld } from './world.js';

/** The time allowed for our claim to reach the source, in ms. */
const CLAIM_PROPAGATION_MS = 500;

export const FAILOVER = 'A failover occurred during slot import';

export class ImportJob extends Job {
  /** DEBUG SLOTMIGRATION PREVENT-FAILOVER */
  preventFailover: () => boolean = () => false;
  #endAfterCleaning: EndState = 'failed';
  #taking = false;
  /** When we sent REQUEST-PAUSE and REQUEST-FAILOVER, in ms. */
  #pauseAsked = 0;
  #failoverAsked = 0;
  /** See LEASE; null: the source has not sent one. */
  #lease: number | null = null;
  /** See SIZE; null: the source has not sent one. */
  #estimate: number | null = null;
  #tierable = 0;
  #bytesReceived = 0;
  /** Since when the received data have been safe. */
  #awaitedSince = 0;
  /** Set while our replicas or our disk lack part of the received data. */
  #awaited: { readonly phase: ImportPhase; readonly safety: ImportSafety } | null = null;
  readonly #rivalEpochAtStart: number;
  /** How the job ends unless the open move is completed. */
  #pendingEnd: { state: EndState; message: string } | null = null;

  /** `client` is 0 for a job that only tracks an import from our primary or from a file. */
  constructor(world: MigrationWorld, origin: JobOrigin, client: number) {
    super(world, origin, client === 0 ? 'occurring-on-primary' : 'waiting-for-ack');
    this.client = client;
    this.#rivalEpochAtStart = world.handover.kind === 'grant' ? world.handover.rivalEpoch(this.source) : -1;
    world.hide(this.slots, true);
    world.log('notice', `New slot import job created: ${this.description}.`);
    if (client !== 0) world.markImport(client);
  }

  override tick(second: boolean): void {
    // Any input resets the timeout, even a part of a large value.
    const bytes = this.client === 0 ? 0 : this.world.bytesReceived(this.client);
    if (bytes !== this.#bytesReceived) this.lastInputAt = this.world.now();
    this.#bytesReceived = bytes;
    super.tick(second);
  }

  protected get acknowledges(): boolean {
    return this.client !== 0 && this.state !== 'waiting-for-ack';
  }

  // ------------------------------------------------------------------ messages from the source

  override acknowledged(): void {
    super.acknowledged();
    if (this.state === 'waiting-for-ack') this.setState('receiving-snapshot');
  }

  /** Fails the import before it has evicted a key, unless it fits beside the other imports among `jobs`. */
  estimateReceived(words: readonly string[], jobs: readonly Job[]): void {
    const { world } = this;
    const [, tierable, yes, no] = words.map((word) => (/^\d{1,15}$/.test(word) ? Number(word) : undefined));
    // Our dictionary may be made of other kinds of values.
    const estimate = world.compression === 'no' ? no : yes;
    if (this.state !== 'receiving-snapshot' || this.#estimate !== null) return;
    if (estimate === undefined || tierable === undefined) return;
    this.#estimate = estimate;
    this.#tierable = tierable;
    const others = jobs.filter(
      (job): job is ImportJob => job instanceof ImportJob && job !== this && job.inProgress,
    );
    let room = world.importRoom(others.reduce((sum, job) => sum + job.#tierable, this.#tierable));
    if (room === null) return;
    for (const job of others)
      room -= Math.max(job.#estimate ?? 0, Math.round(world.needOf(job.slots).bytes.dictionary));
    if (this.#estimate <= room) world.admitImport(this.client, this.slots, this.#estimate);
    else
      this.outOfMemory(
        `: the slots need about ${this.#estimate} bytes, and the target has room for ${Math.max(0, room)}. Raise its maxmemory, or move fewer slots at a time`,
      );
  }

  outOfMemory(detail = ''): void {
    this.world.log('warning', `Slot migration ${this.description} failed due to OOM`);
    this.fail(`Ran out of memory (OOM) during slot import${detail}`);
  }

  snapshotEnded(): void {
    if (this.state !== 'receiving-snapshot') {
      this.unexpected('CLUSTER SYNCSLOTS SNAPSHOT-EOF');
      return;
    }
    this.world.log(
      'notice',
      `Slot migration ${this.description} successfully received slot snapshot. Beginning incremental stream...`,
    );
    // Valkey 9.1 assumes database 0 from here on, wherever its snapshot ended. Kvasir always sends a SELECT.
    this.world.selectDatabaseZero(this.client);
    this.setState('waiting-for-paused');
    this.#await('snapshot');
  }

  #await(phase: ImportPhase): void {
    this.#awaitedSince = this.world.now();
    this.#awaited = { phase, safety: new ImportSafety(this.world, this.slots, phase) };
    this.proceed();
  }

  /**
   * Asks the source for the next step once our shard has the received data. The source's writers keep running
   * while we wait for the snapshot's data to be safe.
   */
  #requestOnceSafe(): void {
    const { world } = this;
    if (this.#awaited === null) return;
    const { phase, safety } = this.#awaited;
    const unsafe = safety.obstacle();
    if (unsafe !== null) this.#awaitedSince = world.now();
    const obstacle = unsafe ?? this.#openMove(phase);
    if (!this.inProgress) return;
    if (obstacle !== null) {
      if (safety.diskFailed) this.fail('Failed to write the imported keys to disk');
      else if (safety.stalled) this.fail(`Timed out before the handover: ${obstacle}`);
      else if (phase === 'paused') world.proceedSoon();
      return;
    }
    this.#awaited = null;
    if (phase === 'snapshot') {
      this.#pauseAsked = world.now();
      this.sendControl('REQUEST-PAUSE');
    } else {
      // Under the controller the request cannot be taken back, so a flush would destroy the only copy.
      if (world.handover.kind === 'entry') world.refuseFlushes(this.slots);
      this.setState('failover-requested');
      this.#failoverAsked = world.now();
      this.sendControl('REQUEST-FAILOVER');
    }
  }

  /** Returns why the source cannot hand over yet, or null. */
  #openMove(phase: ImportPhase): string | null {
    const { handover } = this.world;
    if (handover.kind === 'grant') return null;
    if (phase === 'paused' && this.preventFailover()) return 'DEBUG SLOTMIGRATION PREVENT-FAILOVER is set';
    if (handover.isOpen(this.name)) return null;
    if (this.world.now() - this.#awaitedSince > this.world.replicationTimeout)
      this.fail('Timed out before the handover: the controller has not opened the move');
    else handover.open(this.name, this.source, this.ranges);
    return 'the controller has not opened the move';
  }

  get wantsHandover(): boolean {
    return this.inProgress && !this.trackingOnly && this.#pendingEnd === null;
  }

  /** The source may complete the move, or may have. */
  get #mayGetSlots(): boolean {
    const { handover, primary } = this.world;
    const hasRequested = this.state === 'failover-requested' || this.trackingOnly;
    return primary && hasRequested && handover.kind === 'entry' && handover.isOpen(this.name);
  }

  /** Echoes a PROBE marker: everything before it has been applied. */
  probeReceived(place: string): void {
    this.sendControl('CAPA', PROBE, place);
  }

  epochReceived(epoch: string): void {
    const { handover } = this.world;
    if (handover.kind === 'grant' && /^\d{1,15}$/.test(epoch)) handover.observeEpoch(Number(epoch));
  }

  leaseReceived(ms: string): void {
    if (/^\d{1,15}$/.test(ms)) this.#lease = Number(ms);
  }

  paused(): void {
    if (this.state !== 'waiting-for-paused' || this.#awaited !== null) {
      this.unexpected('CLUSTER SYNCSLOTS PAUSED');
      return;
    }
    this.#await('paused');
  }

  granted(): void {
    if (this.state !== 'failover-requested' || this.world.handover.kind === 'entry') {
      this.unexpected('CLUSTER SYNCSLOTS FAILOVER-GRANTED');
      return;
    }
    this.setState('failover-granted');
    this.proceed();
  }

  proceed(): void {
    const { handover } = this.world;
    if (this.state === 'waiting-for-paused') this.#requestOnceSafe();
    if (handover.kind === 'grant') {
      if (this.state === 'failover-granted' && !this.preventFailover()) this.#take(handover);
    } else if (this.awaitsMove && !handover.isOpen(this.name)) {
      this.#moveClosed();
    }
  }

  /** Only the closing of the controller's move can end the job. */
  get awaitsMove(): boolean {
    const { handover, primary } = this.world;
    const waits = this.state === 'failover-requested' || (this.inProgress && this.#pendingEnd !== null);
    return waits && primary && handover.kind === 'entry';
  }

  #moveClosed(): void {
    const { world } = this;
    const { state, message } = this.#pendingEnd ?? { state: 'failed', message: MOVE_CLOSED };
    this.#pendingEnd = null;
    if ([...ownersOf(this.ranges, world)].every((owner) => owner === world.myId)) this.#succeed();
    else this.finish(state, message);
  }

  #succeed(): void {
    this.world.log(
      'notice',
      `Slot migration ${this.description} completed successfully. This node is now the owner of the slots`,
    );
    this.finish('success', '');
  }

  #take(handover: GrantHandover): void {
    const { world } = this;
    // Detect a failover of the source by its shard's epoch. The slots' owner looks unchanged, because a
    // promoted replica does not claim offered slots.
    if (handover.rivalEpoch(this.source) > this.#rivalEpochAtStart) {
      this.fail('Slots are no longer owned by source node');
      return;
    }
    // Our replica may have won its election already. A new epoch would take the shard back and discard its writes.
    if (handover.failingOver()) {
      this.fail(FAILOVER);
      return;
    }
    if (world.now() > this.#latest) {
      world.log(
        'warning',
        `Slot migration ${this.description} was granted failover too late: the source may have unpaused.`,
      );
      this.fail('Granted too late to take over safely');
      return;
    }
    this.#taking = true;
    handover.take(this.sortedRanges);
    // This marker precedes every client write to the slots in the replication log. So a replica that
    // acknowledges such a write knows that the slots are ours.
    world.propagate(['CLUSTER', 'SYNCSLOTS', 'CAPA', TAKEN, this.name, `${handover.configEpoch()}`]);
    this.#succeed();
  }

  /**
   * The last moment at which the slots may be taken. Until then the source's writers are still paused, and no
   * automatic failover can have replaced the source. Both limits are counted from our requests, which precede
   * the source's timers. A source that sends no LEASE is assumed to have our configuration.
   */
  get #latest(): number {
    const paused =
      this.#lease === null
        ? Math.max(this.#failoverAsked + SHORTEST_GRANT, this.#pauseAsked + this.world.pauseTimeout)
        : this.#failoverAsked + this.#lease;
    return Math.min(paused - CLAIM_PROPAGATION_MS, this.#failoverAsked + this.world.nodeTimeout);
  }

  // ------------------------------------------------------------------ completion

  ownershipChanged(): void {
    const { world } = this;
    if (!this.inProgress || this.state === 'occurring-on-primary' || this.#taking) return;
    if (!world.primary) {
      // We were demoted. Abort: our new primary does not know this job, and our data will follow that
      // primary's.
      this.sendAbort('failed', FAILOVER);
      this.#releaseSlots();
      this.#pendingEnd = null;
      this.trackingOnly = true;
      this.setState('occurring-on-primary');
      return;
    }
    if (this.awaitsMove) {
      this.proceed();
      return;
    }
    for (const owner of ownersOf(this.ranges, world)) {
      if (owner === this.source) continue;
      this.fail(
        owner === world.myId
          ? 'Slots were unexpectedly assigned to myself during import'
          : 'Slots are no longer owned by source node',
      );
      return;
    }
  }

  lost(): void {
    this.client = 0;
    if (!this.inProgress || this.state === 'occurring-on-primary') return;
    this.world.log('notice', `Slot migration ${this.description} connection lost`);
    this.fail(this.connectionLost());
  }

  #releaseSlots(): void {
    const { client } = this;
    this.client = 0;
    if (client !== 0) this.world.closeClient(client);
  }

  finish(state: EndState, message: string): void {
    const { world } = this;
    if (state !== 'success' && this.#mayGetSlots) {
      if (this.#pendingEnd === null && !this.trackingOnly) this.sendAbort(state, message);
      this.#pendingEnd ??= { state, message };
      this.#releaseSlots();
      return;
    }
    this.message = message;
    if (state !== 'success' && world.primary && !world.loading && this.state !== 'cleaning-up') {
      this.#endAfterCleaning = state;
      if (!this.trackingOnly) this.sendAbort(state, message);
      this.setState('cleaning-up');
      this.#releaseSlots();
      world.log('notice', `Cleaning up slot migration ${this.description} after ${state}`);
      world.deleteKeys(this.slots.filter((slot) => world.ownerOf(slot) !== world.myId));
      return;
    }
    this.setState(state);
    this.#releaseSlots();
    this.reportEnd(state);
    world.hide(this.slots, false);
    if (world.primary && !world.loading) this.#propagateEnd(state);
  }

  /** The imported keys have been deleted. */
  cleaned(): void {
    if (this.state !== 'cleaning-up') return;
    if (this.world.primary) {
      this.finish(this.#endAfterCleaning, this.message);
      return;
    }
    // We were demoted meanwhile. The job is still open in the replication log, which we may forward to other
    // replicas.
    this.trackingOnly = true;
    this.setState('occurring-on-primary');
  }

  #propagateEnd(state: EndState): void {
    const words = ['FINISH', 'STATE', state === 'success' ? 'SUCCESS' : 'FAILED', 'NAME', this.name];
    if (this.message !== '') words.push('MESSAGE', this.message);
    this.world.propagate(['CLUSTER', 'SYNCSLOTS', ...words]);
  }
}
