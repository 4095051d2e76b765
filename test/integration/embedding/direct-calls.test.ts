/** callSync(), multi(), and what call() guarantees without a socket. */
import { globSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createGroup, createServer, type EmbeddedServer, ReplyError } from 'kvasir';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { range } from '../../support/dataset.js';
import { connectTo, infoNumber, startEmbedded, temporaryDir } from '../../support/embedded.js';
import { commandText } from '../../support/resp-client.js';

const coded = (code: string, rest: object = {}) => expect.objectContaining({ code, ...rest });
const wouldBlock = (reason: string) => coded('ERR_KVASIR_WOULD_BLOCK', { reason });
const blockedClients = (server: EmbeddedServer) =>
  infoNumber(server.callSync('INFO', 'clients'), 'blocked_clients');

describe.each([
  ['callSync', false],
  ['call', false],
  ['call', true],
] as const)('the values of %s(), worker: %s', (method, worker) => {
  test('are those of a client library', async () => {
    const server = await startEmbedded({ worker });
    const call = async (...words: Parameters<typeof server.call>) => server[method](...words);
    const buffers = method === 'call' ? server.callBuffer : server.callBufferSync;
    await call('SET', 'n', 2n ** 53n - 2n);
    expect([await call('INCR', 'n'), await call('INCR', 'n')]).toEqual([2 ** 53 - 1, 2n ** 53n]);
    expect(await call('DECRBY', 'least', 2n ** 63n - 1n).then(() => call('DECR', 'least'))).toBe(
      -(2n ** 63n),
    );
    const texts = [
      '',
      'é😀\0',
      'a\ud800',
      `${'x'.repeat(70_000)}é`,
      'いろは'.repeat(400_000),
      'é'.repeat(300),
      ...[47, 48, 49].flatMap((length) => ['x', 'é', 'Ā', '😀'].map((last) => 'x'.repeat(length - 1) + last)),
    ];
    for (const text of texts) expect((await call('ECHO', text)) === Buffer.from(text).toString()).toBe(true);
    for (const hex of [
      'c1bf',
      'e09fbf',
      'e0a080',
      'ed9fbf',
      'ee8080',
      'dfbf',
      'f09f9880',
      'e282c3',
      'ff',
      'c3',
      'eda080',
      'c080',
      'f4908080',
      'e282',
      'efbbbf',
      'f09f98',
    ]) {
      for (const bytes of [
        Buffer.from(hex, 'hex'),
        Buffer.from(`${'c3a9'.repeat(200)}${hex}${'41'.repeat(9)}`, 'hex'),
      ]) {
        expect(await call('ECHO', new Uint8Array(bytes))).toBe(bytes.toString());
        expect(await buffers.call(server, 'ECHO', bytes)).toEqual(bytes);
      }
    }
    const items = range(5000).map((i) => (i % 1000 === 0 ? 'v'.repeat(20_000) : `${i}`));
    await call('RPUSH', 'list', ...items);
    expect(await call('LRANGE', 'list', 0, -1)).toEqual(items);
    expect(`${await buffers.call(server, 'LRANGE', 'list', 0, -1)}` === `${items}`).toBe(true);
    await call('MSET', 'a', items[0]!, 'b', 1.5);
    expect(await call('MGET', 'a', 'none', 'b', 'a')).toEqual([items[0], null, '1.5', items[0]]);
    expect(await call('EVAL', "return {{}, {1, {false}}, {err = 'MY fault'}, {ok = 'FINE'}}", 0)).toEqual([
      [],
      [1, [null]],
      new ReplyError('MY fault'),
      'FINE',
    ]);
    await expect(call('INCR', 'list')).rejects.toEqual(coded('WRONGTYPE', { name: 'ReplyError' }));
    await expect(call('GET', {} as never)).rejects.toThrow(`Argument 2 of ${method}() must be`);
    await expect(call('hello', 3)).rejects.toThrow(`${method}() cannot run HELLO 3`);
    await call('CONFIG', 'SET', 'proto-max-bulk-len', '1mb');
    await expect(call('SET', 'k', texts[4]!)).rejects.toThrow(/invalid bulk length|closed the connection/);
    // A worker's socket may close only after the next call has been sent.
    await expect.poll(() => call('EXISTS', 'k')).toBe(0);
  });
});

describe('call()', () => {
  test('sees what a client of the same program has sent before', async () => {
    const server = await startEmbedded();
    const client = await connectTo(server);
    for (const i of range(50)) {
      const set = client.send('SET', 'k', i);
      expect(await server.call('GET', 'k')).toBe(`${i}`);
      await set;
    }
  });

  test.each([false, true])(
    'copies its arguments, also before the server has started (worker: %s)',
    async (worker) => {
      const server = createServer({ worker, dir: temporaryDir() });
      onTestFinished(() => server.close({ save: false }));
      void server.listen();
      const bytes = Buffer.alloc(100_000);
      for (let round = 0; round < 2; round++) {
        const echoes = [];
        for (const i of range(30)) {
          echoes.push(server.callBuffer<Buffer>('ECHO', bytes.fill(i)));
          await null;
        }
        for (const [i, echo] of (await Promise.all(echoes)).entries())
          expect(echo.equals(bytes.fill(i))).toBe(true);
      }
    },
  );

  test.each([false, true])('lets no write come between LRANGE and DEL (worker: %s)', async (worker) => {
    const server = await startEmbedded({ worker, 'command-slice-threshold': 10 });
    const writer = await connectTo(server);
    let pushed = await server.call<number>('RPUSH', 'list', ...range(20_000));
    let taken: string[] | undefined;
    void server.call<string[]>('LRANGE', 'list', 0, -1).then((items) => {
      taken = items;
    });
    const deleted = server.call('DEL', 'list');
    for (; taken === undefined; pushed++) await writer.send('RPUSH', 'list', 'late');
    await deleted;
    expect(taken.length + (await server.call<number>('LLEN', 'list'))).toBe(pushed);
  });

  test('is neither refused by maxclients nor closed by timeout', async () => {
    const server = await startEmbedded({ maxclients: 1, timeout: 1 });
    const idle = await connectTo(server);
    const ids = async () => [await server.call('CLIENT', 'ID'), server.callSync('CLIENT', 'ID')];
    const before = await ids();
    await idle.closed();
    expect(await ids()).toEqual(before);
  });
});

describe.each([false, true])('multi(), worker: %s', (worker) => {
  test('runs as one transaction, in order with call()', async () => {
    const server = await startEmbedded({ worker });
    const increment = ['INCR', 'n'];
    const replies = await Promise.all([
      server.call('INCR', 'n'),
      server.multi([increment, ['LPOP', 'n'], increment]),
      server.call('INCR', 'n'),
      server.multi([]),
    ]);
    expect(replies).toEqual([1, [2, coded('WRONGTYPE'), 3], 4, []]);
    await expect(server.multi([increment, ['GET']])).rejects.toEqual(
      coded('EXECABORT', { message: expect.stringContaining('wrong number of arguments') }),
    );
    for (const commands of [
      [increment, ['exec']],
      [increment, ['GET', null]],
      [increment, []],
      increment,
      null,
    ])
      await expect(server.multi(commands as never)).rejects.toEqual(coded('ERR_INVALID_ARG_VALUE'));
    await server.call('MULTI');
    await expect(server.multi([increment])).rejects.toEqual(coded('ERR_KVASIR_TRANSACTION'));
    expect(await server.call('EXEC')).toEqual([]);
    await server.call('WATCH', 'n');
    expect(await server.call('INCR', 'n')).toBe(5);
    await expect(server.multi([increment])).rejects.toEqual(coded('ERR_KVASIR_WATCH'));
    expect(await server.multi([increment])).toEqual([6]);
  });
});

describe('callSync()', () => {
  test('runs earlier calls first, as a client of its own, and reset() renews both', async () => {
    const server = await startEmbedded({ 'command-slice-threshold': 10 });
    const earlier = [server.call('RPUSH', 'list', ...range(20_000)), server.call('LRANGE', 'list', 0, -1)];
    earlier.push(server.call('SET', 'k', 'v'), server.call('SELECT', 2));
    expect(server.callSync('GET', 'k')).toBe('v');
    expect(await Promise.all(earlier)).toEqual([20_000, range(20_000).map(String), 'OK', 'OK']);
    server.callSync('SELECT', 1);
    await server.reset();
    expect(`${server.callSync('CLIENT', 'INFO')}${await server.call('CLIENT', 'INFO')}`).toMatch(
      /db=0.*\n.*db=0/,
    );
  });

  test('serves blocked clients, but no other command starts within a stretch', async () => {
    const server = await startEmbedded();
    const [waiting, writer] = [await connectTo(server), await connectTo(server)];
    const pipelines = Promise.all([
      waiting.pipeline([
        ['BLPOP', 'a', 0],
        ['INCR', 'n'],
      ]),
      server.call('BLPOP', 'b', 0),
      server.call('INCR', 'n'),
    ]);
    await expect.poll(() => blockedClients(server)).toBe(2);
    writer.write(commandText('INCR', 'n'));
    expect(server.callSync('BLPOP', 'a', 0)).toBeNull();
    for (const key of ['a', 'b']) server.callSync('RPUSH', key, 'job');
    expect(server.callSync('EXISTS', 'a', 'b')).toBe(0);
    // Long enough for the cron to run.
    for (const until = Date.now() + 150; Date.now() < until;) expect(server.callSync('GET', 'n')).toBeNull();
    await Promise.all([pipelines, writer.readReply()]);
    expect(server.callSync('GET', 'n')).toBe('3');
  });

  test("leaves alone the requests that were read before another server's turn", async () => {
    const [first, second] = [await startEmbedded(), await startEmbedded()];
    const client = await connectTo(second);
    await client.send('SET', 'k', 'old');
    const value = 'v'.repeat(20_000);
    // The first server reads `Date` in its turn, and the promise reaction follows that turn.
    const stretch = new Promise((resolve) => {
      const spy = vi.spyOn(Date, 'now');
      onTestFinished(() => spy.mockRestore());
      first.clock.followDate().then(() => {
        client.write(commandText('SET', 'k', value));
        void first.call('PING');
        spy.mockImplementation(() => {
          resolve(undefined);
          return 1e12;
        });
      });
    }).then(() => {
      const seen = new Set();
      for (const until = performance.now() + 150; performance.now() < until;)
        seen.add(second.callSync('GET', 'k'));
      return [...seen];
    });
    expect(await stretch).toEqual(['old']);
    expect([await client.readReply(), second.callSync('GET', 'k')]).toEqual(['OK', value]);
  });

  test('expires keys and evicts in a loop', async () => {
    const server = await startEmbedded({ maxmemory: '20mb', 'maxmemory-policy': 'allkeys-lru' });
    for (const i of range(1000)) server.callSync('SET', `brief${i}`, 'v', 'PX', 1);
    while (server.callSync<number>('DBSIZE') > 0);
    for (const i of range(200_000)) server.callSync('SET', `small${i}`, 'v'.repeat(100));
    const value = Buffer.alloc(500_000);
    for (const i of range(60)) expect(server.callSync('SET', `large${i}`, value)).toBe('OK');
    expect(infoNumber(server.callSync('INFO', 'memory'), 'used_memory')).toBeLessThan(24 << 20);
  });

  test('a save ends in a loop of failing commands, which all throw', async () => {
    const server = await startEmbedded({ dir: temporaryDir(), appendonly: false });
    server.callSync('SET', 'k', 'v');
    server.callSync('BGSAVE');
    for (const until = performance.now() + 300; performance.now() < until;)
      expect(() => server.callSync('LPOP', 'k')).toThrow(ReplyError);
    await expect.poll(() => server.callSync('INFO', 'persistence')).toContain('rdb_bgsave_in_progress:0');
  });

  test("finishes another client's long command that holds its key", async () => {
    const server = await startEmbedded({ 'command-slice-threshold': 10 });
    server.callSync('RPUSH', 'list', ...range(50_000));
    const read = (await connectTo(server)).send('LRANGE', 'list', 0, -1);
    while (blockedClients(server) === 0) await new Promise(setImmediate);
    expect(server.callSync('LPOP', 'list')).toBe('0');
    expect(await read).toHaveLength(50_000);
  });

  test('writes the AOF before it returns, and notifies watchers and trackers', async () => {
    const dir = temporaryDir();
    const server = await startEmbedded({ dir, appendonly: true, appendfsync: 'always' });
    const client = await connectTo(server);
    await client.pipeline([
      ['HELLO', 3],
      ['CLIENT', 'TRACKING', 'ON'],
      ['GET', 'k'],
      ['WATCH', 'k'],
      ['MULTI'],
    ]);
    server.callSync('SET', 'k', 'written');
    const folder = join(dir, 'appendonlydir');
    expect(
      readdirSync(folder)
        .map((name) => readFileSync(join(folder, name), 'latin1'))
        .join(),
    ).toContain('written');
    expect(await client.readPush()).toEqual(['invalidate', ['k']]);
    expect(await client.send('EXEC')).toBeNull();
    expect(server.callSync('INFO', 'commandstats')).toContain('cmdstat_set:calls=1,');
  });

  test.each([
    ['a journal', {}, '*.journal'],
    ['an AOF', { appendonly: true }, 'appendonlydir/*.incr.aof'],
  ])('leaves no write for process.exit() to lose while the fsync of %s runs', async (_, options, pattern) => {
    const dir = temporaryDir();
    const server = await startEmbedded({ dir, ...options });
    server.callSync('INCR', 'n');
    const file = join(dir, globSync(pattern, { cwd: dir })[0]!);
    let unwritten = 0;
    // An fsync starts once a second.
    for (let size = 0, until = performance.now() + 1200; performance.now() < until;) {
      server.callSync('INCR', 'n');
      const before = size;
      size = statSync(file).size;
      if (size === before) unwritten++;
    }
    expect(unwritten).toBe(0);
  });

  test('gets the reply of a script that has made the server busy', async () => {
    const server = await startEmbedded({ 'busy-reply-threshold': 1, loglevel: 'nothing' });
    const script = `
      local function now() local t = redis.call('TIME') return t[1] * 1e6 + t[2] end
      local began = now()
      while now() < began + 200000 do end
      return redis.call('INCR', 'n')`;
    server.callSync('SELECT', 1);
    expect([server.callSync('EVAL', script, 0), server.callSync('GET', 'n')]).toEqual([1, '1']);
  });

  test('does not time out a client whose request waits for the end of a loop', async () => {
    const server = await startEmbedded({ timeout: 1 });
    const [waiting, idle] = [await connectTo(server), await connectTo(server)];
    await waiting.send('PING');
    const id = await idle.send('CLIENT', 'ID');
    const set = waiting.send('SET', 'k', 'v');
    while (server.callSync('CLIENT', 'LIST', 'ID', `${id}`) !== '');
    expect(await set).toBe('OK');
  });

  test('follows a fake Date, and is refused inside it', async () => {
    const server = await startEmbedded();
    await server.clock.followDate();
    let [now, nested]: [number, unknown] = [1e12, undefined];
    const spy = vi.spyOn(Date, 'now').mockImplementation(() => {
      try {
        server.callSync('PING');
      } catch (error) {
        nested = error;
      }
      return now;
    });
    server.callSync('SET', 'k', 'v', 'EX', 10);
    now += 4000;
    const ttl = server.callSync('TTL', 'k');
    spy.mockRestore();
    expect([ttl, nested]).toEqual([6, wouldBlock('nested')]);
  });

  test('throws instead of waiting, and the command has not run', async () => {
    const server = createServer({
      dir: temporaryDir(),
      loglevel: 'nothing',
      'rename-command': [
        ['SHUTDOWN', 'end'],
        ['MULTI', 'begin'],
      ],
    });
    const increment = () => server.callSync('INCR', 'n');
    expect(increment).toThrow(coded('ERR_SERVER_NOT_RUNNING'));
    const listening = server.listen();
    expect(increment).toThrow(wouldBlock('starting'));
    await listening;
    await server.call('CLIENT', 'PAUSE', 60_000, 'WRITE');
    expect(increment).toThrow(wouldBlock('pause'));
    expect(server.callSync('INFO', 'clients')).toMatch(/blocked_clients:0[\s\S]*postponed_for_pause:0/);
    server.callSync('CLIENT', 'UNPAUSE');
    for (const name of ['end', 'begin', 'MULTI', 'watch', 'SHUTDOWN', 'subscribe'])
      expect(() => server.callSync(name)).toThrow(coded('ERR_INVALID_ARG_VALUE'));
    expect([server.callSync('QUIT'), increment()]).toEqual(['OK', 1]);
    await server.close();
    expect(increment).toThrow(coded('ERR_SERVER_NOT_RUNNING'));
    const inWorker = await startEmbedded({ worker: true });
    expect(() => inWorker.callSync('PING')).toThrow(wouldBlock('worker'));
  });

  test('gives no reply that durable replication would hold', async () => {
    const group = await createGroup();
    onTestFinished(() => group.close());
    const primary = await group.primary();
    await primary.call('MSET', 'old', 1, 'new', 1);
    expect(() => primary.callSync('INCR', 'old')).toThrow(wouldBlock('uncommitted'));
    const write = primary.call('INCR', 'new');
    expect(() => primary.callSync('GET', 'new')).toThrow(wouldBlock('uncommitted'));
    expect(primary.callSync('GET', 'old')).toBe('1');
    expect([await write, primary.callSync('GET', 'new')]).toEqual([2, '2']);
    await group.faults.freeze(primary);
    expect(() => primary.callSync('PING')).toThrow(wouldBlock('frozen'));
  });
});

describe.each([false, true])('multi() where MULTI can be refused, worker: %s', (worker) => {
  const twice = [
    ['INCR', 'n'],
    ['INCR', 'n'],
  ] as const;

  test('runs nothing for a user who has lost it, and keeps the order of calls', async () => {
    const server = await startEmbedded({ worker, user: 'app on >pw ~* +@all' });
    await server.multi(twice);
    await server.call('AUTH', 'app', 'pw');
    const value = Buffer.from('10');
    const calls = [server.multi(twice), server.call('INCRBY', 'n', value), server.multi(twice)];
    value.fill('9');
    calls.push(server.call('ACL', 'SETUSER', 'app', '-multi'));
    calls.push(
      server.multi(twice).catch((error) => error.code),
      server.call('GET', 'n'),
    );
    const closed = server.close();
    expect(await Promise.all(calls)).toEqual([[3, 4], 14, [15, 16], 'OK', 'NOPERM', '16']);
    await closed;
  });

  test('runs nothing if rename-command has removed it', async () => {
    const server = await startEmbedded({ worker, 'rename-command': ['MULTI', ''] });
    await expect(server.multi(twice)).rejects.toThrow('unknown command');
    expect(await server.call('GET', 'n')).toBeNull();
  });
});
