// Server state that changes while a request is read, queued, postponed or blocked.
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, test } from 'vitest';
import { startKvasir } from '../../support/kvasir.js';
import { infoField } from '../../support/replication.js';
import { type RespClient, RespError } from '../../support/resp-client.js';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0)) await cleanup();
});

/** A server and two of its clients. */
async function start(...options: string[]) {
  const server = await startKvasir(['--enable-debug-command', 'yes', ...options]);
  cleanups.push(() => server.kill());
  return { server, client: await server.connect(), other: await server.connect() };
}

const run = (client: RespClient, ...lines: string[]) => client.pipeline(lines.map((line) => line.split(' ')));
const error = (code: string) => expect.objectContaining({ message: expect.stringContaining(code) });
const untilBusy = (client: RespClient) => expect.poll(() => client.send('PING')).toBeInstanceOf(RespError);

test('CONFIG SET hz leaves the arguments of pipelined requests intact', async () => {
  const { client } = await start();
  // The read that ends a big argument also puts the next requests into a buffer that the cron must not shrink
  // yet. If the cron shrank it, one of the SETRANGEs would reuse the freed memory.
  for (let size = 33_000; size < 66_000; size += 4000) {
    client.write(`*3\r\n$3\r\nSET\r\n$3\r\nbig\r\n$100000\r\n${'x'.repeat(99_999)}`);
    await sleep(200);
    const key = `key${size}`;
    client.write(
      `x\r\nCONFIG SET hz ${size / 1000}\r\nSETRANGE pad${size} ${size} x\r\n` +
        `*3\r\n$3\r\nSET\r\n$8\r\n${key}\r\n$5\r\nvalue\r\n`,
    );
    for (let i = 0; i < 4; i++) await client.readReply();
    expect(await client.send('GET', key)).toBe('value');
  }
});

test('a write goes on after a pause that begins and ends within one turn', async () => {
  const { client } = await start();
  expect(await run(client, 'CLIENT PAUSE 1 WRITE', 'DEBUG SLEEP 0.01', 'SET k v')).toEqual([
    'OK',
    'OK',
    'OK',
  ]);
});

test('a pause holds a transaction whose function has become a writer since it was queued', async () => {
  const { client, other } = await start();
  const load = (result: string, flags: string) =>
    other.send(
      'FUNCTION',
      'LOAD',
      'REPLACE',
      `#!lua name=l\nredis.register_function{function_name='f', callback=function() return ${result} end, flags={${flags}}}`,
    );
  await load('0', "'no-writes'");
  await run(client, 'MULTI', 'FCALL f 0');
  await load("redis.call('INCR', 'n')", '');
  await run(other, 'CLIENT PAUSE 1000000 WRITE');
  const exec = client.send('EXEC');
  await expect.poll(() => infoField(other, 'blocked_clients')).toBe('1');
  expect(await run(other, 'GET n', 'CLIENT UNPAUSE')).toEqual([null, 'OK']);
  expect(await exec).toEqual([1]);
});

test('demotion ends the WAIT of a READONLY client', async () => {
  const [{ client, other }, primary] = await Promise.all([start(), start()]);
  await run(client, 'READONLY', 'SET k v');
  const wait = client.send('WAIT', 1, 0);
  await expect.poll(() => infoField(other, 'blocked_clients')).toBe('1');
  await other.send('REPLICAOF', '127.0.0.1', primary.server.port);
  expect(await wait).toEqual(error('UNBLOCKED'));
});

test("a transaction that deletes its own user does not go on with the default user's rights", async () => {
  const { client, other } = await start();
  await run(other, 'ACL SETUSER u on >x +@all ~a*', 'CONFIG SET requirepass secret');
  await run(client, 'AUTH u x', 'MULTI', 'ACL DELUSER u');
  await client.send('EVAL', "return redis.call('SET', 'b', 1)", 0);
  expect(await client.send('EXEC')).toEqual([1, error('NOAUTH')]);
  expect(await other.send('GET', 'b')).toBeNull();
});

test.each(['BLPOP list 0.01', 'WAIT 1 10'])('CLIENT REPLY SKIP ends when %s times out', async (command) => {
  const { client } = await start();
  client.write(`CLIENT REPLY SKIP\r\n${command}\r\nECHO first\r\nECHO second\r\n`);
  expect(await client.readReply()).toBe('first');
});

test('CLIENT CACHING ends when a blocked command times out', async () => {
  const { client, other } = await start();
  await run(client, 'HELLO 3', 'CLIENT TRACKING ON OPTOUT', 'CLIENT CACHING NO');
  await run(client, 'XREAD BLOCK 10 STREAMS s $', 'GET k');
  await run(other, 'SET k v');
  expect(await client.readPush()).toEqual(['invalidate', ['k']]);
});

test('SWAPDB invalidates client-side caches', async () => {
  const { client, other } = await start();
  await run(client, 'HELLO 3', 'CLIENT TRACKING ON', 'SET k v', 'GET k');
  await run(other, 'SWAPDB 0 1');
  expect(await client.readPush()).toEqual(['invalidate', null]);
});

test("a busy script's own invalidations survive the commands of other clients", async () => {
  const { server, client, other } = await start('--busy-reply-threshold', '10');
  await (await server.connect()).send('MONITOR');
  await run(client, 'HELLO 3', 'CLIENT TRACKING ON', 'GET k');
  // The script runs until `other` watches a key. That WATCH produces a long MONITOR line, which makes the
  // server call Dispatcher::finish_pushes() while the script is busy.
  const script = `redis.call('SET', 'k', 1)
    repeat for i = 1, 1e6 do end until redis.call('INFO', 'clients'):find('watching_clients:1')`;
  const reply = client.send('EVAL', script, 0);
  await untilBusy(other);
  await other.send('WATCH', 'x'.repeat(50_000));
  await reply;
  expect(await client.readPush()).toEqual(['invalidate', ['k']]);
});

test('invalidations do not split the reply of a transaction with a busy script', async () => {
  const { client, other } = await start('--busy-reply-threshold', '10', '--tracking-table-max-keys', '1');
  await run(client, 'HELLO 3', 'CLIENT TRACKING ON', 'MULTI');
  await client.send('EVAL', "redis.call('MGET', 'a', 'b', 'c') while true do end", 0);
  const exec = client.send('EXEC');
  await untilBusy(other);
  await run(other, 'SCRIPT KILL');
  expect(await exec).toEqual([error('killed')]);
});

test('EVAL obeys the flags of a first line however they are separated', async () => {
  const { client } = await start();
  for (const line of [
    '#!lua flags=no-writes\r',
    '#!lua\tflags=no-writes',
    '#!lua flags="no-writes"',
    '#!lua flags=allow-oom flags=no-writes',
  ]) {
    expect(await client.send('EVAL', `${line}\nreturn redis.call('SET', 'k', 1)`, 0)).toEqual(
      error('read-only'),
    );
  }
});

test('a monitor gets intact lines during its own busy script', async () => {
  const { client, other } = await start('--busy-reply-threshold', '10');
  await client.send('MONITOR');
  client.write('EVAL "#!lua flags=no-writes\\nwhile true do end" 0\r\n');
  await untilBusy(other);
  await other.send('WATCH', 'first');
  await other.send('WATCH', 'second'.repeat(10));
  await other.send('SCRIPT', 'KILL');
  const lines = [];
  for (let line = await client.readReply(); typeof line === 'string'; line = await client.readReply()) {
    if (line.includes('WATCH')) lines.push(line.split('] ')[1]);
  }
  expect(lines).toEqual(['"WATCH" "first"', `"WATCH" "${'second'.repeat(10)}"`]);
});

test('a blocked command keeps its deadline when a pause postpones it', async () => {
  const { client, other } = await start();
  const popped = client.send('BLPOP', 'list', 3);
  await expect.poll(() => infoField(other, 'blocked_clients')).toBe('1');
  await run(other, 'MULTI', 'RPUSH list x', 'CLIENT PAUSE 1000000 WRITE', 'EXEC');
  await sleep(3000);
  await run(other, 'CLIENT UNPAUSE', 'DEL list');
  await sleep(200);
  await run(other, 'RPUSH list late');
  expect(await popped).toBeNull();
});

test('a protocol error is reported after a skipped reply', async () => {
  const { client } = await start();
  client.write('CLIENT REPLY SKIP\r\nPING\r\n*x\r\n');
  expect(await client.readReply()).toEqual(error('Protocol error'));
});

test('RESET replies when it ends CLIENT REPLY OFF', async () => {
  const { client } = await start();
  client.write('CLIENT REPLY OFF\r\nRESET\r\nPING\r\n');
  expect(await client.readReply()).toBe('RESET');
  expect(await client.readReply()).toBe('PONG');
});
