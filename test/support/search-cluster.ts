/** Helpers for the tests of FT.* commands in a cluster. */
import { expect } from 'vitest';
import { type Member, meet, startCluster, startMember, up, waitUntilAllKnown } from './cluster.js';
import { infoField } from './replication.js';
import { type RespArgument, type RespClient, RespError } from './resp-client.js';
import { must } from './search.js';
import { WAIT_MS } from './timeouts.js';

export const poll = <T>(read: () => Promise<T>) => expect.poll(read, { timeout: WAIT_MS });

/** No node is to be marked as failed on a slow machine. */
const PATIENT = ['--cluster-node-timeout', '15000', '--cluster-allow-replica-migration', 'no'];

export async function startShards(shards: number, ...options: string[]): Promise<Member[]> {
  const members = await startCluster(shards, 0, [...PATIENT, ...options]);
  if (options.includes('--durable-replication')) {
    for (const { client } of members)
      await poll(() => infoField(client, 'durable_replication')).toBe('in-force');
  }
  return members;
}

/** Adds a primary without slots to `members`. */
export async function join(members: Member[], ...options: string[]): Promise<Member> {
  const member = await startMember(...PATIENT, ...options);
  members.push(member);
  await meet(member, members[0]!);
  await waitUntilAllKnown(members);
  await up(members);
  return member;
}

/** Each primary runs the commands on its own keys, and redirects the others. */
export async function writeEverywhere(clients: RespClient[], commands: RespArgument[][]): Promise<void> {
  const replies = await Promise.all(clients.map((client) => client.pipeline(commands)));
  expect(replies.flat().filter((reply) => !(reply instanceof RespError))).toHaveLength(commands.length);
}

export async function startMove(from: Member, to: Member, first: number, last: number): Promise<void> {
  await must(from.client, `CLUSTER MIGRATESLOTS SLOTSRANGE ${first} ${last} NODE ${to.id}`);
}

export async function untilOwner(members: Member[], slot: number, owner: Member): Promise<void> {
  for (const { client } of members) {
    const ownerId = async () => {
      const ranges = (await client.send('CLUSTER', 'SLOTS')) as [number, number, string[]][];
      return ranges.find(([first, last]) => first <= slot && slot <= last)?.[2][2];
    };
    await poll(ownerId).toBe(owner.id);
  }
}
