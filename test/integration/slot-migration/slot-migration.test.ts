/** Atomic slot migration under load: CLUSTER MIGRATESLOTS and related commands. */
import { Cluster as IoCluster } from 'ioredis';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { type Member, meet, nodesOf, startCluster, startMember, up } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { infoField, linked, until } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

/** Slot 12182, owned by the second of two primaries. */
const SLOT = 12182;
const key = (name: string) => `{foo}${name}`;

/** Commands on some hundred keys of the slot, many of which read keys that they do not change. */
function commandsOf(seed: number): () => string[] {
  let state = seed;
  const below = (n: number) => {
    state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
    return Math.floor((state / 2 ** 32) * n);
  };
  const some = (kind: string) => key(`${kind}${below(60)}`);
  const many = (kind: string, n = 1 + below(5)) => Array.from({ length: n }, () => `${kind}${below(4000)}`);
  const kinds: (() => string[])[] = [
    () => ['SET', some('s'), `value ${below(1e6)}`],
    () => ['APPEND', some('s'), 'more'],
    () => ['BITOP', 'XOR', some('s'), some('s'), some('s')],
    () => ['SADD', some('u'), ...many('m')],
    () => ['SADD', some('u'), ...many('m', 1500)],
    () => ['SREM', some('u'), ...many('m')],
    () => ['SUNIONSTORE', some('u'), some('u'), some('u')],
    () => ['SDIFFSTORE', some('u'), some('u'), some('u')],
    () => ['SMOVE', some('u'), some('u'), ...many('m', 1)],
    // The elements are numbers, so that SORT BY finds their weights in the string keys.
    () => ['RPUSH', some('l'), ...Array.from({ length: 30 }, () => `${below(60)}`)],
    () => ['LMOVE', some('l'), some('l'), 'LEFT', 'RIGHT'],
    () => ['SORT', some('l'), 'BY', key('s*'), 'ALPHA', 'STORE', some('l')],
    () => ['ZADD', some('z'), `${below(100)}`, ...many('m', 1)],
    () => ['ZUNIONSTORE', some('z'), '2', some('z'), some('u')],
    () => ['ZRANGESTORE', some('z'), some('z'), '0', '5'],
    () => ['HSET', some('h'), ...many('f', 2)],
    () => ['HDEL', some('h'), ...many('f')],
    () => ['RENAME', some('u'), some('u')],
    () => ['COPY', some('l'), some('l'), 'REPLACE'],
    () => ['DEL', some('suzlh'[below(5)]!)],
    () => [
      'EVAL',
      "redis.call('SUNIONSTORE', KEYS[1], KEYS[2]) redis.call('SADD', KEYS[2], 'x')",
      '2',
      some('u'),
      some('u'),
    ],
  ];
  return () => kinds[below(kinds.length)]!();
}

interface Migration {
  name: string;
  state: string;
  message: string;
}

describe('atomic slot migration', { timeout: 60_000 }, () => {
  const members: Member[] = [];
  afterEach(async () => {
    for (const { server } of members.splice(0)) await server.kill();
  });

  async function cluster(replicas = 0, ...options: string[]): Promise<Member[]> {
    const started = await startCluster(2, replicas, options);
    members.push(...started);
    return started;
  }

  async function migrations({ client }: Member): Promise<Migration[]> {
    const rows = (await client.send('CLUSTER', 'GETSLOTMIGRATIONS')) as string[][] | RespError;
    // A replica is loading after its primary has restarted.
    if (rows instanceof RespError && rows.message.startsWith('LOADING ')) return [];
    return (rows as string[][]).map((row) => {
      const fields = new Map<string, string>();
      for (let i = 0; i < row.length; i += 2) fields.set(row[i]!, row[i + 1]!);
      return { name: fields.get('name')!, state: fields.get('state')!, message: fields.get('message')! };
    });
  }

  const reached = (member: Member, state: string) =>
    until(
      `a migration in state ${state}`,
      () => migrations(member),
      ([newest]) => newest?.state === state,
    );

  async function move(from: Member, to: Member, first = SLOT, last = first): Promise<void> {
    expect(await from.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', first, last, 'NODE', to.id)).toBe(
      'OK',
    );
  }

  async function restart(member: Member): Promise<void> {
    await member.client.send('DEBUG', 'RESTART').catch(() => undefined);
    member.client = await until(
      'the restart',
      () => member.server.connect({ timeoutMs: 20_000 }).catch(() => null),
      (client) => client !== null,
    ).then((client) => client!);
    await until(
      'the data',
      () => member.client.send('PING'),
      (reply) => reply === 'PONG',
    );
  }

  /** The key counts of the slot: all keys, and those visible to clients. */
  const keysOf = async ({ client }: Member) => [
    await client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT),
    await client.send('DBSIZE'),
  ];
  const shows = (member: Member, all: number, seen: number) =>
    until(
      'keys of the slot',
      async () => String(await keysOf(member)),
      (now) => now === `${all},${seen}`,
    );

  /** Runs a migration until the target has all data and waits. The second primary still owns the slot. */
  async function halfway(...options: string[]) {
    const longNodeTimeout = ['--cluster-node-timeout', '15000'];
    const all = (await cluster(1, ...longNodeTimeout, ...options)) as [Member, Member, Member, Member];
    const [one, two, replica] = all;
    await linked(replica.client);
    const n = (await fill(two.client)).length;
    await two.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', '1');
    await move(two, one);
    await reached(two, 'waiting-to-pause');
    await reached(replica, 'occurring-on-primary');
    await shows(replica, n, 0);
    return { one, two, replica, n };
  }

  const waitForCommands = ({ client }: Member) => client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', '0');

  async function fill(client: RespClient): Promise<string[]> {
    await client.pipeline([
      ['SET', key('string'), 'x'.repeat(100_000)],
      ['SET', key('timed'), 'soon', 'EX', '1000'],
      ['RPUSH', key('list'), ...Array.from({ length: 3000 }, (_, i) => `element:${i}`)],
      ['SADD', key('set'), ...Array.from({ length: 3000 }, (_, i) => `member:${i}`)],
      ['SADD', key('intset'), '1', '2', '3'],
      ['HSET', key('hash'), ...Array.from({ length: 3000 }, (_, i) => [`field:${i}`, `${i}`]).flat()],
      ['HEXPIRE', key('hash'), '1000', 'FIELDS', '1', 'field:1'],
      ['ZADD', key('zset'), ...Array.from({ length: 3000 }, (_, i) => [`${i / 7}`, `member:${i}`]).flat()],
      ['XADD', key('stream'), '1-1', 'field', 'value'],
      ['XGROUP', 'CREATE', key('stream'), 'group', '0'],
      ['XREADGROUP', 'GROUP', 'group', 'consumer', 'STREAMS', key('stream'), '>'],
      ['PFADD', key('hll'), 'a', 'b', 'c'],
    ]);
    return ['string', 'timed', 'list', 'set', 'intset', 'hash', 'zset', 'stream', 'hll'].map(key);
  }

  const digests = (client: RespClient, keys: readonly string[]) =>
    client.send('DEBUG', 'DIGEST-VALUE', ...keys);

  test('values of all types arrive unchanged', async () => {
    const [one, two] = (await cluster()) as [Member, Member];
    const keys = await fill(two.client);
    const before = await digests(two.client, keys);
    await two.client.send('SET', 'd', 'stays');
    await move(two, one);
    await reached(two, 'success');
    await reached(one, 'success');
    expect(await digests(one.client, keys)).toEqual(before);
    expect(await one.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(keys.length);
    await until(
      'keys of a slot that is gone',
      () => two.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT),
      (n) => n === 0,
    );
    expect(await two.client.send('GET', key('string'))).toEqual(
      new RespError(`MOVED ${SLOT} 127.0.0.1:${one.server.port}`),
    );
    expect(await two.client.send('DBSIZE')).toBe(1);
    expect(Number(await one.client.send('TTL', key('timed')))).toBeGreaterThan(900);
    expect(await one.client.send('HTTL', key('hash'), 'FIELDS', '2', 'field:1', 'field:2')).toEqual([
      expect.closeTo(1000, -2),
      -1,
    ]);
  });

  test.each([1, 2, 3])('concurrent writes reach the target with the same effect: seed %i', async (seed) => {
    const [one, two] = (await cluster(0, '--rdb-key-save-delay', '5000')) as [Member, Member];
    const alone = await startKvasir(['--enable-debug-command', 'yes']);
    onTestFinished(() => alone.kill());
    const model = await alone.connect();
    const commands = commandsOf(seed);
    // Runs each command twice: on the standalone model and on the two-node cluster.
    const run = async (list: readonly string[][]) => {
      const expected = await model.pipeline(list);
      const replies = await two.client.pipeline(list);
      const gone = replies.findIndex(
        (reply) => reply instanceof RespError && reply.message.startsWith('MOVED'),
      );
      if (gone >= 0) replies.splice(gone, list.length, ...(await one.client.pipeline(list.slice(gone))));
      expect(replies).toEqual(expected);
    };
    await run(Array.from({ length: 1500 }, () => commands()));
    await move(two, one);
    let moving = 0;
    for (let state = ''; state !== 'success'; state = (await migrations(two))[0]!.state) {
      expect(state).not.toMatch(/failed|cancelled/);
      await run(Array.from({ length: 10 }, () => commands()));
      moving++;
    }
    expect(moving).toBeGreaterThan(3);
    await run(Array.from({ length: 10 }, () => commands()));
    const keys = (await model.send('KEYS', '*')) as string[];
    expect(await one.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(keys.length);
    const [there, here] = (await Promise.all([
      digests(one.client, keys),
      digests(model, keys),
    ])) as string[][];
    expect(keys.filter((_, i) => there![i] !== here![i])).toEqual([]);
  });

  test('imported keys are hidden until the target owns the slot', async () => {
    const [one, two] = (await cluster()) as [Member, Member];
    await fill(two.client);
    await one.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', '1');
    await move(two, one);
    await reached(one, 'failover-granted');
    expect(await one.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBeGreaterThan(0);
    expect(await one.client.send('DBSIZE')).toBe(0);
    expect(await one.client.send('KEYS', '*')).toEqual([]);
    expect(await one.client.send('SCAN', '0', 'MATCH', '{foo}*')).toEqual(['0', []]);
    expect(await one.client.send('RANDOMKEY')).toBe(null);
    await one.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', '0');
    await reached(one, 'success');
    expect(await one.client.send('DBSIZE')).toBeGreaterThan(0);
  });

  test('a migration that is cancelled leaves nothing behind', async () => {
    const [one, two] = (await cluster(1)) as [Member, Member, Member, Member];
    const replica = members[2]!;
    await linked(replica.client);
    const keys = await fill(two.client);
    await two.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', '1');
    await move(two, one);
    await reached(two, 'waiting-to-pause');
    expect(await two.client.send('CLUSTER', 'CANCELSLOTMIGRATIONS')).toBe('OK');
    await reached(two, 'cancelled');
    await reached(one, 'failed');
    expect((await migrations(one))[0]!.message).toContain('Connection lost to source');
    expect(await one.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(0);
    await reached(replica, 'failed');
    expect(await replica.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(0);
    expect(await two.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(keys.length);
    expect(await two.client.send('SET', key('more'), '1')).toBe('OK');
  });

  test('replicas of both sides follow', async () => {
    const [one, two, first, second] = (await cluster(1)) as [Member, Member, Member, Member];
    await linked(first.client);
    await linked(second.client);
    const keys = await fill(two.client);
    await move(two, one);
    await reached(one, 'success');
    await reached(first, 'success');
    const same = async (a: Member, b: Member) => {
      await until(
        'offset',
        async () =>
          (await infoField(a.client, 'master_repl_offset')) ===
          (await infoField(b.client, 'slave_repl_offset')),
        (equal) => equal,
      );
    };
    await same(one, first);
    expect(await first.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(keys.length);
    await until(
      'the replica of the source',
      () => second.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT),
      (n) => n === 0,
    );
  });

  test('a primary that restarts in the middle of an import, and its replica, have forgotten it', async () => {
    const all = (await cluster(1, '--cluster-node-timeout', '15000')) as [Member, Member, Member, Member];
    const [one, two, replica] = all;
    await linked(replica.client);
    await two.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', '1');
    await two.client.send('SET', key('a'), '1');
    await move(two, one);
    await reached(two, 'waiting-to-pause');
    await reached(replica, 'occurring-on-primary');
    await restart(one);
    await reached(two, 'failed');
    await until(
      'a replica that has forgotten it',
      () => migrations(replica),
      (jobs) => jobs.length === 0,
    );
    await linked(replica.client);
    await up([one, two]);
    await two.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', '0');
    await move(two, one);
    await reached(replica, 'success');
    expect(await one.client.send('GET', key('a'))).toBe('1');
    expect(await replica.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(1);
  });

  test.each([
    ['from a file', '--repl-diskless-sync', 'no'],
    ['through sockets', '--repl-diskless-load', 'flush-before-load'],
    ['aside', '--repl-diskless-load', 'swapdb'],
    ['over two channels', '--dual-channel-replication-enabled', 'yes'],
  ])('a replica that is synced in the middle of an import follows it: %s', async (_how, ...options) => {
    // The backlog is too small for a partial resync.
    const { one, two, replica, n } = await halfway(...options, '--repl-backlog-size', '16384');
    const syncs = Number(await infoField(one.client, 'sync_full'));
    await restart(replica);
    await linked(replica.client);
    expect(Number(await infoField(one.client, 'sync_full'))).toBe(syncs + 1);
    await reached(replica, 'occurring-on-primary');
    await shows(replica, n, 0);
    await waitForCommands(two);
    await reached(one, 'success');
    await reached(replica, 'success');
    await shows(replica, n, n);
  });

  test('a replica that was synced during an import drops the imported keys when the import fails', async () => {
    const { two, replica, n } = await halfway('--repl-backlog-size', '16384');
    await restart(replica);
    await linked(replica.client);
    await shows(replica, n, 0);
    await two.client.send('CLUSTER', 'CANCELSLOTMIGRATIONS');
    await reached(replica, 'failed');
    await shows(replica, 0, 0);
  });

  test('a replica that reads only old RDB versions is refused a sync during an import', async () => {
    const { one } = await halfway();
    const old = await one.server.connect();
    await old.send('REPLCONF', 'capa', 'eof');
    expect(await old.send('PSYNC', '?', '-1')).toEqual(
      new RespError("ERR BGSAVE failed, replication can't continue"),
    );
    await until(
      'the reason',
      () => Promise.resolve(one.server.log),
      (log) => log.includes("Can't store slot migrations in RDB version 11"),
    );
  });

  test('a replica that restarts from a file saved during an import follows the import', async () => {
    const { one, two, replica, n } = await halfway();
    await replica.client.send('SAVE');
    const syncs = await infoField(one.client, 'sync_full');
    await restart(replica);
    await reached(replica, 'occurring-on-primary');
    await shows(replica, n, 0);
    await linked(replica.client);
    expect(await infoField(one.client, 'sync_full')).toBe(syncs);
    await waitForCommands(two);
    await reached(replica, 'success');
    await shows(replica, n, n);
  });

  test('a primary that restarts from a file saved during an import abandons the import', async () => {
    const { one, two, replica, n } = await halfway();
    await one.client.send('SAVE');
    await restart(one);
    await reached(one, 'failed');
    expect((await migrations(one))[0]!.message).toBe('Process restarted');
    expect(await keysOf(one)).toEqual([0, 0]);
    await reached(two, 'failed');
    await linked(replica.client);
    await shows(replica, 0, 0);
    expect(await keysOf(two)).toEqual([n, n]);
  });

  test.each([
    ['an RDB file', 'yes'],
    ['commands', 'no'],
  ])('the AOF records imports: the base is %s', async (_what, preamble) => {
    const aof = ['--appendonly', 'yes', '--aof-use-rdb-preamble', preamble];
    const { one, two, replica, n } = await halfway(...aof, '--auto-aof-rewrite-percentage', '0');
    const reload = async (member: Member) => {
      expect(await member.client.send('DEBUG', 'LOADAOF')).toBe('OK');
    };
    await reload(replica);
    await reached(replica, 'occurring-on-primary');
    await shows(replica, n, 0);
    await replica.client.send('BGREWRITEAOF');
    await until(
      'the rewrite',
      () => infoField(replica.client, 'aof_rewrite_in_progress'),
      (now) => now === '0',
    );
    await reload(replica);
    expect((await migrations(replica)).map(({ state }) => state)).toEqual(['occurring-on-primary']);
    await shows(replica, n, 0);
    // Reloading on the primary fails the import.
    await reload(one);
    await reached(one, 'failed');
    expect((await migrations(one))[0]!.message).toBe('A new RDB is being loaded');
    expect(await keysOf(one)).toEqual([0, 0]);
    await reached(two, 'failed');
    await reached(replica, 'failed');
    await shows(replica, 0, 0);
    await waitForCommands(two);
    await move(two, one);
    await reached(replica, 'success');
    await reload(replica);
    expect((await migrations(replica)).map(({ state }) => state)).toContain('success');
    expect(await keysOf(replica)).toEqual([n, n]);
  });

  test('the imported keys of a replica that leaves its primary do not return from its AOF', async () => {
    const { replica } = await halfway('--appendonly', 'yes');
    expect(await replica.client.send('CLUSTER', 'REPLICATE', 'NO', 'ONE')).toBe('OK');
    await reached(replica, 'failed');
    expect(await replica.client.send('DEBUG', 'LOADAOF')).toBe('OK');
    await reached(replica, 'failed');
    expect(await keysOf(replica)).toEqual([0, 0]);
    await restart(replica);
    expect(await keysOf(replica)).toEqual([0, 0]);
  });

  test('DEBUG RELOAD ends an import, and an export', async () => {
    const { one, two, n } = await halfway();
    expect(await one.client.send('DEBUG', 'RELOAD')).toBe('OK');
    await reached(one, 'failed');
    expect((await migrations(one))[0]!.message).toBe('Process restarted');
    await reached(two, 'failed');
    await shows(one, 0, 0);
    await move(two, one);
    await reached(two, 'waiting-to-pause');
    expect(await two.client.send('DEBUG', 'RELOAD')).toBe('OK');
    expect(await migrations(two)).toEqual([]);
    await reached(one, 'failed');
    expect(await keysOf(two)).toEqual([n, n]);
  });

  test('a full sync tells the replica which slots are migrating key by key', async () => {
    const [one, two] = (await cluster()) as [Member, Member];
    await one.client.send('CLUSTER', 'SETSLOT', SLOT, 'IMPORTING', two.id);
    await two.client.send('CLUSTER', 'SETSLOT', SLOT, 'MIGRATING', one.id);
    const open = [
      [one, `[${SLOT}-<-${two.id}]`],
      [two, `[${SLOT}->-${one.id}]`],
    ] as const;
    for (const [primary, state] of open) {
      const replica = await startMember();
      members.push(replica);
      await meet(one, replica);
      await until(
        'the primary',
        () => replica.client.send('CLUSTER', 'REPLICATE', primary.id),
        (reply) => reply === 'OK',
      );
      await linked(replica.client);
      expect(await nodesOf(replica)).toContain(state);
    }
  });

  test('INFO counts the cost of running migrations', async () => {
    const { one, two } = await halfway();
    const bytes = async ({ client }: Member, name: string) => Number(await infoField(client, name));
    expect(await bytes(two, 'mem_cluster_slot_export')).toBeGreaterThan(0);
    expect(await bytes(two, 'mem_cluster_slot_import')).toBe(0);
    expect(await bytes(one, 'mem_cluster_slot_import')).toBeGreaterThan(0);
    expect(await bytes(one, 'mem_cluster_slot_export')).toBe(0);
    const sent = await bytes(two, 'total_net_cluster_slot_export_bytes');
    expect(sent).toBeGreaterThan(100_000);
    expect(await bytes(two, 'total_net_output_bytes')).toBeGreaterThan(sent);
    const got = await bytes(one, 'total_net_cluster_slot_import_bytes');
    expect(got).toBeGreaterThan(100_000);
    expect(await bytes(one, 'total_net_input_bytes')).toBeGreaterThan(got);
    await waitForCommands(two);
    await reached(two, 'success');
    for (const member of [one, two]) {
      expect(await bytes(member, 'mem_cluster_slot_export')).toBe(0);
      expect(await bytes(member, 'mem_cluster_slot_import')).toBe(0);
    }
  });

  test('writers see no error, and lose nothing, while their slots go back and forth', async () => {
    const [one, two] = (await cluster()) as [Member, Member];
    const client = new IoCluster([{ host: '127.0.0.1', port: one.server.port }], { redisOptions: {} });
    const errors: Error[] = [];
    let stopped = false;
    const count = new Map<string, number>();
    const writer = async (n: number) => {
      for (let i = 0; !stopped; i++) {
        const name = key(`counter:${n}:${i % 20}`);
        const list = key(`list:${n}`);
        try {
          count.set(name, await client.incr(name));
          count.set(list, await client.rpush(list, `${i}`));
        } catch (error) {
          errors.push(error as Error);
          return;
        }
      }
    };
    try {
      await client.set(key('warm'), '1');
      const writers = [0, 1, 2, 3].map(writer);
      for (let round = 0; round < 6; round++) {
        const [from, to] = round % 2 === 0 ? [two, one] : [one, two];
        await move(from, to, SLOT - 5, SLOT + 5);
        await reached(from, 'success');
        await reached(to, 'success');
      }
      stopped = true;
      await Promise.all(writers);
      expect(errors).toEqual([]);
      expect(count.size).toBeGreaterThan(0);
      for (const [name, value] of count) {
        const now = name.includes('list:') ? await client.llen(name) : Number(await client.get(name));
        expect([name, now]).toEqual([name, value]);
      }
    } finally {
      stopped = true;
      client.disconnect();
    }
  });

  test('RESET on the link of an import fails the import', async () => {
    const [one, two] = (await cluster()) as [Member, Member];
    const link = await one.server.connect();
    const job = ['SOURCE', two.id, 'NAME', 'a'.repeat(40), 'SLOTSRANGE', SLOT, SLOT];
    expect(await link.send('CLUSTER', 'SYNCSLOTS', 'ESTABLISH', ...job)).toBe('OK');
    await expect(link.send('RESET')).rejects.toThrow();
    expect(`${await one.client.send('CLUSTER', 'GETSLOTMIGRATIONS')}`).toContain('can only reset normal');
  });

  test('invalid migrations are refused', async () => {
    const [one, two] = (await cluster()) as [Member, Member];
    const order = (...args: (string | number)[]) => two.client.send('CLUSTER', 'MIGRATESLOTS', ...args);
    const refused = (text: string) => new RespError(`ERR ${text}`);
    expect(await order('SLOTSRANGE', 0, 0, 'NODE', one.id)).toEqual(
      refused('Slots are not served by this node.'),
    );
    expect(await order('SLOTSRANGE', 8191, 8192, 'NODE', one.id)).toEqual(
      refused('Requested slots span multiple shards'),
    );
    expect(await order('SLOTSRANGE', SLOT, SLOT, 'NODE', two.id)).toEqual(
      refused('Target node can not be this node.'),
    );
    expect(await order('SLOTSRANGE', SLOT, 'NODE', one.id)).toEqual(refused('Invalid or out of range slot'));
    expect(await order('SLOTSRANGE', 9, 8, 'NODE', one.id)).toEqual(
      refused('Start slot number 9 is greater than end slot number 8.'),
    );
    expect(await two.client.send('CLUSTER', 'CANCELSLOTMIGRATIONS')).toEqual(
      refused('No migrations ongoing'),
    );
    expect(await two.client.send('CLUSTER', 'SYNCSLOTS', 'PAUSED')).toEqual(
      refused('CLUSTER SYNCSLOTS PAUSED should only be used by slot migration clients'),
    );
    expect(
      await two.client.send('CLUSTER', 'SYNCSLOTS', 'FINISH', 'STATE', 'success', 'NAME', one.id),
    ).toEqual(refused('CLUSTER SYNCSLOTS FINISH should only be used by slot migration clients'));
    // As valkey-cli --cluster-use-atomic-slot-migration sends it.
    expect(await order('SLOTSRANGE\0', SLOT, SLOT, 'NODE', one.id)).toBe('OK');
  });
});
