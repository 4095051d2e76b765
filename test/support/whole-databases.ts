/** Clusters in which every database from 1 on is whole. */
import { expect, onTestFinished } from 'vitest';
import { slotOfWholeDatabase } from '../../src/base/whole-databases.js';
import type { Member } from './cluster.js';
import type { RespClient } from './resp-client.js';
import { jobReaches } from './slot-migration.js';

export const DURABLE = ['--durable-replication', 'yes'];
export const wholeOptions = (first = 1, count = 16): string[] => [
  ...DURABLE,
  ...['--cluster-databases', `${count}`, '--first-whole-database', `${first}`],
];

/** A new connection, which is closed when the test ends. */
export async function inDatabase({ server }: Pick<Member, 'server'>, db: number): Promise<RespClient> {
  const client = await server.connect();
  onTestFinished(() => client.close());
  expect(await client.send('SELECT', db)).toBe('OK');
  return client;
}

export const ownerError = (db: number, { server }: Member) => ({
  message: expect.stringContaining(`ERR Database ${db} is on the node 127.0.0.1:${server.port}.`),
});

export function startMove(db: number, from: Member, to: Member) {
  const slot = slotOfWholeDatabase(db);
  return from.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', to.id);
}

export async function moveDatabase(db: number, from: Member, to: Member): Promise<void> {
  expect(await startMove(db, from, to)).toBe('OK');
  for (const node of [from, to]) await jobReaches(node, /^success/);
}
