/** What a node of a durable cluster starts from: its file, or failing that its view in nodes.conf. */

import { randomId } from '../../base/node-id.js';
import { Flag } from '../../bus/wire/wire.js';
import { decodeSaved } from '../../controller/file-format.js';
import { type Founder, found } from '../../controller/metadata/cluster-rules.js';
import type { Saved } from '../../controller/node/storage/saved.js';
import { firstSaved } from '../../controller/node/storage/saved.js';
import { EMPTY_LOG } from '../../controller/raft/types.js';
import { asPartial, type Copy } from '../../shard/copy.js';
import type { BusWorld } from '../gossip/world.js';
import type { ClusterView } from '../view/cluster-view.js';
import type { ClusterNode } from '../view/node.js';
import type { NodeTable } from '../view/node-table.js';
import type { SavedCluster } from '../view/nodes-conf.js';
import { imageOfView } from './genesis.js';

type World = Pick<BusWorld, 'now' | 'wallOffset' | 'random' | 'log'>;

const unixNow = (world: World): number => Math.floor(world.now() + world.wallOffset());

/** A node without a usable file keeps its ID, and is a new voter. `table` is restored from `view`. */
export function resumeSaved(world: World, bytes: Buffer | null, view: SavedCluster, table: NodeTable): Saved {
  const decoded = bytes === null ? null : decodeSaved(bytes);
  if (decoded?.saved.local.node === view.myself && !decoded.isDamaged) return decoded.saved;
  world.log(
    'warning',
    "The controller's file is missing or damaged. Fetching the state from the other nodes.",
  );
  const file = randomId(world);
  const founderOf = ({ id, ip, busPort, tcpPort, tlsPort, announced, flags }: ClusterNode): Founder => {
    const noFailover = (flags & Flag.nofailover) !== 0;
    const unknown = { file, durable: true, leaving: false, priority: 0 };
    return {
      id,
      process: '',
      description: { ip, busPort, tcpPort, tlsPort, announced, noFailover, ...unknown },
    };
  };
  const myself = table.find(view.myself)!;
  const image = imageOfView({
    cluster: view.vars.get('controller')!,
    createdAt: unixNow(world),
    epoch: view.currentEpoch,
    nodes: table.nodes,
    founderOf,
    voter: myself,
    randomId: () => randomId(world),
  });
  const saved = firstSaved(image, founderOf(myself), true);
  const local = { ...saved.local, processes: [], copy: asPartial(saved.local.copy), files: null };
  if (table.count === 1) return { ...saved, local };
  // Any node's state is newer than this one.
  const header = { ...image.header, generation: { number: 0, id: '' } };
  return { local, image: { ...image, index: 0, voters: [], header }, log: EMPTY_LOG };
}

/** A new cluster of one node after CLUSTER RESET. A replica's data then belong to another shard, so it deletes them. */
export function loneSaved(
  world: World,
  founder: Founder,
  { myself, currentEpoch }: ClusterView,
  hard: boolean,
): { view: SavedCluster; saved: Saved } {
  const shard = { id: randomId(world), nodes: [founder], epoch: hard ? 0 : myself.configEpoch, slots: [] };
  const epoch = hard ? 0 : currentEpoch;
  const image = found({ cluster: randomId(world), createdAt: unixNow(world), epoch }, founder, [shard]);
  const saved = firstSaved(image, founder, true);
  const copy: Copy = myself.isReplica ? { kind: 'foreign', shard: myself.shardId } : saved.local.copy;
  const { ip, tcpPort, tlsPort, busPort, announced } = founder.description;
  const role = {
    flags: Flag.myself | Flag.primary,
    primary: null,
    shardId: shard.id,
    configEpoch: shard.epoch,
  };
  const node = {
    id: founder.id,
    ip,
    tcpPort,
    tlsPort,
    busPort,
    announced,
    ...role,
    pinged: false,
    ponged: false,
    slots: [],
  };
  const open = { migrating: new Map(), importing: new Map(), doubtful: [] };
  return {
    view: {
      myself: founder.id,
      nodes: [node],
      ...open,
      currentEpoch: epoch,
      lastVoteEpoch: 0,
      vars: new Map(),
    },
    saved: { ...saved, local: { ...saved.local, copy } },
  };
}
