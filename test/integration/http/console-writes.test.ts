/** The console's endpoints that edit keys and run commands. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createCluster } from 'kvasir';
import { describe, expect, onTestFinished, test } from 'vitest';
import { httpClient, startHttpServer } from '../../support/http.js';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { Network } from '../../support/relays.js';
import { infoField } from '../../support/replication.js';
import { findValkeyServer, startValkey } from '../../support/valkey.js';

const valkey = findValkeyServer();
const EXPIRY = 4_000_000_000_123;
const JSON_TYPE = 'ReJSON-RL';

function actions(api, options = {}) {
  /** Loads an element as the editor does, and returns the function that saves it. */
  const open = async (type: string, key: string, element: string | null = null, db = 0) => {
    const name = { db, key, type, element };
    const rows = type === 'list' || type === JSON_TYPE ? (await api('value', { db, key }, options)).rows : [];
    const shown = rows.find(({ label }) => label.bytes === element)?.values[0].bytes;
    const { digest } = await api('element', { ...name, shown }, options);
    return (value: string) => api('replace', { ...name, digest, value: btoa(value) }, options);
  };
  const edit = async (type: string, key: string, element: string | null, value: string) =>
    (await open(type, key, element))(value);
  const submit = (line: string, input = {}) =>
    api('command', { db: 0, args: line.split(' '), ...input }, options);
  const run = async (line: string, input = {}) => (await submit(line, { confirmed: true, ...input })).reply;
  return { open, edit, submit, run };
}

async function start(options = {}) {
  const started = await startHttpServer({ 'http-console-writes': 'yes', ...options });
  return { ...started, ...actions(started.api), call: started.server.call.bind(started.server) };
}

/** Starts `kvasir console` for a server. */
async function serve(serverPort: number, ...flags: string[]) {
  const { port, api } = httpClient(await freePort());
  const args = ['bin/kvasir', 'console', `127.0.0.1:${serverPort}`, '--http-port', `${port}`, ...flags];
  const child = spawn(process.execPath, args);
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'data');
  return api;
}

const WRITES = {
  create: { db: 0, key: 'key', type: 'string', value: '' },
  add: { db: 0, key: 'key', type: 'list', value: '' },
  remove: { db: 0, key: 'key', type: 'hash', element: '' },
  rename: { db: 0, key: 'key', to: 'other' },
  delete: { db: 0, key: 'key' },
  expire: { db: 0, key: 'key', seconds: 100 },
  replace: { db: 0, key: 'key', type: 'string', digest: '', value: '' },
  command: { db: 0, args: ['DEL', 'key'], confirmed: true },
};

test('adds a key of each type, but never to an existing one', async () => {
  const { api, post, call } = await start();
  for (const type of ['string', 'hash', 'list', 'set', 'zset', 'stream', JSON_TYPE]) {
    const input = { db: 0, key: type, type, label: '1', value: btoa('2') };
    await api('create', input);
    expect(await call('TYPE', type)).toBe(type);
    expect((await post('create', input)).status).toBe(409);
  }
  for (const type of ['zset', JSON_TYPE, 'constructor'])
    await expect(api('create', { db: 0, key: 'bad', type, label: 'x', value: btoa('{') })).rejects.toThrow(
      /^400 /,
    );
  expect([await call('DBSIZE'), await call('LRANGE', 'list', 0, -1)]).toEqual([7, ['2']]);
});

describe('who may write', () => {
  test('nobody by default; with "authenticated", only a user that has a password', async () => {
    const { server, api, post } = await startHttpServer({
      user: ['admin on >secret ~* +@all', 'open on nopass ~* +@all'],
    });
    await server.call('SET', 'key', 'value');
    const expectRefused = async (auth: string | undefined, reason: RegExp) => {
      expect((await api('session', {}, { auth })).readOnlyReason).toMatch(reason);
      for (const [name, input] of Object.entries(WRITES))
        expect(await post(name, input, { auth })).toMatchObject({
          status: 403,
          body: expect.stringMatching(reason),
        });
    };
    for (const auth of [undefined, 'admin:secret']) await expectRefused(auth, /http-console-writes/);
    await server.call('CONFIG', 'SET', 'http-console-writes', 'authenticated');
    for (const auth of [undefined, 'default:any', 'open:any']) await expectRefused(auth, /has a password/);
    expect((await post('delete', WRITES.delete, { auth: 'admin:wrong' })).status).toBe(401);
    expect(await server.call('PTTL', 'key')).toBe(-1);
    await api('delete', WRITES.delete, { auth: 'admin:secret' });
    expect(await server.call('EXISTS', 'key')).toBe(0);
  });

  test('not another site', async () => {
    const { call, post, status } = await start();
    await call('SET', 'key', 'value');
    for (const [name, input] of Object.entries(WRITES)) {
      const statusWith = async (headers) => (await post(name, input, { headers })).status;
      expect(await statusWith({ origin: 'http://other.example' })).toBe(403);
      expect(await statusWith({ 'sec-fetch-site': 'cross-site' })).toBe(403);
      expect(await statusWith({ host: 'other.example' })).toBe(403);
      expect(await statusWith({ 'content-type': 'text/plain' })).toBe(415);
      expect(await status(`/api/${name}`)).toBe(405);
    }
    expect(await call('PTTL', 'key')).toBe(-1);
  });

  test('the ACL applies, and a missing permission never makes an edit unsafe', async () => {
    const { call, api } = await start({
      user: [
        'reader on >pw ~* +@all -@write',
        'app on >pw ~app:* +@all',
        'nomulti on >pw ~* +@all -multi',
        'nottl on >pw ~* +@all -hpttl -pexpireat',
      ],
    });
    await call('SET', 'key', 'old');
    await call('HSETEX', 'hash', 'EX', 1000, 'FIELDS', 1, 'field', 'old');
    await call('JSON.SET', 'doc', '$', '1');
    await call('PEXPIREAT', 'doc', EXPIRY);
    const as = (user: string) => actions(api, { auth: `${user}:pw` });
    for (const user of ['reader', 'app', 'nomulti'])
      await expect(as(user).edit('string', 'key', null, 'new')).rejects.toThrow(/^403 NOPERM/);
    for (const user of ['reader', 'app']) {
      for (const name of ['delete', 'expire'])
        await expect(api(name, WRITES[name], { auth: `${user}:pw` })).rejects.toThrow(/^403 NOPERM/);
      expect((await as(user).run('DEL key')).error).toMatch(/^NOPERM/);
    }
    await expect(as('nottl').edit('hash', 'hash', 'field', 'new')).rejects.toThrow(/^403 .*field's TTL/);
    await expect(as('nottl').edit(JSON_TYPE, 'doc', null, '2')).rejects.toThrow(/^403 NOPERM/);
    expect([
      await call('GET', 'key'),
      await call('HGET', 'hash', 'field'),
      await call('JSON.GET', 'doc'),
    ]).toEqual(['old', 'old', '1']);
  });
});

async function checkEdits(call, api) {
  const { edit } = actions(api);
  await call('SET', 'string', 'old');
  await call('HSET', 'hash', 'plain', 'old', '', 'old');
  await call('HPEXPIREAT', 'hash', EXPIRY - 1, 'FIELDS', 1, '');
  await call('RPUSH', 'list', 'a', 'b');
  await call('SADD', 'set', 'only');
  await call('ZADD', 'zset', 1, 'member');
  const keys = ['string', 'hash', 'list', 'set', 'zset'];
  for (const key of keys) await call('PEXPIREAT', key, EXPIRY);

  await edit('string', 'string', null, 'new');
  await edit('hash', 'hash', 'plain', 'x');
  await edit('hash', 'hash', '', 'y');
  await edit('list', 'list', '1', 'c');
  await edit('set', 'set', 'only', 'other');
  await edit('zset', 'zset', 'member', '2.5');
  const text = async (...args) => String(await call(...args));
  expect(await text('GET', 'string')).toBe('new');
  expect(await text('HMGET', 'hash', 'plain', '')).toBe('x,y');
  expect(await text('HPEXPIRETIME', 'hash', 'FIELDS', 2, 'plain', '')).toBe(`-1,${EXPIRY - 1}`);
  expect(await text('LRANGE', 'list', 0, -1)).toBe('a,c');
  expect(await text('SMEMBERS', 'set')).toBe('other');
  expect(await text('ZSCORE', 'zset', 'member')).toBe('2.5');
  for (const key of keys) expect(await text('PEXPIRETIME', key)).toBe(`${EXPIRY}`);
}

describe('edits', () => {
  test('keep the TTLs of keys and fields', async () => {
    const { call, api } = await start();
    await checkEdits(call, api);
  });

  test('of JSON keep the TTL and every digit', async () => {
    const { call, api, edit } = await start();
    await call('JSON.SET', 'doc', '$', '{"id":12345678901234567890,"$":1,"0":[1.50],"a\\"b":2}');
    await call('PEXPIREAT', 'doc', EXPIRY);
    const { bytes } = await api('element', { db: 0, key: 'doc', type: JSON_TYPE });
    await edit(JSON_TYPE, 'doc', null, bytes.replace(':1,', ':9007199254740993,'));
    await edit(JSON_TYPE, 'doc', 'a"b', '3');
    await edit(JSON_TYPE, 'doc', '0', '[2.50]');
    await expect(edit(JSON_TYPE, 'doc', '$', '{')).rejects.toThrow(/^400 SYNTAXERR/);
    await expect(edit(JSON_TYPE, 'doc', null, '{')).rejects.toThrow(/^400 SYNTAXERR/);
    expect(await call('JSON.GET', 'doc')).toBe(
      '{"id":12345678901234567890,"$":9007199254740993,"0":[2.50],"a\\"b":3}',
    );
    await edit(JSON_TYPE, 'doc', null, '[1,2]');
    await edit(JSON_TYPE, 'doc', '1', 'null');
    expect(await call('JSON.GET', 'doc')).toBe('[1,null]');
    expect(await call('PEXPIRETIME', 'doc')).toBe(EXPIRY);
  });

  test('do not overwrite or recreate what has changed', async () => {
    const { call, open, edit } = await start();
    await call('SET', 'key', 'shown');
    const save = await open('string', 'key');
    await call('SET', 'key', 'newer');
    await expect(save('mine')).rejects.toThrow(/^409 The value has changed/);
    expect(await call('GET', 'key')).toBe('newer');
    await call('DEL', 'key');
    await expect(save('mine')).rejects.toThrow(/^409 The key no longer exists/);
    await call('RPUSH', 'key', 'a', 'b');
    await expect(save('mine')).rejects.toThrow(/^409 The key now has the type list/);
    const saveFirst = await open('list', 'key', '0');
    await call('LPOP', 'key');
    await expect(saveFirst('mine')).rejects.toThrow(/^409 This element has changed or moved/);
    await call('SADD', 'set', 'a', 'b');
    await expect(edit('set', 'set', 'a', 'b')).rejects.toThrow('already has this member');
    await edit('set', 'set', 'a', 'a');
    expect(await call('SCARD', 'set')).toBe(2);
    expect(await call('INFO', 'clients')).toContain('watching_clients:0');
  });

  test('never reach an element by its index alone', async () => {
    const { call, api } = await start();
    const excerpt = 'x'.repeat(16 * 1024);
    await call('RPUSH', 'l', 'a', `${excerpt}y`);
    await call('JSON.SET', 'j', '$', '[1]');
    const list = { db: 0, key: 'l', type: 'list', element: '0' };
    for (const [endpoint, name] of [
      ['element', list],
      ['remove', list],
      ['remove', { ...list, element: '1', shown: excerpt }],
      ['element', { ...list, key: 'j', type: JSON_TYPE }],
    ])
      await expect(api(endpoint, name)).rejects.toThrow(/^409 This element has changed or moved/);
    await expect(api('replace', { ...list, value: '' })).rejects.toThrow(/^400 digest/);
    expect(await call('LLEN', 'l')).toBe(2);
  });

  test('at the same time: one wins on the same element, and all on different ones', async () => {
    const { call, open } = await start();
    const names = [...'abcdefgh'];
    await call('HSET', 'hash', 'shared', 'old', ...names.flatMap((name) => [name, 'old']));
    const save = await open('hash', 'hash', 'shared');
    const results = await Promise.allSettled(names.map((name) => save(name)));
    const winners = names.filter((_, i) => results[i].status === 'fulfilled');
    expect(winners).toEqual([await call('HGET', 'hash', 'shared')]);
    const saves = await Promise.all(names.map((name) => open('hash', 'hash', name)));
    await Promise.all(saves.map((saveField, i) => saveField(names[i])));
    expect(await call('HMGET', 'hash', ...names)).toEqual(names);
  });

  test('take a binary value whole, and refuse one that is too long', async () => {
    const { call, api, edit } = await start();
    const largest = Buffer.from(Array.from({ length: 128 * 1024 }, (_, i) => i % 256));
    await call('SET', Buffer.from([0xff]), largest);
    const name = { db: 0, key: '\xff', type: 'string' };
    expect((await api('element', name)).bytes).toBe(largest.toString('latin1'));
    const reversed = largest.reverse().toString('latin1');
    await edit('string', '\xff', null, reversed);
    expect((await api('element', name)).bytes).toBe(reversed);
    await expect(edit('string', '\xff', null, `${reversed}x`)).rejects.toThrow(/^413/);
    const { digest } = await api('element', name);
    await call('APPEND', Buffer.from([0xff]), 'x');
    await expect(api('element', name)).rejects.toThrow(/^413/);
    await expect(api('replace', { ...name, digest, value: '' })).rejects.toThrow(
      /^409 The value has changed/,
    );
  });

  test('a TTL is set and removed, a key is deleted, and bad input changes nothing', async () => {
    const { call, api } = await start();
    await call('SELECT', 2);
    await call('SET', '', 'value');
    const key = { db: 2, key: '' };
    for (const seconds of [0, 0.5, -1, '5', undefined])
      await expect(api('expire', { ...key, seconds })).rejects.toThrow(/^400 seconds/);
    await expect(api('delete', { db: 2 })).rejects.toThrow(/^400 key/);
    const element = { ...key, type: 'string' };
    const { digest } = await api('element', element);
    for (const value of [undefined, 'not base64'])
      await expect(api('replace', { ...element, digest, value })).rejects.toThrow(/^400 value/);
    await expect(api('element', { ...key, type: 'stream' })).rejects.toThrow(/^400 type/);
    await api('expire', { ...key, seconds: 5000 });
    expect(await call('TTL', '')).toBeGreaterThan(1000);
    for (let i = 0; i < 2; i++) await api('expire', { ...key, persist: true });
    expect([await call('TTL', ''), await call('GET', '')]).toEqual([-1, 'value']);
    await api('delete', key);
    await expect(api('delete', key)).rejects.toThrow(/^409/);
    await expect(api('expire', { ...key, persist: true })).rejects.toThrow(/^409/);
  });
});

describe("the server's state applies", () => {
  test('maxmemory, a pause and a read-only replica', async () => {
    const { call, api, edit, run } = await start();
    await call('MSET', 'key', 'old', 'other', 'old');
    await call('CONFIG', 'SET', 'maxmemory', 1);
    await expect(edit('string', 'key', null, 'new')).rejects.toThrow(/^400 OOM/);
    await api('delete', { db: 0, key: 'other' });
    await call('CONFIG', 'SET', 'maxmemory', 0);

    await call('CLIENT', 'PAUSE', 600_000, 'WRITE');
    const saved = edit('string', 'key', null, 'new');
    await expect.poll(() => call('INFO', 'clients')).toContain('blocked_clients:1');
    expect(await call('GET', 'key')).toBe('old');
    await call('CLIENT', 'UNPAUSE');
    await saved;

    await call('REPLICAOF', '127.0.0.1', await freePort());
    await expect(edit('string', 'key', null, 'newer')).rejects.toThrow(/^400 READONLY/);
    await expect(api('delete', WRITES.delete)).rejects.toThrow(/^400 READONLY/);
    expect((await run('DEL key')).error).toMatch(/^READONLY/);
    expect(await call('GET', 'key')).toBe('new');
  });

  test('durable replication holds the reply, and a lost reply is reported as an unknown outcome', async () => {
    const { port, api } = httpClient(await freePort());
    const options =
      '--durable-replication yes --cluster-node-timeout 600000 --repl-diskless-sync-delay 0'.split(' ');
    const primary = await startKvasir([...options, '--http-port', `${port}`, '--http-console-writes', 'yes']);
    onTestFinished(() => primary.kill());
    const replica = await startKvasir([...options, '--replicaof', '127.0.0.1', `${primary.port}`]);
    onTestFinished(() => replica.kill());
    const admin = await primary.connect();
    await expect.poll(() => infoField(admin, 'durable_in_sync_replicas')).toBe('1');
    process.kill(replica.pid, 'SIGSTOP');
    const outcome = actions(api).run('INCR counter').catch(String);
    await expect.poll(() => infoField(admin, 'durable_held_clients')).toBe('1');
    const id = /id=(\d+) .*name=kvasir-http/.exec(String(await admin.send('CLIENT', 'LIST')))![1];
    await admin.send('CLIENT', 'KILL', 'ID', id);
    expect(await outcome).toMatch(/504 The command may or may not take effect/);
    process.kill(replica.pid, 'SIGCONT');
    expect(String(await admin.send('GET', 'counter'))).toBe('1');
  });

  test('a cluster: writes reach the owner, and a command follows MOVED and ASK', async () => {
    const { port, api } = httpClient(await freePort());
    const cluster = await createCluster({ 'http-port': port, 'http-console-writes': 'yes' });
    onTestFinished(() => cluster.close());
    const { edit, submit, run } = actions(api);
    const [, target, owner] = cluster.servers;
    expect(await submit('APPEND foo old')).toEqual({ node: `127.0.0.1:${cluster.nodes[2].port}`, reply: 3 });
    await edit('string', 'foo', null, 'new');
    expect(await owner.call('GET', 'foo')).toBe('new');
    expect((await run('MGET foo bar')).error).toMatch(/^CROSSSLOT/);
    const [targetId, ownerId] = await Promise.all(
      [target, owner].map((node) => node.call('CLUSTER', 'MYID')),
    );
    expect(await run('CLUSTER MYID', { node: targetId })).toMatchObject({ bytes: targetId });
    expect((await submit('EVAL return 1 foo')).node).toBeNull();
    for (const line of ['EVAL return 0', 'EVAL'])
      expect((await submit(line, { node: targetId })).node).toBe(`127.0.0.1:${cluster.nodes[1].port}`);
    await api('delete', { db: 0, key: 'foo' });

    const slot = await owner.call('CLUSTER', 'KEYSLOT', 'foo');
    await target.call('CLUSTER', 'SETSLOT', slot, 'IMPORTING', ownerId);
    await owner.call('CLUSTER', 'SETSLOT', slot, 'MIGRATING', targetId);
    expect(await submit('APPEND foo x')).toEqual({ node: `127.0.0.1:${cluster.nodes[1].port}`, reply: 1 });
    await expect(api('delete', { db: 0, key: 'foo' })).rejects.toThrow(/^409 ASK .*slot is moving/);
  });
});

describe('typed commands', () => {
  test('run only after a confirmation if they can destroy data', async () => {
    const { call, submit, run } = await start();
    await call('SET', 'key', 'value');
    const destructive =
      'flushall;FLUSHDB;DEL key;SET key x;GETDEL key;EXPIRE key 0;RENAME key b;HSETEX h FIELDS 1 a b;SWAPDB 0 1;XADD s MAXLEN 1 * a b;EVAL return 0;FUNCTION FLUSH;SCRIPT FLUSH;CONFIG SET maxmemory 1;ACL LOG RESET;SHUTDOWN;REPLICAOF NO ONE;KEYS *;NOSUCH';
    for (const line of destructive.split(';'))
      expect(await submit(line), line).toEqual({ warning: expect.any(String), node: expect.any(String) });
    expect(await call('GET', 'key')).toBe('value');
    for (const line of 'GET key;RPUSH list a;XADD s * a b;INFO;CONFIG GET port;ACL LOG;XREAD STREAMS block 0'.split(
      ';',
    ))
      expect(await submit(line), line).toHaveProperty('reply');
    expect(await run('DEL key')).toBe(1);
    expect((await run('NOSUCH')).error).toMatch(/^ERR unknown command/);
  });

  test('do not run on another server than the confirmation named, as behind a load balancer', async () => {
    const [first, second] = [await start(), await start()];
    for (const { call } of [first, second]) await call('SET', 'key', 'value');
    const { node: confirmedNode } = await first.submit('FLUSHALL');
    await expect(second.run('FLUSHALL', { confirmedNode })).rejects.toThrow(/^409 .*was not sent/);
    await first.run('FLUSHALL', { confirmedNode });
    expect([await first.call('DBSIZE'), await second.call('DBSIZE')]).toEqual([0, 1]);
  });

  test('that block, subscribe, change the connection or are protected are refused, also when renamed', async () => {
    const { call, run } = await start({
      'rename-command': ['subscribe listen'],
      'enable-debug-command': 'local',
      'enable-protected-configs': 'local',
    });
    const refused =
      'BLPOP a 0;XREAD BLOCK 0 STREAMS a $;XREADGROUP GROUP streams c BLOCK 0 STREAMS a >;WAIT 1 0;listen a;PSUBSCRIBE a;MONITOR;SYNC;MULTI;WATCH a;SELECT 1;AUTH x;HELLO 3;QUIT;client REPLY OFF;CLIENT TRACKING ON;SCRIPT DEBUG YES;DEBUG JMAP;MODULE UNLOAD a;CONFIG SET hz 10 DbFileName x';
    for (const line of refused.split(';'))
      await expect(run(line), line).rejects.toThrow(/^400 .* was not sent\. /);
    expect(await call('CONFIG', 'GET', 'dbfilename')).toEqual(['dbfilename', 'dump.rdb']);
    expect(await run('PING')).toMatchObject({ bytes: 'PONG' });
  });

  test('keep the digits of an integer, and say where a reply was cut', async () => {
    const { call, run } = await start();
    expect(await run('INCRBY n 9007199254740993', { db: 1 })).toMatchObject({ bytes: '9007199254740993' });
    expect(await run('MGET n')).toEqual({ items: [null], length: 1 });
    await call('RPUSH', 'list', ...Array(1500).fill('x'));
    const { items, length } = await run('LRANGE list 0 -1');
    expect([items.length, length]).toEqual([1000, 1500]);
    await call('SETRANGE', 'long', 999_999, 'x');
    const long = await run('GET long');
    expect([long.bytes.length, long.length]).toEqual([256 * 1024, 1_000_000]);
  });
});

test.skipIf(!valkey)(
  'kvasir console writes to Valkey only with --allow-writes, and hides its polling',
  async () => {
    const server = await startValkey(valkey!);
    onTestFinished(() => server.stop());
    const client = await server.connect();
    const [readOnly, api] = await Promise.all([serve(server.port), serve(server.port, '--allow-writes')]);
    await expect(readOnly('delete', WRITES.delete)).rejects.toThrow(/^403 .*--allow-writes/);
    await checkEdits(client.send.bind(client), api);

    await client.send('CONFIG', 'SET', 'slowlog-log-slower-than', 0);
    await api('stats', { latency: true });
    await actions(api).run('GET string');
    const { entries, hidden } = await api('commandlog', { log: 'slow' });
    expect(entries.map(({ args }) => args[0]).slice(0, 2)).toEqual(['GET', 'CONFIG']);
    expect(hidden).toBeGreaterThan(2);
  },
);

test('a field that expires during an edit does not return without its TTL', async () => {
  const port = await freePort();
  const { call } = await start({ port, 'enable-debug-command': true });
  const network = new Network();
  onTestFinished(() => network.close());
  network.name('127.0.0.1', 'console');
  const api = await serve(await network.relay('server', port), '--allow-writes');
  await call('DEBUG', 'SET-ACTIVE-EXPIRE', 0);
  await call('HSET', 'hash', 'field', 'old', 'other', 'value');
  const save = await actions(api).open('hash', 'hash', 'field');
  network.hold({ from: 'console', to: 'server', by: 'from', word: 'HPTTL' });
  await call('HPEXPIRE', 'hash', 1000, 'FIELDS', 1, 'field');
  const outcome = save('new').catch((error) => error.message);
  await expect.poll(() => call('HEXISTS', 'hash', 'field')).toBe(0);
  network.release();
  expect(await outcome).toMatch(/^409/);
  expect(await call('HEXISTS', 'hash', 'field')).toBe(0);
});
