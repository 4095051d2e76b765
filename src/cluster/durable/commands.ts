/** The administrative CLUSTER commands of a durable cluster. Most become requests to the controller. */
import { isIP } from 'node:net';
import { randomId } from '../../base/node-id.js';
import { type DatabaseLayout, wholeDatabaseIn } from '../../base/whole-databases.js';
import type { Command } from '../../controller/metadata/changes.js';
import { Draft } from '../../controller/metadata/draft.js';
import { decideCommand } from '../../controller/metadata/rules.js';
import { NOT_IN_SYNC } from '../../controller/metadata/shard-rules.js';
import { holdersOf } from '../../controller/metadata/state.js';
import type { ControllerNode } from '../../controller/node/controller-node.js';
import { normalised, type Refusal } from '../gossip/commands.js';
import type { BusWorld } from '../gossip/world.js';
import { Pending } from '../pending.js';
import type { Outcome, TopologyCommands } from '../topology.js';
import type { ClusterView } from '../view/cluster-view.js';
import type { ClusterNode } from '../view/node.js';
import { checkOpenSlot, type SetSlot } from '../view/open-slots.js';
import { ranges } from '../view/slot-set.js';

export interface CommandHost {
  readonly world: BusWorld;
  readonly view: ClusterView;
  readonly node: ControllerNode;
  readonly databases: DatabaseLayout | undefined;
  /** The open slots or the `durability` variable have changed. */
  saveNow(): void;
}

export class ControllerCommands implements TopologyCommands {
  constructor(private readonly host: CommandHost) {}

  #notice(text: string): void {
    this.host.world.log('notice', text);
  }

  /** The outcome by our own state, unless earlier commands will change that. */
  #predict(command: Command): Refusal {
    const { store, commands } = this.host.node;
    const { myself, state } = store;
    return myself === undefined || !commands.isEmpty
      ? null
      : decideCommand(new Draft(state), myself, command);
  }

  /** A command that is likely to be refused is not sent: a client that cannot wait must not get an error for a change that follows. */
  #request(command: Command, accepted: () => void = () => {}): Outcome {
    const refusal = this.#predict(command);
    if (refusal !== null) return refusal;
    const pending = new Pending();
    this.host.node.commands.add(
      () => command,
      (outcome) => {
        if (outcome === null) accepted();
        pending.resolve(outcome);
      },
    );
    return pending;
  }

  find(id: string): ClusterNode | undefined {
    return this.host.view.table.find(id);
  }

  saveConfig(): void {
    this.host.saveNow();
  }

  // ------------------------------------------------------------------ nodes

  meet(ip: string, port: number, busPort: number, by: string): Outcome {
    const { node } = this.host;
    if (isIP(ip) === 0 || ip.includes('%')) return `Invalid node address specified: ${ip}:${port}`;
    if (node.store.myself === undefined)
      return 'This node was removed from its cluster. Use CLUSTER RESET first.';
    node.meeting.invite({ ip: normalised(ip), busPort }, port);
    this.#notice(`Cluster meet ${ip}:${port} (user request from '${by}').`);
    return null;
  }

  forget(id: string, by: string): Outcome {
    const { myself } = this.host.view;
    if (id === myself.id) return "I tried hard but I can't forget myself...";
    if (id === myself.primary?.id) return "Can't forget my master!";
    // It may have been removed a moment ago, at another node's request.
    if (this.host.node.store.state.header.forgotten.includes(id) && this.find(id) === undefined) return null;
    return this.#request({ type: 'forget', node: id }, () =>
      this.#notice(`Cluster forget ${id} (user request from '${by}').`),
    );
  }

  /** Only the controller's leader reports failures. */
  countFailureReports(id: string): { count: number } | { error: string } {
    const node = this.find(id);
    return node === undefined
      ? { error: `Unknown node ${id}` }
      : { count: this.host.view.isConnected(node) ? 0 : 1 };
  }

  reset(hard: boolean, by: string): Outcome {
    const { node, view, world } = this.host;
    if (view.myself.isPrimary && world.hasKeys())
      return "CLUSTER RESET can't be called with master nodes containing keys";
    this.#notice(`Cluster reset (user request from '${by}').`);
    const pending = new Pending();
    node.operations.reset(hard, pending.resolve);
    return pending;
  }

  // ------------------------------------------------------------------ slots

  addSlots(slots: readonly number[]): Outcome {
    return this.#changeSlots('add-slots', slots);
  }

  delSlots(slots: readonly number[]): Outcome {
    return this.#changeSlots('delete-slots', slots);
  }

  #changeSlots(type: 'add-slots' | 'delete-slots', slots: readonly number[]): Outcome {
    const sorted = [...slots].sort((a, b) => a - b);
    const command = { type, slots: ranges(new Set(sorted)) };
    const twice = sorted.find((slot, i) => slot === sorted[i - 1]);
    if (twice === undefined) return this.#request(command);
    return this.#predict(command) ?? `Slot ${twice} specified multiple times`;
  }

  flushSlots(): Outcome {
    const { view, world } = this.host;
    if (world.hasKeys()) return 'DB must be empty to perform CLUSTER FLUSHSLOTS.';
    const slots = view.myself.slots.ranges();
    return slots.length === 0
      ? null
      : (this.#refuseUnlessLeading() ?? this.#request({ type: 'delete-slots', slots }));
  }

  /** Our slots may look empty here while another node has their keys. */
  #refuseUnlessLeading(): Refusal {
    return this.host.node.role.stance.kind === 'primary'
      ? null
      : 'This node does not lead its shard yet. Try again.';
  }

  checkSetSlot(slot: number, order: SetSlot, fromPrimary: boolean): Refusal {
    const { view, world, databases } = this.host;
    // Our state may be ahead of our primary's log, or behind it.
    if (fromPrimary) return null;
    const owner = view.table.owner(slot);
    // NODE would leave the database behind. It may still confirm the owner, or fill an unassigned slot.
    const moves =
      order.action === 'node' ? owner !== null && owner.id !== order.id : order.action !== 'stable';
    const db = moves && databases ? wholeDatabaseIn(databases, slot) : null;
    if (db !== null)
      return `Slot ${slot} has the whole database ${db}, which cannot move key by key. Use CLUSTER MIGRATESLOTS`;
    return checkOpenSlot(view, slot, order, world.keysInSlot(slot) > 0) ?? this.#refuseUnlessLeading();
  }

  setSlot(slot: number, order: SetSlot, fromPrimary: boolean): Outcome {
    const refusal = this.checkSetSlot(slot, order, fromPrimary);
    if (refusal !== null) return refusal;
    const { table } = this.host.view;
    const peer = order.action === 'stable' ? undefined : table.find(order.id);
    this.host.saveNow();
    if (order.action === 'stable') {
      this.#notice(`Marking slot ${slot} stable`);
      table.importing.delete(slot);
      table.migrating.delete(slot);
    } else if (order.action !== 'node') {
      const isMigrating = order.action === 'migrating';
      this.#notice(
        `${isMigrating ? 'Migrating' : 'Importing'} slot ${slot} ${isMigrating ? 'to' : 'from'} node ${order.id}`,
      );
      if (peer !== undefined) table[order.action].set(slot, peer);
    } else {
      // Otherwise MIGRATING ends with the entry that moves the slot (projection.ts).
      if (table.owner(slot) === peer && this.host.world.keysInSlot(slot) === 0) table.migrating.delete(slot);
      if (!fromPrimary && table.owner(slot) !== peer) return this.#assign(slot, peer!);
    }
    return null;
  }

  #assign(slot: number, to: ClusterNode): Outcome {
    const { table, myself } = this.host.view;
    this.#notice(`Assigning slot ${slot} to node ${to.id} in shard ${to.shardId}`);
    const isOurs = table.owner(slot) === myself;
    // The owner deletes the slot's keys only at the end of a migration, or if it has asked itself.
    const cede = isOurs || (to === myself && table.importing.has(slot));
    const command = { type: 'assign-slot', slot, node: to.id, cede } as const;
    const outcome = this.#request(command);
    // The entry will delete the slot's keys here, so it must get none meanwhile.
    if (isOurs && outcome instanceof Pending) table.migrating.set(slot, to);
    return outcome;
  }

  adoptOpenSlots(text: string): void {
    const { table } = this.host.view;
    if (text === '' && table.importing.size + table.migrating.size === 0) return;
    table.closeSlots();
    for (const [, slot, direction, id] of text.matchAll(/(\d+)([<>])([^,]{40}),/g)) {
      const peer = table.find(id!);
      if (peer !== undefined) (direction === '<' ? table.importing : table.migrating).set(Number(slot), peer);
    }
    this.host.saveNow();
  }

  bumpEpoch(): Outcome {
    return this.#request({ type: 'bump-epoch' });
  }

  setConfigEpoch(epoch: number): Outcome {
    return this.#request({ type: 'set-epoch', epoch });
  }

  // ------------------------------------------------------------------ roles

  replicate(id: string): Outcome {
    const { node, view, world } = this.host;
    const command = { type: 'replicate', primary: id } as const;
    if (view.myself.isPrimary && world.hasKeys())
      return this.#predict(command) ?? 'To set a master the node must be empty and without assigned slots.';
    return this.#request(command, () => node.role.resolveConflict());
  }

  replicateNoOne(by: string): Outcome {
    const { node, view, world } = this.host;
    if (view.myself.isPrimary) return null;
    this.#notice(`Stop replication and turning myself into empty primary (request from '${by}').`);
    return this.#request({ type: 'new-shard', shard: randomId(world) }, () => node.role.resolveConflict());
  }

  failover(how: 'default' | 'force' | 'takeover', by: string): Outcome {
    const { node, view } = this.host;
    const { role, session, store } = node;
    const { myShard } = store;
    const isCutOff = how === 'takeover' && !session.isConnected;
    if (myShard === undefined || (role.stance.kind === 'primary' && !isCutOff))
      return 'You should send CLUSTER FAILOVER to a replica';
    const pending = new Pending();
    if (how === 'takeover') {
      this.#notice(`Taking over the primary (user request from '${by}').`);
      node.operations.takeOver(pending.resolve);
      return pending;
    }
    if (how === 'force') {
      if (!role.report.complete || !holdersOf(myShard).includes(store.id)) return NOT_IN_SYNC;
      this.#notice(`Forced failover user request accepted (user request from '${by}').`);
      node.operations.promote(
        () => ({ type: 'force', incarnation: store.myself!.incarnation, complete: role.report.complete }),
        pending.resolve,
      );
      return pending;
    }
    const { primary } = view.myself;
    if (primary === null) return 'You should send CLUSTER FAILOVER to a replica';
    if (role.stance.kind !== 'replica' || !view.isConnected(primary))
      return 'Master is down or failed, please use CLUSTER FAILOVER FORCE';
    this.#notice(`Manual failover user request accepted (user request from '${by}').`);
    node.peers.send(primary.id, { type: 'switch-to-me' });
    return null;
  }
}
