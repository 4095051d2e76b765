/**
 * Waits until a target's replicas have what a tool has written. Until then a failover can lose it, so the tool must keep the
 * undo copy, and the source's keys. Sentinel promotes a replica seconds before it tells the old primary.
 */
import { monotonicMs } from '../../base/clock.js';
import { type Fields, infoRows, parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { sleep } from '../../base/timers.js';
import { healthOf, parseNodes } from '../../client/cluster/nodes-text.js';
import type { AskedServer } from '../../client/room.js';

const POLL_MS = 20;
const PATIENCE_MS = 10_000;

/** No fields if the server forbids INFO. */
const readReplication = async (server: AskedServer): Promise<Fields> =>
  parseInfo(String(await server.request(['INFO', 'replication'])));

/** An importer or a download of a snapshot is listed too, without a valid port. */
const replicaOffsets = (replication: Fields): number[] =>
  infoRows(replication, 'slave').flatMap(([, { port, offset }]) => (Number(port) > 0 ? Number(offset) : []));

/** A cluster can also promote a replica that is not connected just now. */
async function countReplicas(primary: AskedServer, isClustered: boolean): Promise<number> {
  const replication = await readReplication(primary);
  if (replication.master_repl_offset === undefined) return 0;
  const reply = isClustered ? await primary.request(['CLUSTER', 'NODES']) : '';
  const lines = reply instanceof ReplyError ? [] : parseNodes(String(reply));
  const id = lines.find(({ flags }) => flags.has('myself'))?.id;
  const listed = lines.filter((line) => line.primaryId === id && healthOf(line) !== 'down');
  return Math.max(listed.length, replicaOffsets(replication).length);
}

/** It compares offsets, because WAIT covers only the writes of its own connection, and may be forbidden. */
async function awaitReplicas(primary: AskedServer, count: number, patienceMs: number): Promise<boolean> {
  const goal = Number((await readReplication(primary)).master_repl_offset);
  let farthest = -1;
  for (let deadline = Infinity; monotonicMs() < deadline; ) {
    const offsets = replicaOffsets(await readReplication(primary)).map((offset) => Math.min(offset, goal));
    if (offsets.filter((offset) => offset === goal).length >= count) return true;
    const progress = offsets.reduce((sum, offset) => sum + offset, 0);
    if (progress > farthest) [farthest, deadline] = [progress, monotonicMs() + patienceMs];
    // Unless WAIT asks them, replicas report only once a second.
    await Promise.all([primary.request(['WAIT', count, POLL_MS]), sleep(POLL_MS)]);
  }
  return false;
}

export class Replicas {
  private constructor(private readonly counts: readonly (readonly [AskedServer, number])[]) {}

  /** Call it before the first write, so that a replica that is promoted later is missed. */
  static async of(primaries: readonly AskedServer[], isClustered: boolean): Promise<Replicas> {
    const counts = await Promise.all(
      primaries.map(async (primary) => [primary, await countReplicas(primary, isClustered)] as const),
    );
    return new Replicas(counts.filter(([, count]) => count > 0));
  }

  get exist(): boolean {
    return this.counts.length > 0;
  }

  /**
   * Returns null once they have all writes so far, or else a sentence on those that do not.
   * @param patienceMs how long they may make no progress
   */
  async findLag(patienceMs = PATIENCE_MS): Promise<string | null> {
    const haveAll = await Promise.all(
      this.counts.map(([primary, count]) => awaitReplicas(primary, count, patienceMs)),
    );
    const names = this.counts.filter((_, i) => !haveAll[i]).map(([{ name }]) => name);
    return names.length === 0
      ? null
      : `Not every replica of ${names.join(', ')} has the keys, so a failover would lose some, or already has.`;
  }
}
