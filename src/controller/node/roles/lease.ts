/**
 * The time for which a primary knows that no other node has been elected. The echoes of the electable nodes
 * extend the lease. While one is silent, the leader extends it instead. The lease bounds stale reads; no write depends on it.
 */
import type { ReplicaConnection } from '../../../shard/core.js';
import type { NodeRecord } from '../../metadata/state.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peers } from '../peers/peers.js';
import type { Session } from '../peers/session.js';
import { failureTimeout, LEASE_PULSES, pulseInterval, SILENT_PULSES } from '../timing.js';
import type { ControllerWorld } from '../world.js';

/** An idle replica acknowledges once a second, and its silence is counted in whole seconds. In ms. */
export const LONGEST_ACK_GAP = 2500;
/** How long after its lease a primary that reaches nobody keeps its clients, in pulses. A new leader may be on its way. */
const ISOLATED_PULSES = 5;

/** A node's means to reach the others. */
export interface Contacts {
  readonly session: Session;
  readonly peers: Peers;
  readonly table: PeerTable;
}

interface Follower {
  /** When it became electable. */
  readonly since: number;
  /** Since when it has no replication link; null while it has one. */
  unlinkedAt: number | null;
  /** It still followed this primary at that time, by an echo. */
  echoedAt: number;
  /** Like `echoedAt`, by an acknowledgement. The node may find our host lost meanwhile, so this ends with its link. */
  acknowledgedAt: number;
  /** An acknowledgement beyond `offset` confirms the time `at`. */
  mark: { readonly offset: number; readonly at: number } | null;
}

const lastConfirmation = ({ echoedAt, acknowledgedAt }: Follower): number =>
  Math.max(echoedAt, acknowledgedAt);

export class Lease {
  /** False once clients should look for another primary. */
  mayServe = true;
  readonly #followers = new Map<string, Follower>();
  #holdsFrom: number | null = null;
  #abandonedAt = -Infinity;

  constructor(
    private readonly world: ControllerWorld,
    private readonly contacts: Contacts,
  ) {}

  update(
    electable: readonly NodeRecord[],
    links: ReadonlyMap<string, ReplicaConnection>,
    hasPulses: boolean,
  ): void {
    const { table, session } = this.contacts;
    const { data, settings } = this.world;
    const now = this.world.now();
    const pulse = pulseInterval(settings.nodeTimeout);
    const nodes = hasPulses ? electable : [];
    this.#track(nodes, links, now);
    const rivals = nodes.filter(({ description }) => !description.noFailover);
    const confirmedAt = Math.min(...rivals.map(({ id }) => lastConfirmation(this.#followers.get(id)!)));
    const endsAt = Math.max(confirmedAt, session.confirmedAt) + LEASE_PULSES * pulse;
    const isIsolated =
      now >= endsAt + ISOLATED_PULSES * pulse && nodes.every((node) => table.verdictOn(node) === 'lost');
    const timeout = Math.max(settings.nodeTimeout, LONGEST_ACK_GAP);
    const unlinked =
      session.silence > timeout
        ? electable.filter(({ id }) => (links.get(id)?.silentMs ?? Infinity) > timeout)
        : [];
    const isTimedOut = unlinked.some((node) => now - table.of(node).echoedAt > timeout);
    const mayServe = !isIsolated && !isTimedOut;
    if (this.mayServe && !mayServe && now >= endsAt) data.abandonReplies();
    this.mayServe = mayServe;
    // Reads go on beside a node that echoes but cannot replicate. No write commits, and its client must not wait for ever.
    if (mayServe && unlinked.length > 0 && now - this.#abandonedAt > timeout) {
      this.#abandonedAt = now;
      data.abandonReplies();
    }
    // A node that does not serve refuses reads, unless cluster-allow-reads-when-down asks for stale ones.
    const holdsFrom = mayServe ? endsAt : Infinity;
    if (holdsFrom !== this.#holdsFrom)
      data.setLease(holdsFrom === Infinity ? null : Math.max(0, holdsFrom - now));
    this.#holdsFrom = holdsFrom;
  }

  #track(nodes: readonly NodeRecord[], links: ReadonlyMap<string, ReplicaConnection>, now: number): void {
    const mayCountAsFailed = this.contacts.session.silence > failureTimeout(this.world.settings.nodeTimeout);
    for (const { id } of nodes)
      if (!this.#followers.has(id))
        this.#followers.set(id, {
          since: now,
          unlinkedAt: null,
          echoedAt: now,
          acknowledgedAt: -Infinity,
          mark: null,
        });
    for (const [id, follower] of this.#followers) {
      const node = nodes.find((one) => one.id === id);
      if (node === undefined) {
        this.#followers.delete(id);
        continue;
      }
      follower.echoedAt = Math.max(follower.since, this.contacts.table.of(node).echoedAt);
      follower.unlinkedAt = links.has(id) ? null : (follower.unlinkedAt ?? now);
      // A replica closes its link before it reports to an election, so only a later echo shows that it has not.
      if (follower.unlinkedAt !== null) {
        follower.acknowledgedAt = -Infinity;
        if (mayCountAsFailed && follower.echoedAt <= follower.unlinkedAt) follower.echoedAt = -Infinity;
      }
      if (follower.mark === null || (links.get(id)?.ackOffset ?? -1) <= follower.mark.offset) continue;
      follower.acknowledgedAt = follower.mark.at;
      follower.mark = null;
    }
  }

  /** Called with each pulse. While echoes are missing, asks the leader and the replication links instead. */
  renewIfUnconfirmed(): void {
    const { session } = this.contacts;
    const { data, settings } = this.world;
    const now = this.world.now();
    const pulse = pulseInterval(settings.nodeTimeout);
    for (const follower of this.#followers.values()) {
      if (now - lastConfirmation(follower) <= SILENT_PULSES * pulse) continue;
      if (now - session.confirmedAt > pulse) session.renew();
      // Replication may work while the bus does not.
      if (
        follower.mark !== null ||
        follower.unlinkedAt !== null ||
        now - session.confirmedAt <= SILENT_PULSES * pulse
      )
        continue;
      follower.mark = { offset: data.offset(), at: now };
      data.requestAcks();
    }
  }
}
