/** `rest-port`: the protocol and its limits. */
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { createCluster, createGroup, createServer, type RestEndpoint } from 'kvasir';
import { expect, onTestFinished, test, vi } from 'vitest';
import { freePort, startKvasir } from '../../support/kvasir.js';
import { restClient, startRestServer, upstash } from '../../support/rest.js';
import { WAIT_MS } from '../../support/timeouts.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const MB = 2 ** 20;
const error = (part: string) => ({ error: expect.stringContaining(part) });
const raw = ({ token }: RestEndpoint, path: string, more = '') =>
  `GET ${path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${token}\r\n${more}\r\n`;

function open(url: string) {
  const socket = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => {});
  onTestFinished(() => void socket.destroy());
  return socket;
}

test('a command is a JSON body, or a path with a body and a query', async () => {
  const { server, send } = await startRestServer({ 'client-default-resp': 3 });
  expect(await send('/', ['HSET', 'é', 'n', 1, 'b', true])).toEqual([200, { result: 2 }]);
  expect(await send('/hgetall/%C3%A9')).toEqual([200, { result: ['n', '1', 'b', 'true'] }]);
  expect(await send('/set/a%2Fb?EX=100&NX', '{"any": "text"')).toEqual([200, { result: 'OK' }]);
  expect(await server.call('GET', 'a/b')).toBe('{"any": "text"');
  expect(await server.call('TTL', 'a/b')).toBeGreaterThan(0);
  await send('/hset/h?a=&b=&');
  expect(await send('/hgetall/h')).toEqual([200, { result: ['a', '', 'b', ''] }]);
  expect(await send('/get/none')).toEqual([200, { result: null }]);
  expect(await send('/', '["GET", "\\u00e9"]')).toEqual([400, error('WRONGTYPE')]);
  expect(await send('/nothing')).toEqual([400, error('unknown command')]);
});

test('bytes and long numbers pass unchanged', async () => {
  const { server, send } = await startRestServer();
  const base64 = { headers: { 'upstash-encoding': 'base64' } };
  expect(await send('/mset/a/%FF%00/b/OK', undefined, base64)).toEqual([200, { result: 'OK' }]);
  expect(await send('/mget/a/b/c', undefined, base64)).toEqual([200, { result: ['/wA=', 'T0s=', null] }]);
  await send('/', '["RPUSH", "l", 9007199254740993, 1.0, "\\"2.50\\\\", -1e3]');
  expect(await server.call('LRANGE', 'l', 0, -1)).toEqual(['9007199254740993', '1.0', '"2.50\\', '-1e3']);
  const { url } = server.rest;
  const response = await fetch(`${url}/incrby/n/9007199254740993`, {
    headers: { authorization: `Bearer ${server.rest.token}` },
  });
  expect(await response.text()).toBe('{"result":9007199254740993}');
  expect(await send('/get/b', undefined, { headers: { 'upstash-response-format': 'resp2' } })).toEqual([
    200,
    '$2\r\nOK\r\n',
  ]);
});

test('a pipeline and a transaction report each outcome, and a discarded transaction runs nothing', async () => {
  const { send } = await startRestServer();
  const commands = ['SET k v', 'INCR k', 'SCAN 0'].map((line) => line.split(' '));
  for (const path of ['/pipeline', '/multi-exec'])
    expect(await send(path, commands)).toEqual([
      200,
      [{ result: 'OK' }, error('not an integer'), { result: ['0', ['k']] }],
    ]);
  expect(await send('/multi-exec', [['DEL', 'k'], ['GET']])).toEqual([400, error('wrong number')]);
  expect(await send('/get/k')).toEqual([200, { result: 'v' }]);
});

test('bad input and commands with state are refused, with the rest of their request', async () => {
  const { server, send } = await startRestServer({
    'rename-command': ['select', 'choose'],
    'enable-debug-command': 'local',
  });
  for (const body of ['', '[', '[]', '{}', '[["GET"]]', '["GET", {}]'])
    for (const path of ['/', '/pipeline?a'])
      expect(await send(path, body), body).toEqual([400, error('ERR')]);
  for (const line of 'choose 1,AUTH x,HELLO 3,WATCH k,MULTI,CLIENT REPLY OFF,CLIENT ID,SUBSCRIBE c,MONITOR,RESET,SYNC,SCRIPT DEBUG YES,DEBUG JMAP,CONFIG SET dir .'.split(
    ',',
  ))
    expect(await send('/pipeline', [['INCR', 'n'], line.split(' ')]), line).toEqual([
      400,
      error('not available over HTTP'),
    ]);
  expect(await send('/incr/n', undefined, { method: 'OPTIONS' })).toEqual([405, error('methods')]);
  const head = { method: 'HEAD', headers: { authorization: `Bearer ${server.rest.token}` } };
  expect((await fetch(`${server.rest.url}/subscribe/c`, head)).status).toBe(400);
  expect(await server.call('DBSIZE')).toBe(0);
});

test('a null argument fails its own command in a pipeline, and the whole of a transaction', async () => {
  const { send } = await startRestServer({ password: 'secret' });
  const commands = [
    ['INCR', 'n'],
    ['SET', 'k', null],
    ['MGET', 'n', 'k'],
  ];
  expect(await send('/multi-exec', commands)).toEqual([400, error('argument')]);
  expect(await send('/pipeline', commands)).toEqual([
    200,
    [{ result: 1 }, error('argument'), { result: ['1', null] }],
  ]);
  expect(await send('/pipeline', [['GET', {}]])).toEqual([200, [error('argument')]]);
});

test('GET / is a health check, which needs no token', async () => {
  const { server } = await startRestServer({ password: 'secret' });
  const statusOf = async (method: string) => (await fetch(server.rest.url, { method })).status;
  expect(await Promise.all(['GET', 'HEAD', 'POST'].map(statusOf))).toEqual([200, 200, 401]);
  await server.call('REPLICAOF', '127.0.0.1', await freePort());
  expect(await statusOf('GET')).toBe(503);
});

test("a script may have Upstash's options", async () => {
  const { redis } = await startRestServer();
  expect(await redis.eval('#!lua script_name=lock flags=allow-key-locking\nreturn 1', [], [])).toBe(1);
});

test('concurrent requests get their own replies, also beside one that is too large', async () => {
  const { server, send } = await startRestServer();
  await server.call('SETRANGE', 'large', 16 * MB, 'x');
  const paths = Array.from({ length: 40 }, (_, i) => (i === 5 ? '/get/large' : `/echo/${i}`));
  expect(await Promise.all(paths.map((path) => send(path)))).toEqual(
    paths.map((_, i) => (i === 5 ? [413, error('larger than 16 MB')] : [200, { result: `${i}` }])),
  );
  expect(await send('/set/k', 'x'.repeat(16 * MB + 1))).toEqual([413, error('larger than 16 MB')]);
  expect(await send('/pipeline', Array(10_001).fill(['PING']))).toEqual([413, error('10000 commands')]);
  expect(await send('/', `["RPUSH","l"${',1'.repeat(1e6)}]`)).toEqual([413, error('1000000 arguments')]);
});

test('unread replies are limited together, and freed with their connections', async () => {
  const { server, send } = await startRestServer();
  await server.call('SETRANGE', 'large', 15 * MB, 'x');
  const request = raw(server.rest, '/get/large', 'Upstash-Response-Format: resp2\r\n');
  const sockets: Socket[] = [];
  while (sockets.length < 17) {
    const socket = open(server.rest.url);
    sockets.push(socket);
    await new Promise((resolve) => socket.once('readable', resolve).write(request));
  }
  expect(await send('/set/k', 'x'.repeat(2 * MB))).toEqual([503, error('256 MB')]);
  expect(await send('/ping')).toEqual([200, { result: 'PONG' }]);
  for (const socket of sockets) socket.destroy();
  await expect.poll(() => send('/set/k', 'x'.repeat(2 * MB))).toEqual([200, { result: 'OK' }]);
});

test('a blocking command needs a short timeout, delays no other request, and ends with its caller', async () => {
  const { server, send } = await startRestServer();
  const blocked = (count: number) =>
    expect.poll(() => server.call('INFO', 'clients')).toContain(`blocked_clients:${count}`);
  for (const path of ['/blpop/l/0', '/blmpop/31/1/l/left', '/xread/block/0/streams/s/$'])
    expect(await send(path)).toEqual([400, error('30 seconds')]);
  const leaving = open(server.rest.url);
  leaving.write(raw(server.rest, '/blpop/l/30'));
  await blocked(1);
  leaving.destroy();
  await blocked(0);
  const popped = send('/blpop/l/30');
  await blocked(1);
  await send('/rpush/l/a');
  expect(await popped).toEqual([200, { result: ['l', 'a'] }]);
});

test('a read does not wait for a paused write that arrived with it', async () => {
  const { server } = await startRestServer();
  const [writer, reader] = [open(server.rest.url), open(server.rest.url)];
  const ask = async (socket: Socket, path: string) => {
    socket.write(raw(server.rest, path));
    return `${await once(socket, 'data')}`;
  };
  await Promise.all([ask(writer, '/ping'), ask(reader, '/ping')]);
  await server.call('CLIENT', 'PAUSE', 600_000, 'WRITE');
  const written = ask(writer, '/incr/n');
  expect(await ask(reader, '/get/n')).toContain('{"result":null}');
  await server.call('CLIENT', 'UNPAUSE');
  expect(await written).toContain('{"result":1}');
});

test('a shutdown answers subscribers, and requests that the client would repeat', async () => {
  const { server, redis } = await startRestServer();
  const ended = new Promise((resolve) => redis.subscribe('c').on('error', resolve));
  await expect.poll(() => server.call('PUBLISH', 'c', '1')).toBe(1);
  const outcome = Promise.allSettled([redis.exec(['BLPOP', 'l', 30])]);
  await expect.poll(() => server.call('INFO', 'clients')).toContain('blocked_clients:1');
  await server.close({ save: false });
  expect(await ended).toMatchObject({ message: expect.stringContaining('subscription has ended') });
  expect(await outcome).toMatchObject([{ reason: { message: expect.stringContaining('may or may not') } }]);
});

test('requests that are sent ahead run in their order', async () => {
  const { server } = await startRestServer();
  const socket = open(server.rest.url);
  socket.write(
    raw(server.rest, '/blpop/l/0.05') +
      raw(server.rest, '/rpush/l/a') +
      raw(server.rest, '/lpop/l', 'Connection: close\r\n'),
  );
  expect((await text(socket)).match(/(?<="result":)[^}]*/g)).toEqual(['null', '1', '"a"']);
});

test('subscriptions are server-sent events, and their end is reported', async () => {
  const { server, redis } = await startRestServer();
  const seen: unknown[] = [];
  const [channel, pattern] = [redis.subscribe('news'), redis.psubscribe('n*')];
  channel.on('message', ({ message }) => seen.push(message));
  channel.on('error', ({ message }) => seen.push(message));
  pattern.on('pmessage', (event) => seen.push(event));
  await expect.poll(() => server.call('INFO', 'clients')).toContain('pubsub_clients:2');
  await redis.publish('now', { é: 1 });
  await expect.poll(() => seen.splice(0)).toEqual([{ pattern: 'n*', channel: 'now', message: { é: 1 } }]);
  await pattern.unsubscribe();
  await expect.poll(() => server.call('PUBSUB', 'NUMPAT')).toBe(0);
  await redis.publish('news', 'first\nmessage,news,second\n message,news,third');
  await server.call('CLIENT', 'KILL', 'TYPE', 'pubsub');
  await expect.poll(() => seen).toEqual(['first', expect.stringContaining('subscription has ended')]);
});

test('a subscriber that does not read is under client-output-buffer-limit', async () => {
  const { server } = await startRestServer({ 'client-output-buffer-limit': 'pubsub 4mb 0 0' });
  open(server.rest.url).write(raw(server.rest, '/subscribe/c'));
  await expect.poll(() => server.call('PUBLISH', 'c', '')).toBe(1);
  await expect.poll(() => server.call('PUBLISH', 'c', 'x'.repeat(MB))).toBe(0);
});

test('a standalone server keeps what it has acknowledged', async () => {
  const port = await freePort();
  const server = await startKvasir([
    '--rest-port',
    `${port}`,
    '--protected-mode',
    'no',
    '--appendonly',
    'yes',
    '--appendfsync',
    'always',
  ]);
  onTestFinished(() => server.kill());
  const send = restClient({ url: `http://127.0.0.1:${port}`, token: 'any' });
  expect(await send('/incr/n')).toEqual([200, { result: 1 }]);
  expect(server.log).toContain('rest-port accepts any token');
  await server.restart({ crash: true });
  expect(await send('/incr/n')).toEqual([200, { result: 2 }]);
  await expect(startRestServer({ 'rest-port': port })).rejects.toThrow(`port ${port} (rest)`);
});

test('a request waits while the data load', async () => {
  const options = {
    dir: temporaryDirectory(),
    'rest-port': await freePort(),
    rdbcompression: false,
    password: 'secret',
  };
  const { server, send } = await startRestServer(options);
  await server.call('EVAL', "for i = 1, 100 do redis.call('set', i, ('x'):rep(1024)) end", 0);
  await server.close({ save: true });
  const started = startRestServer({
    ...options,
    'key-load-delay': 3000,
    'loading-process-events-interval-bytes': 1024,
  });
  const response = await vi.waitFor(() => send('/dbsize'), { timeout: WAIT_MS, interval: 5 });
  await started;
  expect(response).toEqual([200, { result: 100 }]);
});

test('every node of a group serves, before and after a failover', async () => {
  const group = await createGroup({ rest: true, replicas: 1, witnesses: 1, password: 'secret' });
  onTestFinished(() => group.close());
  const clients = group.servers.map(({ rest }) => upstash(rest));
  let count = 0;
  for (const redis of clients) expect(await redis.incr('n')).toBe(++count);
  await group.faults.crash(0);
  await group.faults.failover(1);
  for (const redis of clients.slice(1)) expect(await redis.multi().incr('n').exec()).toEqual([++count]);
  await group.faults.restart(0);
  await expect.poll(() => clients[0]!.incr('n')).toBe(++count);
  await expect(upstash({ ...group.servers[2]!.rest, token: 'wrong' }).ping()).rejects.toThrow('WRONGPASS');
});

test('a worker serves, and a cluster refuses', async () => {
  expect(await (await startRestServer({ worker: true })).redis.ping()).toBe('PONG');
  expect(() => createServer({ 'cluster-enabled': true, 'rest-port': 8079 })).toThrow('cluster-enabled');
  await expect(createCluster({ rest: true })).rejects.toThrow('cluster-enabled');
});
