/** The shard that receives a slot keeps its keys through disk faults, full syncs and changes of role. */
import { afterEach, expect, test } from 'vitest';
import {
  type Member,
  meet,
  memberOptions,
  nodesOf,
  startCluster,
  startMember,
  up,
  waitUntilAllKnown,
} from '../../support/cluster.js';
import { DiskServer } from '../../support/disk-servers.js';
import { freePort } from '../../support/kvasir.js';
import { infoField, linked, same, until } from '../../support/replication.js';
import { jobReaches, SLOT, startMigration } from '../../support/slot-migration.js';

type Node = Pick<Member, 'client' | 'id'>;

const OPTIONS = ['--cluster-node-timeout', '60000', '--cluster-manual-failover-timeout', '20000'];

let members: Member[] = [];
afterEach(async () => {
  for (const { server } of members.splice(0)) await server.kill();
});

async function addMember(): Promise<Member> {
  const member = await startMember(...OPTIONS);
  members.push(member);
  if (members.length > 1) await meet(members[0]!, member);
  await waitUntilAllKnown(members);
  return member;
}

async function follow(replica: Member, primary: Member): Promise<void> {
  expect(await replica.client.send('CLUSTER', 'REPLICATE', primary.id)).toBe('OK');
  await linked(replica.client);
}

/** The source has the key `b`, and the target has a replica. */
async function startShards(): Promise<[source: Member, target: Member, replica: Member]> {
  members = await startCluster(2, 0, OPTIONS);
  const [source, target] = members as [Member, Member];
  const replica = await addMember();
  await follow(replica, target);
  await up(members);
  await source.client.send('SET', 'b', 'value');
  return [source, target, replica];
}

/** The source has the key `b`, and the target is on a faulty disk. */
async function startWithDisk(...options: string[]): Promise<[Member, Node, DiskServer]> {
  const source = await addMember();
  const server = await DiskServer.start(...memberOptions(await freePort()), ...OPTIONS, ...options);
  const target = { client: server.client, id: String(await server.client.send('CLUSTER', 'MYID')) } as Member;
  await source.client.send('CLUSTER', 'SET-CONFIG-EPOCH', 1);
  await target.client.send('CLUSTER', 'SET-CONFIG-EPOCH', 2);
  await source.client.send('CLUSTER', 'ADDSLOTSRANGE', 0, 8191);
  await target.client.send('CLUSTER', 'ADDSLOTSRANGE', 8192, 16383);
  await meet(target, source);
  await waitUntilAllKnown([source, target]);
  await up([source, target]);
  await source.client.send('SET', 'b', 'value');
  return [source, target, server];
}

const setSlot = ({ client }: Node, slot: number, ...words: (string | number)[]) =>
  client.send('CLUSTER', 'SETSLOT', slot, ...words);
const migrateKey = ({ client }: Node, port: number) =>
  client.send('MIGRATE', '127.0.0.1', port, 'b', 0, 30_000);
const keysInSlot = ({ client }: Node) => client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT);
const reaches = ({ client }: Node, name: string, value: string) =>
  until(
    name,
    () => infoField(client, name),
    (now) => now === value,
  );

test('the source keeps its slots if the first AOF rewrite of the target has failed', async () => {
  const [source, target, { disk }] = await startWithDisk();
  disk.fail('write', { path: '*temp-rewriteaof*' });
  await target.client.send('CONFIG', 'SET', 'appendonly', 'yes');
  await reaches(target, 'aof_last_bgrewrite_status', 'err');
  await startMigration(source, target);
  await jobReaches(source, /^(failed|success)/);
  expect(await source.client.send('GET', 'b')).toBe('value');
  await jobReaches(target, /Failed to write the imported keys/);
});

test('the source keeps its slots if the target cannot append the last write with appendfsync no', async () => {
  const [source, target, { disk }] = await startWithDisk('--appendonly', 'yes', '--appendfsync', 'no');
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await startMigration(source, target);
  await jobReaches(source, /^waiting-to-pause/);
  disk.fill(0, { path: '*.incr.aof' });
  await source.client.send('SET', 'b', 'last');
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 0);
  await jobReaches(source, /^(failed|success)/);
  expect(await source.client.send('GET', 'b')).toBe('last');
  await jobReaches(target, /Failed to write the imported keys/);
});

test('keys that arrived one by one survive a power loss with appendfsync always', async () => {
  const [source, target, server] = await startWithDisk('--appendonly', 'yes', '--appendfsync', 'always');
  await target.client.send('CLUSTER', 'SAVECONFIG');
  await setSlot(target, SLOT, 'IMPORTING', source.id);
  await setSlot(source, SLOT, 'MIGRATING', target.id);
  expect(await migrateKey(source, server.process.port)).toBe('OK');
  await server.losePower();
  const restarted = { ...target, client: server.client } as Member;
  expect(await keysInSlot(restarted)).toBe(1);
  expect(await nodesOf(restarted)).toContain(`[${SLOT}-<-${source.id}]`);
});

test('a full sync closes the slots that the primary has closed', async () => {
  const [source, target, replica] = await startShards();
  const slot = Number(await target.client.send('CLUSTER', 'KEYSLOT', 'a'));
  await setSlot(target, slot, 'MIGRATING', source.id);
  process.kill(replica.server.pid, 'SIGSTOP');
  await target.client.send('CLIENT', 'KILL', 'TYPE', 'replica');
  expect(await setSlot(target, slot, 'STABLE')).toBe('OK');
  await target.client.send('DEBUG', 'CHANGE-REPL-ID');
  process.kill(replica.server.pid, 'SIGCONT');
  await reaches(target, 'sync_full', '2');
  await linked(replica.client);
  await replica.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
  expect(await replica.client.send('GET', 'a')).toBeNull();
});

test('a replica whose full sync began while SETSLOT waited keeps the imported keys', async () => {
  const [source, target, slow] = await startShards();
  const replica = await addMember();
  // A node can know another before it knows that node's slots.
  await up(members);
  process.kill(slow.server.pid, 'SIGSTOP');
  const client = await target.server.connect();
  const opened = setSlot({ ...target, client }, SLOT, 'IMPORTING', source.id, 'TIMEOUT', 60_000);
  await reaches(target, 'blocked_clients', '1');
  await follow(replica, target);
  process.kill(slow.server.pid, 'SIGCONT');
  expect(await opened).toBe('OK');
  expect(await migrateKey(source, target.server.port)).toBe('OK');
  await same(target.client, replica.client);
  await replica.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
  expect(await replica.client.pipeline([['ASKING'], ['GET', 'b']])).toEqual(['OK', 'value']);
});

test.each(['itself', 'the new owner'])(
  'a primary that loses its last slot, as told by %s, keeps the keys of a slot that it imports',
  async (told) => {
    const [source, target] = [await addMember(), await addMember()];
    await source.client.send('CLUSTER', 'ADDSLOTSRANGE', 1, 16383);
    await target.client.send('CLUSTER', 'ADDSLOTS', 0);
    await up(members);
    await source.client.send('SET', 'b', 'value');
    await setSlot(target, SLOT, 'IMPORTING', source.id);
    await setSlot(source, SLOT, 'MIGRATING', target.id);
    expect(await migrateKey(source, target.server.port)).toBe('OK');
    await setSlot(source, 0, 'IMPORTING', target.id);
    await setSlot(target, 0, 'MIGRATING', source.id);
    await setSlot(told === 'itself' ? target : source, 0, 'NODE', source.id);
    await until(
      'the loss of the slot',
      () => nodesOf(target),
      (nodes) => nodes.includes(' 0-16383'),
    );
    expect(await target.client.pipeline([['ASKING'], ['GET', 'b']])).toEqual(['OK', 'value']);
  },
);

async function unsentBusBytes({ client }: Member): Promise<number> {
  const links = (await client.send('CLUSTER', 'LINKS')) as unknown[][];
  return links.reduce((sum, link) => sum + Number(link[link.indexOf('send-buffer-used') + 1]), 0);
}

test('a manual failover of the target succeeds while an import receives writes', async () => {
  const [source, target, replica] = await startShards();
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await startMigration(source, target);
  await jobReaches(source, /^waiting-to-pause/);
  await expect.poll(() => target.client.send('CLUSTER', 'REPLICAS', target.id)).toHaveLength(1);
  // Holds the failover between the pause and the election.
  process.kill(target.server.pid, 'SIGSTOP');
  expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
  await expect.poll(() => replica.client.send('CLUSTER', 'INFO')).toContain('mfstart_sent:1');
  // Wait until the failover request has been sent, which happens only at the end of an event loop iteration.
  await expect.poll(() => unsentBusBytes(replica)).toBe(0);
  process.kill(replica.server.pid, 'SIGSTOP');
  process.kill(target.server.pid, 'SIGCONT');
  await reaches(target, 'paused_actions', 'write');
  const offset = await infoField(target.client, 'master_repl_offset');
  await source.client.send('SET', 'b', 'later');
  await jobReaches(source, /^failed .*failover occurred/);
  expect(await infoField(target.client, 'master_repl_offset')).toBe(offset);
  process.kill(replica.server.pid, 'SIGCONT');
  await reaches(replica, 'role', 'master');
  for (const node of [replica, target]) {
    await jobReaches(node, /^failed A failover occurred/);
    await expect.poll(() => keysInSlot(node)).toBe(0);
  }
  expect(await source.client.send('GET', 'b')).toBe('later');
});

test('a promoted replica does not claim a half-imported slot whose owner it does not know', async () => {
  const [source, target, replica] = await startShards();
  await source.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await startMigration(source, target);
  await jobReaches(source, /^waiting-to-pause/);
  const replies = await replica.client.pipeline([
    ['MULTI'],
    ['CLUSTER', 'FORGET', source.id],
    ['CLUSTER', 'FAILOVER', 'TAKEOVER'],
    ['EXEC'],
  ]);
  expect(replies.at(-1)).toEqual(['OK', 'OK']);
  await jobReaches(replica, /^failed A failover occurred/);
  expect(await keysInSlot(replica)).toBe(0);
  await jobReaches(source, /^failed/);
  expect(await source.client.send('GET', 'b')).toBe('value');
});

test('a replica keeps the imported keys if its primary has not taken the slot after all', async () => {
  const [source, target, replica] = await startShards();
  await setSlot(target, SLOT, 'IMPORTING', source.id, 'TIMEOUT', 60_000);
  await setSlot(source, SLOT, 'MIGRATING', target.id);
  expect(await migrateKey(source, target.server.port)).toBe('OK');
  process.kill(replica.server.pid, 'SIGSTOP');
  const refusal = await setSlot(target, SLOT, 'NODE', target.id, 'TIMEOUT', 50);
  process.kill(replica.server.pid, 'SIGCONT');
  expect(JSON.stringify(refusal)).toContain('NOREPLICAS');
  await same(target.client, replica.client);
  expect(await nodesOf(replica)).toContain(`[${SLOT}-<-${source.id}]`);
  await replica.client.send('CLUSTER', 'FAILOVER', 'TAKEOVER');
  expect(await replica.client.pipeline([['ASKING'], ['GET', 'b']])).toEqual(['OK', 'value']);
});

test('a replica closes an imported slot when its primary has taken it', async () => {
  const [source, target, replica] = await startShards();
  await setSlot(target, SLOT, 'IMPORTING', source.id, 'TIMEOUT', 60_000);
  expect(await setSlot(target, SLOT, 'NODE', target.id, 'TIMEOUT', 60_000)).toBe('OK');
  await until(
    'the closed slot',
    () => nodesOf(replica),
    (nodes) => !nodes.includes('-<-') && nodes.includes(` ${SLOT} 8192-16383`),
  );
});
