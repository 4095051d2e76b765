/** A query that does not end by itself, and the clients and replicas beside it. */
import { expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, linked } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';
import { failsWith, must, searchServer, words } from '../../support/search.js';
import { poll, startShards, writeEverywhere } from '../../support/search-cluster.js';

const s = searchServer(['--command-slice-threshold', '1', '--repl-diskless-sync-delay', '0']);
const CREATE = 'FT.CREATE i PREFIX 1 d SCHEMA g TAG';
const COLUMNS = [...'abcdefhijk'];
/** One document gives 20^10 combinations, all of one group. */
const ENDLESS = [
  ...words('FT.AGGREGATE i * LOAD 1 g'),
  ...COLUMNS.flatMap((name) => ['APPLY', `split("${Array(20).fill(1)}")`, 'AS', name]),
  ...['GROUPBY', COLUMNS.length, ...COLUMNS.map((name) => `@${name}`)],
];
const LARGE_HASH = 100_000;
const MAX_RUNNING = 32;
const LINKS_TO_A_SHARD = 40;

async function connect(server: RunningKvasir) {
  const client = await server.connect();
  onTestFinished(() => client.close());
  return client;
}

const untilBlocked = (client: RespClient, count: number) =>
  poll(() => infoField(client, 'blocked_clients', 'clients')).toBe(`${count}`);

async function startEndless(server = s.server) {
  const reader = await connect(server);
  const id = await reader.send('CLIENT', 'ID');
  const reply = reader.send(...ENDLESS).catch((error: unknown) => error);
  return { reader, id: Number(id), reply };
}

async function fillAndStartEndless(...writes: (string | (string | number)[])[]) {
  await must(s.client, 'HSET d g x', ...writes, CREATE, 'FT.SEARCH i * NOCONTENT');
  const query = await startEndless();
  await untilBlocked(s.client, 1);
  return query;
}

const FILL_LARGE_HASH = ['EVAL', `for i = 1, ${LARGE_HASH} do redis.call('HSET', 'd', i, i) end`, 0];

test('running and queued queries end when their connections are closed', async () => {
  const queries = [await fillAndStartEndless(), await startEndless(), await startEndless()];
  await untilBlocked(s.client, 3);
  for (const { reader } of queries) reader.socket.destroy();
  await must(s.client, 'FLUSHALL');
  await untilBlocked(s.client, 0);
});

test('a client that has only ended its input is told', async () => {
  const { reader, reply } = await fillAndStartEndless();
  reader.socket.end();
  expect(await reply).toMatchObject(failsWith('cancelled because its connection was closed'));
});

test('a flush that its client has left behind a query neither stops nor undoes later writes', async () => {
  const query = await fillAndStartEndless();
  const flusher = await connect(s.server);
  flusher.socket.end('FLUSHALL\r\n');
  await poll(() => infoField(s.client, 'postponed_for_search', 'clients')).toBe('1');
  await must(s.client, 'SET later 1');
  expect(await flusher.readReply()).toMatchObject(failsWith('Command not executed'));
  await must(s.client, ['CLIENT', 'KILL', 'ID', query.id]);
  await untilBlocked(s.client, 0);
  expect(await s.client.send('GET', 'later')).toBe('1');
});

test('the writes behind the queries of a half-closed client run, before later ones', async () => {
  const { reader } = await fillAndStartEndless();
  const replies = reader.pipeline([['RPUSH', 'order', 1], ENDLESS, ['RPUSH', 'order', 2]]);
  await new Promise((resolve) => reader.socket.end(resolve));
  expect(await s.client.send('RPUSH', 'order', 3)).toBe(3);
  expect(await replies).toMatchObject([1, failsWith('closed'), 2]);
});

test('a query times out in the queue', async () => {
  await fillAndStartEndless();
  for (let i = 1; i < MAX_RUNNING; i++) await startEndless();
  await untilBlocked(s.client, MAX_RUNNING);
  expect(await s.client.send(...ENDLESS, 'TIMEOUT', 50)).toMatchObject(
    failsWith('Timeout limit was reached'),
  );
  await untilBlocked(s.client, MAX_RUNNING);
});

test('searches and other long commands are answered during a query, and see the writes to its index', async () => {
  await fillAndStartEndless('VADD set VALUES 1 1 a SETATTR {"n":1}', 'RPUSH list a b c');
  const replies = await must(
    s.client,
    'HSET d g y',
    'HSET d2 g y',
    'FT.SEARCH i @g:{y} NOCONTENT',
    'VSIM set ELE a FILTER .n==1',
    'LRANGE list 0 -1',
    'MULTI',
    'DEL d',
    'FT.SEARCH i * NOCONTENT',
    'EXEC',
  );
  expect(replies.slice(2, 5)).toEqual([[2, 'd', 'd2'], ['a'], ['a', 'b', 'c']]);
  expect(replies.at(-1)).toEqual([1, [1, 'd2']]);
  await untilBlocked(s.client, 1);
});

test('eviction does not wait for a query', async () => {
  await fillAndStartEndless();
  await must(s.client, 'CONFIG SET maxmemory-policy allkeys-lru maxmemory 1');
  await poll(() => s.client.send('DBSIZE')).toBe(0);
  await must(s.client, 'CONFIG SET maxmemory-policy noeviction maxmemory 0');
  await untilBlocked(s.client, 1);
});

test('no query overtakes a flush that waits', async () => {
  const { id } = await fillAndStartEndless();
  const flushed = (await connect(s.server)).send('FLUSHALL');
  await untilBlocked(s.client, 2);
  const later = await startEndless();
  await untilBlocked(s.client, 3);
  await must(s.client, `CLIENT KILL ID ${id}`);
  expect(await flushed).toBe('OK');
  expect(await later.reply).toMatchObject(failsWith('no such index'));
});

const UNRELATED_CHANGES = [
  'FT.CREATE other SCHEMA g TAG',
  'FT.ALTER other SCHEMA ADD n NUMERIC',
  'FT.ALIASADD alias i',
  'FT.ALIASDEL alias',
  'FT.DROPINDEX other',
  'FUNCTION FLUSH',
];

test('only a change of its own index waits for a query', async () => {
  const { id } = await fillAndStartEndless();
  await must(s.client, ...UNRELATED_CHANGES, 'FT.ALIASADD alias i');
  const dropped = (await connect(s.server)).send('FT.DROPINDEX', 'alias');
  await untilBlocked(s.client, 2);
  await must(s.client, `CLIENT KILL ID ${id}`);
  expect(await dropped).toBe('OK');
});

test('a replica follows changes of definitions during a query', async () => {
  await must(s.client, 'HSET d g x', CREATE);
  const replica = await startKvasir(['--replicaof', '127.0.0.1', `${s.server.port}`]);
  onTestFinished(() => replica.kill());
  const client = await connect(replica);
  await linked(client);
  await startEndless(replica);
  await untilBlocked(client, 1);
  await must(s.client, ...UNRELATED_CHANGES, 'SET after 1');
  await poll(() => client.send('GET', 'after')).toBe('1');
});

test('other clients run while a write waits for the copy of a large hash', async () => {
  await fillAndStartEndless(FILL_LARGE_HASH);
  // The pause makes both requests run in one turn, in this order.
  await must(s.client, 'CLIENT PAUSE 600000 WRITE');
  const written = (await connect(s.server)).send(...words('HSET d g y'));
  await untilBlocked(s.client, 2);
  const seen = must(await connect(s.server), 'MULTI', 'SET other 1', 'HGET d g', 'EXEC');
  await untilBlocked(s.client, 3);
  await must(s.client, 'CLIENT UNPAUSE');
  expect((await seen).at(-1)).toEqual(['OK', 'x']);
  expect(await written).toBe(0);
  await untilBlocked(s.client, 1);
});

test('a large hash is read in slices', async () => {
  await must(s.client, FILL_LARGE_HASH, CREATE, 'FT.SEARCH i * NOCONTENT');
  const reader = await connect(s.server);
  // Each round trip takes at least one turn of the server.
  const roundTripsDuringQuery = async () => {
    let isDone = false;
    const done = must(reader, 'FT.AGGREGATE i * LOAD * GROUPBY 0 REDUCE COUNT 0').finally(() => {
      isDone = true;
    });
    let count = 0;
    for (; !isDone; count++) await s.client.send('PING');
    await done;
    return count;
  };
  await poll(roundTripsDuringQuery).toBeGreaterThan(20);
});

test.each([
  ['a command', 'DEL d'],
  ['a script that does not declare it', 'EVAL return(redis.call("DEL","d")) 0'],
])('a large hash is returned whole although %s deletes it', async (_, deletion) => {
  await must(s.client, FILL_LARGE_HASH, CREATE, 'FT.SEARCH i * NOCONTENT');
  const reply = (await connect(s.server)).send(...words('FT.SEARCH i *'));
  await poll(async () => `${await s.client.send('CLIENT', 'LIST')}`).toContain('cmd=ft.search');
  await must(s.client, deletion);
  expect(((await reply) as string[][])[2]).toHaveLength(2 * LARGE_HASH);
});

test('in a cluster, long queries hold up no others, and end when their clients have gone', async () => {
  const members = await startShards(2);
  onTestFinished(async () => {
    for (const { server } of members) await server.kill();
  });
  const clients = members.map(({ client }) => client);
  const { server, client } = members[0]!;
  await must(client, CREATE);
  await writeEverywhere(clients, [words('HSET d{a} g x'), words('HSET d{b} g x')]);
  for (const how of ['close', 'kill']) {
    const queries = [];
    for (let i = 0; i < 9; i++) queries.push(await startEndless(server));
    await untilBlocked(clients[1]!, 9);
    // These are more than the links to a shard, and none waits behind a long query.
    const readers = await Promise.all(Array.from({ length: 60 }, () => connect(server)));
    const totals = await Promise.all(readers.map((one) => one.send(...words('FT.SEARCH i * LIMIT 0 0'))));
    expect(totals).toEqual(readers.map(() => [2]));
    await must(client, ...UNRELATED_CHANGES.filter((change) => change.includes('other')));
    for (const { reader, id } of queries) {
      if (how === 'close') reader.socket.destroy();
      else await must(client, `CLIENT KILL ID ${id}`);
    }
    for (const one of clients) await untilBlocked(one, 0);
  }
});

test('in a cluster, a query that waits for a link is answered when the queries before it are cancelled', async () => {
  const { server, client } = (await startShards(1))[0]!;
  onTestFinished(() => server.kill());
  await must(client, CREATE, 'HSET d g x');
  const queries = [];
  for (let i = 0; i <= LINKS_TO_A_SHARD; i++) queries.push(await startEndless(server));
  await untilBlocked(client, queries.length + LINKS_TO_A_SHARD);
  const queued = (await connect(server)).send(...words('FT.SEARCH i * NOCONTENT'));
  await untilBlocked(client, queries.length + LINKS_TO_A_SHARD + 1);
  // The first has a link, and the last waits for one.
  await must(client, `CLIENT KILL ID ${queries.pop()!.id}`, `CLIENT KILL ID ${queries.shift()!.id}`);
  expect(await queued).toEqual([1, 'd']);
  await untilBlocked(client, 2 * queries.length);
});
