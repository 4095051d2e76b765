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
const PATIENCE_MS = 10_000;
const NO_OFFSET = -1;

/** Gives the offset of one replica, or NO_OFFSET. @param primary its INFO replication */
type Probe = (primary: Fields) => Promise<number>;

/** No fields if the server forbids INFO. */
const readReplication = async (server: Pick<AskedServer, 'request'>): Promise<Fields> =>
  parseInfo(String(await server.request(['INFO', 'replication'])));

/** An importer or a download of a snapshot is listed too, without a valid port. */
function attachedReplicas(replication: Fields): Probe[] {
  const rows = (info: Fields): Fields[] => infoRows(info, 'slave').map(([, row]) => row);
  return rows(replication)
    .filter(({ port }) => Number(port) > 0)
    .map(({ ip, port }) => async (primary) => {
      const row = rows(primary).find((one) => one.ip === ip && one.port === port && one.state === 'online');
      return Number(row?.offset ?? NO_OFFSET);
    });
}

/** Asks the replica itself, because its primary may know it by another address. */
async function askReplica(address: Address, access: Access, primary: Fields): Promise<number> {
  try {
    const connection = await Connection.open(address, access);
    const info = await readReplication(connection).finally(() => connection.close());
    const follows = info.master_link_status === 'up' && info.master_replid === primary.master_replid;
    return follows ? Number(info.slave_repl_offset) : NO_OFFSET;
  } catch (error) {
    if (error instanceof NodeError) return NO_OFFSET;
    throw error;
  }
}

/** A cluster can also promote a replica that is not connected just now. Null if the node refuses CLUSTER NODES. */
async function listedReplicas(primary: AskedServer, access: Access): Promise<Probe[] | null> {
  const reply = await primary.request(['CLUSTER', 'NODES']);
  if (reply instanceof ReplyError) return null;
  const lines = parseNodes(String(reply));
  const id = lines.find(({ flags }) => flags.has('myself'))?.id;
  return lines
    .filter((line) => line.primaryId === id && healthOf(line) !== 'down')
    .flatMap(({ address }) => (address === null ? [] : (info: Fields) => askReplica(address, access, info)));
}

/** It compares offsets, because WAIT covers only the writes of its own connection, and may be forbidden. */
async function awaitReplicas(
  primary: AskedServer,
  probes: readonly Probe[],
  patienceMs: number,
): Promise<boolean> {
  const goal = Number((await readReplication(primary)).master_repl_offset);
  if (Number.isNaN(goal)) return false;
  let farthest = -Infinity;
  for (let deadline = Infinity; monotonicMs() < deadline; ) {
    const info = await readReplication(primary);
    const offsets = await Promise.all(probes.map(async (probe) => Math.min(await probe(info), goal)));
    if (offsets.every((offset) => offset === goal)) return true;
    const progress = offsets.reduce((sum, offset) => sum + offset, 0);
    if (deadline === Infinity || progress > farthest)
      [farthest, deadline] = [progress, monotonicMs() + patienceMs];
    // Unless WAIT asks them, replicas report only once a second.
    await Promise.all([primary.request(['WAIT', probes.length, POLL_MS]), sleep(POLL_MS)]);
  }
  return false;
}

export class Replicas {
  private constructor(private readonly shards: readonly { primary: AskedServer; probes: Probe[] }[]) {}

  /**
   * Call it early, because a replica that has been promoted is no longer listed.
   * @param clusterAccess null for a standalone server or a group
   */
  static async of(primaries: readonly AskedServer[], clusterAccess: Access | null): Promise<Replicas> {
    const shards = await Promise.all(
      primaries.map(async (primary) => {
        const listed = clusterAccess && (await listedReplicas(primary, clusterAccess));
        return { primary, probes: listed ?? attachedReplicas(await readReplication(primary)) };
      }),
    );
    return new Replicas(shards.filter(({ probes }) => probes.length > 0));
  }

  static ofTarget({ shards, clustered, endpoint }: Deployment): Promise<Replicas> {
    return Replicas.of(shards, clustered ? endpoint.access : null);
  }

  /**
   * Returns null once they have all writes so far, or else a sentence on those that may not.
   * @param patienceMs how long they may make no progress
   */
  async findLag(patienceMs = PATIENCE_MS): Promise<string | null> {
    const haveAll = await Promise.all(
      this.shards.map(({ primary, probes }) => awaitReplicas(primary, probes, patienceMs)),
    );
    const names = this.shards.filter((_, i) => !haveAll[i]).map(({ primary }) => primary.name);
    return names.length === 0
      ? null
      : `Not every replica of ${names.join(', ')} is known to have the keys, so a failover can lose some, or already has.`;
  }
}
