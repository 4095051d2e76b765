/** `kvasir cluster fix` does not pass over a node that it cannot reach, and that may have the newest keys. */
import { expect, onTestFinished, test } from 'vitest';
import { type Member, memberOptions, nodesOf } from '../../support/cluster.js';
import { runHere } from '../../support/cluster-cli.js';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { addressOf, createCluster, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const FORCE = ['--with-unreachable-primaries', '--yes'];
/** The slot of the tag {b}, which the first of two shards has. */
const SLOT = 3300;

async function addNode(seed: Member, primary: Member | null, ...options: string[]): Promise<Member> {
  const node = await startNode('--cluster-replica-no-failover', 'yes', ...options);
  await tool(
    0,
    'add-node',
    addressOf(node),
    addressOf(seed),
    ...(primary ? ['--replica-of', primary.id] : []),
  );
  if (primary) await expect.poll(() => infoField(node.client, 'master_link_status')).toBe('up');
  return node;
}

async function startAgain(node: Member, options: readonly string[]): Promise<Member> {
  const server = await startKvasir([...memberOptions(node.bus), ...options], { port: node.server.port });
  onTestFinished(() => server.kill());
  return { ...node, server, client: await server.connect() };
}

const withAof = () => ['--dir', temporaryDirectory(), '--appendonly', 'yes', '--appendfsync', 'always'];
const hasKeys = ({ client }: Member, count: number) => expect.poll(() => client.send('DBSIZE')).toBe(count);

test('a replica that only the tool cannot reach keeps its shard', async () => {
  const [lost, other] = (await createCluster(2)) as [Member, Member];
  const replica = await addNode(other, lost);
  await replica.client.send('CONFIG', 'SET', 'requirepass', 'rotated');
  await lost.server.kill();
  expect(await tool(1, 'fix', addressOf(other), ...FORCE, '--wait', 1)).toMatch(
    new RegExp(`${addressOf(replica)} does not answer \\(NOAUTH.* has not found it to be down`),
  );
  expect(await slotCount(other)).toBe(8192);
});

test('a stopped replica of a forgotten primary is passed over only on request', async () => {
  const [lost, other] = (await createCluster(2)) as [Member, Member];
  const replica = await addNode(other, lost);
  await Promise.all([lost.server.kill(), replica.server.kill()]);
  await other.client.send('CLUSTER', 'FORGET', lost.id);
  expect(await tool(1, 'fix', addressOf(other), '--yes')).toContain(`these slots: ${addressOf(replica)}`);
  expect(await slotCount(other)).toBe(8192);
  await tool(0, 'fix', addressOf(other), ...FORCE);
  expect(await slotCount(other)).toBe(16_384);
});

test('the keys that have moved to a lost primary without slots are kept from its replica', async () => {
  const [source] = (await createCluster(2)) as [Member];
  const target = await addNode(source, null);
  const replica = await addNode(source, target);
  await source.client.send('MSET', '{b}moved', 1, '{b}left', 2);
  await target.client.send('CLUSTER', 'SETSLOT', SLOT, 'IMPORTING', source.id);
  await source.client.send('CLUSTER', 'SETSLOT', SLOT, 'MIGRATING', target.id);
  await source.client.send('MIGRATE', '127.0.0.1', target.server.port, '{b}moved', 0, 60_000);
  await hasKeys(replica, 1);
  await target.server.kill();
  const seed = addressOf(source);
  for (const command of [
    ['fix', seed, '--yes'],
    ['del-node', seed, target.id],
    ['del-node', seed, replica.id],
  ])
    expect(await tool(1, ...command)).toContain(`${addressOf(replica)} has 1 key`);
  await tool(0, 'fix', seed, ...FORCE);
  const owner = (await slotCount(replica)) === 1 ? replica : source;
  await expect.poll(() => owner.client.send('MGET', '{b}moved', '{b}left')).toEqual(['1', '2']);
});

test('a slot stays open while the target of its move is down', async () => {
  const [source] = (await createCluster(1)) as [Member];
  const target = await addNode(source, null);
  await source.client.send('CLUSTER', 'SETSLOT', SLOT, 'MIGRATING', target.id);
  await target.server.kill();
  expect(await tool(1, 'fix', addressOf(source), '--yes')).toContain(`these slots: ${addressOf(target)}`);
  expect(await tool(1, 'del-node', addressOf(source), target.id)).toContain('is importing slots');
  expect(await nodesOf(source)).toContain(`[${SLOT}->-`);
});

test('replicas that do not know their offsets are not ranked by their number of keys', async () => {
  const [lost, other] = (await createCluster(2)) as [Member, Member];
  const files = [withAof(), withAof()] as const;
  const older = await addNode(other, lost, ...files[0]);
  const newer = await addNode(other, lost, ...files[1]);
  await lost.client.send('MSET', '{b}1', 1, '{b}2', 2);
  await lost.client.send('WAITAOF', 0, 2, 0);
  await older.server.kill();
  await lost.client.send('DEL', '{b}2');
  await lost.client.send('WAITAOF', 0, 1, 0);
  await Promise.all([lost.server.kill(), newer.server.kill()]);
  const replicas = await Promise.all([startAgain(older, files[0]), startAgain(newer, files[1])]);
  await Promise.all(replicas.map((replica, i) => hasKeys(replica, 2 - i)));
  const seed = addressOf(other);
  for (const command of [
    ['fix', seed, ...FORCE],
    ['del-node', seed, newer.id],
  ])
    expect(await tool(1, ...command)).toMatch(/has 2 keys.* has 1 key.* CLUSTER FAILOVER TAKEOVER/);
  for (const replica of replicas) expect(await nodesOf(replica)).toContain('myself,slave');
});

test.each([0, 1])(
  'a primary with %i replicas that returns during the question keeps its slots',
  async (replicas) => {
    const files = withAof();
    const [primary, other] = [await startNode(...files), await startNode()];
    await tool(0, 'create', addressOf(primary), addressOf(other), '--yes');
    await primary.client.send('SET', 'b', 1);
    if (replicas > 0) await hasKeys(await addNode(other, primary), 1);
    await primary.server.kill();
    let returned = primary;
    const finished = await runHere(['fix', addressOf(other), '--with-unreachable-primaries'], async () => {
      returned = await startAgain(primary, files);
      return 'yes';
    });
    expect(finished).toMatchObject({ code: 1, stderr: expect.stringContaining('has changed meanwhile') });
    expect(await slotCount(returned)).toBe(8192);
  },
);

test('a replica that restarts without its keys during the question is not promoted', async () => {
  const [lost, other] = (await createCluster(2)) as [Member, Member];
  const replica = await addNode(other, lost);
  await lost.client.send('SET', 'b', 1);
  await hasKeys(replica, 1);
  await lost.server.kill();
  const finished = await runHere(['fix', addressOf(other), '--with-unreachable-primaries'], async () => {
    await replica.server.restart({ crash: true });
    return 'yes';
  });
  expect(finished).toMatchObject({ code: 1, stderr: expect.stringContaining('has restarted meanwhile') });
  expect(await (await replica.server.connect()).send('CLUSTER', 'NODES')).toContain('myself,slave');
});

test.each(['no', 'yes'])(
  '--yes does not pass over a stalled replica (durable-replication %s)',
  async (mode) => {
    const options = ['--durable-replication', mode, '--cluster-node-timeout', '1000'];
    const [lost, other] = (await createCluster(2, 0, ...options)) as [Member, Member];
    const older = await addNode(other, lost, ...options);
    const stalled = await addNode(other, lost, ...options);
    await lost.client.send('SET', 'b', 1);
    await hasKeys(older, 1);
    process.kill(stalled.server.pid, 'SIGSTOP');
    await lost.server.kill();
    await expect
      .poll(async () => (await runHere(['fix', addressOf(other), ...FORCE, '--timeout', '2000'])).stderr)
      .toContain(`${addressOf(stalled)} may have the newest keys, and still accepts connections`);
    expect(await nodesOf(older)).toContain('myself,slave');
  },
);
