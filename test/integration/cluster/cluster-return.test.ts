/** A cluster node that comes back is the same node, in the same shard. */
import { expect, onTestFinished, test } from 'vitest';
import {
  type Member,
  meet,
  memberOptions,
  nodesOf,
  startMember,
  up,
  waitUntilAllKnown,
} from '../../support/cluster.js';
import { DiskServer } from '../../support/disk-servers.js';
import { freePort } from '../../support/kvasir-process.js';
import { infoField, until } from '../../support/replication.js';
import { jobReaches, SLOT, startMigration } from '../../support/slot-migration.js';

test('a power loss keeps a complete nodes.conf, also after a save that need not be durable', async () => {
  const server = await DiskServer.start(...memberOptions(await freePort()), '--appendonly', 'yes');
  const id = await server.client.send('CLUSTER', 'MYID');
  const renames = () =>
    server.disk.calls().filter(({ call, path }) => call === 'rename' && path === 'nodes.conf');
  const before = renames().length;
  await server.client.send('CLUSTER', 'ADDSLOTS', 7);
  await expect.poll(() => renames().length).toBeGreaterThan(before);
  await server.losePower({ entries: true });
  expect(await server.client.send('CLUSTER', 'MYID')).toBe(id);
  expect(await server.client.send('CLUSTER', 'NODES')).toMatch(/connected 7\n/);
});

test.each(['no', 'yes'])(
  'a replaced primary follows its successor, which has migrated a slot meanwhile (replica migration: %s)',
  async (replicaMigration) => {
    const options = ['--cluster-allow-replica-migration', replicaMigration, '--cluster-node-timeout', '3000'];
    const members = await Promise.all([1, 2, 3].map(() => startMember(...options)));
    onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
    const [old, successor, target] = members as [Member, Member, Member];
    for (const [i, { client }] of members.entries()) await client.send('CLUSTER', 'SET-CONFIG-EPOCH', i + 1);
    await old.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 8000);
    await target.client.send('CLUSTER', 'ADDSLOTSRANGE', 8001, 16383);
    for (const member of [successor, target]) await meet(old, member);
    await waitUntilAllKnown(members);
    await successor.client.send('CLUSTER', 'REPLICATE', old.id);
    await up(members);
    expect(await old.client.send('SET', '{06S}stays', 'value')).toBe('OK');
    expect(await old.client.send('WAIT', 1, 0)).toBe(1);
    const sees = (member: Member, pattern: string) =>
      until(
        pattern,
        () => nodesOf(member),
        (nodes) => new RegExp(pattern, 'm').test(nodes),
      );
    for (const member of [old, target]) await sees(member, `^${successor.id} \\S+ slave ${old.id}`);

    // The old primary receives no bus packets until its successor and the target each claim some of its
    // slots.
    await old.client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', -2);
    await successor.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
    await sees(target, `^${successor.id} .* 0-8000$`);
    expect(await startMigration(successor, target)).toBe('OK');
    await jobReaches(successor, /^success/);
    await sees(successor, `^${target.id} .* ${SLOT} 8001-16383$`);
    // The successor's claim must arrive first.
    process.kill(target.server.pid, 'SIGSTOP');
    await old.client.send('DEBUG', 'DROP-CLUSTER-PACKET-FILTER', -1);
    await sees(old, `^${successor.id} \\S+ master`);
    process.kill(target.server.pid, 'SIGCONT');

    await sees(old, `myself,slave`);
    expect(await nodesOf(old)).toContain(`myself,slave ${successor.id}`);
    await expect.poll(() => infoField(old.client, 'master_link_status')).toBe('up');
    expect(await old.client.send('KEYS', '*')).toEqual(['{06S}stays']);
  },
);
