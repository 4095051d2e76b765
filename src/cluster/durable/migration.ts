/** Atomic slot migration in a durable cluster: the handover is one entry of the log. */

import { wholeDatabasesWhere } from '../../base/whole-databases.js';
import { commonDatabases } from '../../controller/metadata/database-rules.js';
import type { ControllerNode } from '../../controller/node/controller-node.js';
import type { MigrationBus, Turns } from '../migration/world.js';
import type { Projection } from './projection.js';

export function controllerMigration(node: ControllerNode, view: Projection, turns: Turns): MigrationBus {
  const { moves, peers, role, store } = node;
  const { table, myself } = view;
  return {
    ownerOf: (slot) => table.owner(slot)?.id ?? null,
    endOfRun: (first, end) => table.endOfRun(first, end),
    refusal: () => {
      if (node.isLeaving) return 'This node is stopping, or cannot write its files.';
      // The migration's entries in the log could not commit, and would hold all reads.
      const isBelowMinimum = role.stance.kind === 'primary' && role.stance.primary.isBelowMinimum;
      return isBelowMinimum ? 'This node has fewer replicas in sync than min-replicas-to-write.' : null;
    },
    targetRefusal: (target, slots) => {
      const { state, myself: own } = store;
      const [shard, layout] = [state.shardOf(target), own?.description.databases];
      if (shard === undefined || layout === undefined) return null;
      const isMoving = (slot: number) => slots.some(([first, last]) => first <= slot && slot <= last);
      const db = wholeDatabasesWhere(layout, isMoving).at(-1) ?? -1;
      return db < commonDatabases(state.nodes, shard)
        ? null
        : `The target's shard lacks the whole database ${db}. Raise cluster-databases on each of its nodes.`;
    },
    sameShard: (a, b) => table.find(a) !== undefined && table.find(a)?.shardId === table.find(b)?.shardId,
    isCommitted: (offset) => {
      role.leading?.requestCommit(offset);
      return role.leading?.isCommitted(offset) ?? false;
    },
    myReplicas: () =>
      myself.replicas.map(({ id }) => ({ id, failed: store.state.nodes.get(id)?.health !== 'up' })),
    sendAbort: (peer, name, reason) => {
      peers.send(peer, { type: 'abort-migration', name, reason });
      turns.settleSoon();
    },
    handover: {
      kind: 'entry',
      open: (name, source, slots) => {
        if (moves.open(name, source, slots)) turns.settleSoon();
      },
      // From the same view as ownerOf(): a move that looks closed beside its old owner counts as failed.
      isOpen: (name) => view.moves.has(name),
      complete: (name) => {
        if (moves.complete(name)) turns.settleSoon();
      },
      hold: (name) => {
        // settle() lets the job proceed, which calls this again.
        if (moves.hold(name)) turns.settle();
      },
    },
  };
}
