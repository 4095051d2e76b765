/** EXEC IFEQ, IFNE, NX and XX. */
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import type { RespClient } from '../../support/resp-client.js';

async function launch(...options: string[]): Promise<RespClient> {
  const server = await startKvasir(['--enable-debug-command', 'yes', ...options]);
  onTestFinished(() => server.stop());
  return server.connect();
}

const run = (client: RespClient, ...lines: string[]) => client.pipeline(lines.map((line) => line.split(' ')));
const error = (pattern: RegExp) => ({ message: expect.stringMatching(pattern) });
const exec = async (client: RespClient, conditions: string, ...queued: string[]) =>
  (await run(client, 'MULTI', ...queued, `EXEC ${conditions}`.trim())).at(-1);

test('a transaction runs only if all conditions hold', async () => {
  const client = await launch();
  await run(client, 'DEBUG SET-ACTIVE-EXPIRE 0', 'MSET s a n 12 nx xx', 'RPUSH list x', 'SET old a PX 1');
  await expect.poll(() => client.send('KEYS', 'old')).toEqual([]);
  const holding = [
    'NX old',
    'IFEQ s a',
    'ifeq n 12',
    'IFNE s b',
    'IFNE none a',
    'XX list',
    'IFEQ nx xx XX nx',
  ];
  for (const conditions of holding)
    expect(await exec(client, conditions, 'INCR ran'), conditions).toHaveLength(1);
  for (const conditions of ['IFEQ s b', 'IFEQ none a', 'IFNE s a', 'NX list', 'XX old', 'XX s NX none NX s'])
    expect(await exec(client, conditions, 'INCR ran'), conditions).toBeNull();
  for (const conditions of ['IFEQ s', 'NX', 'NX s XX', 'IF s a'])
    expect(await exec(client, conditions, 'INCR ran')).toMatchObject(error(/^EXECABORT.*condition syntax/));
  expect(await exec(client, 'IFNE list a', 'INCR ran')).toMatchObject(error(/^EXECABORT.*WRONGTYPE/));
  expect(await client.send('GET', 'ran')).toBe(String(holding.length));

  await run(client, 'WATCH s', 'SET s a');
  expect(await exec(client, 'IFEQ list a', 'PING')).toBeNull();
  expect(await exec(client, 'XX s', 'SELECT 1', 'EXISTS s')).toEqual(['OK', 0]);
  expect(await run(client, 'COMMAND GETKEYS EXEC IFEQ nx xx NX ifeq', 'COMMAND GETKEYS EXEC')).toEqual([
    ['nx', 'ifeq'],
    [],
  ]);
});

test('conditions need read access to their keys in the selected database', async () => {
  const client = await launch();
  await run(client, 'ACL SETUSER u on nopass +@all %R~r %W~w db=1', 'AUTH u x');
  const denied = error(/^EXECABORT.*NOPERM/);
  expect(await exec(client, 'NX r', 'SELECT 1')).toMatchObject(denied);
  expect(await exec(client, '', 'SELECT 1')).toEqual(['OK']);
  expect(await exec(client, 'NX r', 'SET w 1')).toEqual(['OK']);
  for (const conditions of ['XX w', 'NX r IFNE other x'])
    expect(await exec(client, conditions)).toMatchObject(denied);
});

test('conditions are not tested on stale data', async () => {
  const client = await launch('--replica-serve-stale-data', 'no');
  const primary = await startKvasir(['--requirepass', 'unknown']);
  onTestFinished(() => primary.stop());
  await client.send('REPLICAOF', '127.0.0.1', primary.port);
  expect(await exec(client, '')).toEqual([]);
  expect(await exec(client, 'NX k')).toMatchObject(error(/^EXECABORT.*MASTERDOWN/));
});

test('conditions are routed with the queued commands', async () => {
  const members = await startCluster(2);
  onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.stop()))));
  const { client } = members[0]!;
  // The tag {b} is in slot 3300, on this node. The key `a` is on the other node.
  expect(await exec(client, 'NX {b}1', 'SET {b}2 x')).toEqual(['OK']);
  expect(await exec(client, 'NX f', 'SET {b}2 y')).toMatchObject(error(/^CROSSSLOT/));
  expect(await exec(client, 'NX a NX b')).toMatchObject(error(/^CROSSSLOT/));
  expect(await exec(client, 'NX a')).toMatchObject(error(/^MOVED/));
  await client.send('CLUSTER', 'SETSLOT', 3300, 'MIGRATING', members[1]!.id);
  expect(await exec(client, 'NX {b}1', 'SET {b}2 y')).toMatchObject(error(/^TRYAGAIN/));
  expect(await exec(client, 'NX {b}1')).toMatchObject(error(/^ASK/));
  expect(await client.send('GET', '{b}2')).toBe('x');
});
