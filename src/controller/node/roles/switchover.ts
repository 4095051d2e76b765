/** A primary's planned handover to one of its replicas. */
import type { ReplicaConnection } from '../../../shard/core.js';
import type { NodeRecord, ShardRecord } from '../../metadata/state.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import type { ControllerWorld } from '../world.js';

/** How long a switch waits for the other members, once its target has the whole log, in ms. */
const SWITCH_PATIENCE = 50;
/** How long a primary that stops waits for its successor to answer before it tries another, in ms. */
const ANSWER_PATIENCE = 300;
const RETRY_SWITCH = 1000;

interface Switch {
  readonly to: string;
  readonly since: number;
  readonly until: number;
  /** The end of the log when it began. */
  readonly offset: number;
  /** The target has been running since then. In an idle shard, a frozen replica has the whole log too. */
  target: 'unasked' | 'asked' | 'running';
  pausedAt: number | null;
}

interface Replicas {
  readonly inSyncReplicas: readonly string[];
  linkOf(node: string): ReplicaConnection | undefined;
}

export class Switchover {
  #switch: Switch | null = null;
  #notBefore = 0;
  /** The last target, if it has not answered. */
  #silent: string | null = null;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    private readonly replicas: Replicas,
  ) {}

  get isPending(): boolean {
    return this.#switch !== null;
  }

  get pausesWrites(): boolean {
    return (this.#switch?.pausedAt ?? null) !== null;
  }

  /** The member that should take over when this node leaves. */
  get successor(): NodeRecord | undefined {
    return this.replicas.inSyncReplicas
      .flatMap((id) => this.store.state.nodes.get(id) ?? [])
      .filter(({ health, description }) => health === 'up' && !description.leaving && !description.noFailover)
      .sort(
        (a, b) =>
          Number(a.id === this.#silent) - Number(b.id === this.#silent) ||
          a.description.priority - b.description.priority,
      )[0];
  }

  /** A replica outside the in-sync set joins it when a switch needs it. */
  needs(node: string): boolean {
    return node === this.#switch?.to && this.#switch.target === 'running';
  }

  begin(to: string, timeout = this.world.settings.manualFailoverTimeout): void {
    const since = this.world.now();
    if (this.#switch?.to === to) return;
    const offset = this.world.data.offset();
    this.#switch = { to, since, until: since + timeout, offset, target: 'unasked', pausedAt: null };
  }

  /** A request that has been sent may still be accepted. */
  abort(): void {
    this.#switch = null;
  }

  answered(node: string): void {
    if (this.#silent === node) this.#silent = null;
    if (this.#switch?.to === node) this.#switch.target = 'running';
  }

  update(shard: ShardRecord, isLeaving: boolean): void {
    // A target that has begun to stop too will never take over.
    if (this.store.state.nodes.get(this.#switch?.to ?? '')?.description.leaving) this.#switch = null;
    if (this.#switch?.target === 'asked' && this.world.now() - this.#switch.since > ANSWER_PATIENCE)
      this.#silent = this.#switch.to;
    const needsTarget =
      this.#switch === null || (this.#switch.target === 'asked' && this.#switch.to === this.#silent);
    if (isLeaving && needsTarget && this.world.now() >= this.#notBefore) {
      const successor = this.successor;
      if (successor !== undefined) this.begin(successor.id);
    }
    this.#proceed(shard);
  }

  #checkTarget(pending: Switch): void {
    if (pending.target === 'unasked') {
      pending.target = 'asked';
      this.session.probe(pending.to);
    }
    const link = this.replicas.linkOf(pending.to);
    if (link === undefined) return;
    // The probe may be lost. Silence is counted in whole seconds.
    const hasAcknowledged =
      link.ackOffset > pending.offset || this.world.now() - pending.since > link.silentMs + 1000;
    if (hasAcknowledged) this.answered(pending.to);
  }

  /** The entry may be accepted after we have given up. That loses nothing, because it needs the target to be a member. */
  #proceed({ id, term }: ShardRecord): void {
    const { world } = this;
    const pending = this.#switch;
    if (pending === null) return;
    const now = world.now();
    const link = this.replicas.inSyncReplicas.includes(pending.to)
      ? this.replicas.linkOf(pending.to)
      : undefined;
    this.#checkTarget(pending);
    if (now >= pending.until) {
      world.log('warning', 'Manual failover timed out.');
      this.#switch = null;
      this.#notBefore = now + RETRY_SWITCH;
    } else if (link === undefined || pending.target !== 'running' || !this.session.isConnected) {
      pending.pausedAt = null;
    } else if (pending.pausedAt === null) {
      // The role pauses writes after this call. Until then the offset may still move.
      pending.pausedAt = now;
    } else if (link.ackOffset >= world.data.offset()) {
      const { committed, lastWrite } = world.data.progress();
      if (committed >= lastWrite || now - pending.pausedAt >= SWITCH_PATIENCE)
        this.session.ask({ type: 'switch', shard: id, term, to: pending.to });
    }
  }
}
