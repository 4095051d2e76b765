/** The console's endpoints for JSON, consumer groups and the memory sample, and the trace that its polling leaves. */
import { createCluster } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { httpClient, startHttpServer } from '../../support/http.js';
import { freePort, startKvasir } from '../../support/kvasir.js';

const NAMES = Array.from({ length: 700 }, (_, i) => `key:${i}`);

async function sampleAll(api, input) {
  const pages = [await api('sample', { db: 0, ...input })];
  while (pages.at(-1).next !== null)
    pages.push(await api('sample', { db: 0, ...input, cursor: pages.at(-1).next }));
  return pages;
}

test('a value comes with its whole JSON text unless that is too long', async () => {
  const { server, api } = await startHttpServer();
  const text = (length: number) => `{"id":12345678901234567890,"pad":"${'x'.repeat(length)}"}`;
  for (const [length, whole] of [
    [50_000, true],
    [140_000, false],
  ] as const) {
    await server.call('SET', 'string', text(length));
    await server.call('JSON.SET', 'document', '$', text(length));
    for (const key of ['string', 'document'])
      expect((await api('value', { db: 0, key })).json).toBe(whole ? text(length) : null);
  }
});

test('a stream comes with its groups and their lag', async () => {
  const { server, api } = await startHttpServer({ user: ['limited on >pw ~* +@all -xinfo'] });
  for (let id = 1; id <= 5; id++) await server.call('XADD', 'stream', id, 'field', id);
  await server.call('XGROUP', 'CREATE', 'stream', 'workers', 0);
  await server.call('XREADGROUP', 'GROUP', 'workers', 'a', 'COUNT', 2, 'STREAMS', 'stream', '>');
  const read = (options = {}) => api('value', { db: 0, key: 'stream' }, options);
  expect((await read()).groups).toEqual({
    total: 1,
    shown: [
      { name: { bytes: 'workers', length: 7 }, consumers: 1, pending: 2, lag: 3, lastDeliveredId: '2-0' },
    ],
  });
  await server.call('XDEL', 'stream', 4);
  expect((await read()).groups.shown[0].lag).toBeNull();
  expect(await read({ auth: 'limited:pw' })).toMatchObject({ length: 4, groups: null });
});

test('a sample comes in small pages, and changes no LFU counter or HOTKEYS count', async () => {
  const { server, api } = await startHttpServer({
    'maxmemory-policy': 'allkeys-lfu',
    'lfu-log-factor': 0,
    'lfu-decay-time': 0,
  });
  await server.call('MSET', ...NAMES.flatMap((name) => [name, 'value']));
  for (let i = 0; i < 10; i++) await server.call('GET', 'key:7');
  const counters = () => Promise.all(NAMES.map((name) => server.call('OBJECT', 'FREQ', name)));
  const before = await counters();
  await server.call('CONFIG', 'SET', 'hotkeys-top-k', 4, 'hotkeys-sampling-percentage', 100);
  expect(await api('sample-sources', { db: 0 })).toEqual([{ node: '', keys: 700, lfu: true, hotKeys: [] }]);
  const pages = await sampleAll(api, { lfu: true });
  await api('sample', { db: 0, lfu: true, random: true });
  expect(Math.max(...pages.map(({ keys }) => keys.length))).toBeLessThan(400);
  const found = new Map(pages.flatMap(({ keys }) => keys).map((key) => [key.name.bytes, key]));
  expect(NAMES.map((name) => found.get(name).use)).toEqual(before);
  expect(found.get('key:7').memory).toBe(await server.call('MEMORY', 'USAGE', 'key:7'));
  expect(await counters()).toEqual(before);

  await expect
    .poll(async () => {
      await server.call('GET', 'key:9');
      return (await api('sample-sources', { db: 0 }))[0].hotKeys;
    })
    .toMatchObject([{ name: { bytes: 'key:9' } }]);
});

test('a sample changes no idle time, and ends at a key that the user may not read', async () => {
  const { server, api } = await startHttpServer({ user: ['app on >pw ~app:* +@all'] });
  await server.call('SET', 'source', 'value');
  await server.call(
    'EVAL',
    "redis.call('RESTORE', 'idle', 0, redis.call('DUMP', 'source'), 'IDLETIME', 5000)",
    0,
  );
  await server.call('DEL', 'source');
  for (const random of [false, true])
    expect((await api('sample', { db: 0, random })).keys[0].use).toBeGreaterThanOrEqual(5000);
  expect(await server.call('OBJECT', 'IDLETIME', 'idle')).toBeGreaterThanOrEqual(5000);
  expect(await api('sample', { db: 1, random: true })).toEqual({ keys: [], next: null });
  await expect(api('sample', { db: 0 }, { auth: 'app:pw' })).rejects.toThrow(/^403 NOPERM/);
});

test('polling, samples and scrapes leave nothing in the command log of any node', async () => {
  const { port, api, get } = httpClient(await freePort());
  const cluster = await createCluster({ 'http-port': port, 'http-console-writes': 'yes' });
  onTestFinished(() => cluster.close());
  await cluster.call('SET', 'key', 'value');
  const poll = async () => {
    for (const { id } of await api('nodes')) {
      await api('stats', { node: id, latency: true });
      await api('clients', { node: id, filters: [] });
      for (const log of ['slow', 'large-reply']) await api('commandlog', { node: id, log });
    }
    for (const { node } of await api('sample-sources', { db: 0 }))
      for (const flag of [false, true]) await api('sample', { node, db: 0, lfu: flag, random: flag });
    await api('cluster', { migrations: true });
    for (const name of ['session', 'databases', 'slot-load']) await api(name);
    await get('/metrics');
  };
  // Poll once beforehand, because a new connection sends its first RESET before it has a name.
  await poll();
  for (const server of cluster.servers) {
    await server.call('CONFIG', 'SET', 'slowlog-log-slower-than', 0);
    await server.call('SLOWLOG', 'RESET');
  }
  await poll();
  await api('command', { db: 0, args: ['PING'] });
  await cluster.servers[1].call('INFO');
  const logs = await Promise.all(cluster.servers.map((server) => server.call('SLOWLOG', 'GET')));
  expect(logs.map((log) => log.map((entry) => entry[3].join(' ')))).toEqual([
    ['PING', 'SLOWLOG RESET'],
    ['INFO', 'SLOWLOG RESET'],
    ['SLOWLOG RESET'],
  ]);
});

test('the command log has typed commands, and those of a user who only takes the name of the console', async () => {
  const { port, api } = httpClient(await freePort());
  const server = await startKvasir(['--http-port', `${port}`, '--http-console-writes', 'yes']);
  onTestFinished(() => server.kill());
  const [admin, app] = [await server.connect(), await server.connect()];
  await admin.send('ACL', 'SETUSER', 'app', 'on', '>pw', '~*', '+@all', '-@admin');
  await admin.send('CONFIG', 'SET', 'slowlog-log-slower-than', 0);
  await app.send('HELLO', 2, 'AUTH', 'app', 'pw', 'SETNAME', 'kvasir-http');
  await app.send('SCAN', 0, 'COUNT', 1111);
  await api('command', { db: 0, args: ['SCAN', '0', 'COUNT', '2222'] }, { auth: 'app:pw' });
  await api('sample', { db: 0 }, { auth: 'app:pw' });
  const log = String(await admin.send('SLOWLOG', 'GET', 100));
  expect(log.match(/SCAN,0,COUNT,\d+/g)).toEqual(['SCAN,0,COUNT,2222', 'SCAN,0,COUNT,1111']);
  const { entries } = await api('commandlog', { log: 'slow' });
  expect(entries.map(({ args }) => args.join(' '))).toContain('SCAN 0 COUNT 2222');
});

test('a sample ends with an error on a node that has become a replica', async () => {
  const { port, api } = httpClient(await freePort());
  const cluster = await createCluster({ 'http-port': port, replicas: 1 });
  onTestFinished(() => cluster.close());
  for (const name of NAMES.slice(0, 30)) await cluster.call('SET', name, 'value');
  const { id: node } = (await api('nodes')).find(({ primaryId }) => primaryId !== null);
  for (const random of [false, true]) {
    await expect
      .poll(() => api('sample', { node, db: 0, random }).catch(String))
      .toMatch(/409 .* no longer serves/);
  }
});

test('a sample leaves out the keys of a slot that a primary is importing, and ends', async () => {
  const { port, api } = httpClient(await freePort());
  const cluster = await createCluster({ 'http-port': port });
  onTestFinished(() => cluster.close());
  const [target, , source] = cluster.servers;
  const [node, sourceId] = await Promise.all(
    [target, source].map((server) => server.call('CLUSTER', 'MYID')),
  );
  const slot = await source.call('CLUSTER', 'KEYSLOT', 'foo');
  const moved = NAMES.map((name) => `{foo}${name}`);
  await source.call('MSET', ...moved.flatMap((name) => [name, 'value']));
  await target.call('CLUSTER', 'SETSLOT', slot, 'IMPORTING', sourceId);
  await source.call('CLUSTER', 'SETSLOT', slot, 'MIGRATING', node);
  await source.call('MIGRATE', '127.0.0.1', cluster.nodes[0].port, '', 0, 60_000, 'KEYS', ...moved);
  expect(await target.call('DBSIZE')).toBe(moved.length);
  expect(await api('sample', { node, db: 0, random: true })).toEqual({ keys: [], next: null });
  await target.call('SET', 'bar', 'value');
  const keys = (await sampleAll(api, { node })).flatMap((page) => page.keys);
  expect(keys.map(({ name }) => name.bytes)).toEqual(['bar']);
});

test('a sketch keeps its properties when its estimates are cut, refused or too large', async () => {
  const { server, api } = await startHttpServer();
  const read = async (key: string, options = {}) => {
    const { rows, estimates } = await api('value', { db: 0, key }, options);
    expect(rows).not.toEqual([]);
    return estimates;
  };
  await server.call('TOPK.RESERVE', 'top', 200, 5000, 5, 0.9);
  await server.call(
    'TOPK.INCRBY',
    'top',
    ...Array.from({ length: 150 }, (_, i) => [`item${i}`, i + 1]).flat(),
  );
  const { shown, total } = await read('top');
  expect([shown.length, total, shown[0].item.bytes, shown[0].count]).toEqual([100, 150, 'item149', 150]);

  await server.call('TDIGEST.CREATE', 'digest');
  await server.call('ACL', 'SETUSER', 'app', 'on', '>pw', '~*', '+@all', '-topk.list', '-tdigest.quantile');
  expect(await read('top', { auth: 'app:pw' })).toEqual({ kind: 'refused', command: 'TOPK.LIST' });
  expect(await read('digest', { auth: 'app:pw' })).toEqual({ kind: 'refused', command: 'TDIGEST.QUANTILE' });

  await server.call('TOPK.ADD', 'top', Buffer.alloc(17 * 2 ** 20));
  expect(await read('top')).toEqual({ kind: 'too-large', command: 'TOPK.LIST' });
});
