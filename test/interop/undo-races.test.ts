/** What else happens on a target while a tool saves its undo copy, or takes it back. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { undoRestore } from '../support/backup.js';
import { type Member, startCluster } from '../support/cluster.js';
import {
  addressOf,
  run,
  runImport,
  startFollowing,
  startRelay,
  startServer,
  startTool,
} from '../support/moving.js';
import { findRedisServer } from '../support/redis.js';
import { infoField } from '../support/replication.js';
import type { RespClient } from '../support/resp-client.js';
import { temporaryDirectory } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const lacksValkey = findValkeyServer() === undefined;
const fill = (client: RespClient, count: number) =>
  run(client, ...Array.from({ length: count }, (_, i) => ['SET', `own${i}`, randomBytes(1000)]));

/** Kills an import with --flush once it has copied the keys, and returns its output. */
async function flushAndDie(target: { address: string; client: RespClient }) {
  const source = await startServer('Kvasir');
  const tool = startTool(['import', '--flush', source.address, target.address]);
  await tool.printed('Ready to switch');
  tool.child.kill('SIGKILL');
  await expect.poll(() => target.client.send('CONFIG', 'GET', 'import-mode')).toEqual(['import-mode', 'no']);
  return (await tool.ended).output;
}

test.each([[[]], [['--no-undo']]])(
  '--flush %j deletes nothing once a slot has moved since the tool connected',
  async (options) => {
    const [source, members] = await Promise.all([startServer('Kvasir'), startCluster(2)]);
    for (const { server } of members) onTestFinished(() => server.kill());
    const [from, to] = members as [Member, Member];
    // This key is in slot 3300.
    await run(from.client, 'SET b own');
    let moved: Promise<void> | undefined;
    const move = async () => {
      await run(from.client, `CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE ${to.id}`);
      await expect.poll(() => to.client.send('GET', 'b')).toBe('own');
      await expect.poll(() => from.client.send('DBSIZE')).toBe(0);
    };
    const relay = await startRelay(source.port, async (chunk) => {
      if (chunk.includes('$EOF')) moved ??= move();
      await moved;
      return chunk;
    });
    const TMPDIR = temporaryDirectory();
    const args = ['import', '--flush', '--no-follow', ...options, relay, addressOf(from.server)];
    const { code, output } = await startTool(args, { TMPDIR }).ended;
    expect([code, output]).toEqual([1, expect.stringMatching(/slot ownership.*Nothing was written/s)]);
    expect([await to.client.send('GET', 'b'), readdirSync(TMPDIR)]).toEqual(['own', []]);
  },
);

test.for([
  ['Kvasir', 'Kvasir'],
  ['Valkey', 'Kvasir'],
  ['Kvasir', 'Valkey'],
  ['Kvasir', 'Redis'],
] as const)('an import into %s is refused while another follows it into %s', async (kinds, { skip }) => {
  const isMissing = { Kvasir: false, Valkey: lacksValkey, Redis: findRedisServer() === undefined };
  skip(kinds.some((kind) => isMissing[kind]));
  const [old, successor] = await Promise.all([startServer(kinds[0]), startServer(kinds[1])]);
  await run(old.client, 'SET k 1');
  const first = await startFollowing(old.address, successor.address);
  await run(successor.client, 'SET later 1');
  const back = [successor.address, old.address, '--flush', '--no-follow'];
  expect(await runImport(1, ...back)).toMatch(/End that import first.*Nothing was written/s);
  await first.finish();
  await runImport(0, ...back);
  for (const { client } of [old, successor]) expect(await client.send('DBSIZE')).toBe(2);
});

test('an import is refused while another follows a replica of its target, but not in a chain', async () => {
  const [old, successor, third] = await Promise.all([
    startServer('Kvasir'),
    startServer('Kvasir'),
    startServer('Kvasir'),
  ]);
  await run(old.client, 'SET k 1');
  const startReplica = async ({ port }: { port: number }) => {
    const replica = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${port}`);
    await expect.poll(() => infoField(replica.client, 'master_link_status'), { timeout: 10_000 }).toBe('up');
    return replica;
  };
  const [replica] = await Promise.all([startReplica(old), startReplica(third)]);
  await startFollowing(replica.address, successor.address);
  expect(await runImport(1, successor.address, old.address, '--flush', '--no-follow')).toContain(
    'End that import first',
  );
  await runImport(0, successor.address, third.address, '--flush', '--no-follow');
  for (const { client } of [old, successor, third]) expect(await client.send('GET', 'k')).toBe('1');
});

test.for(['Kvasir', 'Valkey'] as const)(
  'an import into %s is refused while another follows it through failovers',
  async (kind, { skip }) => {
    skip(kind === 'Valkey' && lacksValkey);
    const [old, successor] = await Promise.all([startServer(kind), startServer('Kvasir')]);
    const replicas = await Promise.all(
      [0, 1].map(() => startServer(kind, '--replicaof', '127.0.0.1', `${old.port}`)),
    );
    const [second, third] = replicas as [typeof old, typeof old];
    const awaitLink = ({ client }: typeof old) =>
      expect.poll(() => infoField(client, 'master_link_status'), { timeout: 20_000 }).toBe('up');
    await Promise.all(replicas.map(awaitLink));
    await startFollowing(old.address, successor.address);
    // After the second one, no server remembers the ID with which the import began.
    for (const [primary, others] of [
      [second, [old, third]],
      [third, [old, second]],
    ] as const) {
      await run(primary.client, 'REPLICAOF NO ONE');
      for (const { client } of others) await run(client, `REPLICAOF 127.0.0.1 ${primary.port}`);
      await Promise.all(others.map(awaitLink));
      await run(primary.client, `SET k ${primary.port}`);
      await expect.poll(() => successor.client.send('GET', 'k'), { timeout: 20_000 }).toBe(`${primary.port}`);
      expect(await runImport(1, successor.address, primary.address, '--flush', '--no-follow')).toMatch(
        /End that import first.*Nothing was written/s,
      );
    }
  },
);

test.for(['Kvasir', 'Valkey'] as const)(
  'an import between replicas of %s stops before it follows the writes of another',
  async (kind, { skip }) => {
    skip(kind === 'Valkey' && lacksValkey);
    const startPair = async () => {
      const primary = await startServer(kind);
      const replica = await startServer(kind, '--replicaof', '127.0.0.1', `${primary.port}`);
      await expect
        .poll(() => infoField(replica.client, 'master_link_status'), { timeout: 20_000 })
        .toBe('up');
      return [primary, replica];
    };
    const [[old, oldReplica], [successor, itsReplica]] = await Promise.all([startPair(), startPair()]);
    await run(old.client, 'SET k 1', 'WAIT 1 0');
    const first = await startFollowing(oldReplica.address, successor.address);
    await run(successor.client, 'SET later 1', 'WAIT 1 0');
    await runImport(0, itsReplica.address, old.address, '--replace', '--no-follow');
    expect(await first.ended).toEqual({
      code: 1,
      output: expect.stringContaining('Another import has begun'),
    });
    for (const { client } of [old, successor])
      expect(await client.send('MGET', 'k', 'later')).toEqual(['1', '1']);
  },
);

test('the copy is of the server that is flushed, also if its address has passed to another', async () => {
  const [target, successor] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(target.client, 'SET own 1');
  let connections = 0;
  const proxy = createServer((socket) => {
    const onward = connect((connections++ === 0 ? target : successor).port, '127.0.0.1');
    socket.pipe(onward).pipe(socket);
    for (const end of [socket, onward]) end.on('error', () => socket.destroy());
    socket.on('close', () => onward.destroy());
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void proxy.close());
  const address = addressOf(proxy.address() as AddressInfo);
  const output = await flushAndDie({ address, client: target.client });
  expect(await target.client.send('DBSIZE')).toBe(0);
  await undoRestore(output.replaceAll(address, target.address));
  expect(await target.client.send('GET', 'own')).toBe('1');
});

test.skipIf(lacksValkey)('the copy does not share a snapshot that began before the run', async () => {
  const target = await startServer('Valkey', '--repl-diskless-sync', 'no');
  const { client } = target;
  await fill(client, 100);
  await run(client, 'CONFIG SET rdb-key-save-delay 40000');
  startTool(['cli', '-p', `${target.port}`, '--rdb', `${temporaryDirectory()}/other.rdb`]);
  await expect.poll(() => infoField(client, 'rdb_bgsave_in_progress')).toBe('1');
  await run(client, 'CONFIG SET rdb-key-save-delay 0', 'SET later 1');
  await undoRestore(await flushAndDie(target));
  expect(await run(client, 'DBSIZE', 'GET later')).toEqual([101, '1']);
});

test.each([
  ['FLUSHALL', 1, [], 'FLUSHALL, which is not followed'],
  ['FLUSHDB', 2, [], 'the keys of its other shards'],
  ['FLUSHDB', 1, ['own'], "the target's own keys"],
])('a follower stops at %s on %d shards, with %j on the target', async (flush, shards, own, reason) => {
  const [members, target] = await Promise.all([startCluster(shards), startServer('Kvasir')]);
  for (const { server } of members) onTestFinished(() => server.kill());
  const [{ server, client }] = members as [Member];
  await run(client, 'SET b 1');
  await run(target.client, ...own.map((key) => `SET ${key} 1`));
  const tool = await startFollowing(addressOf(server), target.address, '--replace');
  await run(client, 'SET {b}last 1', flush);
  expect(await tool.ended).toEqual({ code: 1, output: expect.stringContaining(reason) });
  expect(await target.client.send('DBSIZE')).toBe(2 + own.length);
});
