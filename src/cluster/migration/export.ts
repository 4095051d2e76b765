/**
 * The source's side of an atomic slot migration (docs/internals/cluster-protocol.md):
 *
 *   connecting -> [auth] -> establish -> waiting-to-snapshot -> snapshotting -> replicating -> waiting-to-pause
 *     -> failover-paused -> failover-granted -> success
 *
 * Writes to the slots stop in failover-paused. From failover-granted on the target may take the slots at any moment, so the
 * job can end in three ways only: the target claims the slots; it confirms that it has aborted; or the grant expires without
 * an answer, which leaves the slots in doubt (gossip/slots/doubtful.ts). A cancellation or failure waits for one of these.
 *
 * Under the controller, failover-granted means that we have asked to complete the move, and only its closing ends that state.
 */

import { command } from '../../base/request.js';
import { hasRecentFixes } from '../../base/valkey-versions.js';
import { SHORTEST_GRANT } from '../gossip/slots/doubtful.js';
import { type EndState, EPOCH, Job, type JobOrigin, LEASE, MOVE_CLOSED, SIZE, syncSlots } from './job.js';
import { ownersOf } from './ranges.js';
import type { MigrationWorld, Peer } from './world.js';

const MAX_REPLY_BYTES = 1024;
/** How long after the expiry of a grant the target may take to confirm the abort, in ms. */
const ABORT_GRACE = 1000;
const MISPLACES_WRITES =
  "The target runs a version of Valkey whose replicas would put writes into the wrong database after a migration with several databases. Move the slots key by key, as 'kvasir cluster reshard' does";

export interface Credentials {
  /** null: the default user. */
  readonly user: string | null;
  readonly password: string;
}

export class ExportJob extends Job {
  /** The native link; 0: there is none. */
  link = 0;
  /** When the write pause ends, in ms; 0: not paused. */
  #pauseEnd = 0;
  /** DEBUG SLOTMIGRATION PREVENT-PAUSE */
  preventPause: () => boolean = () => false;
  /** From the AUTH option. Dropped once they have been sent. */
  #credentials: Credentials | null = null;
  #awaiting = false;
  /** What the reply to #identifyTarget() has shown so far; null: no such reply is being read. */
  #identity: { keepsDatabases: boolean } | null = null;
  /** When ESTABLISH was sent, and how long its reply took. Later messages queue behind data. */
  #establishSentAt = 0;
  #roundTripMs = 0;
  /** The target has sent REQUEST-FAILOVER. */
  #requested = false;
  /** The client whose export must be ended in the native core, even if it has disconnected; 0: none. */
  #exporting = 0;
  /**
   * When we began to wait for offer() to succeed, which delays the write pause; null if we are not waiting.
   */
  #blockedSince: number | null = null;
  /** How the job ends unless the target has taken the granted slots. */
  #pendingEnd: { state: EndState; message: string } | null = null;

  constructor(world: MigrationWorld, origin: JobOrigin) {
    super(world, origin, 'connecting');
  }

  override get remaining(): number {
    return this.client === 0 ? 0 : this.world.remaining(this.client);
  }

  /** The maximum remaining write pause in ms; null if writes are not paused. */
  get pauseLeft(): number | null {
    return this.#pauseEnd === 0 ? null : Math.max(0, this.#pauseEnd - this.world.now());
  }

  protected get acknowledges(): boolean {
    return this.client !== 0 && this.state !== 'failover-granted';
  }

  // ------------------------------------------------------------------ the handshake

  /** Without `credentials`, the job uses primaryuser and primaryauth. */
  begin(credentials: Credentials | null): void {
    const { world } = this;
    this.#credentials = credentials;
    const peer = world.find(this.target);
    if (peer === undefined) {
      const reason = 'target node not found';
      world.log(
        'warning',
        `Slot migration ${this.description}: target node ${this.target} not found in cluster, aborting connection attempt.`,
      );
      this.fail(`Unable to connect to target node: ${reason}`);
      return;
    }
    this.#connect(peer);
  }

  #connect(peer: Peer): void {
    const { world } = this;
    world.log(
      'notice',
      `Connecting slot migration ${this.description} (ip: ${peer.host}, port ${peer.port})`,
    );
    const link = world.connect(peer);
    if (typeof link === 'string') this.fail(`Unable to connect to target node: ${link}`);
    else this.link = link;
  }

  connected(): void {
    const { world } = this;
    world.log('notice', `Slot migration ${this.description} connection established.`);
    const { user, password } = this.#credentials ?? world;
    this.#credentials = null;
    if (password === null) {
      this.#identifyTarget();
      return;
    }
    this.setState('sending-auth-command');
    world.write(this.link, command('AUTH', ...(user === null ? [] : [user]), password));
    this.setState('reading-auth-response');
    world.listen(this.link);
  }

  /**
   * Valkey before 9.0.7 and 9.1.3 passes our SELECTs on to its replicas, between its own writes, and takes its own database to be still selected.
   * No order of commands avoids that, so such a target is refused.
   */
  #identifyTarget(): void {
    const { world } = this;
    if (!world.replicatesSeveralDatabases(this.target)) {
      this.#establish();
      return;
    }
    this.#identity = { keepsDatabases: false };
    world.write(this.link, command('INFO', 'server'));
    this.setState('reading-establish-response');
    world.listen(this.link);
  }

  /** An empty line ends the section. A target that refuses INFO is given the benefit of the doubt. */
  #readIdentity(text: string, identity: { keepsDatabases: boolean }): void {
    const isRefused = text.startsWith('-');
    const [field, value = ''] = text.split(':');
    identity.keepsDatabases ||=
      field === 'kvasir_version' || (field === 'valkey_version' && hasRecentFixes(value));
    if (text !== '' && !isRefused) {
      this.world.listen(this.link);
      return;
    }
    this.#identity = null;
    if (identity.keepsDatabases || isRefused) this.#establish();
    else this.fail(MISPLACES_WRITES);
  }

  #establish(): void {
    const { world } = this;
    this.setState('sending-establish-command');
    const slots = this.ranges.flatMap(([first, last]) => [`${first}`, `${last}`]);
    const words = ['ESTABLISH', 'SOURCE', world.myId, 'NAME', this.name, 'SLOTSRANGE', ...slots];
    this.#establishSentAt = world.now();
    world.write(this.link, syncSlots(...words));
    this.setState('reading-establish-response');
    world.listen(this.link);
  }

  line(text: string): void {
    const { world } = this;
    if (this.state === 'reading-auth-response') {
      if (text.startsWith('-')) {
        // If AUTH is renamed on the target, the error quotes the arguments. Cut them off, since they include
        // the password.
        this.fail(`Failed to AUTH to target node: ${text.split(', with args beginning with')[0]}`);
        return;
      }
      world.log('notice', `Successfully authenticated slot migration ${this.description}`);
      this.#identifyTarget();
    } else if (this.state === 'reading-establish-response' && this.#identity !== null) {
      this.#readIdentity(text, this.#identity);
    } else if (this.state === 'reading-establish-response') {
      if (text.length > MAX_REPLY_BYTES) this.fail('Response to establish job is larger than buffer limit');
      else if (text.startsWith('-')) this.fail(`Received error during handshake to target: ${text}`);
      else this.#established();
    }
  }

  #established(): void {
    const { world } = this;
    this.#roundTripMs = world.now() - this.#establishSentAt;
    this.client = world.becomeClient(this.link);
    this.link = 0;
    if (this.client === 0) {
      this.lost();
      return;
    }
    this.acknowledged();
    if (world.handover.kind === 'grant') world.handover.shareEpoch(this.target);
    this.setState('waiting-to-snapshot');
    this.sendControl('ACK');
    const { bytes, tierable } = world.needOf(this.slots);
    const sizes = [bytes.dictionary, tierable, bytes.yes, bytes.no].map((size) => `${Math.round(size)}`);
    if (bytes.no > 0) this.sendControl('CAPA', SIZE, ...sizes);
    world.log('notice', `Beginning snapshot of slot migration ${this.description}.`);
    const error = world.exportSlots(this.client, this.slots, syncSlots('SNAPSHOT-EOF'));
    if (error !== '') {
      world.log('warning', `Slot migration ${this.description} failed to start slot snapshot`);
      this.fail(`Failed to start snapshot: ${error}`);
      return;
    }
    this.#exporting = this.client;
    this.setState('snapshotting');
  }

  /** The connection attempt failed, or the link was lost. */
  linkFailed(error: string): void {
    this.link = 0;
    if (this.state === 'connecting') this.fail(`Unable to connect to target node: ${error}`);
    else if (this.state === 'reading-auth-response') this.fail('Target node did not respond to AUTH command');
    else this.lost();
  }

  // ------------------------------------------------------------------ data transfer and write pause

  /** The whole snapshot of the slots has been written to the connection. */
  snapshotDone(): void {
    if (this.state !== 'snapshotting') return;
    this.setState('replicating');
    // Reset the timeout, because the target sends nothing during the snapshot.
    this.acknowledged();
    this.world.log('notice', `Slot migration ${this.description} snapshot finished, starting streaming.`);
  }

  pauseRequested(): void {
    this.acknowledged();
    if (this.state === 'snapshotting') this.snapshotDone();
    if (this.state !== 'replicating') {
      this.unexpected('CLUSTER SYNCSLOTS REQUEST-PAUSE');
      return;
    }
    this.setState('waiting-to-pause');
    this.proceed();
  }

  /** The target has acknowledged a position in the export stream (PROBE in job.ts). */
  probeAcknowledged(place: string): void {
    if (/^\d{1,15}$/.test(place)) this.world.applied(this.client, Number(place));
  }

  /** Only `bytes` remain to be sent, few enough to send while writes to the slots are paused. */
  low(bytes: number): void {
    const { world } = this;
    this.#awaiting = false;
    if (this.state !== 'waiting-to-pause') return;
    world.log(
      'notice',
      `Pausing writes (remaining_repl_size is ${bytes}) to allow slot migration ${this.description} to finalize failover.`,
    );
    this.#pauseEnd = world.now() + world.pauseTimeout;
    world.closeGate(this.client);
    this.setState('failover-paused');
    this.sendControl('PAUSED');
  }

  failoverRequested(): void {
    const { world } = this;
    this.acknowledged();
    if (this.state !== 'failover-paused') {
      this.unexpected('CLUSTER SYNCSLOTS REQUEST-FAILOVER');
      return;
    }
    if (world.now() >= this.#pauseEnd) {
      this.fail('Unpaused before failover completed');
      return;
    }
    this.#requested = true;
    this.#grant();
  }

  #grant(): void {
    const { world } = this;
    const { handover } = world;
    if (
      handover.kind === 'entry'
        ? !handover.isOpen(this.name)
        : handover.offer(this.sortedRanges, this.target) !== null
    )
      return;
    this.#pauseEnd = Math.max(this.#pauseEnd, world.now() + SHORTEST_GRANT);
    this.setState('failover-granted');
    if (handover.kind === 'entry') {
      handover.complete(this.name);
      return;
    }
    handover.grant(this.sortedRanges, this.target);
    this.sendControl('CAPA', EPOCH, `${handover.configEpoch()}`);
    this.sendControl('CAPA', LEASE, `${this.pauseLeft}`);
    this.sendControl('FAILOVER-GRANTED');
  }

  /**
   * Offers the slots (gossip/slots/handover.ts), then waits for the output to drain. The offer comes first so that
   * writers are not paused while the slots cannot be granted yet.
   */
  #preparePause(): void {
    const { world } = this;
    const obstacle = this.#offer();
    if (obstacle !== null) {
      this.#blockedSince ??= world.now();
      // Long enough for a dead replica to be marked as failed.
      const timeout = Math.max(world.replicationTimeout, 2 * world.nodeTimeout);
      if (world.now() - this.#blockedSince > timeout) this.fail(`Timed out before the handover: ${obstacle}`);
      return;
    }
    this.#blockedSince = null;
    if (this.#awaiting) return;
    this.#awaiting = true;
    world.awaitDrain(this.client, world.maxFailoverBytes, this.#roundTripMs);
  }

  #offer(): string | null {
    const { handover } = this.world;
    if (handover.kind === 'grant') return handover.offer(this.sortedRanges, this.target);
    return handover.isOpen(this.name) ? null : 'the controller has not opened the move';
  }

  get wantsHandover(): boolean {
    return this.inProgress && this.#pendingEnd === null;
  }

  proceed(): void {
    const { world } = this;
    const { handover } = world;
    const late = this.#pauseEnd !== 0 && world.now() >= this.#pauseEnd;
    if (this.state === 'waiting-to-pause') {
      if (!this.preventPause()) this.#preparePause();
    } else if (this.state === 'failover-paused' && late) {
      world.log('warning', `Slot migration ${this.description} timed out during slot failover.`);
      this.fail('Timed out before streaming completed');
    } else if (this.state === 'failover-paused' && this.#requested) {
      this.#grant();
    } else if (
      this.state === 'failover-granted' &&
      handover.kind === 'entry' &&
      !handover.isOpen(this.name)
    ) {
      this.#moveClosed();
    } else if (this.state === 'failover-granted' && late) {
      this.#grantExpired();
    } else if (this.state === 'failover-granted' && handover.kind === 'entry' && this.wantsHandover) {
      handover.complete(this.name);
    }
  }

  #moveClosed(): void {
    this.ownershipChanged();
    const { state, message } = this.#pendingEnd ?? { state: 'failed', message: MOVE_CLOSED };
    if (this.inProgress) this.#end(state, message);
  }

  #grantExpired(): void {
    const { world } = this;
    if (this.#pendingEnd === null) {
      this.fail('Unpaused before migration completed: the target did not claim the slots in time');
    } else if (world.now() >= this.#pauseEnd + ABORT_GRACE) {
      const { state, message } = this.#pendingEnd;
      if (world.handover.kind === 'grant') world.handover.doubt(this.slots);
      else world.handover.hold(this.name);
      if (this.inProgress) this.#end(state, message);
    }
  }

  // ------------------------------------------------------------------ completion

  /** The target's shard has taken the slots. The job succeeds at the next ownershipChanged(), when that is on disk. */
  get isHandedOver(): boolean {
    if (this.state !== 'failover-granted') return false;
    const { world, target } = this;
    const [owner, ...others] = ownersOf(this.ranges, world);
    return (
      others.length === 0 && typeof owner === 'string' && (owner === target || world.sameShard(owner, target))
    );
  }

  /** Called after any change of slot ownership. */
  ownershipChanged(): void {
    const { world } = this;
    if (!this.inProgress) return;
    const owners = ownersOf(this.ranges, world);
    if (owners.size === 1 && owners.has(world.myId) && world.primary) return;
    if (this.isHandedOver) {
      world.log('notice', `Slot migration ${this.description} slots are now owned by target node.`);
      this.#end('success', '');
      return;
    }
    if (this.#pendingEnd !== null && this.#mayLoseSlots) return;
    world.log(
      'warning',
      `Slot migration ${this.description} contains slots that are no longer all owned by myself`,
    );
    this.fail('Slots are no longer owned by myself');
  }

  lost(): void {
    const { world } = this;
    this.client = 0;
    if (!this.inProgress) return;
    world.log('notice', `Slot migration ${this.description} connection lost`);
    this.fail(this.connectionLost());
  }

  override peerAborted(reason: string): void {
    if (this.state !== 'failover-granted' || this.world.handover.kind === 'entry') {
      super.peerAborted(reason);
      return;
    }
    const pending = this.#pendingEnd;
    if (pending === null || pending.message === this.connectionLost())
      this.#end('failed', this.connectionLost(reason));
    else this.#end(pending.state, pending.message);
  }

  /** Whether the target may still take slots that we list as ours. */
  get #mayLoseSlots(): boolean {
    const { world } = this;
    return this.state === 'failover-granted' && ownersOf(this.ranges, world).has(world.myId);
  }

  finish(state: EndState, message: string): void {
    const { isHandedOver } = this;
    if (isHandedOver || this.#mayLoseSlots) this.#pendingEnd ??= { state, message };
    else this.#end(state, message);
    if (!isHandedOver) this.sendAbort(state, message);
  }

  #end(state: EndState, message: string): void {
    const { world, client } = this;
    this.message = message;
    this.#pauseEnd = 0;
    if (state !== 'success' && world.handover.kind === 'grant') world.handover.revoke(this.sortedRanges);
    this.setState(state);
    if (this.link !== 0) world.closeLink(this.link);
    this.link = 0;
    this.client = 0;
    if (this.#exporting !== 0) world.endExport(this.#exporting);
    this.#exporting = 0;
    if (client !== 0) world.closeClient(client);
    this.reportEnd(state);
  }
}
