/** The events that name a hash's fields. test/interop/field-events.test.ts compares them with Redis's. */
import { expect, onTestFinished, test } from 'vitest';
import { watchEvents } from '../../support/events.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { linked } from '../../support/replication.js';
import { createCluster } from '../../support/tool-cluster.js';

async function start(flags: string, ...options: string[]) {
  const server: RunningKvasir = await startKvasir([
    '--enable-debug-command',
    'yes',
    '--notify-keyspace-events',
    flags,
    ...options,
  ]);
  onTestFinished(() => server.stop());
  return { server, ...(await watchEvents(server)) };
}

const fieldsOf = (event: string) =>
  event
    .split('|')[1]!
    .split(',')
    .map((field) => field.replace(/^\d+:/, ''));

test('the four channels follow those of the key, and need only the class h', async () => {
  const { client, eventsOf } = await start('KEhSTIV');
  await client.send('SELECT', 3);
  expect(await eventsOf('HSET', 'seats', 'r22', 1, '\xc3\xa9', 2)).toEqual([
    '__keyspace@3__:seats hset',
    '__keyevent@3__:hset seats',
    '__subkeyspace@3__:seats hset|3:r22,2:\xc3\xa9',
    '__subkeyevent@3__:hset 5:seats|3:r22,2:\xc3\xa9',
    '__subkeyspaceitem@3__:seats\nr22 hset',
    '__subkeyspaceitem@3__:seats\n\xc3\xa9 hset',
    '__subkeyspaceevent@3__:hset|seats 3:r22,2:\xc3\xa9',
  ]);
  await client.send('CONFIG', 'SET', 'notify-keyspace-events', 'gxSTIV');
  expect(await eventsOf('HSET', 'seats', 'a', 1)).toEqual([]);
  await client.send('CONFIG', 'SET', 'notify-keyspace-events', 'IA');
  expect(await client.send('CONFIG', 'GET', 'notify-keyspace-events')).toEqual([
    'notify-keyspace-events',
    'AI',
  ]);
  expect(await eventsOf('HSET', 'two\nlines', 'a', 1)).toEqual([]);
  expect(await eventsOf('DEL', 'seats')).toEqual([]);
});

test("a deadline in the past and a write to an expired field give Valkey's events", async () => {
  const { client, eventsOf } = await start('hS');
  const messagesOf = async (line: string) =>
    (await eventsOf(...line.split(' '))).map((event) => event.split(' ')[1]);
  await client.pipeline([
    ['DEBUG', 'SET-ACTIVE-EXPIRE', 0],
    ['HSET', 'h', 'a', 1, 'b', 1, 'c', 1],
  ]);
  await eventsOf('PING');
  expect(await messagesOf('HEXPIRE h 0 FIELDS 2 a z')).toEqual(['hexpired|1:a']);
  expect(await messagesOf('HGETEX h PXAT 1 FIELDS 2 z b')).toEqual(['hexpired|1:b']);
  expect(await messagesOf('HSETEX new PXAT 1 FIELDS 1 a 1')).toEqual([
    'hset|1:a',
    'hexpire|1:a',
    'hexpired|1:a',
  ]);
  await messagesOf('HSETEX h PX 50 FIELDS 5 p 1 q 1 r 1 s 1 t 1');
  await expect.poll(() => client.send('HEXISTS', 'h', 'p')).toBe(0);
  expect(await messagesOf('HSET h p 1 c 1 q 1')).toEqual(['hexpired|1:p,1:q', 'hset|1:p,1:c,1:q']);
  expect(await messagesOf('HINCRBY h r 1')).toEqual(['hexpired|1:r', 'hincrby|1:r']);
  expect(await messagesOf('HSETNX h s 1')).toEqual(['hexpired|1:s', 'hset|1:s']);
  expect(await messagesOf('HSETEX h KEEPTTL FIELDS 2 c 1 t 1')).toEqual(['hexpired|1:t', 'hset|1:c,1:t']);
});

test.each([
  ['in the background', ['HPEXPIRE', 'h', 1]],
  ['by a command', ['HEXPIRE', 'h', 0]],
])('many fields that expire %s come once each, in batches, and before del', async (_, command) => {
  const { client, eventsOf } = await start('EghT');
  const fields = Array.from({ length: 5000 }, (_, i) => `f${i}`);
  await eventsOf('HSET', 'h', ...fields.flatMap((field) => [field, 1]));
  await client.send(...command, 'FIELDS', fields.length, ...fields);
  await expect.poll(() => client.send('EXISTS', 'h')).toBe(0);
  const events = await eventsOf('PING');
  const batches = events.filter((event) => event.startsWith('__subkeyevent@0__:hexpired ')).map(fieldsOf);
  expect(Math.max(...batches.map(({ length }) => length))).toBeLessThanOrEqual(1024);
  expect(batches.flat().sort()).toEqual(fields.sort());
  expect(events.at(-1)).toBe('__keyevent@0__:del h');
});

test('a replica reports the fields that its primary has expired as hdel', async () => {
  const primary = await start('', '--repl-diskless-sync-delay', '0');
  const replica = await start('hS', '--replicaof', '127.0.0.1', `${primary.server.port}`);
  await linked(replica.client);
  await primary.client.send('HSETEX', 'h', 'PX', 20, 'FIELDS', 1, 'a', 1);
  await expect.poll(() => primary.client.send('EXISTS', 'h')).toBe(0);
  await primary.client.pipeline([
    ['SET', 'end', 1],
    ['WAIT', 1, 0],
  ]);
  expect(await replica.eventsOf('PING')).toEqual(
    ['hset', 'hexpire', 'hdel'].map((event) => `__subkeyspace@0__:h ${event}|1:a`),
  );
});

test("in a cluster, only the key's owner sends them", async () => {
  const nodes = await createCluster(2, 0, '--notify-keyspace-events', 'hT');
  const [owner, other] = await Promise.all(nodes.map(({ server }) => watchEvents(server)));
  expect(await owner!.eventsOf('HSET', 'b', 'f', 1)).toEqual(['__subkeyevent@0__:hset 1:b|1:f']);
  expect(await other!.eventsOf('PING')).toEqual([]);
});
