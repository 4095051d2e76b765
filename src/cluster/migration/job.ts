/** One slot migration on its source, its target or a replica of the target, as listed by CLUSTER GETSLOTMIGRATIONS. */

import { command } from '../../base/request.js';
import { type SlotRange, type Slots, slotsIn, union } from '../../base/slots.js';
import { rangesText } from './ranges.js';
import type { MigrationWorld } from './world.js';

export type EndState = 'success' | 'failed' | 'cancelled';

export type JobState =
  | EndState
  // As the source.
  | 'connecting'
  | 'reading-auth-response'
  | 'sending-auth-command'
  | 'sending-establish-command'
  | 'reading-establish-response'
  | 'waiting-to-snapshot'
  | 'snapshotting'
  | 'replicating'
  | 'waiting-to-pause'
  | 'failover-paused'
  // As both.
  | 'failover-granted'
  // As the target.
  | 'waiting-for-ack'
  | 'receiving-snapshot'
  | 'waiting-for-paused'
  | 'failover-requested'
  | 'cleaning-up'
  | 'occurring-on-primary';

export interface JobOrigin {
  readonly name: string;
  readonly operation: 'IMPORT' | 'EXPORT';
  readonly ranges: readonly SlotRange[];
  /** '' in a job that only tracks its primary's import. */
  readonly target: string;
  readonly source: string;
}

/**
 * A Kvasir extension, sent as an argument of SYNCSLOTS CAPA, which Valkey ignores. The source sends its
 * position in the migration data, and the target echoes it after applying all earlier data. The source thus
 * learns how many bytes are unapplied, including those in both kernels' socket buffers.
 */
export const PROBE = 'kvasir-at';

/**
 * A SYNCSLOTS CAPA argument with the source's config epoch, sent before the grant so that the target takes
 * the slots with a higher one. The target may have restarted since it last reported an epoch to the source,
 * and may not have caught up yet.
 */
export const EPOCH = 'kvasir-epoch';

/**
 * A SYNCSLOTS CAPA argument: for how many ms the source keeps its writers paused after the grant that
 * follows.
 */
export const LEASE = 'kvasir-lease';

/**
 * A SYNCSLOTS CAPA argument before the snapshot, with estimates in bytes: the slots' memory on the source, the part that a tier
 * can hold, and their memory under value-compression yes and no.
 */
export const SIZE = 'kvasir-size';

/**
 * A SYNCSLOTS CAPA argument from a target to its replicas, with a job's name and an epoch: the target has
 * taken the job's slots with that epoch.
 */
export const TAKEN = 'kvasir-taken';

/**
 * The interval between ACKs, in ms. A gap of this length in the input is normal, so it is added to the
 * timeout.
 */
const ACK_PERIOD = 1000;

export const MOVE_CLOSED = 'The controller cancelled the handover: one side has failed over, or has aborted';

/** What the source tells the target after CLUSTER CANCELSLOTMIGRATIONS. */
export const CANCELLED_REASON = 'Migration was cancelled';

const ENDS: ReadonlySet<JobState> = new Set<JobState>(['success', 'failed', 'cancelled']);

/** Encodes a CLUSTER SYNCSLOTS command. */
export function syncSlots(...words: readonly string[]): string {
  return command('CLUSTER', 'SYNCSLOTS', ...words);
}

export abstract class Job {
  readonly name: string;
  readonly operation: 'IMPORT' | 'EXPORT';
  /** In the order of the command. */
  readonly ranges: readonly SlotRange[];
  readonly sortedRanges: Slots;
  readonly slots: readonly number[];
  readonly target: string;
  readonly source: string;
  readonly description: string;
  /** Unix time in s. */
  readonly createdAt: number;
  updatedAt: number;
  acknowledgedAt: number;
  state: JobState;
  message = '';
  /** The job only tracks an import of our current or former primary. */
  trackingOnly: boolean;
  /** The connection with the other node; 0: there is none (yet, or any more). */
  client = 0;
  /** Why this node is closing the connection; '': it is not. */
  closeReason = '';
  /** Monotonic time of the last input from the other node. */
  protected lastInputAt: number;

  constructor(
    protected readonly world: MigrationWorld,
    origin: JobOrigin,
    state: JobState,
  ) {
    this.name = origin.name;
    this.operation = origin.operation;
    this.ranges = origin.ranges;
    this.sortedRanges = union(origin.ranges, []);
    this.slots = slotsIn(origin.ranges);
    this.target = origin.target;
    this.source = origin.source;
    this.state = state;
    this.trackingOnly = state === 'occurring-on-primary';
    this.createdAt = this.updatedAt = this.acknowledgedAt = this.seconds;
    this.lastInputAt = world.now();
    this.description = this.#describe();
  }

  #describe(): string {
    const exported = this.operation === 'EXPORT';
    const role = exported ? 'target_node' : 'source_node';
    const other = this.world.find(exported ? this.target : this.source);
    const displayName =
      other === undefined || other.nodename === '' ? '' : `${role}_human_name: ${other.nodename}, `;
    return (
      `{name: ${this.name}, operation: ${exported ? 'export' : 'import'}, ` +
      `${role}_id: ${other?.id ?? 'unknown'}, ${displayName}slots: ${rangesText(this.ranges)}}`
    );
  }

  protected get seconds(): number {
    return Math.floor(this.world.wallClock() / 1000);
  }

  get ended(): boolean {
    return ENDS.has(this.state);
  }

  get inProgress(): boolean {
    return !this.ended && this.state !== 'cleaning-up';
  }

  /** False once the job has failed, even if it must still wait for the outcome of the handover. */
  abstract get wantsHandover(): boolean;

  has(slot: number): boolean {
    return this.ranges.some(([first, last]) => slot >= first && slot <= last);
  }

  /** The number of bytes still to be sent to the target. */
  get remaining(): number {
    return 0;
  }

  protected setState(state: JobState): void {
    this.world.log(
      'notice',
      `Slot migration ${this.description} state transition: ${this.state} -> ${state}`,
    );
    this.updatedAt = this.seconds;
    this.state = state;
  }

  protected reportEnd(state: EndState): void {
    this.world.log(
      state === 'failed' ? 'warning' : 'notice',
      `Slot migration ${this.description} finished. State: ${state}, Message: ${this.message || 'none'}`,
    );
  }

  abstract finish(state: EndState, message: string): void;

  fail(message: string): void {
    this.finish('failed', message);
  }

  /** Fails the job on a message that is invalid in the current state. */
  protected unexpected(what: string): void {
    this.world.log(
      'warning',
      `Received ${what} for slot migration ${this.description} in state ${this.state}.`,
    );
    this.fail('Unexpected state machine transition');
  }

  /** Records that input has arrived from the other node, which restarts the timeout. */
  acknowledged(): void {
    this.acknowledgedAt = this.seconds;
    this.lastInputAt = this.world.now();
  }

  /** The id of the other node. */
  get peer(): string {
    return this.operation === 'EXPORT' ? this.target : this.source;
  }

  /** The message for a lost connection. It always begins like Valkey's, which tools match. */
  protected connectionLost(peerReason = ''): string {
    const role = this.operation === 'EXPORT' ? 'target' : 'source';
    const lost = `Connection lost to ${role}.`;
    if (this.closeReason !== '') return `${lost} Closed by this node: ${this.closeReason}`;
    if (peerReason !== '') return `${lost} The ${role} reported: ${peerReason}`;
    return `${lost} Check CLUSTER GETSLOTMIGRATIONS on the ${role} node for more information.`;
  }

  /** Tells the other node that the job is being aborted, with the cause if that lies on this node. */
  protected sendAbort(state: EndState, message: string): void {
    const cause = message.startsWith('Connection lost') ? this.closeReason : message;
    this.world.sendAbort(this.peer, this.name, state === 'cancelled' ? CANCELLED_REASON : cause);
  }

  /** Handles the other node's abort message, which may arrive before or after the connection closes. */
  peerAborted(reason: string): void {
    if (this.inProgress) {
      this.fail(this.connectionLost(reason));
    } else if (reason !== '' && this.message === this.connectionLost()) {
      this.message = this.connectionLost(reason);
      this.world.log(
        'warning',
        `Slot migration ${this.description} was aborted by the other node: ${reason}`,
      );
    }
  }

  /** Called ten times a second. `second` is true once a second, when ACKs are due. */
  tick(second: boolean): void {
    const { world } = this;
    if (!this.inProgress || this.state === 'occurring-on-primary') return;
    if (this.operation === 'IMPORT' || this.state !== 'failover-granted') {
      if (world.now() - this.lastInputAt > world.replicationTimeout + ACK_PERIOD) {
        world.log(
          'warning',
          `Timing out slot migration ${this.description} after not receiving ack for too long`,
        );
        this.fail('Timed out after too long with no interaction');
        return;
      }
    }
    this.proceed();
    if (second && this.inProgress && this.acknowledges) this.sendControl('ACK');
  }

  /** Makes the state transitions that depend on time or polling. */
  protected abstract proceed(): void;
  protected abstract get acknowledges(): boolean;

  protected sendControl(...words: string[]): void {
    if (this.client !== 0) this.world.send(this.client, syncSlots(...words));
  }

  /** Called when the job's connection has closed. */
  abstract lost(): void;
}
