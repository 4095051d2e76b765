/** Atomic slot migration under gossip: the source grants the slots, and the target claims them with a new epoch. */

import { KVASIR_MODULE, KvasirEvent } from '../../bus/wire/wire.js';
import type { MigrationBus, Turns } from '../migration/world.js';
import type { ClusterBus } from './core.js';
import { RECOVERING } from './failover/recovery.js';

const NAME_LENGTH = 40;
const MAX_REASON_BYTES = 1024;

export function gossipMigration(bus: ClusterBus, { settle, settleSoon }: Turns): MigrationBus {
  const find = (id: string) => bus.commands.find(id);
  return {
    ownerOf: (slot) => bus.table.owner(slot)?.id ?? null,
    endOfRun: (first, end) => bus.table.endOfRun(first, end),
    refusal: () => (bus.recovering ? RECOVERING : null),
    targetRefusal: () => null,
    sameShard: (a, b) => find(a) !== undefined && find(a)?.shardId === find(b)?.shardId,
    isCommitted: () => true,
    myReplicas: () => bus.successors.map(({ id, failed }) => ({ id, failed: failed && bus.isInTouch })),
    sendAbort: (peer, name, reason) => {
      const node = find(peer);
      if (node === undefined) return;
      bus.sendModule(node, KVASIR_MODULE, KvasirEvent.abort, Buffer.from(name + reason, 'latin1'));
      settleSoon();
    },
    handover: {
      kind: 'grant',
      configEpoch: () => bus.myself.configEpoch,
      failingOver: () => bus.handingOver,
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
      doubt: (slots) => {
        bus.doubt(slots);
        settle();
      },
      take: (slots) => {
        bus.take(slots);
        settle();
      },
      applyPrimaryClaim: (slots, epoch) => {
        bus.applyPrimaryClaim(slots, epoch);
        settleSoon();
      },
    },
  };
}

/** The payload of KvasirEvent.abort. */
export function decodeAbort(payload: Buffer): [name: string, reason: string] {
  const text = payload.toString('latin1', 0, NAME_LENGTH + MAX_REASON_BYTES);
  return [text.slice(0, NAME_LENGTH), text.slice(NAME_LENGTH)];
}
