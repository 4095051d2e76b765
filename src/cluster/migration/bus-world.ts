/** The part of MigrationWorld that the cluster bus provides. The server and the simulator share it. */
import type { ClusterBus } from '../gossip/core.js';
import type { BusWorld } from '../gossip/world.js';
import { KVASIR_MODULE, KvasirEvent } from '../wire/wire.js';
import type { Migrations } from './migrations.js';
import type { MigrationBus } from './world.js';

const NAME_LENGTH = 40;
const MAX_REASON_BYTES = 1024;

/** `settleSoon` schedules the end of the bus's turn, which saves nodes.conf and sends the messages. */
export function migrationBus(bus: ClusterBus, settleSoon: () => void): MigrationBus {
  const find = (id: string) => bus.commands.find(id);
  return {
    ownerOf: (slot) => bus.table.owner(slot)?.id ?? null,
    recovering: () => bus.recovering,
    failingOver: () => bus.handingOver,
    sameShard: (a, b) => find(a) !== undefined && find(a)?.shardId === find(b)?.shardId,
    rivalEpoch: (id) => {
      const node = find(id);
      return node === undefined ? -1 : bus.table.rivalEpoch(node);
    },
    observeEpoch: (epoch) => bus.observeEpoch(epoch),
    shareEpoch: (target) => {
      const node = find(target);
      if (node !== undefined && !bus.handover.shareEpoch(node)) settleSoon();
    },
    offer: (slots, target) => {
      const node = find(target);
      const obstacle =
        node === undefined ? 'the target has left the cluster' : bus.handover.offer(slots, node);
      if (bus.unsettled) settleSoon();
      return obstacle;
    },
    grant: (slots, target) => {
      const node = find(target);
      if (node !== undefined) bus.handover.grant(slots, node);
    },
    revoke: (slots) => {
      bus.handover.revoke(slots);
      settleSoon();
    },
    isCommitted: () => true,
    myReplicas: () => bus.successors.map(({ id, failed }) => ({ id, failed: failed && bus.isInTouch })),
    applyPrimaryClaim: (slots, epoch) => {
      bus.applyPrimaryClaim(slots, epoch);
      settleSoon();
    },
    sendAbort: (peer, name, reason) => {
      const node = find(peer);
      if (node === undefined) return;
      bus.sendModule(node, KVASIR_MODULE, KvasirEvent.abort, Buffer.from(name + reason, 'latin1'));
      settleSoon();
    },
  };
}

/** Passes a MODULE message to the job that it is about, if any. */
export function receiveModuleMessage(
  migrations: Migrations,
  ...[sender, module, event, payload]: Parameters<BusWorld['moduleMessage']>
): void {
  if (module !== KVASIR_MODULE || event !== KvasirEvent.abort) return;
  const text = payload.toString('latin1', 0, NAME_LENGTH + MAX_REASON_BYTES);
  migrations.peerAborted(sender, text.slice(0, NAME_LENGTH), text.slice(NAME_LENGTH));
}
