/** XNACK and idempotent XADD, compared with Redis, and on every path that a stream's state travels. */
import { describe, expect, onTestFinished, test } from 'vitest';
import { forwarded, run, startFollowing, startServer } from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField, linked } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { pairs, randomNumbers, words } from '../support/search.js';
import { startMove, startShards, untilOwner } from '../support/search-cluster.js';

/** Automatic IDs continue from this future time, so they are the same on every server. */
const MS = 9_000_000_000_000;
const id = (n: number) => `${MS}-${n}`;

const fill = (key: string, entries = 6) => [
  ...Array.from({ length: entries }, (_, n) => `XADD ${key} ${id(n)} f v`),
  `XCFGSET ${key} IDMP-DURATION 5000 IDMP-MAXSIZE 3`,
  ...[...'abcdd'].map((iid) => `XADD ${key} IDMP 7 ${iid} MAXLEN ~ 99999 LIMIT 9 * f v`),
  `XADD ${key} KEEPREF IDMPAUTO q MAXLEN 99999 * f v`,
  `XGROUP CREATE ${key} g 0`,
  `XREADGROUP GROUP g c COUNT ${entries - 1} STREAMS ${key} >`,
  `XNACK ${key} g FAIL IDS 3 ${id(3)} ${id(0)} ${id(4)}`,
  `XNACK ${key} g FATAL IDS 1 ${id(2)}`,
  `XNACK ${key} g SILENT IDS 2 ${id(entries - 1)} ${id(1)} FORCE`,
  `XDEL ${key} ${id(0)} ${id(4)} ${id(entries + 2)}`,
  `XCLAIM ${key} g c 0 ${id(4)}`,
];

/** The replies to retries and claims on a copy of the key. */
async function behaviour(client: RespClient, key: string) {
  const copy = `${key}-copy`;
  const replies = await run(
    client,
    `COPY ${key} ${copy} REPLACE`,
    `XPENDING ${copy} g IDLE 9999999 - + 10`,
    ...[...'bcdab'].map((iid) => `XADD ${copy} IDMP 7 ${iid} * f v`),
    `XADD ${copy} IDMPAUTO q * f v`,
    `XNACK ${copy} g FAIL IDS 1 ${id(2)}`,
    `XREADGROUP GROUP g d COUNT 4 CLAIM 9999999 STREAMS ${copy} >`,
    `DEL ${copy}`,
  );
  return withoutTimes(replies);
}

function withoutTimes(reply: unknown): unknown {
  if (Array.isArray(reply)) return reply.map(withoutTimes);
  return typeof reply === 'number' && reply > 1e12 && reply < MS ? 'time' : reply;
}

describe.skipIf(findRedisServer() === undefined)('beside Redis', () => {
  const startBoth = (...options: string[]) =>
    Promise.all([startServer('Kvasir', ...options), startServer('Redis')]);

  test('random commands get the same replies', async () => {
    const [ours, theirs] = await startBoth();
    const random = randomNumbers(1);
    const pick = (choices: string) => choices.split('|').at(random() * choices.split('|').length);
    const entry = () => id(Math.floor(random() * 14));
    const key = () => pick('s|s|s|s|s|s|missing|text');
    const makers = [
      () =>
        `XNACK s g ${pick('SILENT|FAIL|FATAL')} IDS 2 ${entry()} ${entry()}${pick('|| FORCE| RETRYCOUNT 3')}`,
      () =>
        `XNACK ${key()} ${pick('g|g|h')} ${pick('FAIL|fail|x')} ${pick('IDS 1|IDS 0|IDS 3|FORCE FORCE')} ${pick('1|x|FORCE|1 RETRYCOUNT -1|1 RETRYCOUNT')}`,
      () =>
        `XADD s ${pick('IDMP p a|IDMP p b|IDMP p c|IDMP q a|IDMPAUTO p')} * ${pick('a 1 b 2|b 2 a 1|a 1')}`,
      () =>
        `XADD ${key()} NOMKSTREAM ${pick('IDMP p |IDMP  a|IDMPAUTO |IDMPAUTO p IDMP p a|IDMP p a')} ${pick('*|1|1-*')} f v`,
      () =>
        `XCFGSET ${key()}${pick('| IDMP-MAXSIZE 2| IDMP-MAXSIZE 0| IDMP-DURATION 86401| IDMP-DURATION x| x 1| IDMP-MAXSIZE 2 IDMP-MAXSIZE 2')}`,
      () => `XIDMPRECORD ${key()} ${pick('p|p|')} ${pick('a|b|')} ${entry()}`,
      () => `${pick('XACK s g|XDEL s|XCLAIM s g d 9999999|XACKDEL s g DELREF IDS 1')} ${entry()}`,
      () =>
        pick('XAUTOCLAIM s g c 9999999 0 COUNT 1|XREADGROUP GROUP g d COUNT 2 CLAIM 9999999 STREAMS s >')!,
      () => pick('XPENDING s g|XPENDING s g IDLE 9999999 - + 20|XINFO STREAM s|XGROUP DELCONSUMER s g d')!,
    ];
    for (let round = 0; round < 50; round++) {
      const lines = ['FLUSHALL', 'SET text x', ...fill('s'), 'XINFO STREAM s FULL'];
      for (let i = 0; i < 60; i++) lines.push(makers.at(random() * makers.length)!());
      const [actual, expected] = await Promise.all(
        [ours, theirs].map(({ client }) => client.pipeline(lines.map(words))),
      );
      for (const [i, line] of lines.entries())
        expect(withoutTimes(actual[i]), line).toEqual(withoutTimes(expected[i]));
    }
  });

  test("IDMPAUTO recognizes Redis's entries of every length", async () => {
    const [ours, theirs] = await startBoth();
    const adds = [...Array(300).keys(), 1024, 5000].map((n) => [
      ...words('XADD s IDMPAUTO p * a 1'),
      'f'.repeat(n % 3),
      Buffer.from(Array.from({ length: n - (n % 3) }, (_, i) => i * 37 + n)),
    ]);
    await run(theirs.client, `XADD s ${id(0)} f v`, 'XCFGSET s IDMP-MAXSIZE 1000');
    const ids = await run(theirs.client, ...adds);
    await run(ours.client, ['RESTORE', 's', 0, (await theirs.client.send('DUMP', 's')) as string]);
    expect(await run(ours.client, ...adds)).toEqual(ids);
  });

  test.each(['replication', 'import'])('the state arrives by %s', async (way) => {
    const [ours, theirs] = await startBoth();
    await run(theirs.client, ...fill('before'));
    const tool = way === 'import' ? await startFollowing(theirs.address, ours.address) : null;
    if (tool === null) {
      await run(ours.client, `REPLICAOF 127.0.0.1 ${theirs.port}`);
      await linked(ours.client);
    }
    await run(theirs.client, ...fill('after'));
    await forwarded(theirs.client, ours.client, 'marker');
    await (tool?.finish() ?? run(ours.client, 'REPLICAOF NO ONE'));
    for (const key of ['before', 'after'])
      expect(await behaviour(ours.client, key)).toEqual(await behaviour(theirs.client, key));
  });

  test('a Redis replica follows, and counts once the feature is declared', async () => {
    const [ours, theirs] = await startBoth();
    await run(theirs.client, `REPLICAOF 127.0.0.1 ${ours.port}`);
    await linked(theirs.client);
    await run(ours.client, ...fill('s'));
    await forwarded(ours.client, theirs.client, 'marker');
    expect(
      await run(ours.client, 'WAIT 1 50', 'CONFIG SET replica-features redis-streams', 'WAIT 1 0'),
    ).toEqual([0, 'OK', 1]);
    await run(theirs.client, 'REPLICAOF NO ONE');
    expect(await behaviour(theirs.client, 's')).toEqual(await behaviour(ours.client, 's'));
  });
});

/** The large stream is saved in pieces. */
const TWO_STREAMS = [...fill('{s}small'), ...fill('{s}large', 5000)];
const bothBehaviours = async (client: RespClient) => [
  await behaviour(client, '{s}small'),
  await behaviour(client, '{s}large'),
];

test('the state survives the log, both forms of rewrite and a full sync', async () => {
  const { client, port } = await startServer('Kvasir', '--appendonly', 'yes');
  await run(client, ...TWO_STREAMS);
  const expected = await bothBehaviours(client);
  for (const preamble of [null, 'no', 'yes']) {
    if (preamble !== null) await run(client, `CONFIG SET aof-use-rdb-preamble ${preamble}`, 'BGREWRITEAOF');
    await expect
      .poll(() => client.send('INFO', 'persistence'))
      .toMatch(/aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/);
    await run(client, 'DEBUG LOADAOF');
    expect(await bothBehaviours(client)).toEqual(expected);
  }
  expect(await infoField(client, 'unexpected_error_replies')).toBe('0');
  const replica = await startServer('Kvasir', '--replicaof', `127.0.0.1 ${port}`);
  await linked(replica.client);
  await run(replica.client, 'REPLICAOF NO ONE');
  expect(await bothBehaviours(replica.client)).toEqual(expected);
});

test('the state moves with its slot', async () => {
  const members = await startShards(2);
  onTestFinished(async () => {
    for (const { server } of members) await server.kill();
  });
  const [from, to] = members;
  const slot = Number(await from.client.send('CLUSTER', 'KEYSLOT', 's'));
  await run(from.client, ...TWO_STREAMS);
  const expected = await bothBehaviours(from.client);
  await startMove(from, to, slot, slot);
  await untilOwner(members, slot, to);
  expect(await bothBehaviours(to.client)).toEqual(expected);
});

test("XNACK wakes a claimer, IDs expire, and a stream without either has Valkey's format again", async () => {
  const { client, server } = await startServer('Kvasir');
  const rdbType = async () => String(await client.send('DUMP', 's')).charCodeAt(0);
  await run(client, 'XADD s 1 f v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >');
  const claimed = run(await server.connect(), 'XREADGROUP GROUP g d BLOCK 0 CLAIM 9999999 STREAMS s >');
  await expect.poll(() => infoField(client, 'blocked_clients')).toBe('1');
  await run(client, 'XNACK s g FAIL IDS 1 1');
  expect(String(await claimed)).toContain('1-0');
  expect(await rdbType()).toBe(21);

  await run(client, 'XIDMPRECORD s p i 1');
  expect(pairs(await client.send('XINFO', 'STREAM', 's'))).toMatchObject({
    'pids-tracked': 0,
    'iids-added': 1,
  });
  await run(client, 'XADD s 2 f v');
  expect(await rdbType()).toBe(21);
  expect((await run(client, 'XIDMPRECORD s p i 1', 'XADD s IDMP p i * f v', 'XLEN s'))[2]).toBe(3);
  expect(await rdbType()).toBe(127);
});

test.each(['DEBUG RELOAD', 'DEBUG LOADAOF', 'RESTORE'])('%s frees expired idempotency IDs', async (way) => {
  const { client } = await startServer('Kvasir', '--appendonly', 'yes');
  const dump = async () => String(await client.send('DUMP', 's'));
  await run(client, 'XADD s 1 f v', ...Array.from({ length: 200 }, (_, n) => `XIDMPRECORD s p${n} i 1`));
  const payload = await dump();
  expect(payload.charCodeAt(0)).toBe(127);
  await run(client, way === 'RESTORE' ? [way, 's', 0, payload, 'REPLACE'] : way);
  expect((await dump()).charCodeAt(0)).toBe(21);
});
