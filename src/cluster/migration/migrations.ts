/** All slot migrations of a node, newest first. Handles their commands, protocol messages, and server events. */

import { asciiLower, cString } from '../../base/bytes.js';
import { intersect, type SlotRange, type Slots, union } from '../../base/slots.js';
import type { LinkStatus } from '../../native/events.js';
import type { SlotImportRecord } from '../../native/rdb.js';
import { type Answer, SYNTAX, wrongClientError } from './answers.js';
import { type Credentials, ExportJob } from './export.js';
import { FAILOVER, ImportJob } from './import.js';
import { EPOCH, type Job, LEASE, PROBE, SIZE, TAKEN } from './job.js';
import { anyOverlap, parseRanges, type SlotOwners } from './ranges.js';
import type { MigrationWorld } from './world.js';

const ID = 40;
const ANY_OWNER: SlotOwners = { ownerOf: () => 'any', endOfRun: (_first, end) => end };

/** One group of CLUSTER MIGRATESLOTS. */
interface Order {
  ranges: SlotRange[];
  target: string;
  credentials: Credentials | null;
}

/** DEBUG SLOTMIGRATION */
export interface MigrationDebug {
  preventPause: boolean;
  preventFailover: boolean;
}

export class Migrations {
  readonly debug: MigrationDebug = { preventPause: false, preventFailover: false };
  readonly #world: MigrationWorld;
  #jobs: Job[] = [];
  #ticks = 0;

  constructor(world: MigrationWorld) {
    this.#world = world;
  }

  /** The maximum remaining write pause of any export, in ms; null if none has paused writes. */
  get pauseLeft(): number | null {
    let longest: number | null = null;
    for (const job of this.#jobs) {
      const left = job instanceof ExportJob ? job.pauseLeft : null;
      if (left !== null) longest = Math.max(longest ?? 0, left);
    }
    return longest;
  }

  get jobs(): readonly Job[] {
    return this.#jobs;
  }

  get exporting(): boolean {
    return this.#jobs.some((job) => job instanceof ExportJob && job.inProgress);
  }

  /** See ExportJob.isHandedOver. */
  get hasHandedOver(): boolean {
    return this.#jobs.some((job) => job instanceof ExportJob && job.isHandedOver);
  }

  get importing(): boolean {
    return this.#jobs.some((job) => job instanceof ImportJob && !job.ended);
  }

  /** These keys are hidden, but become the only copy if the controller completes the move. */
  get hasImportedKeys(): boolean {
    const hasKeys = ({ ranges }: Job) => this.#world.occupiedSlots(ranges).length > 0;
    return this.#jobs.some((job) => job instanceof ImportJob && job.inProgress && hasKeys(job));
  }

  get importedSlots(): Slots {
    return this.#slotsOf((job) => job instanceof ImportJob && !job.ended);
  }

  #slotsOf(isWanted: (job: Job) => boolean): Slots {
    return union(
      this.#jobs.filter(isWanted).flatMap((job) => job.ranges),
      [],
    );
  }

  isImporting(slot: number): boolean {
    return this.#jobs.some((job) => job instanceof ImportJob && !job.ended && job.has(slot));
  }

  wantsHandover(name: string): boolean {
    return this.#jobs.some((job) => job.name === name && job.wantsHandover);
  }

  #of(client: number): Job | undefined {
    return client === 0 ? undefined : this.#jobs.find((job) => job.client === client && job.inProgress);
  }

  // ------------------------------------------------------------------ commands

  /** Returns the reason why no migration can begin on this node, or null. */
  #refusal(): Answer {
    const world = this.#world;
    if (!world.primary) return 'Slot migration can only be used on primary nodes.';
    const refusal = world.refusal();
    if (refusal !== null) return refusal;
    if (world.importingByKey) return 'Slots are being manually imported';
    if (world.migratingByKey) return 'Slots are being manually migrated';
    return null;
  }

  /** CLUSTER MIGRATESLOTS. `args` is the whole command. Starts either all migrations or none. */
  migrate(args: readonly string[], by: string): Answer {
    const refusal = this.#refusal();
    if (refusal !== null) return refusal;
    const orders: Order[] = [];
    for (let at = 2; at < args.length;) {
      const order = this.#parseOrder(
        args,
        at,
        orders.flatMap(({ ranges }) => ranges),
      );
      if ('error' in order) return order.error;
      orders.push(order);
      at = order.next;
    }
    const world = this.#world;
    for (const { ranges, target, credentials } of orders) {
      const job = new ExportJob(world, {
        name: world.randomId(),
        operation: 'EXPORT',
        ranges,
        target,
        source: world.myId,
      });
      job.preventPause = () => this.debug.preventPause;
      this.#jobs.unshift(job);
      world.log(
        'notice',
        `Slot migration initiated through CLUSTER MIGRATESLOTS command: ${job.description} (user request from '${by}')`,
      );
      job.begin(credentials);
    }
    return null;
  }

  /** SLOTSRANGE first last [first last …] NODE id [AUTH user password] */
  #parseOrder(
    args: readonly string[],
    at: number,
    taken: readonly SlotRange[],
  ): (Order & { next: number }) | { error: string } {
    const world = this.#world;
    // valkey-cli includes the terminating NUL in this argument.
    if (asciiLower(cString(args[at]!)) !== 'slotsrange') return { error: SYNTAX };
    const parsed = parseRanges(args, at + 1, world);
    if ('error' in parsed) return parsed;
    const { ranges, owner, next } = parsed;
    if (owner !== world.myId) return { error: 'Slots are not served by this node.' };
    const exported = this.#slotsOf((job) => job instanceof ExportJob && job.inProgress);
    const [busy] = ranges.flatMap((range) => intersect([range], exported));
    if (busy !== undefined) return { error: `I am already migrating slot ${busy[0]}.` };
    if (anyOverlap(ranges, taken)) {
      return { error: 'Slot ranges in migrations overlap' };
    }
    if (next + 1 >= args.length || asciiLower(cString(args[next]!)) !== 'node') return { error: SYNTAX };
    const target = args[next + 1]!;
    if (target.length !== ID) return { error: `Invalid node name: ${target}` };
    if (world.find(target) === undefined) return { error: `Unknown node name: ${target}` };
    if (target === world.myId) return { error: 'Target node can not be this node.' };
    const refusal = world.targetRefusal(target, ranges);
    if (refusal !== null) return { error: refusal };
    const [option = '', user = '', password] = args.slice(next + 2, next + 5);
    if (asciiLower(option) !== 'auth') return { ranges, target, credentials: null, next: next + 2 };
    if (password === undefined) return { error: SYNTAX };
    return { ranges, target, credentials: { user, password }, next: next + 5 };
  }

  /** CLUSTER CANCELSLOTMIGRATIONS */
  cancel(by: string): Answer {
    if (!this.exporting) return 'No migrations ongoing';
    for (const job of this.#jobs) {
      if (job instanceof ExportJob && job.inProgress) job.finish('cancelled', '');
    }
    this.#world.log('notice', `Canceled all in progress slot migrations (user request from '${by}')`);
    return null;
  }

  // ------------------------------------------------------------------ CLUSTER SYNCSLOTS

  /** ESTABLISH. `client` is 0 if the command comes from our primary or from a file; the job is then only tracked. */
  establish(args: readonly string[], client: number): Answer {
    const world = this.#world;
    const tracking = client === 0;
    if (!tracking) {
      const refusal = this.#refusal();
      if (refusal !== null) return refusal;
    }
    let name: string | null = null;
    let source: string | null = null;
    let slots: { ranges: SlotRange[]; owner: string } | null = null;
    for (let at = 3; at < args.length;) {
      const word = args[at]!.toLowerCase();
      const value = args[at + 1];
      if (word === 'source') {
        if (source !== null || value?.length !== ID) return SYNTAX;
        if (!tracking) {
          if (world.find(value) === undefined) return 'Target node does not know the source node';
          if (value === world.myId) return 'Source node is target node itself';
          source = value;
        }
        at += 2;
      } else if (word === 'name') {
        if (name !== null || value?.length !== ID) return SYNTAX;
        name = value;
        at += 2;
      } else if (word === 'slotsrange') {
        if (slots !== null) return SYNTAX;
        const parsed = parseRanges(args, at + 1, tracking ? ANY_OWNER : world);
        if ('error' in parsed) return parsed.error;
        const busy = this.#jobs.filter(
          (job) => job instanceof ImportJob && !job.ended && anyOverlap(job.ranges, parsed.ranges),
        );
        // Our primary has restarted and forgotten the overlapping jobs.
        if (tracking) for (const job of busy) job.finish('failed', 'Process restarted');
        else if (busy.length > 0)
          return 'Slot is already being imported on the target by a different migration';
        slots = parsed;
        at = parsed.next;
      } else {
        return SYNTAX;
      }
    }
    if (name === null || slots === null || (!tracking && source === null)) return SYNTAX;
    if (source !== null && source !== slots.owner) {
      return 'Target node does not agree about current slot ownership';
    }
    const occupied = tracking ? undefined : this.#findOccupied(slots.ranges);
    if (occupied !== undefined) {
      return `Target node already has keys in slot ${occupied}. Move them, or delete them there with CLUSTER FLUSHSLOT`;
    }
    const origin = {
      name,
      operation: 'IMPORT',
      ranges: slots.ranges,
      target: tracking ? '' : world.myId,
      source: source ?? '',
    } as const;
    const job = new ImportJob(world, origin, client);
    job.preventFailover = () => this.debug.preventFailover;
    this.#jobs.unshift(job);
    world.propagateCommand();
    return null;
  }

  /**
   * Finds a slot that already has keys which are not being deleted, for example from an abandoned key-by-key
   * migration. An import would merge its values into those keys, which may be the only copy.
   */
  #findOccupied(ranges: readonly SlotRange[]): number | undefined {
    const world = this.#world;
    const withKeys = world.occupiedSlots(ranges);
    if (withKeys.length === 0) return undefined;
    world.hide(withKeys, true);
    world.hide(withKeys, false);
    return world.occupiedSlots(ranges)[0];
  }

  /** FINISH, from our primary or a file. */
  finish(args: readonly string[]): Answer {
    const found: { state?: string; name?: string; message?: string } = {};
    for (let at = 3; at < args.length; at += 2) {
      const word = args[at]!.toLowerCase();
      const value = args[at + 1];
      if (value === undefined) return SYNTAX;
      if (word !== 'state' && word !== 'name' && word !== 'message') return SYNTAX;
      if (found[word] !== undefined || (word === 'name' && value.length !== ID)) return SYNTAX;
      found[word] = value;
    }
    const { state, name, message } = found;
    if (state === undefined || name === undefined) return SYNTAX;
    const job = this.#jobs.find((one) => one.name === name);
    if (job === undefined) return 'No such slot migration job';
    const end = state.toLowerCase();
    if (end !== 'success' && end !== 'failed') return SYNTAX;
    this.#world.propagateCommand();
    job.finish(end, message ?? '');
    return null;
  }

  /** CAPA from our primary, with the arguments that follow it. */
  primaryCapability([capability, name, epoch]: readonly string[]): void {
    if (capability !== TAKEN || !/^\d{1,15}$/.test(epoch ?? '')) return;
    const job = this.#jobs.find((one) => one.name === name && one.state === 'occurring-on-primary');
    const { handover } = this.#world;
    if (job !== undefined && handover.kind === 'grant')
      handover.applyPrimaryClaim(job.sortedRanges, Number(epoch));
  }

  /** Handles a message between source and target. `more`: the arguments after the subcommand. undefined: handled, no reply. */
  message(word: string, client: number, more: readonly string[] = []): Answer | undefined {
    const job = this.#of(client);
    switch (word) {
      case 'ack':
        if (job === undefined) return wrongClientError(word);
        job.acknowledged();
        return undefined;
      case 'snapshot-eof':
      case 'paused':
      case 'failover-granted':
        if (!(job instanceof ImportJob)) return wrongClientError(word);
        if (word === 'snapshot-eof') job.snapshotEnded();
        else if (word === 'paused') job.paused();
        else job.granted();
        return undefined;
      case 'request-pause':
      case 'request-failover':
        if (!(job instanceof ExportJob)) return wrongClientError(word);
        if (word === 'request-pause') job.pauseRequested();
        else job.failoverRequested();
        return undefined;
      case 'capa': {
        const [capability = '', value] = more;
        if (![PROBE, EPOCH, LEASE, SIZE].includes(capability) || value === undefined) return null;
        if (job instanceof ImportJob) {
          if (capability === EPOCH) job.epochReceived(value);
          else if (capability === LEASE) job.leaseReceived(value);
          else if (capability === SIZE) job.estimateReceived(more.slice(1), this.#jobs);
          else job.probeReceived(value);
        } else if (job instanceof ExportJob && capability === PROBE) {
          job.probeAcknowledged(value);
        }
        return job === undefined ? null : undefined;
      }
      default:
        if (job === undefined) return SYNTAX;
        this.#world.log(
          'warning',
          `Received unknown SYNCSLOTS subcommand from slot migration ${job.description}. Failing the migration.`,
        );
        job.fail('Unknown SYNCSLOTS subcommand used');
        return undefined;
    }
  }

  // ------------------------------------------------------------------ events

  /** Called every 100 ms. */
  tick(): void {
    const second = this.#ticks++ % 10 === 0;
    if (this.#jobs.length === 0) return;
    for (const job of [...this.#jobs]) job.tick(second);
    this.#trim(this.#world.logMaxLength);
  }

  /** Whether tick() has nothing to do. */
  get isIdle(): boolean {
    const jobs = this.#jobs;
    return jobs.length === 0 || (jobs.length <= this.#world.logMaxLength && jobs.every((job) => job.ended));
  }

  #trim(most: number): void {
    let kept = this.#jobs.length;
    // Remove the oldest finished jobs first.
    for (let i = this.#jobs.length - 1; i >= 0 && kept > most; i--) {
      if (!this.#jobs[i]!.ended) continue;
      this.#jobs.splice(i, 1);
      kept--;
    }
  }

  /** Slot ownership or our role has changed. */
  ownershipChanged(): void {
    for (const job of [...this.#jobs]) {
      if (job instanceof ExportJob || job instanceof ImportJob) job.ownershipChanged();
    }
  }

  /** Called after the topology has handled a batch of events, which may include the answer or the entry that a job waits for. */
  topologySettled(): void {
    const byEntry = this.#world.handover.kind === 'entry';
    for (const job of [...this.#jobs]) {
      if (job instanceof ImportJob) {
        if (byEntry && (job.awaitsMove || job.state === 'waiting-for-paused')) job.proceed();
      } else if (job instanceof ExportJob) {
        const isPausing = job.state === 'waiting-to-pause' || job.state === 'failover-paused';
        if (isPausing || (byEntry && job.state === 'failover-granted')) job.proceed();
      }
    }
  }

  /** See MigrationWorld.proceedSoon. */
  proceed(): void {
    for (const job of [...this.#jobs]) if (job instanceof ImportJob) job.proceed();
  }

  peerAborted(sender: string, name: string, reason: string): void {
    this.#jobs
      .find((job) => job.name === name && job.peer === sender && !job.trackingOnly)
      ?.peerAborted(reason);
  }

  /**
   * Fails all imports at a manual failover. The replica waits to reach our offset, which imports would keep
   * advancing. The failover would end the imports anyway.
   */
  failoverRequested(): void {
    // A node that waits for an election pauses writes too. Its imports are the next primary's to end.
    if (this.#world.primary) this.#failImports(FAILOVER);
  }

  promoted(): void {
    this.#failImports(FAILOVER);
  }

  /** A flush has deleted keys in these slots, or in all. */
  flushed(slots?: readonly number[]): void {
    // During a load, the file itself contains the job's FINISH.
    if (this.#world.loading) return;
    for (const job of [...this.#jobs]) {
      if (!job.inProgress || slots?.some((slot) => job.has(slot)) === false) continue;
      if (this.#world.primary || job.client !== 0) job.fail('Data was flushed');
    }
  }

  /** The unfinished imports, as recorded in data files. */
  imports(): SlotImportRecord[] {
    return this.#jobs
      .filter((job) => job instanceof ImportJob && !job.ended)
      .map(({ name, ranges }) => ({ name, slots: ranges.flat() }));
  }

  /** Our data is about to be replaced. Fails the running jobs and clears the job log. */
  replaced(): void {
    if (this.#jobs.length === 0) return;
    for (const job of [...this.#jobs]) {
      if (job instanceof ExportJob && job.inProgress) job.fail('Data was flushed');
    }
    this.#failImports('A new RDB is being loaded');
    // Finish pending deletions now, so that they do not remove newly loaded keys.
    this.#world.finishSweeps();
    this.swept();
    // On a demoted primary, a job whose keys have been deleted goes back to tracking the import, so fail the
    // imports again.
    this.#failImports('A new RDB is being loaded');
    this.#world.log('notice', 'Cleaning slot migration log in anticipation of a load operation.');
    this.#trim(0);
  }

  /** Tracks the imports recorded in a loaded file, until their FINISH arrives. */
  adopt(imports: readonly SlotImportRecord[]): void {
    for (const { name, slots } of imports) {
      const ranges = slots.flatMap((first, i): SlotRange[] => (i % 2 === 0 ? [[first, slots[i + 1]!]] : []));
      const origin = { name, operation: 'IMPORT', ranges, target: '', source: '' } as const;
      this.#jobs.push(new ImportJob(this.#world, origin, 0));
    }
  }

  /** Our data are replaced by those of a primary. */
  resynchronised(): void {
    this.#failImports('Full resynchronization occurred');
  }

  /** Loading has finished. A primary fails the imports that were running at the save. A replica waits for its primary's FINISH. */
  restored(): void {
    if (this.#world.primary) this.#failImports('Process restarted');
  }

  #failImports(message: string): void {
    for (const job of [...this.#jobs]) {
      if (job instanceof ImportJob && job.inProgress) job.fail(message);
    }
  }

  swept(): void {
    for (const job of [...this.#jobs]) if (job instanceof ImportJob) job.cleaned();
  }

  /** The data plane is about to close the client of a job because of a limit. */
  clientClosing(client: number, reason: string): void {
    const job = this.#of(client);
    if (job !== undefined) job.closeReason = reason;
  }

  /** Called when a job's client has disconnected. */
  clientGone(client: number): void {
    this.#of(client)?.lost();
  }

  /** The source's command was refused by our own data plane. */
  importRefused(client: number, command: string, error: string): void {
    const job = this.#of(client);
    if (job === undefined) return;
    if (job instanceof ImportJob && error.startsWith('OOM ')) {
      job.outOfMemory();
    } else {
      job.fail(`Failed to process command during slot migration. '${command}' failed with: ${error}`);
    }
  }

  snapshotDone(client: number): void {
    const job = this.#of(client);
    if (job instanceof ExportJob) job.snapshotDone();
  }

  low(client: number, bytes: number): void {
    const job = this.#of(client);
    if (job instanceof ExportJob) job.low(bytes);
  }

  // ------------------------------------------------------------------ outbound links, before they become clients

  #byLink(link: number): ExportJob | undefined {
    return this.#jobs.find((job): job is ExportJob => job instanceof ExportJob && job.link === link);
  }

  /** Returns false if the link belongs to no job. */
  linkEvent(link: number, event: LinkStatus, text: string): boolean {
    const job = this.#byLink(link);
    if (job === undefined) return false;
    if (event === 'connected') job.connected();
    else if (event === 'line') job.line(text);
    else if (event === 'failed') job.linkFailed(text);
    return true;
  }
}
