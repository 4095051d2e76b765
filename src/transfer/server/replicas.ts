/**
 * Waits until a target's replicas have what a tool has written. Until then a failover can lose it, so the tool must not
 * report success. Sentinel promotes a replica seconds before it tells the old primary.
 */

import { Deadline } from '../../base/deadline.js';
import { type Fields, infoRows, parseInfo } from '../../base/info-text.js';
import { sleep } from '../../base/timers.js';
import type { AskedServer } from '../../client/room.js';
import type { Deployment } from './deployment.js';

const POLL_MS = 50;
const PATIENCE_MS = 10_000;
const NO_OFFSET = -1;

/** Gives the offset of one replica, or NO_OFFSET. @param primary its INFO replication */
type Probe = (primary: Fields) => number;

/** No fields if the server forbids INFO. */
const readReplication = async (server: Pick<AskedServer, 'request'>): Promise<Fields> =>
  parseInfo(String(await server.request(['INFO', 'replication'])));

interface WatchedShard {
  readonly primary: AskedServer;
  /** A restart or a failover changes it, and the replicas then agree with a primary that may lack the writes. */
  readonly replicationId: string | undefined;
  readonly probes: readonly Probe[];
}

/** An importer or a download of a snapshot is listed too, without a valid port. Behind a NAT, replicas can share an address. */
function attachedReplicas(replication: Fields): Probe[] {
  const rows = (info: Fields): Fields[] =>
    infoRows(info, 'slave').flatMap(([, row]) =>
      Number(row.port) > 0 && row.type !== 'rdb-channel' ? [row] : [],
    );
  return rows(replication).map(({ ip, port }, i, all) => {
    const isAtAddress = (row: Fields): boolean => row.ip === ip && row.port === port;
    const rank = all.slice(0, i).filter(isAtAddress).length;
    return (primary) => {
      const online = rows(primary).filter((row) => isAtAddress(row) && row.state === 'online');
      return online.map(({ offset }) => Number(offset)).sort((a, b) => b - a)[rank] ?? NO_OFFSET;
    };
  });
}

/** It compares offsets, because WAIT covers only the writes of its own connection, and may be forbidden. */
async function awaitReplicas(
  { primary, replicationId, probes }: WatchedShard,
  patienceMs: number,
): Promise<boolean> {
  const goal = Number((await readReplication(primary)).master_repl_offset);
  let farthest = probes.length * NO_OFFSET;
  for (let deadline = new Deadline(patienceMs); !deadline.hasPassed;) {
    const info = await readReplication(primary);
    if (replicationId === undefined || info.master_replid !== replicationId) return false;
    const offsets = probes.map((probe) => Math.min(probe(info), goal));
    if (offsets.every((offset) => offset === goal)) return true;
    const progress = offsets.reduce((sum, offset) => sum + offset, 0);
    if (progress > farthest) [farthest, deadline] = [progress, new Deadline(patienceMs)];
    // Unless WAIT asks them, replicas report only once a second.
    await Promise.all([primary.request(['WAIT', probes.length, POLL_MS]), sleep(POLL_MS)]);
  }
  return false;
}

export class Replicas {
  private constructor(private readonly shards: readonly WatchedShard[]) {}

  /** Call it early, because a replica that has been promoted is no longer listed. */
  static async of(target: Deployment): Promise<Replicas> {
    const shards = await target.each(async (primary) => {
      const info = await readReplication(primary);
      return { primary, replicationId: info.master_replid, probes: attachedReplicas(info) };
    });
    return new Replicas(shards.filter(({ probes }) => probes.length > 0));
  }

  /**
   * Returns null once they have all writes so far, or else a sentence on those that may not.
   * @param patienceMs how long they may make no progress
   */
  async findLag(patienceMs = PATIENCE_MS): Promise<string | null> {
    const haveAll = await Promise.all(this.shards.map((shard) => awaitReplicas(shard, patienceMs)));
    const names = this.shards.filter((_, i) => !haveAll[i]).map(({ primary }) => primary.name);
    return names.length === 0
      ? null
      : `Not every replica of ${names.join(', ')} is known to have the keys, so a failover can lose some, or already has.`;
  }
}
