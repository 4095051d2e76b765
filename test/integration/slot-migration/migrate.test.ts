/** MIGRATE to a real server, or to a fake one with scripted replies. */

import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { Certificates } from '../../support/certificates.js';
import { FakeTarget, withFakeTarget } from '../../support/fake-target.js';
import { freePort, type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { encodeCommand, type RespClient, RespError } from '../../support/resp-client.js';

let source: RunningKvasir;
let target: RunningKvasir;
let a: RespClient;
let b: RespClient;
let targetClient: RespClient;

beforeAll(async () => {
  source = await startKvasir(['--enable-debug-command', 'yes']);
  target = await startKvasir(['--enable-debug-command', 'yes']);
});
afterAll(async () => {
  await source.stop();
  await target.stop();
});
beforeEach(async () => {
  a = await source.connect();
  b = await source.connect();
  targetClient = await target.connect();
  await a.send('FLUSHALL');
  await targetClient.send('FLUSHALL');
  await targetClient.send('SELECT', '3');
  return () => {
    for (const client of [a, b, targetClient]) client.close();
  };
});

const migrate = (...rest: string[]) => a.send('MIGRATE', '127.0.0.1', String(target.port), ...rest);

/** More than the socket buffers hold. */
const LARGE = randomBytes(12 << 20);

const VALUES: [string, ...string[]][] = [
  ['SET', 'text', 'x'.repeat(100_000)],
  ['RPUSH', 'list', 'a', 'b', '1'],
  ['SADD', 'set', 'a', 'b'],
  ['ZADD', 'zset', '1', 'a', '2.5', 'b'],
  ['HSET', 'hash', 'f', 'v', 'g', 'w'],
  ['XADD', 'stream', '1-1', 'f', 'v'],
];
const KEYS = VALUES.map(([, key]) => key!);

test('values of all types arrive unchanged, and are deleted from the source', async () => {
  for (const command of VALUES) await a.send(...command);
  const digests = await a.send('DEBUG', 'DIGEST-VALUE', ...KEYS);
  expect(await migrate('', '3', '5000', 'KEYS', ...KEYS, 'none')).toBe('OK');
  expect(await targetClient.send('DEBUG', 'DIGEST-VALUE', ...KEYS)).toEqual(digests);
  expect(await a.send('DBSIZE')).toBe(0);
  expect(await migrate('', '3', '5000', 'KEYS', ...KEYS)).toBe('NOKEY');
  // The connection is kept, and so is the database that was selected on it.
  expect(await a.send('INFO', 'stats')).toContain('migrate_cached_sockets:1\r\n');
  await a.send('SET', 'again', '1');
  expect(await migrate('again', '5', '5000')).toBe('OK');
  expect(
    await targetClient.pipeline([
      ['SELECT', '5'],
      ['GET', 'again'],
    ]),
  ).toEqual(['OK', '1']);
});

test('deadlines are transferred; COPY keeps the key; REPLACE overwrites', async () => {
  await a.send('SET', 'k', 'here', 'PX', '100000');
  expect(await migrate('k', '3', '5000', 'COPY')).toBe('OK');
  expect(await a.send('GET', 'k')).toBe('here');
  const left = Number(await targetClient.send('PTTL', 'k'));
  expect(left).toBeGreaterThan(50_000);
  expect(left).toBeLessThanOrEqual(100_000);
  expect(await migrate('k', '3', '5000')).toEqual(
    new RespError('ERR Target instance replied with error: BUSYKEY Target key name already exists.'),
  );
  expect(await a.send('GET', 'k')).toBe('here');
  await targetClient.send('SET', 'k', 'there');
  expect(await migrate('k', '3', '5000', 'REPLACE')).toBe('OK');
  expect(await targetClient.send('GET', 'k')).toBe('here');
  expect(await a.send('EXISTS', 'k')).toBe(0);
});

test('only the keys that the target took are deleted', async () => {
  for (const key of ['a', 'b', 'c']) await a.send('SET', key, key);
  await targetClient.send('SET', 'b', 'other');
  expect(await migrate('', '3', '5000', 'KEYS', 'a', 'b', 'c')).toEqual(
    new RespError('ERR Target instance replied with error: BUSYKEY Target key name already exists.'),
  );
  expect(await a.send('KEYS', '*')).toEqual(['b']);
  expect(await targetClient.send('MGET', 'a', 'b', 'c')).toEqual(['a', 'other', 'c']);
});

test('invalid options are refused', async () => {
  const syntax = new RespError('ERR syntax error');
  expect(await migrate('k', '0', '10', 'NO')).toEqual(syntax);
  expect(await migrate('k', '0', '10', 'AUTH')).toEqual(syntax);
  expect(await migrate('k', '0', '10', 'AUTH2', 'user')).toEqual(syntax);
  expect(await migrate('k', '0', '10', 'KEYS', 'a')).toEqual(
    new RespError('ERR When using MIGRATE KEYS option, the key argument must be set to the empty string'),
  );
  const number = new RespError('ERR value is not an integer or out of range');
  expect(await migrate('k', 'x', '10')).toEqual(number);
  expect(await migrate('k', '0', 'x')).toEqual(number);
});

test('a large value moves to a named host from a transaction, from a script and by itself', async () => {
  await a.send('MSET', 'a', LARGE, 'b', LARGE, 'c', LARGE);
  const move = (key: string) => ['MIGRATE', 'localhost', target.port, key, 3, 60_000];
  await a.pipeline([['MULTI'], move('none'), move('a'), ['EXISTS', 'a']]);
  expect(await a.send('EXEC')).toEqual(['NOKEY', 'OK', 0]);
  expect(await a.send('EVAL', 'return server.call(unpack(ARGV))', 0, ...move('b'))).toBe('OK');
  await targetClient.send('CLIENT', 'KILL', 'TYPE', 'normal');
  expect(await a.send(...move('c'))).toBe('OK');
  expect(await a.send('DBSIZE')).toBe(0);
  for (const key of ['a', 'b', 'c']) expect(await targetClient.send('STRLEN', key)).toBe(LARGE.length);
});

test('a password is used and never shown', async () => {
  await targetClient.send('CONFIG', 'SET', 'requirepass', 'secret-word');
  await a.send('CONFIG', 'SET', 'commandlog-execution-slower-than', '0');
  await a.send('SLOWLOG', 'RESET');
  await a.send('SET', 'k', 'v');
  const wrong = await migrate('k', '3', '5000', 'AUTH', 'wrong-word');
  expect((wrong as RespError).message).toContain('Target instance replied with error: WRONGPASS');
  expect(await targetClient.send('EXISTS', 'k')).toBe(0);
  expect(await migrate('k', '3', '5000', 'AUTH2', 'default', 'secret-word')).toBe('OK');
  expect(await targetClient.send('GET', 'k')).toBe('v');
  await targetClient.send('CONFIG', 'SET', 'requirepass', '');
  const log = JSON.stringify(await a.send('SLOWLOG', 'GET', '10'));
  expect(log).toContain('(redacted)');
  expect(log).not.toContain('-word');
});

test('a silent target causes a timeout and loses no key', async () => {
  await withFakeTarget(async (_target, port) => {
    await a.send('SET', 'k', 'v');
    expect(await a.send('MIGRATE', '127.0.0.1', port, 'k', '0', '50')).toEqual(
      new RespError('IOERR error or timeout reading to target instance'),
    );
    expect(await a.send('GET', 'k')).toBe('v');
  });
});

test('a cached connection that the target has closed is reopened', async () => {
  await withFakeTarget(async (fakeTarget, port) => {
    for (let round = 0; round < 2; round++) {
      await a.send('SET', 'k', 'v');
      const moved = a.send('MIGRATE', '127.0.0.1', port, 'k', '0', '5000');
      expect(await fakeTarget.next()).toEqual(['SELECT', '0']);
      fakeTarget.answer('+OK');
      expect((await fakeTarget.next())[1]).toBe('k');
      fakeTarget.answer('+OK');
      expect(await moved).toBe('OK');
      const closed = new Promise((done) => fakeTarget.sockets.at(-1)!.on('close', done));
      fakeTarget.sockets.at(-1)!.destroy();
      await closed;
    }
    expect(fakeTarget.sockets.length).toBe(2);
  });
});

test('fails when the target closes the connection twice', async () => {
  const fakeTarget = new FakeTarget((socket) => socket.once('data', () => socket.destroy()));
  const port = await fakeTarget.listen();
  await a.send('SET', 'k', 'v');
  expect(await a.send('MIGRATE', '127.0.0.1', port, 'k', '0', '5000')).toEqual(
    new RespError('IOERR error or timeout reading to target instance'),
  );
  expect(fakeTarget.sockets.length).toBe(2);
  fakeTarget.close();
  expect(await a.send('MIGRATE', '127.0.0.1', port, 'k', '0', '5000')).toEqual(
    new RespError('IOERR error or timeout writing to target instance'),
  );
  expect(await a.send('MIGRATE', '127.0.0.1', 'no-port', 'k', '0', '5000')).toEqual(
    new RespError('IOERR error or timeout connecting to the client'),
  );
  expect(await a.send('GET', 'k')).toBe('v');
});

test('a peer that does not speak RESP causes no key loss', async () => {
  const fakeTarget = new FakeTarget((socket) =>
    socket.write('HTTP/1.1 400 Bad Request\r\nServer: x\r\n\r\n'),
  );
  onTestFinished(() => fakeTarget.close());
  await a.send('SET', 'k', 'v');
  expect(await a.send('MIGRATE', '127.0.0.1', await fakeTarget.listen(), 'k', 0, 5000)).toBeInstanceOf(
    RespError,
  );
  expect(await a.send('GET', 'k')).toBe('v');
});

test('a very long list of keys is refused whole, or moved whole', async () => {
  const keys = Array.from({ length: 200_000 }, (_, i) => `key:${i}`);
  await a.send('DEBUG', 'POPULATE', keys.length);
  const move = (db: number) => {
    a.write(encodeCommand(['MIGRATE', '127.0.0.1', target.port, '', db, 60_000, 'KEYS', ...keys]));
    return a.readReply();
  };
  expect(await move(99)).toEqual(
    new RespError('ERR Target instance replied with error: ERR DB index is out of range'),
  );
  expect(await targetClient.send('INFO', 'keyspace')).not.toContain('keys=');
  expect(await move(3)).toBe('OK');
  expect([await a.send('DBSIZE'), await targetClient.send('DBSIZE')]).toEqual([0, keys.length]);
});

test('with tls-cluster the target must be trusted, whatever NODE_TLS_REJECT_UNAUTHORIZED says', async () => {
  const certificates = new Certificates();
  onTestFinished(() => certificates.remove());
  const start = async (port: number) => {
    const server = await startKvasir([...certificates.serverOptions(port), '--tls-cluster', 'yes'], {
      env: { NODE_TLS_REJECT_UNAUTHORIZED: '0' },
    });
    onTestFinished(() => server.kill());
    return server.connect();
  };
  const port = await freePort();
  const [from, to] = await Promise.all([start(await freePort()), start(port)]);
  const move = (key: string) => ['MIGRATE', '127.0.0.1', port, key, 0, 60_000];
  await from.send('MSET', 'a', LARGE, 'b', LARGE);
  await from.send('CONFIG', 'SET', 'tls-ca-cert-file', certificates.path('stranger.crt'));
  expect(await from.send(...move('a'))).toEqual(
    new RespError('IOERR error or timeout connecting to the client'),
  );
  await from.send('CONFIG', 'SET', 'tls-ca-cert-file', certificates.ca);
  expect(await from.pipeline([['MULTI'], move('a'), ['EXEC'], move('b')])).toEqual([
    'OK',
    'QUEUED',
    ['OK'],
    'OK',
  ]);
  for (const key of ['a', 'b']) expect(await to.send('STRLEN', key)).toBe(LARGE.length);
});

test('READONLY and READWRITE show in the flags of a client', async () => {
  const flags = async () => /flags=(\S+)/.exec(String(await a.send('CLIENT', 'INFO')))![1];
  expect(await a.send('READONLY')).toBe('OK');
  expect(await flags()).toBe('r');
  expect(await a.send('READWRITE')).toBe('OK');
  expect(await flags()).toBe('N');
});
