/** Describes a server, a member of a group or a cluster node to its backup. */

import { ALL_SLOTS, type Claim } from '../backup/archive/manifest.js';
import { ServerId } from '../backup/server-id.js';
import type { BackupShard } from '../backup/shard.js';
import { SLOTS, type SlotRange, subtract, union } from '../base/slots.js';
import type { Cluster } from '../cluster/cluster.js';
import type { ServerContext } from '../handlers/context.js';

/** A takeover starts a new generation of the controller, whose terms may be lower than those that it has missed. */
const TERMS_PER_GENERATION = 2 ** 32;

export function backupShard(server: ServerContext): BackupShard {
  const { cluster, config, native, replication } = server;
  const groupStore = () => server.group?.plane.member?.node.store;
  const serverId = new ServerId(config);
  return {
    isPrimary: () => {
      if (replication.following) return false;
      if (cluster === null) return server.group?.isPrimary ?? true;
      return cluster.topology.isPrimary && cluster.topology.view.myself.slots.count > 0;
    },
    origin: () => {
      const myself = cluster?.topology.view.myself;
      if (myself !== undefined) return { kind: 'cluster', id: myself.id, shard: myself.shardId };
      const store = groupStore();
      if (store !== undefined) return { kind: 'group', id: store.state.header.cluster };
      return { kind: 'server', id: serverId.get() };
    },
    claim: () => {
      if (cluster !== null) return clusterClaim(cluster);
      if (server.group?.plane.member?.node.isServing === false) return null;
      const store = groupStore();
      const term =
        (store?.state.header.generation.number ?? 0) * TERMS_PER_GENERATION + (store?.myShard?.term ?? 0);
      return { term, slots: ALL_SLOTS, assigned: ALL_SLOTS };
    },
    hasOpenSlots: () => {
      if (cluster === null) return false;
      const { myself, table } = cluster.topology.view;
      return [...table.migrating.keys(), ...table.importing.keys()].some((slot) => myself.slots.has(slot));
    },
    peers: () => {
      const view = cluster?.topology.view;
      return view?.table.nodes.filter((node) => node !== view.myself).map((node) => node.id) ?? [];
    },
    standby: () => {
      if (cluster === null) return undefined;
      const { myself, table } = cluster.topology.view;
      const other = table.nodes.find(({ shardId, slots }) => shardId !== myself.shardId && slots.count > 0);
      return { shard: myself.shardId, primary: myself.primary?.id, otherShard: other?.shardId };
    },
    lastWrite: () => (replication.durable.enabled ? native.durable.stats().lastWrite : -1),
    isCommitted: (offset) => !replication.durable.enabled || native.durable.stats().committed >= offset,
  };
}

function clusterClaim({ topology, migrations }: Cluster): Claim | null {
  const { myself, table, isServing } = topology.view;
  if (!isServing || topology.recovering) return null;
  const open = [...table.migrating.keys(), ...table.importing.keys()].map((slot): SlotRange => [slot, slot]);
  const imported = migrations
    .imports()
    .flatMap(({ slots }) =>
      slots.flatMap((first, i): SlotRange[] => (i % 2 === 0 ? [[first, slots[i + 1]!]] : [])),
    );
  const isComplete = table.nodes.reduce((sum, { slots }) => sum + slots.count, 0) === SLOTS;
  return {
    term: myself.configEpoch,
    slots: subtract(myself.slots.cachedRanges(), union(open, imported)),
    assigned: isComplete
      ? ALL_SLOTS
      : union(
          table.nodes.flatMap(({ slots }) => slots.cachedRanges()),
          [],
        ),
  };
}
