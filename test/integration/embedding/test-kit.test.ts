/** The clock, snapshots and reset of an embedded server. */
import { createHook } from 'node:async_hooks';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, type EmbeddedServer, type ServerOptions, useServer } from 'kvasir';
import * as vitest from 'vitest';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { RespClient, RespError } from '../../support/resp-client.js';

const HOUR = 3_600_000;

async function start(options: ServerOptions = {}) {
  const server = createServer({ 'enable-debug-command': 'yes', ...options });
  onTestFinished(() => server.close({ save: false }));
  await server.listen();
  return server;
}

async function connect(server: EmbeddedServer) {
  const client = await RespClient.connect({ port: server.address!.port });
  onTestFinished(() => client.close());
  await client.send('PING');
  return client;
}

function temporaryFolder() {
  const dir = mkdtempSync(join(tmpdir(), 'kvasir-kit-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

const run = (server: EmbeddedServer, line: string) => server.call(...(line.split(' ') as [string]));
const blocked = async (server: EmbeddedServer) =>
  /blocked_clients:(\d+)/.exec(`${await run(server, 'INFO clients')}`)![1];

async function timeOf(server: EmbeddedServer) {
  const [seconds, micros] = (await server.call('TIME')) as string[];
  return Number(seconds) * 1000 + Math.floor(Number(micros) / 1000);
}

describe.each([false, true])('worker: %s', (worker) => {
  test('keys and fields expire as soon as the clock reaches their time', async () => {
    const server = await start({ worker, 'notify-keyspace-events': 'Ex' });
    const subscriber = await connect(server);
    await subscriber.send('SUBSCRIBE', '__keyevent@0__:expired');
    await server.clock.freeze();
    for (const line of ['SET k v EX 60', 'HSET h a 1 b 2', 'HEXPIRE h 60 FIELDS 1 a'])
      await run(server, line);
    await server.clock.advance(59_999);
    expect([await run(server, 'PTTL k'), await run(server, 'HLEN h')]).toEqual([1, 2]);
    await server.clock.advance(1);
    expect([await run(server, 'DBSIZE'), await run(server, 'HLEN h')]).toEqual([1, 1]);
    expect(await subscriber.readReply()).toEqual(['message', '__keyevent@0__:expired', 'k']);
  });

  test('stream IDs, TIME and idle times follow the clock', async () => {
    const server = await start({ worker });
    const client = await connect(server);
    await server.clock.freeze();
    await server.clock.set(new Date(5000));
    expect(await run(server, 'XADD s * f v')).toBe('5000-0');
    for (const line of ['SET k v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >'])
      await run(server, line);
    const id = await client.send('CLIENT', 'ID');
    await server.clock.advance(HOUR);
    expect([server.clock.now(), await timeOf(server)]).toEqual([HOUR + 5000, HOUR + 5000]);
    expect(await server.call('EVAL', 'return redis.call("TIME")[1]', 0)).toBe('3605');
    expect(await run(server, 'XPENDING s g - + 1')).toEqual([['5000-0', 'c', HOUR, 1]]);
    expect(await run(server, 'OBJECT IDLETIME k')).toBe(3600);
    const idle = /idle=(\d+)/.exec(`${await run(server, `CLIENT LIST ID ${id}`)}`)![1];
    expect(Number(idle)).toBeGreaterThanOrEqual(3600);
  });

  test('timeouts end by advance(), and not by set()', async () => {
    const server = await start({ worker });
    const [popper, waiter] = [await connect(server), await connect(server)];
    await server.clock.freeze();
    const replies = Promise.all([popper.send('BLPOP', 'list', '0.002'), waiter.send('WAIT', 1, 2)]);
    await server.clock.set(server.clock.now() + HOUR);
    await server.clock.advance(1);
    expect(await blocked(server)).toBe('2');
    await server.clock.advance(1);
    expect(await replies).toEqual([null, 0]);
  });

  test('a running clock keeps its lead, and timeouts still end by themselves', async () => {
    const server = await start({ worker });
    await server.clock.freeze();
    await server.clock.advance(HOUR);
    const frozenAt = server.clock.now();
    await server.clock.resume();
    expect(await run(server, 'BLPOP list 0.01')).toBeNull();
    expect(await timeOf(server)).toBeGreaterThanOrEqual(frozenAt + 9);
    const client = await connect(server);
    const reply = client.send('BLPOP', 'list', 3600);
    await server.clock.advance(HOUR);
    expect(await reply).toBeNull();
  });

  test('reset() returns to a snapshot with every kind of data, any number of times', async () => {
    const server = await start({ worker });
    for (const line of [
      'SET s v EX 100',
      'HSET doc:1 title red',
      'RPUSH l a b',
      'ZADD z 1 a',
      'XADD x 1-1 f v',
      'JSON.SET j $ {"a":[1]}',
      'BF.ADD b one',
      'VADD v VALUES 2 1 0 east',
      'FT.CREATE idx PREFIX 1 doc: SCHEMA title TEXT',
    ])
      await run(server, line);
    const queries = [
      'DEBUG DIGEST',
      'JSON.GET j',
      'BF.EXISTS b one',
      'VSIM v VALUES 2 1 0',
      'FT.SEARCH idx red',
      'FT._LIST',
    ];
    const observe = () => Promise.all(queries.map((line) => run(server, line)));
    const before = await observe();
    expect(before.slice(1, 5)).toEqual(['{"a":[1]}', 1, ['east'], [1, 'doc:1', ['title', 'red']]]);
    const snapshot = await server.snapshot();
    for (let round = 0; round < 2; round++) {
      await server.clock.advance(HOUR);
      for (const line of [
        'HSET doc:2 title red',
        'DEL j b v',
        'FT.CREATE other SCHEMA t TAG',
        'SELECT 2',
        'SET k v',
      ])
        await run(server, line);
      await server.reset(snapshot);
      expect(await observe()).toEqual(before);
      await server.reset();
      expect([await run(server, 'DEBUG DIGEST'), await run(server, 'FT._LIST')]).toEqual([
        '0'.repeat(40),
        [],
      ]);
      await server.reset(snapshot);
    }
  });

  test('reset() restores scripts, functions, users and settings', async () => {
    const server = await start({ worker, maxclients: 50 });
    const queries = ['ACL LIST', 'CONFIG GET *', 'FUNCTION LIST'];
    const sha = (await server.call('SCRIPT', 'LOAD', 'return 1')) as string;
    await run(server, 'SCRIPT FLUSH');
    const observe = () => Promise.all([...queries, `SCRIPT EXISTS ${sha}`].map((line) => run(server, line)));
    const initial = await observe();
    await server.call('SCRIPT', 'LOAD', 'return 1');
    const counter =
      '#!lua name=lib\nlocal n = 0\nredis.register_function("next", function() n = n + 1 return n end)';
    await server.call('FUNCTION', 'LOAD', counter);
    await run(server, 'ACL SETUSER app on >secret ~app:* +get');
    await run(server, 'CONFIG SET maxclients 7 notify-keyspace-events KEA requirepass one');
    const changed = await observe();
    const snapshot = await server.snapshot();
    expect(await run(server, 'FCALL next 0')).toBe(1);
    await server.reset(snapshot);
    expect(await run(server, 'FCALL next 0')).toBe(1);
    await server.call('CONFIG', 'SET', 'client-output-buffer-limit', 'normal 1mb 0 0', 'save', '5 5');
    await server.reset();
    expect(await observe()).toEqual(initial);
    expect(await (await connect(server)).send('GET', 'k')).toBeNull();
    await server.reset(snapshot);
    expect(await observe()).toEqual(changed);
    expect(await (await connect(server)).send('AUTH', 'app', 'secret')).toBe('OK');
  });
});

test('reset() ends later subscriptions, and keeps the connections', async () => {
  const server = await start();
  const [early, late] = [await connect(server), await connect(server)];
  await early.send('SUBSCRIBE', 'news');
  const snapshot = await server.snapshot();
  await late.send('PSUBSCRIBE', '*');
  await server.reset();
  expect(await run(server, 'PUBLISH news 1')).toBe(0);
  await server.reset(snapshot);
  expect(await run(server, 'PUBLISH news 2')).toBe(1);
  expect(await early.readReply()).toEqual(['message', 'news', '2']);
  expect(await late.send('PUNSUBSCRIBE', '*')).toEqual(['punsubscribe', '*', 0]);
});

test('reset() serves blocked clients, fails watchers, and ends pauses and statistics', async () => {
  const server = await start({ 'slowlog-log-slower-than': 0 });
  const [popper, watcher] = [await connect(server), await connect(server)];
  await run(server, 'RPUSH list a');
  const snapshot = await server.snapshot();
  await server.reset();
  await watcher.send('WATCH', 'list');
  const popped = popper.send('BLPOP', 'list', 0);
  await run(server, 'CLIENT PAUSE 1000000 WRITE');
  await server.reset(snapshot);
  expect(await popped).toEqual(['list', 'a']);
  expect((await watcher.pipeline([['MULTI'], ['EXEC']]))[1]).toBeNull();
  await server.reset();
  expect(await run(server, 'SLOWLOG LEN')).toBe(0);
  expect(await run(server, 'INFO commandstats')).not.toContain('blpop');
});

test('reset() reaches replicas and the append-only file', async () => {
  const server = await start({ dir: temporaryFolder(), appendonly: true, 'repl-diskless-sync-delay': 0 });
  const replica = await start({ replicaof: ['127.0.0.1', server.address!.port], loglevel: 'nothing' });
  await run(server, 'SET kept v');
  const snapshot = await server.snapshot();
  await run(server, 'SET later v');
  await expect.poll(() => run(replica, 'DBSIZE')).toBe(2);
  await server.reset(snapshot);
  await expect.poll(() => run(replica, 'KEYS *')).toEqual(['kept']);
  await expect(replica.reset()).rejects.toMatchObject({ code: 'ERR_KVASIR_SNAPSHOT' });
  await server.close();
  await server.listen();
  expect(await run(server, 'KEYS *')).toEqual(['kept']);
});

test('reset() undoes REPLICAOF', async () => {
  const [primary, server] = [await start(), await start({ loglevel: 'nothing' })];
  await server.call('REPLICAOF', '127.0.0.1', primary.address!.port);
  await expect(server.snapshot()).rejects.toMatchObject({ code: 'ERR_KVASIR_SNAPSHOT' });
  await server.reset();
  expect(await run(server, 'SET k v')).toBe('OK');
});

test('a clock in the past decides which saved keys have expired', async () => {
  const server = await start({ dir: temporaryFolder() });
  await server.clock.set(HOUR);
  await run(server, 'SET k v EX 3600');
  await server.close();
  await server.listen();
  expect(await run(server, 'GET k')).toBe('v');
});

test('followDate() follows fake timers without an await', async () => {
  const server = await start();
  const client = await connect(server);
  await server.clock.followDate();
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  await run(server, 'SET k v EX 30');
  expect(await run(server, 'XADD s * f v')).toBe('0-1');
  const reply = client.send('BLPOP', 'list', 30);
  await server.clock.settle();
  vi.advanceTimersByTime(29_000);
  expect([await run(server, 'TTL k'), await blocked(server)]).toEqual([1, '1']);
  vi.advanceTimersByTime(1000);
  expect(await reply).toBeNull();
  expect(await run(server, 'GET k')).toBeNull();
  vi.useRealTimers();
  const before = Date.now();
  expect(await timeOf(server)).toBeGreaterThanOrEqual(before);
  expect(await run(server, 'BLPOP list 0.01')).toBeNull();
});

test('a fixed date is followed whatever has fixed it, and timeouts still end', async () => {
  const server = await start();
  await server.clock.followDate();
  const { now } = Date;
  onTestFinished(() => {
    Date.now = now;
  });
  Date.now = new Proxy(now, { apply: () => HOUR });
  expect(await run(server, 'BLPOP list 0.01')).toBeNull();
  expect(await timeOf(server)).toBe(HOUR);
});

test('following a spy adds no call to it', async () => {
  const server = await start();
  await server.clock.followDate();
  const spy = vi.spyOn(Date, 'now').mockReturnValue(HOUR);
  onTestFinished(() => spy.mockRestore());
  expect([await timeOf(server), spy.mock.calls.length]).toEqual([HOUR, 0]);
});

test("a reset holds the snapshot's fake date until Date is fake again", async () => {
  const server = await start();
  await server.clock.followDate();
  onTestFinished(() => void vi.useRealTimers());
  vi.setSystemTime(HOUR);
  await run(server, 'SET k v PX 10');
  const snapshot = await server.snapshot();
  vi.useRealTimers();
  for (let round = 0; round < 2; round++) {
    await server.reset(snapshot);
    expect([await run(server, 'PTTL k'), server.clock.now()]).toEqual([10, HOUR]);
    vi.setSystemTime(HOUR + 4);
    expect(await run(server, 'PTTL k')).toBe(6);
    vi.useRealTimers();
    expect(await run(server, 'PTTL k')).toBe(-2);
    expect(server.clock.now()).toBeGreaterThan(2 * HOUR);
  }
});

test('the async resource of a server tells Jest that it is no open handle', async () => {
  const resources: { hasRef(): boolean }[] = [];
  const hook = createHook({
    init: (_id, type, _trigger, resource) => void (type === 'kvasir' && resources.push(resource as never)),
  }).enable();
  await start().finally(() => hook.disable());
  expect(resources.map((resource) => resource.hasRef())).toEqual([false]);
});

test('advance() waits for a client that needs several commands to block', async () => {
  const server = await start();
  const client = await connect(server);
  await server.clock.freeze();
  const work = async () => {
    for (let i = 0; i < 20; i++) await client.send('PING');
    return client.send('BLPOP', 'list', 1);
  };
  const reply = work();
  await server.clock.advance(1000);
  expect(await reply).toBeNull();
});

test("one server's clock leaves the others alone", async () => {
  const [moved, other] = [await start(), await start()];
  await run(other, 'SET k v EX 3000');
  await moved.clock.advance(HOUR);
  expect(await run(other, 'GET k')).toBe('v');
});

test('invalid arguments change nothing', async () => {
  const [server, other] = [await start(), await start({ worker: true })];
  await run(server, 'SET k v');
  const attempts = [
    ...[-1, Number.NaN, Infinity, '5' as never].map((ms) => () => server.clock.advance(ms)),
    ...[-1, new Date(Number.NaN), 1e18, '2030' as never].map((time) => () => server.clock.set(time)),
    () => other.clock.followDate(),
    async () => server.reset(await other.snapshot()),
    () => server.reset(null as never),
  ];
  for (const attempt of attempts) await expect(attempt()).rejects.toThrow(TypeError);
  expect(await run(server, 'GET k')).toBe('v');
  expect(() => useServer({} as never)).toThrow('vitest');
  await server.close();
  await expect(server.reset()).rejects.toMatchObject({ code: 'ERR_SERVER_NOT_RUNNING' });
});

describe('useServer', () => {
  const server = useServer(vitest);
  const { url } = server;
  vitest.beforeAll(() => server.call('SET', 'fixture', 1));

  test.each([1, 2, 3])('starts test %i from the fixture', async (n) => {
    expect([server.url, await server.call('INCR', 'fixture')]).toEqual([url, 2]);
    if (n === 2) await server.close();
  });

  describe.each(['one', 'two'])('in block %s', (name) => {
    vitest.aroundAll(async (runBlock) => {
      await server.call('RPUSH', 'around', name);
      await runBlock();
    });
    test('keeps what aroundAll has stored', async () => {
      expect(await server.call('LPOP', 'around', 9)).toEqual([name]);
    });
  });
});

test.each([false, true])(
  'in an unknown runner, files share a port and late fixtures stay (worker: %s)',
  async (worker) => {
    let port = 0;
    for (let file = 0; file < 2; file++) {
      const run: Record<string, () => Promise<void>> = {};
      const names = ['beforeAll', 'beforeEach', 'afterEach', 'afterAll'];
      const hooks = Object.fromEntries(
        names.map((name) => [name, (hook: unknown) => Object.assign(run, { [name]: hook })]),
      );
      const server = useServer(hooks as never, { port, worker });
      onTestFinished(() => server.close());
      if (!worker) expect(server.address).toBeDefined();
      await run.beforeAll!();
      ({ port } = server.address);
      for (const fixtures of [1, 2]) {
        await server.call('INCR', 'fixtures');
        await run.beforeEach!();
        expect(await server.call('INCRBY', 'fixtures', 10)).toBe(fixtures + 10);
        await run.afterEach!();
      }
      await run.afterAll!();
    }
  },
);

describe('options', () => {
  test('a missing dir is created', async () => {
    const dir = join(temporaryFolder(), 'a/b');
    await (await start({ dir })).close();
    expect(existsSync(join(dir, 'dump.rdb'))).toBe(true);
    writeFileSync(join(dir, 'file'), '');
    expect(() => createServer({ dir: join(dir, 'file') })).toThrow(/^dir: cannot create/);
  });

  test('password and host work', async () => {
    const server = await start({ password: 'secret', host: '127.0.0.2', requirepass: undefined });
    const client = await RespClient.connect({ host: '127.0.0.2', port: server.address!.port });
    onTestFinished(() => client.close());
    expect(await client.send('GET', 'k')).toBeInstanceOf(RespError);
    expect(await client.send('AUTH', 'secret')).toBe('OK');
    expect(() => createServer({ password: 'a', requirepass: 'b' })).toThrow('requirepass is given twice');
  });

  test('a misspelt option names the right one', () => {
    expect(() => createServer({ maxmemoryPolicy: 'noeviction' })).toThrow("Did you mean 'maxmemory-policy'?");
    for (const [name, meant] of Object.entries({
      max_memory: 'maxmemory',
      prot: 'port',
      wroker: 'worker',
      pasword: 'password',
    }))
      expect(() => createServer({ [name]: 1 })).toThrow(`Did you mean '${meant}'?`);
    expect(() => createServer({ colour: 1 })).toThrow(/'colour'$/);
  });
});
