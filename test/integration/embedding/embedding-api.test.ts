/** Options, call(), events and createCluster() of the embedding API. */
import { once } from 'node:events';
import {
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from 'ioredis';
import { createCluster, createServer, type ServerOptions } from 'kvasir';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { freePort } from '../../support/kvasir-process.js';
import { RespClient, RespError } from '../../support/resp-client.js';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'kvasir-josé-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
});

function create(options: ServerOptions = {}) {
  const server = createServer({ loglevel: 'nothing', ...options });
  onTestFinished(() => server.close({ save: false }));
  return server;
}

async function start(options: ServerOptions = {}) {
  const server = create(options);
  await server.listen();
  return server;
}

describe('options', () => {
  test.each<[ServerOptions, string, string]>([
    [{ save: '60 1' }, 'save', '60 1'],
    [{ save: ['60', '1'] }, 'save', '60 1'],
    [{ save: ['60 1', '5 9'] }, 'save', '60 1 5 9'],
    [
      {
        save: [
          [60, 1],
          [5, 9],
        ],
      },
      'save',
      '60 1 5 9',
    ],
    [{ save: [] }, 'save', ''],
    [{}, 'shutdown-timeout', '1'],
    [{ requirepass: undefined }, 'requirepass', ''],
    [{ requirepass: 'a "b"\nport 1' }, 'requirepass', 'a "b"\nport 1'],
    [{ 'slave-read-only': false }, 'replica-read-only', 'no'],
    [{ bind: '127.0.0.2 127.0.0.3' }, 'bind', '127.0.0.2 127.0.0.3'],
  ])('%j', async (options, name, value) => {
    expect(await (await start({ dir, ...options })).call('CONFIG', 'GET', name)).toEqual([name, value]);
  });

  test('passwords are UTF-8, and users and renamed commands apply', async () => {
    const server = await start({
      requirepass: 'пароль',
      user: ['al on >pw ~* +@all', 'bo on >pw2 +ping'],
      'rename-command': ['flushall', ''],
    });
    const client = await RespClient.connect({ port: server.address!.port });
    expect(await client.send('AUTH', '?0@>;L')).toBeInstanceOf(RespError);
    expect(await client.send('AUTH', Buffer.from('пароль'))).toBe('OK');
    expect(await client.send('AUTH', 'bo', 'pw2')).toBe('OK');
    await expect(server.call('FLUSHALL')).rejects.toThrow('unknown command');
  });

  test('relative paths start at dir, and each server has its own log', async () => {
    writeFileSync(join(dir, 'more.conf'), 'logfile a.log\nloglevel notice\nunixsocket s.sock\nport 0\n');
    const a = await start({ dir, include: 'more.conf' });
    await start({ dir, dbfilename: 'b.rdb', logfile: 'b.log', loglevel: 'notice', 'log-format': 'json' });
    expect(a.url).toBe(`unix://${dir}/s.sock`);
    expect(readdirSync(dir).sort()).toEqual(['a.log', 'b.log', 'b.rdb', 'dump.rdb', 'more.conf', 's.sock']);
    expect(readFileSync(join(dir, 'a.log'), 'utf8')).toMatch(/\* Ready to accept connections unix\n$/);
    expect(readFileSync(join(dir, 'b.log'), 'utf8')).toContain('"message":"Ready to accept connections tcp"');
  });

  test('the port comes from listen(), or else from the option', async () => {
    const [port, other] = [await freePort(), await freePort()];
    expect((await start({ port })).url).toBe(`redis://127.0.0.1:${port}`);
    expect(await create({ port }).listen(other)).toMatchObject({ port: other });
  });

  test('null is "not given"', async () => {
    expect(await create().listen({ port: null, host: null } as never)).toMatchObject({ host: '127.0.0.1' });
  });

  test('an option that needs a process is reported', async () => {
    const warned = once(process, 'warning');
    create({ pidfile: 'x.pid', daemonize: false });
    expect((await warned)[0].message).toMatch(/no effect: pidfile\.$/);
  });

  test.each([
    { requirepass: {} },
    { worker: 'yes' },
    { user: 'al nonsense' },
    { include: '/no/such' },
    { port: [1, 2] },
  ])('%j is refused by name', (options) => {
    expect(() => createServer(options as ServerOptions)).toThrow(new RegExp(`^${Object.keys(options)[0]}: `));
  });
});

describe('without await', () => {
  test('listen() sets the address, and close() frees it', async () => {
    const [first, second] = [create(), create()];
    const listening = first.listen({ port: 0, path: join(dir, 's.sock') });
    const address = first.address!;
    expect(await listening).toBe(address);
    const closing = first.close();
    expect(first.address).toBeUndefined();
    expect(await second.listen(address)).toEqual(address);
    await closing;
    expect(readdirSync(dir)).toEqual(['s.sock']);
  });

  test('listen() follows a SHUTDOWN at once', async () => {
    const server = await start();
    await expect(server.call('SHUTDOWN')).rejects.toMatchObject({ code: 'ECONNRESET' });
    await server.listen();
    expect(await server.call('PING')).toBe('PONG');
  });
});

describe('files', () => {
  test('a cluster creates no file or directory, even for CONFIG GET', async () => {
    vi.stubEnv('TMPDIR', dir);
    onTestFinished(() => void vi.unstubAllEnvs());
    const cluster = await createCluster({ shards: 1, replicas: 1 });
    onTestFinished(() => cluster.close());
    await cluster.call('CONFIG', 'GET', '*');
    expect(readdirSync(dir)).toEqual([]);
  });

  test('a failed CONFIG SET leaves dir as it was', async () => {
    const server = await start({ 'enable-protected-configs': true });
    const before = await server.call('CONFIG', 'GET', 'dir');
    await expect(server.call('CONFIG', 'SET', 'dir', dir, 'hz', 'x')).rejects.toThrow('hz');
    expect(await server.call('CONFIG', 'GET', 'dir')).toEqual(before);
  });

  test('servers that share a directory save at the same time', async () => {
    const names = ['a.rdb', 'b.rdb'];
    const servers = await Promise.all(
      names.map((dbfilename) => start({ dir, dbfilename, 'rdb-key-save-delay': 50_000 })),
    );
    await Promise.all(
      servers.flatMap((server, i) => [server.call('MSET', 'k', names[i]!, 'l', 1), server.call('BGSAVE')]),
    );
    for (const server of servers)
      await expect.poll(() => server.call('INFO', 'persistence')).toContain('rdb_changes_since_last_save:0');
    await expect.poll(() => readdirSync(dir).sort()).toEqual(names);
    for (const dbfilename of names)
      expect(await (await start({ dir, dbfilename, save: '' })).call('GET', 'k')).toBe(dbfilename);
  });

  test('without file options, replication writes no file and SAVE only a temporary one', async () => {
    vi.stubEnv('TMPDIR', dir);
    onTestFinished(() => void vi.unstubAllEnvs());
    const primary = await start({ 'repl-diskless-sync-delay': 0 });
    await primary.call('SET', 'k', 'v');
    const replica = await start({ replicaof: ['127.0.0.1', primary.address!.port] });
    await expect.poll(() => replica.call('GET', 'k')).toBe('v');
    expect(readdirSync(dir)).toEqual([]);
    await primary.call('SAVE');
    expect(existsSync(join(dir, readdirSync(dir)[0]!, 'dump.rdb'))).toBe(true);
    await primary.close();
    expect(readdirSync(dir)).toEqual([]);
  });

  test('listen() takes over neither a socket that is in use nor a file', async () => {
    const [first, second, path, file] = [create(), create(), join(dir, 'store.sock'), join(dir, 'notes')];
    await first.listen({ path });
    writeFileSync(file, 'kept');
    for (const taken of [path, file])
      await expect(second.listen({ path: taken })).rejects.toMatchObject({ code: 'EADDRINUSE' });
    expect(readFileSync(file, 'utf8')).toBe('kept');
    // A second name for the socket outlasts its server, as the socket of a crashed one does.
    linkSync(path, join(dir, 'abandoned.sock'));
    await first.close();
    await second.listen({ path: join(dir, 'abandoned.sock') });
  });

  test('close() waits for the first AOF rewrite', async () => {
    const server = await start({ dir, save: '', 'rdb-key-save-delay': 50_000 });
    await server.call('MSET', 'a', 1, 'b', 2);
    await server.call('CONFIG', 'SET', 'appendonly', 'yes');
    await server.close();
    expect(await (await start({ dir, appendonly: true })).call('DBSIZE')).toBe(2);
  });
});

describe.each([false, true])('worker: %s', (worker) => {
  test('call() pipelines commands and converts replies', async () => {
    const server = await start({ worker, user: 'default off', 'client-default-resp': 3 });
    const bytes = Buffer.alloc(5_000_000, 'ff000d0a', 'hex');
    expect(
      await Promise.all([
        server.call('MSET', 'k', 'é', 'bytes', bytes),
        server.call('MGET', 'k', 'none'),
        server.call('INCRBY', 'n', 2n ** 62n),
        server.call('EVAL', 'return {1, {}, {{redis.call("GET", "k")}}}', 0),
      ]),
    ).toEqual(['OK', ['é', null], 2n ** 62n, [1, [], [['é']]]]);
    expect(bytes.equals((await server.callBuffer('GET', 'bytes')) as Buffer)).toBe(true);
    await expect(server.call('LPOP', 'k')).rejects.toMatchObject({ name: 'ReplyError', code: 'WRONGTYPE' });
    await expect(server.call('subscribe', 'a')).rejects.toThrow('client library');
    await expect(server.call('SET', 'k', undefined as never)).rejects.toThrow('Argument 3');
    await server.call('QUIT');
    await expect.poll(() => server.call('PING')).toBe('PONG');
  });

  test('close() keeps earlier calls in dir, rejects blocked ones and emits close once', async () => {
    const server = await start({ worker, dir });
    const closed = vi.fn();
    server.on('close', closed);
    const calls = Promise.allSettled([server.call('SET', 'k', 'v'), server.call('BLPOP', 'none', 0)]);
    await Promise.all([server.close(), server[Symbol.asyncDispose]()]);
    expect(await calls).toMatchObject([{ value: 'OK' }, { reason: { code: 'ECONNRESET' } }]);
    expect(closed).toHaveBeenCalledOnce();
    await expect(server.call('PING')).rejects.toMatchObject({ code: 'ERR_SERVER_NOT_RUNNING' });
    await server.listen();
    expect(await server.call('GET', 'k')).toBe('v');
  });

  test('listen() and close() need not be awaited in turn', async () => {
    for (const options of [{}, { dir, 'cluster-enabled': true }]) {
      const server = create({ worker, ...options });
      await Promise.allSettled([server.listen(), server.close(), server.listen()]);
      expect(await server.call('PING')).toBe('PONG');
    }
  });

  test('close() also ends a listen() that was queued before it', async () => {
    const server = create({ worker });
    await Promise.all([server.listen(), server.close(), server.listen(), server.close()]);
    expect(server.address).toBeUndefined();
  });

  test('errors have a code and name the cause', async () => {
    const server = await start({ worker, dir });
    await expect(create({ worker }).listen(server.address!.port)).rejects.toMatchObject({
      code: 'EADDRINUSE',
    });
    await expect(create({ worker, 'hash-seed': 'late' }).listen()).rejects.toMatchObject({
      code: 'ERR_KVASIR_CONFIG',
    });
    rmSync(join(dir, 'dump.rdb'));
    mkdirSync(join(dir, 'dump.rdb'));
    await expect(server.close()).rejects.toMatchObject({
      code: 'ERR_KVASIR_SHUTDOWN',
      message: expect.stringContaining('Is a directory'),
    });
    expect(await server.call('PING')).toBe('PONG');
  });

  test('fake timers stop nothing', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const server = await start({ worker, dir, appendonly: true });
    await server.call('SET', 'k', 'v');
    await server.close();
    await server.listen();
    expect(await server.call('GET', 'k')).toBe('v');
    expect(vi.getTimerCount()).toBe(0);
  });
});

test('a worker that is stuck in a script can be closed, and the half-run script is not persisted', async () => {
  const server = await start({ worker: true, dir, appendonly: true, 'busy-reply-threshold': 10 });
  const client = await RespClient.connect({ port: server.address!.port });
  await server.call('SET', 'k', 'before');
  const script = expect(
    server.call('EVAL', 'redis.call("SET", "k", "half") while true do end', 0),
  ).rejects.toThrow('The server closed the connection');
  await expect.poll(() => client.send('PING')).toBeInstanceOf(RespError);
  await server.close({ save: false });
  await script;
  await server.listen();
  expect(await server.call('GET', 'k')).toBe('before');
});

describe('createCluster', () => {
  test('serves a cluster client and fails over', async () => {
    const cluster = await createCluster({
      shards: 3,
      replicas: 1,
      requirepass: 'pw',
      'cluster-node-timeout': 1000,
    });
    onTestFinished(() => cluster.close());
    const client = new Cluster(cluster.nodes, { redisOptions: { password: 'pw' } });
    for (const key of 'abc') await client.set(key, key);
    expect(client.nodes('slave')).toHaveLength(3);
    client.disconnect();
    const values = () => Promise.all([...'abc'].map((key) => cluster.call('GET', key)));
    expect(await values()).toEqual([...'abc']);
    await cluster.servers[0]!.close();
    await expect.poll(values).toEqual([...'abc']);
  });

  test('forms under fake timers', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const cluster = await createCluster({ shards: 1, replicas: 1 });
    onTestFinished(() => cluster.close());
    expect(await cluster.call('SET', 'k', 'v')).toBe('OK');
  });

  test.each([
    { shards: 0 },
    { replicas: 0.5 },
    { port: 7000 },
    { shards: 1000 },
    5 as never,
    { shards: 1, replicas: 1, user: 'default on >pw +@all' },
  ])('refuses %j', async (options) => {
    await expect(createCluster(options)).rejects.toThrow(TypeError);
  });
});
