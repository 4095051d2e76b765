/**
 * 100 databases of mixed types on a cluster, through saves, restarts, migrations and failovers. The odd databases write far
 * beyond their limits. KVASIR_TENANTS_SEED and KVASIR_TENANTS_ROUNDS vary the run.
 */
import { expect, onTestFinished, test } from 'vitest';
import { Random } from '../../interop/differential/random.js';
import { type Member, startCluster, up } from '../../support/cluster.js';
import { dbstats, expectRecountToAgree } from '../../support/dbstats.js';
import { infoField, linked, same, until } from '../../support/replication.js';
import { type RespArgument, RespError, type RespValue } from '../../support/resp-client.js';

const SEED = Number(process.env.KVASIR_TENANTS_SEED ?? 1);
const ROUNDS = Number(process.env.KVASIR_TENANTS_ROUNDS ?? 2);
const DATABASES = Array.from({ length: 100 }, (_, db) => db);
const MODEST = DATABASES.filter((db) => db % 2 === 0);
const GREEDY = DATABASES.filter((db) => db % 2 === 1);
const GREEDY_LIMIT = 16 * 1024;
const TAGS = ['a', 'b', 'c', 'd', 'e', 'f'];

interface Kind {
  /** Adds `weight`, by default 1, to the reply of `measure`. */
  add(key: string, n: number, text: string): RespArgument[];
  measure(key: string): RespArgument[];
  weight?(text: string): number;
}

const KINDS: Record<string, Kind> = {
  string: {
    add: (k, _, text) => ['APPEND', k, text],
    measure: (k) => ['STRLEN', k],
    weight: (text) => text.length,
  },
  list: { add: (k, _, text) => ['RPUSH', k, text], measure: (k) => ['LLEN', k] },
  hash: { add: (k, n, text) => ['HSET', k, n, text], measure: (k) => ['HLEN', k] },
  set: { add: (k, n, text) => ['SADD', k, n + text], measure: (k) => ['SCARD', k] },
  zset: { add: (k, n, text) => ['ZADD', k, n, n + text], measure: (k) => ['ZCARD', k] },
  stream: { add: (k, _, text) => ['XADD', k, '*', 'f', text], measure: (k) => ['XLEN', k] },
  paths: {
    add: (k, n, text) => ['PHSET', k, `/${n}`, 'FIELDS', 1, 'f', text],
    measure: (k) => ['PHPATHCOUNT', k],
  },
  vectors: {
    add: (k, n) => ['VADD', k, 'VALUES', 2, Math.sin(n), Math.cos(n), n],
    measure: (k) => ['VCARD', k],
  },
  json: {
    add: (k, _, text) => ['JSON.SET', k, '$', `"${text}"`],
    measure: (k) => ['EXISTS', k],
    weight: () => 0,
  },
};

interface Request {
  readonly db: number;
  readonly command: RespArgument[];
}

class Cluster {
  constructor(readonly members: Member[]) {}

  async shards(): Promise<{ primary: Member; replica: Member }[]> {
    const roles = await Promise.all(this.members.map(({ client }) => infoField(client, 'role')));
    return [0, 1].map((i) => {
      const [a, b] = [this.members[i]!, this.members[i + 2]!];
      return roles[i] === 'master' ? { primary: a, replica: b } : { primary: b, replica: a };
    });
  }

  /** Offers the requests to one node after the other, until none redirects them. */
  async send(requests: readonly Request[]): Promise<RespValue[]> {
    const replies: RespValue[] = [];
    let left = [...requests.entries()];
    for (let i = 0; left.length > 0; i++) {
      const client = await this.members[i % this.members.length]!.server.connect();
      const got = await client.pipeline(left.flatMap(([, { db, command }]) => [['SELECT', db], command]));
      client.close();
      left = left.filter(([index], at) => {
        const reply = got[2 * at + 1]!;
        replies[index] = reply;
        return reply instanceof RespError && /^(MOVED|CLUSTERDOWN|LOADING)/.test(reply.message);
      });
    }
    return replies;
  }

  async sumOf(databases: readonly number[], field: 'keys' | 'evictions'): Promise<number> {
    let sum = 0;
    for (const { primary } of await this.shards())
      for (const db of databases) sum += (await dbstats(primary.client, db))[field];
    return sum;
  }

  async save(): Promise<void> {
    for (const { client } of this.members) await client.send('BGSAVE', 'SCHEDULE');
    for (const { client } of this.members)
      await until(
        'a save',
        () => infoField(client, 'rdb_bgsave_in_progress'),
        (flag) => flag === '0',
      );
  }

  async migrate(tag: string): Promise<void> {
    const [a, b] = (await this.shards()).map(({ primary }) => primary) as [Member, Member];
    const serves = async ({ client }: Member) => !((await client.send('EXISTS', tag)) instanceof RespError);
    const [from, to] = (await serves(a)) ? [a, b] : [b, a];
    const slot = (await from.client.send('CLUSTER', 'KEYSLOT', tag)) as number;
    expect(await from.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', to.id)).toBe(
      'OK',
    );
    await until('a migration', async () => (await serves(to)) && !(await serves(from)), Boolean);
    await until(
      'the deletion of the slot',
      () => from.client.send('CLUSTER', 'COUNTKEYSINSLOT', slot),
      (keys) => keys === 0,
    );
  }

  async failOver(shard: number): Promise<void> {
    const { primary, replica } = (await this.shards())[shard]!;
    await until(
      'a failover',
      async () => {
        if ((await infoField(replica.client, 'role')) !== 'master')
          await replica.client.send('CLUSTER', 'FAILOVER');
        await new Promise((resolve) => setTimeout(resolve, 500));
        return infoField(primary.client, 'role');
      },
      (role) => role === 'slave',
    );
    await linked(primary.client);
  }

  async reload(shard: number): Promise<void> {
    expect(await (await this.shards())[shard]!.primary.client.send('DEBUG', 'RELOAD')).toBe('OK');
  }
}

test(`the counts agree with a recount, and only a limit's own database loses keys (seed ${SEED})`, async () => {
  const random = new Random(SEED);
  const members = await startCluster(2, 1, [
    ...[
      '--cluster-databases',
      '100',
      '--cluster-node-timeout',
      '20000',
      '--cluster-allow-replica-migration',
      'no',
    ],
    ...['--maxmemory', '256mb', '--maxmemory-policy', 'allkeys-lru', '--maxmemory-eviction-tenacity', '100'],
    ...['--database-maxmemory', `* 2mb ${GREEDY.map((db) => `${db} ${GREEDY_LIMIT}`).join(' ')}`],
  ]);
  onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
  for (const { client } of members.slice(2)) await linked(client);
  const cluster = new Cluster(members);
  const expected = new Map<string, Request & { size: number }>();
  let serial = 0;

  async function write(databases: readonly number[], count: number, longest: number): Promise<void> {
    const requests = Array.from({ length: count }, () => {
      const [db, [name, kind]] = [random.pick(databases), random.pick(Object.entries(KINDS))];
      const [key, text] = [`{${random.pick(TAGS)}}${name}`, 'x'.repeat(random.int(1, longest))];
      if (databases === MODEST) {
        const size = expected.get(db + key)?.size ?? 0;
        expected.set(db + key, {
          db,
          command: kind.measure(key),
          size: Math.max(1, size + (kind.weight?.(text) ?? 1)),
        });
      }
      return { db, command: kind.add(key, ++serial, text) };
    });
    expect((await cluster.send(requests)).filter((reply) => reply instanceof RespError)).toEqual([]);
  }

  const events = [
    () => cluster.save(),
    () => cluster.migrate(random.pick(TAGS)),
    () => cluster.failOver(random.int(0, 1)),
    () => cluster.reload(random.int(0, 1)),
  ];
  for (let round = 0; round < ROUNDS; round++) {
    for (const event of events) {
      await write(GREEDY, 2000, 2000);
      const greedyKeys = await cluster.sumOf(GREEDY, 'keys');
      await Promise.all([event(), write(MODEST, 2000, 200)]);
      await up(members);
      // A migration puts them above their limits, which evicts nothing.
      expect(await cluster.sumOf(GREEDY, 'keys')).toBe(greedyKeys);
      for (const { primary, replica } of await cluster.shards()) await same(primary.client, replica.client);
      for (const { client } of members) await expectRecountToAgree(client);
    }
  }
  const kept = [...expected.values()];
  expect(await cluster.send(kept)).toEqual(kept.map(({ size }) => size));
  expect(await cluster.sumOf(MODEST, 'evictions')).toBe(0);
  expect(await cluster.sumOf(GREEDY, 'evictions')).toBeGreaterThan(0);
}, 300_000);

test('a key-by-key migration is not refused by a limit, but other writes to the importing node are', async () => {
  const members = await startCluster(2, 0, ['--maxmemory', '64mb']);
  onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
  const [from, to] = members as [Member, Member];
  await to.client.send('CONFIG', 'SET', 'database-maxmemory', '* 1kb');
  const keys = ['{b}1', '{b}2', '{b}3'];
  for (const key of keys) await from.client.send('SET', key, 'x'.repeat(2000));
  await to.client.send('CLUSTER', 'SETSLOT', 3300, 'IMPORTING', from.id);
  await from.client.send('CLUSTER', 'SETSLOT', 3300, 'MIGRATING', to.id);
  expect(await from.client.send('MIGRATE', '127.0.0.1', to.server.port, '', 0, 5000, 'KEYS', ...keys)).toBe(
    'OK',
  );
  const replies = await to.client.pipeline([['ASKING'], ['SET', '{b}4', 1]]);
  expect(replies[1]).toMatchObject({ message: expect.stringMatching(/^OOM /) });
  expect(await dbstats(to.client, 0)).toMatchObject({ keys: 3 });
  // `cluster fix` returns keys to their owner, which is not importing.
  await from.client.send('CONFIG', 'SET', 'database-maxmemory', '* 1kb');
  await from.client.send('CLUSTER', 'SETSLOT', 3300, 'STABLE');
  expect(await to.client.send('MIGRATE', '127.0.0.1', from.server.port, '', 0, 5000, 'KEYS', ...keys)).toBe(
    'OK',
  );
  expect(await dbstats(from.client, 0)).toMatchObject({ keys: 3 });
});
