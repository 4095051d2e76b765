/** Search while a cluster's definitions, slots and nodes change. */
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { crash, type Member, replicate, up } from '../../support/cluster.js';
import { infoField, linked } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';
import { failsWith, floats, found, indexInfo, must, words } from '../../support/search.js';
import {
  join,
  poll,
  startMove,
  startShards,
  untilOwner,
  writeEverywhere,
} from '../../support/search-cluster.js';
import { jobReaches, SLOT } from '../../support/slot-migration.js';

const CREATE =
  'FT.CREATE i PREFIX 1 k SCHEMA g TAG n NUMERIC v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2';
/** The first 20 are in SLOT, of the first shard. */
const KEYS = Array.from({ length: 200 }, (_, i) => (i < 20 ? `k{b}${i}` : `k${i}`));
const WRITES = KEYS.map((key, i) => ['HSET', key, 'g', key, 'n', i, 'v', floats(i)]);

let members: Member[] = [];
afterEach(async () => {
  for (const { server } of members.splice(0)) await server.kill();
});

const clients = () => members.map(({ client }) => client);
const localDocuments = async ({ client }: Member) =>
  Number(await infoField(client, 'search_total_indexed_documents', 'search'));
const localIndexes = async ({ client }: Member) =>
  Number(await infoField(client, 'search_number_of_indexes', 'search'));

async function start(shards: number, ...options: string[]): Promise<[Member, Member, Member]> {
  members = await startShards(shards, ...options);
  await must(members[0]!.client, CREATE);
  await writeEverywhere(clients(), WRITES);
  return members as [Member, Member, Member];
}

async function seesAllOnce(client: RespClient): Promise<void> {
  const all = KEYS.toSorted();
  expect(await found(client, '*')).toEqual(all);
  expect(await found(client, '*=>[KNN 20 @v $q]', 'PARAMS', 2, 'q', floats(0))).toEqual(
    KEYS.slice(0, 20).sort(),
  );
  expect(await must(client, 'FT.TAGVALS i g', 'FT.AGGREGATE i * GROUPBY 0 REDUCE SUM 1 @n AS sum')).toEqual([
    all,
    [1, ['sum', '19900']],
  ]);
}

async function allSeeAllOnce(): Promise<void> {
  for (const client of clients()) {
    await seesAllOnce(client);
    expect(await indexInfo(client)).toMatchObject({ num_docs: KEYS.length });
  }
}

/** Queries the nodes until `change` is done. */
async function whileQuerying(change: () => Promise<void>, nodes = members): Promise<void> {
  let isDone = false;
  const watchers = nodes.map(async ({ server }) => {
    const client = await server.connect();
    while (!isDone) await seesAllOnce(client);
  });
  const changed = change().finally(() => {
    isDone = true;
  });
  await Promise.all([changed, ...watchers]);
}

async function follow(replica: Member, primary: Member): Promise<void> {
  await replicate(replica, primary);
  await linked(replica.client);
}

describe.each([
  ['gossip', []],
  ['the controller', ['--durable-replication', 'yes']],
])('with %s', (_mode, options: string[]) => {
  test('each key counts once while slots move, also to a node that joined later', async () => {
    const [first, second, third] = await start(3, ...options);
    await must(first.client, 'DEBUG SLOTMIGRATION PREVENT-PAUSE 1');
    const before = await localDocuments(second);
    await startMove(first, second, 0, 3999);
    await poll(() => localDocuments(second)).toBeGreaterThan(before + 20);
    // A new index reads the keys that are being imported, too.
    await must(third.client, 'FT.DROPINDEX i', CREATE);
    await allSeeAllOnce();
    await whileQuerying(async () => {
      await must(first.client, 'DEBUG SLOTMIGRATION PREVENT-PAUSE 0');
      await untilOwner(members, 0, second);
    });
    const joined = await join(members, ...options);
    await whileQuerying(async () => {
      await startMove(second, joined, 3000, 3999);
      await untilOwner(members, SLOT, joined);
    });
    await allSeeAllOnce();
    const stored = async () => (await Promise.all(members.map(localDocuments))).reduce((a, b) => a + b);
    await poll(stored).toBe(KEYS.length);
  });

  test('a replica answers for all keys, before and after it takes over', async () => {
    const [primary] = await start(3, ...options);
    const replica = await join(members, ...options);
    await follow(replica, primary);
    await must(members[1]!.client, 'FT.ALIASADD a i');
    expect(await indexInfo(replica.client, 'a')).toMatchObject({ num_docs: KEYS.length });
    expect(await replica.client.send('FT.DROPINDEX', 'i')).toMatchObject(failsWith('READONLY'));
    await whileQuerying(
      async () => {
        await poll(() => replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
        await untilOwner(members, 0, replica);
      },
      members.slice(1, 3),
    );
    await linked(primary.client);
    await allSeeAllOnce();
  });
});

test('a slot that moves key by key, and a failed import', async () => {
  const [source, target] = await start(2);
  await must(source.client, 'DEBUG SLOTMIGRATION PREVENT-PAUSE 1');
  await startMove(source, target, SLOT, SLOT);
  await jobReaches(source, /waiting-to-pause/);
  await must(source.client, 'CLUSTER CANCELSLOTMIGRATIONS');
  await jobReaches(target, /^failed/);
  await allSeeAllOnce();

  const joined = await join(members);
  await must(joined.client, `CLUSTER SETSLOT ${SLOT} IMPORTING ${source.id}`);
  await must(source.client, `CLUSTER SETSLOT ${SLOT} MIGRATING ${joined.id}`);
  const migrate = (key: string, ...options: string[]) =>
    must(source.client, ['MIGRATE', '127.0.0.1', joined.server.port, key, 0, 60_000, ...options]);
  await migrate(KEYS[0]!);
  await migrate(KEYS[1]!, 'COPY');
  await allSeeAllOnce();
  await whileQuerying(async () => {
    for (const key of KEYS.slice(1, 20)) await migrate(key, 'REPLACE');
    for (const { client } of [joined, source])
      await must(client, `CLUSTER SETSLOT ${SLOT} NODE ${joined.id}`);
    await untilOwner(members, SLOT, joined);
  });
  await allSeeAllOnce();
});

test('definitions move with the last slots of a cluster', async () => {
  const [old] = await start(1);
  const joined = await join(members);
  await startMove(old, joined, 0, 16383);
  await untilOwner(members, 0, joined);
  await poll(() => localIndexes(joined)).toBe(1);
  await allSeeAllOnce();
});

test('concurrent changes on all nodes are all kept, and one of equal names wins', async () => {
  await start(3);
  const create = (name: string) => words(`FT.CREATE ${name} PREFIX 1 x SCHEMA f TAG`);
  const replies = await Promise.all(
    clients().map((client, i) => client.pipeline([create('same'), create(`a${i}`), create(`b${i}`)])),
  );
  expect(replies.flat().filter((reply) => reply instanceof RespError)).toMatchObject([
    failsWith('Index already exists'),
    failsWith('Index already exists'),
  ]);
  for (const client of clients())
    expect(await client.send('FT._LIST')).toEqual(words('a0 a1 a2 b0 b1 b2 i same'));
});

test.each([
  ['an RDB file', ['--appendonly', 'no']],
  ['an AOF', ['--appendonly', 'yes', '--aof-use-rdb-preamble', 'no']],
])('a node that restarts from %s with old definitions gets the newest', async (_files, options) => {
  const [first, second] = await start(2, ...options);
  await must(first.client, 'FT.CREATE old SCHEMA f TAG', 'FT.ALIASADD a old');
  const isAof = options[1] === 'yes';
  await must(second.client, isAof ? 'BGREWRITEAOF' : 'SAVE');
  await poll(() => infoField(second.client, 'aof_rewrite_in_progress', 'persistence')).toBe('0');
  await must(second.client, 'CONFIG SET appendonly no');
  await must(first.client, 'FT.DROPINDEX old', 'FT.ALTER i SCHEMA ADD n AS m TAG', 'FT.ALIASADD a i');
  process.kill(second.server.pid, 'SIGKILL');
  // No part of an answer, and no change that a shard would miss.
  for (const command of ['FT.SEARCH i *', 'FT.DROPINDEX i'])
    await poll(() => first.client.send(...words(command))).toMatchObject(failsWith('CLUSTERDOWN'));
  await crash(second);
  await up(members);
  expect(await localIndexes(second)).toBe(2);
  expect(await must(second.client, 'FT.SEARCH a @m:{7} NOCONTENT DIALECT 2', 'FT._LIST')).toEqual([
    [1, KEYS[7]],
    ['i'],
  ]);
  await allSeeAllOnce();
});

test('each database has its indexes, which go when all shards are flushed', async () => {
  const [first, second] = await start(2, '--cluster-databases', '2');
  for (const client of clients()) await must(client, 'SELECT 1');
  expect(await must(second.client, 'FT._LIST', CREATE)).toEqual([[], 'OK']);
  await writeEverywhere(clients(), WRITES.slice(0, 50));
  await must(first.client, 'FLUSHDB');
  expect(await found(first.client, '*')).toHaveLength((await second.client.send('DBSIZE')) as number);
  for (const client of clients()) await must(client, 'FLUSHDB');
  for (const client of clients()) expect(await must(client, 'FT._LIST', 'SELECT 0')).toEqual([[], 'OK']);
  await allSeeAllOnce();
});

test.each(['no', 'yes'])('CLUSTER RESET drops the indexes, with durable-replication %s', async (durable) => {
  const options = ['--appendonly', 'yes', ...(durable === 'yes' ? ['--durable-replication', 'yes'] : [])];
  const [first] = await start(1, ...options);
  expect(await first.client.send('CLUSTER', 'RESET')).toMatchObject(failsWith('containing keys'));
  expect(await localIndexes(first)).toBe(1);
  await must(first.client, ...KEYS.map((key) => `DEL ${key}`), 'CLUSTER RESET HARD');
  expect(await must(first.client, 'FT._SHARDREAD DEFINITIONS')).toEqual([['0'.repeat(32), '']]);
  await first.server.restart({ crash: true });
  const client = await first.server.connect();
  onTestFinished(() => client.close());
  expect(await infoField(client, 'search_number_of_indexes', 'search')).toBe('0');
});

test('FT.DROPINDEX DD deletes the documents of all shards', async () => {
  const [first] = await start(2);
  const more = Array.from({ length: 2500 }, (_, i) => ['HSET', `kk${i}`, 'n', i]);
  await writeEverywhere(clients(), [...more, ['HSET', 'other', 'n', 1]]);
  await must(first.client, 'FT.DROPINDEX i DD');
  const left = await Promise.all(clients().map((client) => must(client, 'KEYS *', 'FT._LIST')));
  expect(left.flat(2)).toEqual(['other']);
});

test('FT.DROPINDEX DD does not follow its alias to another index', async () => {
  const [first, second] = await start(2);
  await must(first.client, 'FT.CREATE next PREFIX 1 next SCHEMA g TAG', 'FT.ALIASADD live i');
  await writeEverywhere(clients(), [['HSET', 'next', 'g', 'x']]);
  const [dropper, pauser] = [await first.server.connect(), await second.server.connect()];
  onTestFinished(() => {
    dropper.close();
    pauser.close();
  });
  // The deletions wait on the second shard, and the first one decides the change of the alias.
  await must(pauser, 'CLIENT PAUSE 60000 WRITE');
  const dropped = dropper.send(...words('FT.DROPINDEX live DD'));
  await poll(() => first.client.send('EXISTS', KEYS[0]!)).toBe(0);
  const version = async () => ((await pauser.send('FT._SHARDREAD', 'DEFINITIONS')) as string[])[0]!;
  await must(first.client, [
    'FT._SHARDWRITE',
    'DECIDE',
    await version(),
    2 ** 50,
    'ft.aliasupdate',
    'live',
    'next',
  ]);
  await must(pauser, 'CLIENT UNPAUSE');
  expect(await dropped).toMatchObject(failsWith('changed or replaced'));
  expect(await must(second.client, 'FT.SEARCH live * NOCONTENT')).toEqual([[1, 'next']]);
});

test('FT.DROPINDEX DD stops when its client is killed', async () => {
  const [first, second] = await start(2);
  await writeEverywhere(
    clients(),
    Array.from({ length: 2500 }, (_, i) => ['HSET', `kk${i}`, 'n', i]),
  );
  const sizes = async () => (await Promise.all(clients().map((client) => client.send('DBSIZE')))) as number[];
  const afterOneStep = (await sizes()).map((size) => size - 1000);
  const dropper = await first.server.connect();
  onTestFinished(() => dropper.close());
  const id = (await dropper.send('CLIENT', 'ID')) as number;
  await must(second.client, 'CLIENT PAUSE 60000 WRITE');
  const dropped = dropper.send(...words('FT.DROPINDEX i DD')).catch(() => 'closed');
  await poll(() => first.client.send('DBSIZE')).toBe(afterOneStep[0]);
  await must(first.client, `CLIENT KILL ID ${id}`);
  expect(await dropped).toBe('closed');
  await must(second.client, 'CLIENT UNPAUSE');
  await poll(() => second.client.send('DBSIZE')).toBeLessThanOrEqual(afterOneStep[1]!);
  // Each of these takes as many round trips as a step of the deletion.
  await must(first.client, ...Array<string>(10).fill('FT._LIST'));
  expect(await sizes()).toEqual(afterOneStep);
  expect(await first.client.send('FT._LIST')).toEqual(['i']);
});

test('TIMEOUT ends the wait for a shard', async () => {
  const [first, second] = await start(2);
  process.kill(second.server.pid, 'SIGSTOP');
  expect(await first.client.send(...words('FT.SEARCH i * TIMEOUT 20'))).toMatchObject(
    failsWith('Timeout limit'),
  );
  process.kill(second.server.pid, 'SIGCONT');
  await allSeeAllOnce();
});

test("the client's permissions decide, and nodes use primaryuser for each other", async () => {
  const [first, second] = await start(2);
  const joined = await join(members);
  await must(
    joined.client,
    'ACL SETUSER other on nopass +@all ~x*',
    'ACL SETUSER reader on nopass +@search %R~k*',
  );
  const as = async (user: string, ...commands: string[]) =>
    (await (await joined.server.connect()).pipeline([`AUTH ${user} any`, ...commands].map(words))).slice(1);
  const denied = [
    'FT.DROPINDEX i',
    'FT.SEARCH i *',
    'FT.INFO i',
    'FT.ALIASADD a i',
    'FT.CREATE j SCHEMA f TAG',
  ];
  const internal = ['FT._SHARDREAD DEFINITIONS', 'FT._SHARDWRITE COUNTER 1'];
  expect(await as('other', ...denied, ...internal)).toMatchObject(Array(7).fill(failsWith('NOPERM')));
  expect(await as('reader', 'FT.SEARCH i * LIMIT 0 0', 'FT.DROPINDEX i DD', ...internal)).toMatchObject([
    [KEYS.length],
    ...Array(3).fill(failsWith('NOPERM')),
  ]);

  const rules = '~* +ft._shardread +ft._shardwrite +select +asking +del +unlink';
  await must(
    second.client,
    `ACL SETUSER node on >secret ${rules}`,
    'CONFIG SET requirepass closed',
    'CLIENT KILL SKIPME yes',
  );
  expect(await first.client.send('FT.SEARCH', 'i', '*')).toMatchObject(
    failsWith('check primaryuser and primaryauth'),
  );
  await must(first.client, 'CONFIG SET primaryuser node primaryauth secret');
  await seesAllOnce(first.client);
  await must(joined.client, 'CONFIG SET requirepass closed');
  await seesAllOnce(joined.client);
  await must(first.client, 'FT.DROPINDEX i DD');
  expect(await second.client.send('DBSIZE')).toBe(0);
});
