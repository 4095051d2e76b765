import { expect, onTestFinished, test } from 'vitest';
import { codeBlocks, readPage } from '../../docs/pages.js';
import { backedUp, backupInfo, TestStore, undoRestore } from '../../support/backup.js';
import { type Member, meet, startCluster, startMember } from '../../support/cluster.js';
import { GroupNode, groupOptions, primaryAmong, settled, startGroup } from '../../support/group.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const LIBRARY = "#!lua name=lib\nserver.register_function('answer', function() return 42 end)";

async function cluster(primaries: number, options: string[] = []): Promise<Member[]> {
  const members = await startCluster(primaries, 0, [...options, '--cluster-node-timeout', '15000']);
  onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
  return members;
}

test('the manual leads from a FLUSHALL on a group to its data', async () => {
  const store = new TestStore();
  const nodes = await startGroup(3, ...store.options);
  const [primary, replica] = nodes;
  await backedUp(primary!);
  await primary!.send('FT.CREATE', 'books', 'SCHEMA', 'title', 'TEXT');
  await primary!.send('HSET', 'book', 'title', 'running');
  await primary!.send('FLUSHALL');
  await primary!.send('SET', 'since', 'kept');
  await backedUp(primary!);
  expect(await backupInfo(replica!)).toMatchObject({ backup_state: 'standby' });
  const section = readPage('docs/guides/backup.md')
    .split(/^## /m)
    .find((text) => text.startsWith('Undo a FLUSHALL'))!;
  const script = codeBlocks(section, 'sh')
    .join('')
    .replaceAll('/mnt/backups', store.path)
    .replaceAll('2026-03-07T14:05:31Z', (await store.list())[0]!.flushes[0]!.time)
    .replaceAll('a.internal:6379', replica!.address);
  const result = await new ToolProcess(['sh', '-ec', `kvasir() { ${KVASIR.join(' ')} "$@"; }\n${script}`], {
    TMPDIR: temporaryDirectory(),
  }).finish();
  expect(result).toMatchObject({ code: 0, stdout: expect.stringMatching(/^ {2}FLUSHALL .*Copied 1 keys/ms) });
  expect(await replica!.send('FT.SEARCH', 'books', 'run', 'NOCONTENT')).toEqual([1, 'book']);
  expect(await replica!.send('GET', 'since')).toBe('kept');

  for (const node of nodes) await node.kill();
  for (const node of nodes) node.wipe();
  await store.restore(undefined, { dir: replica!.directory, beforeFlush: true });
  await Promise.all(nodes.map((node) => node.start()));
  await backedUp((await settled(nodes))[0]!);
  expect(await primary!.send('KEYS', '*')).toEqual(['book']);
  expect((await store.list()).map(({ kind }) => kind)).toEqual(['group', 'group']);
});

test('a write is not published before it is committed, and the next primary continues the backup', async () => {
  const store = new TestStore();
  const [primary, ...replicas] = await startGroup(3, ...store.options, '--cluster-node-timeout', '60000');
  await primary!.send('SET', 'k', 'committed');
  const at = await backedUp(primary!);
  for (const replica of replicas) replica.signal('SIGSTOP');
  primary!.send('SET', 'k', 'held').catch(() => {});
  await expect.poll(async () => Number((await backupInfo(primary!)).backup_age_seconds)).toBeGreaterThan(0);
  await primary!.kill();
  for (const replica of replicas) replica.signal('SIGCONT');
  expect(await store.query({ chain: store.chains[0]! }, 'GET k')).toEqual(['committed']);
  const next = await primaryAmong(replicas);
  await expect.poll(() => next.send('SET', 'k', 'later')).toBe('OK');
  await backedUp(next);
  expect(await store.query({}, 'GET k')).toEqual(['later']);
  expect(await store.query({ at }, 'GET k')).toEqual(['committed']);
});

test('a cluster comes back in any shape, with each slot from its owner at the time', async () => {
  const store = new TestStore();
  const [low, high] = (await cluster(2, store.options)) as [Member, Member];
  const both = () => backedUp(low.client, high.client);
  for (const { client } of [low, high]) await client.send('FUNCTION', 'LOAD', LIBRARY);
  await low.client.send('FT.CREATE', 'books', 'SCHEMA', 'title', 'TEXT');
  // The slots of b, c and a are 3300, 7365 and 15495.
  await low.client.pipeline([
    ['SET', 'b', 1],
    ['SET', 'c', 1],
    ['SET', '{b}gone', 1],
  ]);
  await high.client.send('HSET', 'a', 'title', 'running');
  const before = await both();
  await low.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 0, 4000, 'NODE', high.id);
  await expect.poll(() => high.client.send('INCR', 'b')).toBe(2);
  await high.client.send('DEL', '{b}gone');
  await low.client.send('FLUSHALL');
  await both();
  const after = await both();
  await low.client.send('CLUSTER', 'SETSLOT', 7365, 'MIGRATING', high.id);
  await both();
  await expect(store.query({ at: await both() })).rejects.toThrow('does not cover slots 7365 at');
  await expect.poll(async () => Number((await backupInfo(low.client)).backup_age_seconds)).toBeGreaterThan(1);

  const reads = ['GET b', 'GET c', 'GET {b}gone', 'FCALL answer 0'];
  expect(await store.query({ at: before }, ...reads, 'FT.SEARCH books run NOCONTENT')).toEqual([
    '1',
    '1',
    '1',
    42,
    [1, 'a'],
  ]);
  expect(await store.query({ at: after }, ...reads)).toEqual(['2', null, null, 42]);
  expect(await store.query({}, ...reads)).toEqual(['2', null, null, 42]);
  const targets = await cluster(3, store.options);
  const deployment = low.id;
  await store.restore(`127.0.0.1:${targets[0]!.server.port}`, { at: before, deployment });
  expect(await Promise.all(targets.map(({ client }) => client.send('DBSIZE')))).toEqual([2, 1, 1]);
  await backedUp(...targets.map(({ client }) => client));
  expect(await store.list()).toHaveLength(2);
});

test('nodes without an AOF take new snapshots when they become one cluster', async () => {
  const store = new TestStore();
  const start = async (epoch: number, first: number, key: string): Promise<Member> => {
    const member = await startMember(
      ...store.options,
      '--appendonly',
      'no',
      '--cluster-require-full-coverage',
      'no',
    );
    onTestFinished(() => member.server.kill());
    await member.client.send('CLUSTER', 'SET-CONFIG-EPOCH', epoch);
    await member.client.send('CLUSTER', 'ADDSLOTSRANGE', first, first + 8191);
    await expect.poll(() => backupInfo(member.client)).toMatchObject({ backup_state: 'ok' });
    await expect.poll(() => member.client.send('SET', key, key)).toBe('OK');
    return member;
  };
  await meet(...(await Promise.all([start(1, 0, 'b'), start(2, 8192, 'a')])));
  await expect.poll(() => store.query({}, 'MGET a b'), { interval: 500 }).toEqual([['a', 'b']]);
});

test('a restore finds the primary through a witness', async () => {
  const store = new TestStore();
  const [primary, witness] = [await GroupNode.create(), await GroupNode.create()];
  const options = groupOptions([primary, witness]);
  await Promise.all([
    primary.start([...options, ...store.options]),
    witness.start([...options, '--failover-witness', 'yes']),
  ]);
  await expect.poll(() => primary.send('SET', 'k', 'kept')).toBe('OK');
  await expect.poll(() => witness.send('INFO', 'group')).toContain('group_state:ok');
  const at = await backedUp(primary);
  await primary.send('DEL', 'k');
  await store.restore(witness.address, { at });
  expect(await primary.send('GET', 'k')).toBe('kept');
});

test("one shard's chain does not flush the other shards", async () => {
  const store = new TestStore();
  const [low, high] = (await cluster(2, store.options)) as [Member, Member];
  await low.client.send('SET', 'b', 1);
  await high.client.send('SET', 'a', 1);
  await backedUp(low.client, high.client);
  const options = { chain: store.chains[0]!, flush: true };
  await expect(store.restore(`127.0.0.1:${low.server.port}`, options)).rejects.toThrow('other shards');
  expect([await low.client.send('GET', 'b'), await high.client.send('GET', 'a')]).toEqual(['1', '1']);
});

test("undoing a cluster's FLUSHDB leaves the other databases and shards, and can be undone", async () => {
  const store = new TestStore();
  const [low, high] = (await cluster(2, [...store.options, '--cluster-databases', '2'])) as [Member, Member];
  const address = `127.0.0.1:${low.server.port}`;
  const everywhere = async (command: string, ...args: string[]): Promise<unknown[]> => {
    const replies = [];
    for (const db of [0, 1])
      for (const [{ client }, key] of [
        [low, 'b'],
        [high, 'a'],
      ] as const)
        replies.push(
          (
            await client.pipeline([
              ['SELECT', db],
              [command, key, ...args],
            ])
          )[1],
        );
    return replies;
  };
  const flush = async (...members: Member[]): Promise<string[]> => {
    await everywhere('SET', 'old');
    await Promise.all(members.map(({ client }) => client.send('FLUSHDB')));
    await everywhere('SET', 'new');
    await backedUp(low.client, high.client);
    return [...new Set((await store.list())[0]!.flushes.slice(-members.length).map(({ time }) => time))];
  };
  await backedUp(low.client, high.client);
  const options = { beforeFlush: true, replace: true, at: (await flush(low))[0]! };
  await expect(store.restore(address, { ...options, flush: true })).rejects.toThrow('need all shards');
  expect(await store.restore(address, options)).toContain('Leaving out slots 8192-16383');
  expect(await everywhere('GET')).toEqual(['new', 'new', 'old', 'new']);
  const outputs = [];
  for (const at of await flush(low, high)) outputs.push(await store.restore(address, { ...options, at }));
  expect(await everywhere('GET')).toEqual(['new', 'new', 'old', 'old']);
  await undoRestore(outputs[0]!);
  expect(await everywhere('GET')).toEqual(['new', 'new', 'new', 'new']);
});
