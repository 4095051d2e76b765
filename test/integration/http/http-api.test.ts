/** The endpoints of the console, on `http-port` and behind `kvasir console`. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createCluster } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { httpClient, startHttpServer } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { findValkeyServer, startValkey } from '../../support/valkey.js';

const valkey = findValkeyServer();
const ITEMS = Array.from({ length: 700 }, (_, i) => `item${String(i).padStart(3, '0')}`);

async function pages(api, name, input) {
  const all = [await api(name, input)];
  while (all.at(-1).next !== null) all.push(await api(name, { ...input, cursor: all.at(-1).next }));
  return all;
}

async function scan(api, input) {
  return (await pages(api, 'keys', input)).flatMap(({ keys }) => keys.map(({ name }) => name.bytes)).sort();
}

async function checkScreens(call, api) {
  const text = Buffer.from('€'.repeat(12_000));
  await call('SELECT', 3);
  await call('SET', Buffer.from([0xff, 0]), text, 'EX', 1000);
  await call('RPUSH', 'list', ...ITEMS);
  await call('SADD', 'set', ...ITEMS);
  await call('ZADD', 'zset', ...ITEMS.flatMap((item, i) => [i, item]));
  await call('HSET', 'hash', ...ITEMS.flatMap((item) => [item, item]));
  await call('HEXPIRE', 'hash', 1000, 'FIELDS', 1, 'item007');
  await Promise.all(ITEMS.map((item) => call('XADD', 'stream', '*', item, 1)));

  expect(await api('databases')).toEqual([
    { db: 0, keys: 0 },
    { db: 3, keys: 6 },
  ]);
  expect(await scan(api, { db: 3, pattern: '*set' })).toEqual(['set', 'zset']);
  expect(await scan(api, { db: 3, type: 'string' })).toEqual(['\xff\0']);
  expect(await scan(api, { db: 0 })).toEqual([]);
  for (const key of ['list', 'set', 'zset', 'hash', 'stream']) {
    const all = await pages(api, 'value', { db: 3, key });
    expect(all[1]).toMatchObject({ type: key, length: ITEMS.length, ttlMs: null });
    const rows = all.flatMap((page) => page.rows);
    expect([...new Set(rows.map(({ values }) => values[0].bytes))].sort()).toEqual(ITEMS);
    expect(rows.filter(({ ttlMs }) => ttlMs > 0).map(({ label }) => label.bytes)).toEqual(
      key === 'hash' ? ['item007'] : [],
    );
  }
  const parts = await pages(api, 'value', { db: 3, key: '\xff\0' });
  expect(parts[2].ttlMs).toBeGreaterThan(0);
  expect(parts.map(({ rows }) => Buffer.from(rows[0].values[0].bytes, 'latin1').toString()).join('')).toBe(
    `${text}`,
  );

  await call('CLIENT', 'SETNAME', 'a=<b>');
  expect(await api('clients', { filters: ['DB', '3'] })).toMatchObject({
    total: 1,
    clients: [{ name: 'a=<b>' }],
  });
  await call('CONFIG', 'SET', 'commandlog-reply-larger-than', 5000);
  await call('LRANGE', 'list', 0, -1);
  expect(await api('commandlog', { log: 'large-reply' })).toMatchObject({
    threshold: 5000,
    entries: [{ args: ['LRANGE', 'list', '0', '-1'], clientName: 'a=<b>' }],
  });
  const { latency } = await api('stats', { latency: true });
  expect(Object.values(latency).reduce((a, b) => a + b)).toBeGreaterThan(ITEMS.length);
}

test('keys of every type, clients and the command log', async () => {
  const { server, api } = await startHttpServer();
  await checkScreens(server.call.bind(server), api);
});

test.skipIf(!valkey)('kvasir console serves the same for Valkey, and outlasts its restart', async () => {
  const server = await startValkey(valkey!);
  onTestFinished(() => server.stop());
  const client = await server.connect();
  await client.send('CONFIG', 'SET', 'requirepass', 'pw');
  const { port, api, get, status } = httpClient(await freePort(), { auth: 'default:pw' });
  const child = spawn(process.execPath, [
    'bin/kvasir',
    'console',
    `127.0.0.1:${server.port}`,
    '--http-port',
    `${port}`,
  ]);
  onTestFinished(() => void child.kill());
  expect(String(await once(child.stdout, 'data'))).toContain(`http://127.0.0.1:${port}/`);
  expect(await status('/metrics', { auth: undefined })).toBe(401);
  await checkScreens(client.send.bind(client), api);
  expect((await get('/metrics')).body).toContain('redis_db_keys{db="db3"} 6\n');
  await server.restart('kill');
  await expect.poll(() => status('/metrics')).toBe(200);
  child.kill();
  expect(await once(child, 'exit')).toEqual([0, null]);
});

test('kvasir console refuses a malformed address', () => {
  expect(spawnSync(process.execPath, ['bin/kvasir', 'console', '6379'], { encoding: 'utf8' })).toMatchObject({
    status: 1,
    stderr: "'6379' is not host:port\n",
  });
});

test('large elements come in short pages and as excerpts', async () => {
  const { server, api } = await startHttpServer();
  await server.call('RPUSH', 'list', Buffer.alloc(2e6), Buffer.alloc(35e6));
  const { rows, next } = await api('value', { db: 0, key: 'list' });
  expect(rows).toMatchObject([{ values: [{ length: 2e6, bytes: '\0'.repeat(16_384) }] }]);
  await expect(api('value', { db: 0, key: 'list', cursor: next })).rejects.toThrow('larger than 32 MB');
  expect(await scan(api, { db: 0 })).toEqual(['list']);
});

test('a cluster: keys of all shards, rebalancing and a lost node', async () => {
  const { port, api, get, status } = httpClient(await freePort());
  const cluster = await createCluster({ 'http-port': port, 'cluster-slot-stats-enabled': true });
  onTestFinished(() => cluster.close());
  const ids = await Promise.all(cluster.servers.map((server) => server.call('CLUSTER', 'MYID')));
  await Promise.all(ITEMS.map((item) => cluster.call('SET', item, item)));
  expect(await status('/readyz')).toBe(200);
  const load = await api('slot-load');
  expect(load.keys.reduce((a, b) => a + b)).toBe(ITEMS.length);
  expect(load.networkBytes[await cluster.call('CLUSTER', 'KEYSLOT', ITEMS[0])]).toBeGreaterThan(0);

  await expect(api('stats', { node: `127.0.0.1:${cluster.nodes[1].port}` })).rejects.toThrow(/^404/);
  for (const slots of [[], [[2, 1]], [[0, 16_384]], [['0', 1]], [7]])
    await expect(api('plan-move', { slots, to: ids[0] })).rejects.toThrow(/^400 slots: expected/);

  const moves = await api('plan-rebalance', { weights: [{ node: ids[0], weight: 2 }] });
  await expect(api('migrate', { moves })).rejects.toThrow(/^403 This console is read-only/);
  await expect(api('cancel-migrations', { node: ids[0] })).rejects.toThrow(/^403 This console is read-only/);
  await cluster.servers[0].call('CONFIG', 'SET', 'http-console-writes', 'yes');
  await api('migrate', { moves });
  await expect
    .poll(() => api('cluster', { migrations: true }))
    .toMatchObject({ migrations: [{ state: 'success' }, { state: 'success' }] });
  await expect.poll(() => api('plan-rebalance', { weights: [{ node: ids[0], weight: 2 }] })).toEqual([]);
  await expect(api('migrate', { moves })).rejects.toThrow(/^409 .*no longer owns/);
  await expect.poll(() => scan(api, { db: 0 })).toEqual(ITEMS);
  expect((await get('/metrics')).body).toContain(
    'kvasir_slot_migrations{operation="import",state="success"} 2\n',
  );

  await cluster.servers[2].close();
  const { nodes } = await api('cluster');
  expect(nodes.filter(({ problem }) => problem)).toMatchObject([{ id: ids[2], usage: null }]);
});
