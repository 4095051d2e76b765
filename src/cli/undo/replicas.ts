/**
 * Waits until a target's replicas have what a tool has written. Until then a failover can lose it, so the tool must keep its
 * copies. Sentinel promotes a replica seconds before it tells the old primary.
 */
import { monotonicMs } from '../../base/clock.js';
import { type Fields, infoRows, parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { sleep } from '../../base/timers.js';
import type { Address } from '../../client/address.js';
import { healthOf, parseNodes } from '../../client/cluster/nodes-text.js';
import { type Access, Connection } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { AskedServer } from '../../client/room.js';
import type { Deployment } from '../import/deployment.js';

const POLL_MS = 50;
export const PATIENCE_MS = 10_000;
const NO_OFFSET = -1;

/** Gives the offset of one replica, or NO_OFFSET. @param primary its INFO replication */
type Probe = (primary: Fields) => Promise<number>;

/** No fields if the server forbids INFO. */
const readReplication = async (server: Pick<AskedServer, 'request'>): Promise<Fields> =>
  parseInfo(String(await server.request(['INFO', 'replication'])));

interface WatchedShard {
  readonly primary: AskedServer;
  /** A restart or a failover changes it, and the replicas then agree with a primary that may lack the writes. */
  readonly replicationId: string | undefined;
  readonly probes: readonly Probe[];
  /** How many more replicas the cluster has marked as failed. */
  readonly failed: number;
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
    return async (primary) => {
      const online = rows(primary).filter((row) => isAtAddress(row) && row.state === 'online');
      return online.map(({ offset }) => Number(offset)).sort((a, b) => b - a)[rank] ?? NO_OFFSET;
    };
  });
}

/** Asks the replica itself, because its primary may know it by another address. */
async function askReplica(address: Address, access: Access, primary: Fields): Promise<number> {
  try {
    const connection = await Connection.open(address, {
      ...access,
      timeoutMs: Math.min(access.timeoutMs || Infinity, PATIENCE_MS / 2),
    });
    const info = await readReplication(connection).finally(() => connection.close());
    const follows = info.master_link_status === 'up' && info.master_replid === primary.master_replid;
    return follows ? Number(info.slave_repl_offset) : NO_OFFSET;
  } catch (error) {
    if (error instanceof NodeError) return NO_OFFSET;
    throw error;
  }
}

/** A cluster can also promote a replica that is not connected just now. Null if the node refuses CLUSTER NODES. */
async function listedReplicas(
  primary: AskedServer,
  access: Access,
): Promise<Pick<WatchedShard, 'probes' | 'failed'> | null> {
  const reply = await primary.request(['CLUSTER', 'NODES']);
  if (reply instanceof ReplyError) return null;
  const lines = parseNodes(String(reply));
  const id = lines.find(({ flags }) => flags.has('myself'))?.id;
  const replicas = lines.filter((line) => line.primaryId === id);
  const probes = replicas.flatMap((line) => {
    const { address } = line;
    return address === null || healthOf(line) === 'down'
      ? []
      : (info: Fields) => askReplica(address, access, info);
  });
  return { probes, failed: replicas.length - probes.length };
}

/** It compares offsets, because WAIT covers only the writes of its own connection, and may be forbidden. */
async function awaitReplicas(
  { primary, replicationId, probes }: WatchedShard,
  patienceMs: number,
): Promise<boolean> {
  if (probes.length === 0) return true;
  const goal = Number((await readReplication(primary)).master_repl_offset);
  let farthest = probes.length * NO_OFFSET;
  for (let deadline = monotonicMs() + patienceMs; monotonicMs() < deadline; ) {
    const info = await readReplication(primary);
    if (replicationId === undefined || info.master_replid !== replicationId) return false;
    const offsets = await Promise.all(probes.map(async (probe) => Math.min(await probe(info), goal)));
    if (offsets.every((offset) => offset === goal)) return true;
    const progress = offsets.reduce((sum, offset) => sum + offset, 0);
    if (progress > farthest) [farthest, deadline] = [progress, monotonicMs() + patienceMs];
    // Unless WAIT asks them, replicas report only once a second.
    await Promise.all([primary.request(['WAIT', probes.length, POLL_MS]), sleep(POLL_MS)]);
  }
  return false;
}

export class Replicas {
  private constructor(private readonly shards: readonly WatchedShard[]) {}

  /**
   * Call it early, because a replica that has been promoted is no longer listed.
   * @param clusterAccess null for a standalone server or a group
   */
  static async of(primaries: readonly AskedServer[], clusterAccess: Access | null): Promise<Replicas> {
    const shards = await Promise.all(
      primaries.map(async (primary) => {
        const info = await readReplication(primary);
        const listed = clusterAccess && (await listedReplicas(primary, clusterAccess));
        return {
          primary,
          replicationId: info.master_replid,
          ...(listed ?? { probes: attachedReplicas(info), failed: 0 }),
        };
      }),
    );
    return new Replicas(shards.filter(({ probes, failed }) => probes.length + failed > 0));
  }

  static ofTarget({ shards, clustered, endpoint }: Deployment): Promise<Replicas> {
    return Replicas.of(shards, clustered ? endpoint.access : null);
  }

  get exist(): boolean {
    return this.shards.length > 0;
  }

  /** A sentence on the replicas that findLag() does not wait for, or null. They keep the data from before the run. */
  describeFailed(): string | null {
    const shard = this.shards.find(({ failed }) => failed > 0);
    return shard === undefined
      ? null
      : `A replica of ${shard.primary.name} is down, and may yet be promoted.`;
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
