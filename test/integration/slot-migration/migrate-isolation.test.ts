/** MIGRATE is atomic: tests the commands of other clients while a key is in flight. */
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { FakeTarget } from '../../support/fake-target.js';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { infoField, linked, same } from '../../support/replication.js';
import { type RespArgument, type RespClient, RespError } from '../../support/resp-client.js';

const OPTIONS = ['--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0', '--save', ''];

let source: RunningKvasir;
let mover: RespClient;
let other: RespClient;
let admin: RespClient;
let target: FakeTarget;
let port: string;

beforeAll(async () => {
  source = await startKvasir(OPTIONS);
});
afterAll(() => source.stop());
beforeEach(async () => {
  [mover, other, admin] = await Promise.all([source.connect(), source.connect(), source.connect()]);
  await admin.pipeline([['FLUSHALL'], ['RPUSH', 'k', 'old']]);
  target = new FakeTarget();
  port = await target.listen();
  return () => {
    for (const end of [mover, other, admin, target]) end.close();
  };
});

/** Resolves when the target has received the RESTORE of `k` and has not answered it. */
async function startMigration() {
  const reply = mover.send('MIGRATE', '127.0.0.1', port, 'k', 0, 60_000).catch(() => 'disconnected');
  await target.next();
  target.answer('+OK');
  await target.next();
  return { reply };
}

const blocked = (count: number) =>
  expect.poll(() => infoField(admin, 'blocked_clients', 'clients')).toBe(`${count}`);
const run = (commands: string) => other.pipeline(commands.split('; ').map((command) => command.split(' ')));

test.each([
  ['LLEN k', 0],
  ['RPUSH k new', 1],
  ['EXISTS x k', 0],
  ['MULTI; LPOP k; EXEC', [null]],
  ['SELECT 1; MULTI; SELECT 0; LPOP k; EXEC', ['OK', null]],
  ["EVAL return(server.call('LLEN','k')) 0", 0],
  ['SELECT 1; SET k v; MOVE k 0', 1],
  ['SELECT 1; SET x v; COPY x k DB 0', 1],
  ['RPUSH x 1; SORT x STORE k; LLEN k', 1],
  ['RPUSH x k; SORT_RO x BY nosort GET *', [null]],
  ['FLUSHALL', 'OK'],
  ['SWAPDB 0 1; SELECT 1; DBSIZE', 0],
  ['DEBUG RELOAD; DBSIZE', 0],
  ['CLIENT PAUSE 1 WRITE', 'OK'],
  ['MIGRATE 127.0.0.1 no-port k 0 1', 'NOKEY'],
])('%s runs after the key has left', async (commands, last) => {
  const { reply } = await startMigration();
  const replies = run(commands);
  await blocked(2);
  target.answer('+OK');
  expect(await reply).toBe('OK');
  expect((await replies).at(-1)).toEqual(last);
});

test('other keys and other databases are served meanwhile', async () => {
  const { reply } = await startMigration();
  expect(await run('MULTI; INCR x; EXEC; SELECT 1; INCR k')).toEqual(['OK', 'QUEUED', [1], 'OK', 1]);
  target.answer('+OK');
  expect(await reply).toBe('OK');
});

test('a blocked client is not served into a key in flight', async () => {
  const moved = run('BLMOVE x k LEFT LEFT 0');
  await blocked(1);
  await startMigration();
  await admin.send('RPUSH', 'x', 'new');
  target.answer('+OK');
  expect(await moved).toEqual(['new']);
  expect(await admin.send('LRANGE', 'k', 0, -1)).toEqual(['new']);
});

test('a waiting write applies to the old value if the target refuses it', async () => {
  const { reply } = await startMigration();
  const pushed = run('RPUSH k new');
  await blocked(2);
  target.answer('-OOM');
  expect(await reply).toBeInstanceOf(RespError);
  expect(await pushed).toEqual([2]);
});

test('a key that is evicted in flight stays locked', async () => {
  const { reply } = await startMigration();
  await run('CONFIG SET maxmemory-policy allkeys-random maxmemory 1');
  await expect.poll(() => admin.send('DBSIZE')).toBe(0);
  const pushed = run('CONFIG SET maxmemory 0; RPUSH k new');
  await blocked(2);
  target.answer('+OK');
  expect([await reply, await pushed]).toEqual(['OK', ['OK', 1]]);
  expect(await admin.send('LLEN', 'k')).toBe(1);
});

test('the migration commits when its client is killed', async () => {
  const id = String(await mover.send('CLIENT', 'ID'));
  const { reply } = await startMigration();
  await admin.send('CLIENT', 'KILL', 'ID', id);
  expect(await reply).toBe('disconnected');
  target.answer('+OK');
  expect(await admin.send('EXISTS', 'k')).toBe(0);
  await blocked(0);
});

test('the migration commits when writes are refused meanwhile', async () => {
  const { reply } = await startMigration();
  await run('CONFIG SET min-replicas-to-write 1');
  target.answer('+OK');
  expect(await reply).toBe('OK');
  expect(await run('CONFIG SET min-replicas-to-write 0; EXISTS k')).toEqual(['OK', 0]);
});

test('a waiting script runs before the next MIGRATE starts', async () => {
  await admin.send('SET', 'x', 'v');
  await startMigration();
  const script = run('EVAL return(1) 0');
  await blocked(2);
  const second = await source.connect();
  onTestFinished(() => second.close());
  const next = second.send('MIGRATE', '127.0.0.1', port, 'x', 0, 60_000);
  await blocked(3);
  target.answer('+OK');
  expect(await script).toEqual([1]);
  await target.next();
  target.answer('+OK');
  expect(await next).toBe('OK');
});

test('replicas get the deletion, from a transaction too', async () => {
  const server = await startKvasir([...OPTIONS, '--replicaof', '127.0.0.1', `${source.port}`]);
  onTestFinished(() => server.kill());
  const replica = await server.connect();
  await linked(replica);
  await startMigration();
  target.answer('+OK');
  const replies = run(`SET x v; MULTI; MIGRATE 127.0.0.1 ${port} x 0 60000; SET y v; EXEC`);
  await target.next();
  target.answer('+OK');
  await replies;
  await same(admin, replica);
  expect(await replica.send('KEYS', '*')).toEqual(['y']);
});

test('two servers migrate to each other at the same time', async () => {
  const server = await startKvasir();
  onTestFinished(() => server.kill());
  const peer = await server.connect();
  const send = (from: RespClient, to: number, prefix: string) =>
    from.pipeline(
      [...Array(100).keys()].flatMap((i) => [
        ['SET', prefix + i, 'v'],
        ['MIGRATE', '127.0.0.1', to, prefix + i, 0, 60_000],
      ]),
    );
  const replies = await Promise.all([send(mover, server.port, 'a'), send(peer, source.port, 'b')]);
  expect(new Set(replies.flat())).toEqual(new Set(['OK']));
  expect(await peer.send('KEYS', 'a*')).toHaveLength(100);
  expect(await mover.send('KEYS', 'b*')).toHaveLength(100);
});

async function cluster(primaries: number, replicas: number) {
  const members = await startCluster(primaries, replicas, ['--cluster-node-timeout', '15000']);
  onTestFinished(async () => void (await Promise.all(members.map(({ server }) => server.kill()))));
  mover.close();
  mover = await members[0]!.server.connect();
  return [members[0]!, members[1]!] as const;
}

test('a failover aborts the migration, and both nodes keep the key', async () => {
  const [primary, replica] = await cluster(1, 1);
  await linked(replica.client);
  await mover.send('SET', 'k', 'v');
  await same(primary.client, replica.client);
  const { reply } = await startMigration();
  expect(await replica.client.send('CLUSTER', 'FAILOVER')).toBe('OK');
  expect(await reply).toMatchObject({ message: expect.stringContaining('MIGRATE aborted') });
  await linked(primary.client);
  for (const { client } of [primary, replica]) expect(await client.send('KEYS', '*')).toEqual(['k']);
});

test("a half-closed client's refused pop uses up its ASKING", async () => {
  const [from, to] = await cluster(2, 0);
  const slot = Number(await mover.send('CLUSTER', 'KEYSLOT', 'b'));
  await to.client.send('CLUSTER', 'SETSLOT', slot, 'IMPORTING', from.id);
  const client = await to.server.connect();
  const replies = client.pipeline([['WAIT', 1, 0], ['ASKING'], ['LPOP', 'b'], ['LLEN', 'b']]);
  client.socket.end();
  expect((await replies).slice(2)).toMatchObject([
    { message: expect.stringMatching(/^ERR Command not executed/) },
    { message: expect.stringMatching(/^MOVED /) },
  ]);
});

test('a client that follows ASK loses no write during resharding', async () => {
  const [from, to] = await cluster(2, 0);
  const keys = Array.from({ length: 100 }, (_, i) => `{b}${i}`);
  await mover.pipeline(
    keys.flatMap((key) => [
      ['RPUSH', key, 'first'],
      ['XADD', `${key}x`, '1-1', 'f', 'v'],
    ]),
  );
  const slot = Number(await mover.send('CLUSTER', 'KEYSLOT', 'b'));
  await to.client.send('CLUSTER', 'SETSLOT', slot, 'IMPORTING', from.id);
  await from.client.send('CLUSTER', 'SETSLOT', slot, 'MIGRATING', to.id);
  const ask = async (...command: RespArgument[]) => {
    const reply = await from.client.send(...command);
    return reply instanceof RespError ? (await to.client.pipeline([['ASKING'], command]))[1] : reply;
  };
  for (const key of keys) {
    const moved = mover.send('MIGRATE', '127.0.0.1', to.server.port, '', 0, 60_000, 'KEYS', key, `${key}x`);
    await Promise.all([ask('LPOP', key), ask('XGROUP', 'CREATE', `${key}x`, 'g', 0)]);
    await ask('RPUSH', key, 'second');
    expect(await moved).toBe('OK');
    expect(await ask('LRANGE', key, 0, -1)).toEqual(['second']);
    expect(await ask('XINFO', 'GROUPS', `${key}x`)).toHaveLength(1);
  }
});
