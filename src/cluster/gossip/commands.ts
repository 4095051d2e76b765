/**
 * Implements CLUSTER MEET, FORGET, ADDSLOTS and the other administrative commands. Arguments are already parsed. Errors are
 * returned as the reply text without the `ERR ` prefix.
 */
import { isIP } from 'node:net';
import { Flag } from '../../bus/wire/wire.js';
import { MAX_ASSIGNED_EPOCH } from '../../controller/metadata/state.js';
import { ClusterNode } from '../view/node.js';
import { checkOpenSlot, type SetSlot } from '../view/open-slots.js';
import { ranges } from '../view/slot-set.js';
import { type BusContext, sameShard } from './context.js';
import type { ManualSteps } from './failover/manual.js';
import { RECOVERING } from './failover/recovery.js';
import type { Roles } from './failover/roles.js';
import type { Failures } from './membership/failures.js';
import type { Links } from './membership/links.js';
import type { Sender } from './sender.js';

/** The reply to a command that a frozen bus refuses (ClusterBus.frozen). */
export const FROZEN = 'The cluster is changing to durable-replication. Try again.';

/** An error message, or null on success. */
export type Refusal = string | null;

export interface CommandParts {
  readonly sender: Sender;
  readonly links: Links;
  readonly roles: Roles;
  readonly failures: Failures;
  readonly manual: ManualSteps;
}

export class Commands {
  constructor(
    private readonly context: BusContext,
    private readonly parts: CommandParts,
  ) {}

  // ------------------------------------------------------------------ nodes

  /** `by` describes the requesting client, for the log. Ports are in [1, 65535]. */
  meet(ip: string, port: number, busPort: number, by: string): Refusal {
    if (this.context.frozen) return FROZEN;
    if (isIP(ip) === 0 || ip.includes('%')) return `Invalid node address specified: ${ip}:${port}`;
    // A handshake already in progress with this address also counts as success.
    this.parts.links.meet(normalised(ip), port, busPort);
    this.context.notice(`Cluster meet ${ip}:${port} (user request from '${by}').`);
    return null;
  }

  forget(id: string, by: string): Refusal {
    const { context } = this;
    const { table, myself, now } = context;
    const node = table.find(id);
    if (node === undefined) return table.isForgotten(id, now) ? null : `Unknown node ${id}`;
    if (node === myself) return "I tried hard but I can't forget myself...";
    if (myself.isReplica && myself.primary === node) return "Can't forget my master!";
    context.notice(`Cluster forget ${id} (user request from '${by}').`);
    table.forget(id, now + context.settings.blacklistTtl, now);
    this.parts.links.delete(node);
    context.changed('topology');
    return null;
  }

  countFailureReports(id: string): { count: number } | { error: string } {
    const node = this.context.table.find(id);
    return node === undefined
      ? { error: `Unknown node ${id}` }
      : { count: this.parts.failures.reports(node) };
  }

  // ------------------------------------------------------------------ slots

  /** Assigns all of the slots to this node, or none on an error. Slots are in [0, 16383]. */
  addSlots(slots: readonly number[]): Refusal {
    const { myself } = this.context;
    // Refuse on a replica, which would delete its copy of the slot's keys once its primary claims the slot.
    if (myself.isReplica) return 'Please use ADDSLOTS only with masters.';
    return this.#setOwners(slots, myself);
  }

  delSlots(slots: readonly number[]): Refusal {
    if (this.#awaitsReplica && slots.some((slot) => this.context.myself.slots.has(slot))) return RECOVERING;
    return this.#setOwners(slots, null);
  }

  #setOwners(slots: readonly number[], owner: ClusterNode | null): Refusal {
    if (this.context.frozen) return FROZEN;
    const { context } = this;
    const { table } = context;
    const seen = new Set<number>();
    for (const slot of slots) {
      if (owner === null && table.owner(slot) === null) return `Slot ${slot} is already unassigned`;
      if (owner !== null && table.owner(slot) !== null) return `Slot ${slot} is already busy`;
      if (seen.has(slot)) return `Slot ${slot} specified multiple times`;
      seen.add(slot);
    }
    for (const slot of slots) {
      table.importing.delete(slot);
      context.unsyncedSlots.add(slot);
    }
    for (const [first, last] of ranges(slots)) context.setOwners(first, last, owner);
    context.changed('topology');
    return null;
  }

  flushSlots(): Refusal {
    if (this.context.frozen) return FROZEN;
    const { context } = this;
    if (context.world.hasKeys()) return 'DB must be empty to perform CLUSTER FLUSHSLOTS.';
    if (this.#awaitsReplica) return RECOVERING;
    this.#dropOwnSlots();
    return null;
  }

  /**
   * Whether we must keep our slots. After our restart, a replica may have keys that we lack
   * (recovery.ts), and it would sync from us if we gave up our slots. Unreachable replicas do not count, so
   * that the last node of a cluster can be reset.
   */
  get #awaitsReplica(): boolean {
    const { recovering, myself } = this.context;
    return recovering && myself.replicas.some((replica) => !replica.is(Flag.pfail | Flag.fail));
  }

  /**
   * Unassigns our slots and withdraws any offers of them to other shards (handover.ts), because a restart
   * would treat offered slots as ours.
   */
  #dropOwnSlots(): void {
    const { context } = this;
    for (const [first, last] of context.myself.slots.ranges()) context.setOwners(first, last, null);
  }

  /** Validates CLUSTER SETSLOT. Called before the command is propagated to replicas, and again afterwards. */
  checkSetSlot(slot: number, order: SetSlot, fromPrimary: boolean): Refusal {
    const { myself, world } = this.context;
    if (!fromPrimary && myself.isReplica) return 'Please use SETSLOT only with masters.';
    if (!fromPrimary && this.context.frozen) return FROZEN;
    return checkOpenSlot(this.context, slot, order, world.keysInSlot(slot) > 0);
  }

  setSlot(slot: number, order: SetSlot, fromPrimary: boolean): Refusal {
    const refusal = this.checkSetSlot(slot, order, fromPrimary);
    if (refusal !== null) return refusal;
    const { context } = this;
    const { table } = context;
    if (order.action === 'stable') {
      context.notice(`Marking slot ${slot} stable`);
      table.importing.delete(slot);
      table.migrating.delete(slot);
    } else {
      const node = table.find(order.id)!;
      if (order.action === 'migrating') {
        context.notice(`Migrating slot ${slot} to node ${context.name(node)}`);
        table.migrating.set(slot, node);
      } else if (order.action === 'importing') {
        context.notice(`Importing slot ${slot} from node ${context.name(node)}`);
        table.importing.set(slot, node);
      } else {
        this.#assign(slot, node);
      }
    }
    context.unsyncedSlots.add(slot);
    return null;
  }

  #assign(slot: number, node: ClusterNode): void {
    const { context, parts } = this;
    const { table, myself, world } = context;
    // Ignore the assignment, because our primary may still fail to take the slot. Its claim will end
    // the import. Until then, the importing state keeps the keys from being deleted.
    if (node === myself.primary && table.importing.has(slot) && table.owner(slot) !== node) return;
    context.notice(`Assigning slot ${slot} to node ${context.name(node)} in shard ${node.shardId}`);
    if (world.keysInSlot(slot) === 0) table.migrating.delete(slot);
    const ours = context.myPrimary;
    const wasOurs = ours !== null && table.owner(slot) === ours;
    // Tools tell every primary of every slot, and the new owner's claim usually arrives first.
    if (wasOurs || table.owner(slot) !== node || table.isUnclaimed(slot)) context.setOwner(slot, node);
    if (wasOurs && ours.slots.count === 0) {
      if (parts.roles.mayLeaveEmptyShard) {
        context.notice(
          'Lost my last slot during slot migration. Reconfiguring myself as a replica of ' +
            `${context.name(node)} in shard ${node.shardId}`,
        );
        parts.roles.follow(node, 'other-shard');
      } else if (myself.isPrimary) {
        context.notice(
          `My last slot was migrated to node ${context.name(node)} in shard ${node.shardId}. I am now an empty primary.`,
        );
      }
    }
    const source = table.importing.get(slot);
    if ((node !== myself && node !== myself.primary) || source === undefined) return;
    table.importing.delete(slot);
    if (node === myself) this.#announceImport(slot, source);
  }

  #announceImport(slot: number, source: ClusterNode): void {
    const { context, parts } = this;
    // No other node has agreed to this epoch. If another one picks the same, collision resolution separates them.
    if (context.bumpEpoch()) {
      context.notice(`ConfigEpoch updated after importing slot ${slot}`);
      return;
    }
    // The source may now become a replica, and other nodes would then have no owner for the slots that they think it has.
    if (source.slots.count === 0) {
      context.pendingWork.broadcast = true;
      return;
    }
    // A reshard moves hundreds of slots a second. Until the other shards know, the source redirects their clients.
    parts.sender.broadcastPong((node) => sameShard(node, source) || sameShard(node, context.myself));
    context.pendingWork.broadcastLater = true;
  }

  /** Replaces our open slots with those recorded in our primary's snapshot (native/core/persist/rdb/load_types.h). */
  adoptOpenSlots(text: string): void {
    const { context } = this;
    const { table, now } = context;
    if (text === '' && table.importing.size + table.migrating.size === 0) return;
    table.closeSlots();
    for (const [, slot, direction, id] of text.matchAll(/(\d+)([<>])([^,]{40}),/g)) {
      let node = table.find(id!);
      if (node === undefined) {
        // A placeholder: gossip will describe any node that our primary knows.
        node = new ClusterNode(id!, context.randomId(), 0, now);
        table.add(node);
      }
      (direction === '<' ? table.importing : table.migrating).set(Number(slot), node);
    }
  }

  // ------------------------------------------------------------------ epochs

  /** Does nothing if our epoch is already the greatest. */
  bumpEpoch(): Refusal {
    if (this.context.frozen) return FROZEN;
    this.context.bumpEpoch();
    return null;
  }

  setConfigEpoch(epoch: number): Refusal {
    if (this.context.frozen) return FROZEN;
    const { context } = this;
    const { myself, table } = context;
    if (epoch < 0 || epoch > MAX_ASSIGNED_EPOCH) return `Invalid config epoch specified: ${epoch}`;
    if (table.count > 1)
      return 'The user can assign a config epoch only when the node does not know any other node.';
    if (myself.configEpoch !== 0) return 'Node config epoch is already non-zero';
    myself.configEpoch = epoch;
    context.notice(`configEpoch set to ${epoch} via CLUSTER SET-CONFIG-EPOCH`);
    context.currentEpoch = Math.max(context.currentEpoch, epoch);
    return null;
  }

  // ------------------------------------------------------------------ roles

  replicate(id: string): Refusal {
    if (this.context.frozen) return FROZEN;
    const { context, parts } = this;
    const { myself, world } = context;
    const node = this.find(id);
    if (node === undefined) return `Unknown node ${id}`;
    if (node === myself) return "Can't replicate myself";
    if (node.isReplica) return 'I can only replicate a master, not a replica.';
    if (myself.isPrimary && (myself.slots.count > 0 || world.hasKeys())) {
      return 'To set a master the node must be empty and without assigned slots.';
    }
    if (myself.primary === node) return null;
    parts.roles.follow(node, 'other-shard');
    return null;
  }

  /** CLUSTER REPLICATE NO ONE: an empty primary in a shard of its own. */
  replicateNoOne(by: string): Refusal {
    if (this.context.frozen) return FROZEN;
    const { context } = this;
    const { myself, table, manual } = context;
    if (myself.isPrimary) return null;
    context.notice(`Stop replication and turning myself into empty primary (request from '${by}').`);
    this.#becomeEmptyPrimary();
    table.closeSlots();
    manual.reset();
    this.#newShard();
    return null;
  }

  #becomeEmptyPrimary(): void {
    const { myself, world } = this.context;
    this.parts.roles.setAsPrimary(myself);
    world.flush();
  }

  #newShard(): void {
    const { context } = this;
    context.table.joinShard(context.myself, context.randomId());
    context.notice(`Moving myself to a new shard ${context.myself.shardId}.`);
  }

  /** `by` describes the requesting client. `fromPrimary`: the request comes from our primary, which is shutting down. */
  failover(how: 'default' | 'force' | 'takeover', by: string, fromPrimary = false): Refusal {
    const { context, parts } = this;
    const { myself, manual, now, settings } = context;
    const { roles, sender } = parts;
    if (context.frozen && how !== 'takeover' && !fromPrimary) return FROZEN;
    if (myself.isPrimary) return 'You should send CLUSTER FAILOVER to a replica';
    const { primary } = myself;
    if (primary === null) return "I'm a replica but my master is unknown to me";
    if (how === 'default' && (primary.failed || primary.link === null)) {
      return 'Master is down or failed, please use CLUSTER FAILOVER FORCE';
    }
    if (how !== 'takeover' && context.world.diverged()) {
      return 'This replica has diverged from its primary. Wait for a full sync, or use CLUSTER FAILOVER TAKEOVER';
    }
    if (how !== 'takeover' && context.world.dataIncomplete()) {
      return 'This replica has discarded its data for a full sync. Wait for it, or use CLUSTER FAILOVER TAKEOVER';
    }
    manual.reset();
    manual.end = now + settings.manualFailoverTimeout;
    switch (how) {
      case 'takeover':
        context.notice(`Taking over the primary (user request from '${by}').`);
        context.bumpEpoch();
        roles.takeOver();
        break;
      case 'force': {
        const origin = fromPrimary ? 'primary' : 'user';
        context.notice(`Forced failover ${origin} request accepted (${origin} request from '${by}').`);
        if (fromPrimary) parts.manual.requestedByShutdown();
        else parts.manual.allowElection();
        break;
      }
      case 'default':
        context.notice(`Manual failover user request accepted (user request from '${by}').`);
        sender.startManualFailover(primary);
    }
    return null;
  }

  /** Forgets all other nodes and all slots. `hard` also generates a new node ID and resets the epochs. */
  reset(hard: boolean, by: string): Refusal {
    const { context, parts } = this;
    const { table, myself, world, manual } = context;
    if (myself.isPrimary && world.hasKeys())
      return "CLUSTER RESET can't be called with master nodes containing keys";
    if (this.#awaitsReplica) return RECOVERING;
    context.notice(`Cluster reset (user request from '${by}').`);
    table.closeSlots();
    manual.reset();
    this.#dropOwnSlots();
    const wasReplica = myself.isReplica;
    for (const node of [...table.nodes]) {
      table.removeSlots(node);
      if (node !== myself) parts.links.delete(node);
    }
    table.clearBlacklist();
    if (hard) {
      context.currentEpoch = 0;
      context.lastVoteEpoch = 0;
      context.election.epoch = 0;
      myself.configEpoch = 0;
      context.notice('configEpoch set to 0 via CLUSTER RESET HARD');
      table.rename(myself, context.randomId());
      context.notice(`Node hard reset, now I'm ${myself.id}`);
    }
    this.#newShard();
    if (wasReplica) this.#becomeEmptyPrimary();
    return null;
  }

  /** Saves nodes.conf at the end of the turn. */
  saveConfig(): void {
    this.context.pendingWork.save = this.context.pendingWork.fsync = true;
  }

  /** Finds a node, possibly this one. Ignores nodes in a handshake. */
  find(id: string): ClusterNode | undefined {
    const node = this.context.table.find(id);
    return node?.is(Flag.handshake) ? undefined : node;
  }
}

/** Formats the address as inet_ntop does. */
export function normalised(ip: string): string {
  if (isIP(ip) !== 6) return ip;
  const host = new URL(`http://[${ip}]`).hostname;
  return host.slice(1, -1);
}
