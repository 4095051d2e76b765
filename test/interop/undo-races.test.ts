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
import { fill as fillTier, TIER_DIR } from '../support/tier.js';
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

test('an import is refused if its target is followed, and its source cannot show an importer', async () => {
  const [old, successor] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const replica = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${successor.port}`);
  await run(old.client, 'SET k 1');
  const first = await startFollowing(old.address, successor.address);
  await expect.poll(() => replica.client.send('GET', 'k'), { timeout: 10_000 }).toBe('1');
  await run(successor.client, 'ACL SETUSER default -client|list');
  const back = [old.address, '--flush', '--no-follow'];
  expect(await runImport(1, replica.address, ...back)).toContain("import from this replica's primary");
  expect(await runImport(1, successor.address, ...back)).toContain('allow CLIENT LIST');
  await first.finish();
  await runImport(0, replica.address, ...back);
  expect(await old.client.send('GET', 'k')).toBe('1');
});

test.for(['Kvasir', 'Valkey'] as const)(
  'an import between replicas of %s stops before it follows the flush of an opposite one',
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
    const [[old, oldReplica], [successor, itsReplica], third] = await Promise.all([
      startPair(),
      startPair(),
      startServer('Kvasir'),
    ]);
    await run(old.client, 'SET k 1', 'WAIT 1 0');
    const first = await startFollowing(oldReplica.address, successor.address);
    // An import from elsewhere is no reason to stop.
    await run(third.client, 'SET k 2');
    await runImport(0, third.address, old.address, '--replace', '--no-follow');
    await expect.poll(() => successor.client.send('GET', 'k'), { timeout: 20_000 }).toBe('2');
    await run(successor.client, 'SET later 1', 'WAIT 1 0');
    await runImport(0, itsReplica.address, old.address, '--flush', '--no-follow');
    expect(await first.ended).toEqual({
      code: 1,
      output: expect.stringContaining('Another import has begun'),
    });
    for (const { client } of [old, successor])
      expect(await client.send('MGET', 'k', 'later')).toEqual(['2', '1']);
  },
);

test('an import keeps its copy if the source is flushed too, as by an import that it cannot see', async () => {
  const [source, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  await run(source.client, 'SET k 1');
  await run(target.client, 'SET own 1');
  const { child, ended } = startTool(['import', source.address, target.address, '--flush'], {
    TMPDIR: temporaryDirectory(),
  });
  let output = '';
  child.stdout!.on('data', (chunk) => (output += chunk));
  await expect.poll(() => output, { timeout: 20_000 }).toContain('Ready to switch');
  await run(source.client, 'FLUSHALL');
  child.kill('SIGINT');
  const result = await ended;
  expect(result).toEqual({ code: 0, output: expect.stringContaining('The undo copy is kept') });
  await undoRestore(result.output);
  expect(await target.client.send('GET', 'own')).toBe('1');
});

test('an import by SCAN keeps its copy if the replica that it reads is flushed too', async () => {
  const [primary, target] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const source = await startServer('Kvasir', '--replicaof', '127.0.0.1', `${primary.port}`);
  await run(primary.client, 'SET k 1');
  await expect.poll(() => source.client.send('GET', 'k'), { timeout: 20_000 }).toBe('1');
  await run(target.client, 'SET own 1', 'CONFIG SET repl-diskless-sync-delay 600');
  const { ended } = startTool(['import', source.address, target.address, '--flush', '--scan'], {
    TMPDIR: temporaryDirectory(),
  });
  await expect.poll(() => infoField(target.client, 'connected_slaves'), { timeout: 20_000 }).toBe('1');
  await run(primary.client, 'FLUSHALL');
  await expect.poll(() => source.client.send('DBSIZE')).toBe(0);
  await run(target.client, 'CONFIG SET repl-diskless-sync-delay 0');
  const result = await ended;
  expect(result).toEqual({ code: 0, output: expect.stringContaining('The undo copy is kept') });
  await undoRestore(result.output);
  expect(await target.client.send('GET', 'own')).toBe('1');
});

test('an import keeps its copy of a cluster that another import follows', async () => {
  const [source, other] = await Promise.all([startServer('Kvasir'), startServer('Kvasir')]);
  const members = await startCluster(2);
  for (const { server } of members) onTestFinished(() => server.kill());
  const [{ server, client }] = members as [Member];
  await run(client, 'SET b own');
  const first = await startFollowing(addressOf(server), other.address);
  const result = await startTool(['import', source.address, addressOf(server), '--flush', '--scan'], {
    TMPDIR: temporaryDirectory(),
  }).ended;
  await first.finish();
  expect(result).toEqual({ code: 0, output: expect.stringContaining('The undo copy is kept') });
  await undoRestore(result.output);
  expect(await client.send('GET', 'b')).toBe('own');
});

test('cluster import deletes nothing from a source that an import follows into the cluster', async () => {
  const [source, members] = await Promise.all([startServer('Kvasir'), startCluster(2)]);
  for (const { server } of members) onTestFinished(() => server.kill());
  const [{ server, client }] = members as [Member];
  await run(source.client, 'SET b 1');
  const first = await startFollowing(source.address, addressOf(server));
  const args = ['cluster', 'import', addressOf(server), '--from', source.address, '--replace'];
  const { code, output } = await startTool(args).ended;
  expect([code, output]).toEqual([1, expect.stringContaining('End that import first')]);
  await first.finish();
  expect([await source.client.send('GET', 'b'), await client.send('GET', 'b')]).toEqual(['1', '1']);
});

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

test.skipIf(lacksValkey)('the undo starts no backlog on the server that it is about to fill', async () => {
  const target = await startServer('Valkey', '--repl-backlog-size', '512kb');
  const { client } = target;
  await fill(client, 8000);
  await run(client, `CONFIG SET maxmemory ${Number(await infoField(client, 'used_memory')) + 450_000}`);
  await undoRestore(await flushAndDie(target));
  expect([await client.send('DBSIZE'), await infoField(client, 'repl_backlog_active')]).toEqual([8000, '0']);
});

test('the undo warns if the keys exceed the limit that it changes back', async () => {
  const target = await startServer('Kvasir');
  const { client } = target;
  await fill(client, 4000);
  const used = Number(await infoField(client, 'used_memory'));
  await run(client, `CONFIG SET maxmemory ${used + 1_500_000}`);
  expect(await undoRestore(await flushAndDie(target))).not.toContain('above its maxmemory');
  await run(client, `CONFIG SET maxmemory ${used - 1_000_000}`);
  expect(await undoRestore(await flushAndDie(target))).toMatch(/above its maxmemory.*refuse writes/);
});

test('the undo works on a full server whose tier allows no higher maxmemory', async () => {
  const tier = ['--tier-dir', TIER_DIR, '--tier-size', '64mb', '--maxmemory', '16mb'];
  const target = await startServer('Kvasir', ...tier);
  const { client } = target;
  // It takes more as values move to the file.
  for (let round = 0, refusals = 0; refusals < 3; round++)
    if ((await fillTier(client, `k${round}:`, 100, 2000)).length > 0) refusals++;
  // Without this, the keys sometimes just fit.
  const overfill = "#!lua flags=allow-oom\nfor i = 1, 3000 do redis.call('SET', 'small' .. i, i) end";
  await run(client, ['EVAL', overfill, 0]);
  const before = await run(client, 'DBSIZE', 'DEBUG DIGEST');
  await undoRestore(await flushAndDie(target));
  expect(await run(client, 'DBSIZE', 'DEBUG DIGEST')).toEqual(before);
  expect(await infoField(client, 'maxmemory')).toBe(`${16 << 20}`);
}, 120_000);

test.each(lacksValkey ? (['Kvasir'] as const) : (['Kvasir', 'Valkey'] as const))(
  'the undo leaves a %s cache the memory that its keys need',
  async (kind) => {
    const target = await startServer(kind, '--maxmemory-policy', 'allkeys-lru');
    const { client } = target;
    await fill(client, 6000);
    const limit = Number(await infoField(client, 'used_memory')) + 1_000_000;
    await run(client, `CONFIG SET maxmemory ${limit}`);
    const before = await client.send('DEBUG', 'DIGEST');
    const output = await flushAndDie(target);
    // The undo fills the backlog of this replica.
    const replica = await startServer(kind, '--replicaof', '127.0.0.1', `${target.port}`);
    await expect.poll(() => infoField(replica.client, 'master_link_status'), { timeout: 10_000 }).toBe('up');
    const undone = await undoRestore(output);
    expect([await infoField(client, 'evicted_keys'), await client.send('DEBUG', 'DIGEST')]).toEqual([
      '0',
      before,
    ]);
    expect(undone).toContain(`CONFIG SET maxmemory ${limit}`);
  },
);

async function startFullTieredCache(maxmemory: string) {
  const tier = ['--tier-dir', TIER_DIR, '--tier-size', '64mb', '--maxmemory', maxmemory];
  const target = await startServer('Kvasir', ...tier, '--maxmemory-policy', 'allkeys-lru');
  for (let round = 0; Number(await infoField(target.client, 'evicted_keys')) < 500; round++)
    await fillTier(target.client, `k${round}:`, 100, 2000);
  return target;
}

test('the undo evicts nothing from a full cache whose tier allows a higher maxmemory', async () => {
  const target = await startFullTieredCache('10mb');
  const output = await flushAndDie(target);
  expect(output).not.toContain('In an undo');
  const evicted = await infoField(target.client, 'evicted_keys');
  expect(await undoRestore(output)).toContain('complete and verified');
  expect(await infoField(target.client, 'evicted_keys')).toBe(evicted);
}, 120_000);

test('the tool warns before it empties a full cache whose tier allows no higher maxmemory', async () => {
  expect(await flushAndDie(await startFullTieredCache('16mb'))).toMatch(
    /may evict some keys.*tier-size.*Copying/s,
  );
}, 120_000);

test.each(lacksValkey ? (['Kvasir'] as const) : (['Kvasir', 'Valkey'] as const))(
  'a full %s that refuses CONFIG SET takes the undo, or the tool warns before it deletes',
  async (kind) => {
    const target = await startServer(kind);
    const { client } = target;
    const source = await startServer('Kvasir');
    await fill(client, 4000);
    const limit = Number(await infoField(client, 'used_memory')) - 200_000;
    await run(client, `CONFIG SET maxmemory ${limit}`, 'ACL SETUSER default -config|set');
    const flush = async () => {
      const tool = startTool(['import', '--flush', source.address, target.address]);
      await tool.printed('Ready to switch');
      tool.child.kill('SIGKILL');
      return (await tool.ended).output;
    };
    const before = await client.send('DEBUG', 'DIGEST');
    const output = await flush();
    expect(output).not.toContain('last keys');
    await undoRestore(output);
    expect(await client.send('DEBUG', 'DIGEST')).toBe(before);

    await run(client, 'ACL SETUSER default -eval');
    const warned = await flush();
    expect(warned).toMatch(/may refuse its last keys.*kvasir backup restore.*Copying/s);
    await expect(undoRestore(warned)).rejects.toThrow('RESTORE of key');
  },
);
