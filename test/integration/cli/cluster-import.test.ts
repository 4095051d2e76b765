/** `kvasir cluster import` deletes keys from its source, and warns about that first. */
import { expect, onTestFinished, test } from 'vitest';
import { nodesOf, startCluster } from '../../support/cluster.js';
import { runCli } from '../../support/cluster-cli.js';
import { addressOf, run, startRelay, startServer } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import { createCluster, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess } from '../../support/tool-process.js';

const DAY = 86_400;

async function start() {
  const [source, [member]] = await Promise.all([startServer('Kvasir'), startCluster(1)]);
  onTestFinished(() => member!.server.kill());
  await run(source.client, 'SET k 1');
  const sizes = async () => [await source.client.send('DBSIZE'), await member!.client.send('DBSIZE')];
  return {
    source,
    member: member!,
    sizes,
    args: ['import', addressOf(member!.server), '--from', source.address],
  };
}

test('the help says that keys are deleted', async () => {
  expect((await runCli(['import', '--help'])).stdout).toMatch(/deleted from the source.*kvasir import/s);
});

test('on a terminal it asks before it deletes', async () => {
  const { source, sizes, args } = await start();
  const answer = async (line: string, ...options: string[]) => {
    const command = [...KVASIR, 'cluster', ...args, ...options].map((word) => `'${word}'`).join(' ');
    const terminal = new ToolProcess(['script', '-qec', command, '/dev/null'], { SHELL: '/bin/sh' });
    if (line !== '') await terminal.printed(`delete them from ${source.address}?`);
    terminal.child.stdin.write(line);
    return (await terminal.exited).code;
  };
  expect([await answer('no\r'), await sizes()]).toEqual([1, [1, 0]]);
  expect([await answer('yes\r'), await sizes()]).toEqual([0, [0, 1]]);
  await run(source.client, 'SET other 1');
  expect([await answer('', '--yes'), await sizes()]).toEqual([0, [0, 2]]);
});

test('in a script it warns, and --copy leaves the source as it is', async () => {
  const { source, sizes, args } = await start();
  await run(source.client, [
    'RESTORE',
    'k',
    0,
    `${await source.client.send('DUMP', 'k')}`,
    'REPLACE',
    'IDLETIME',
    DAY,
  ]);
  expect((await runCli([...args, '--copy'], {})).stdout).not.toContain('deletes');
  expect(await source.client.send('OBJECT', 'IDLETIME', 'k')).toBeGreaterThan(DAY / 2);
  expect((await runCli([...args, '--replace'], {})).stdout).toContain(
    `This deletes 1 key from ${source.address}`,
  );
  expect(await sizes()).toEqual([0, 1]);
});

/** A relay that drops the connection instead of the first reply to SCAN, and then passes replies through `change`. */
function dropFirstScan(port: number, change = (chunk: string) => chunk) {
  let dropped = false;
  return startRelay(port, (chunk) => {
    if (dropped) return change(chunk);
    dropped = chunk.startsWith('*2\r\n$1\r\n0\r\n');
    if (dropped) throw new Error('dropped');
    return chunk;
  });
}

test('after a reconnection, --copy still leaves the idle times as they are', async () => {
  const { source, sizes, args } = await start();
  const payload = `${await source.client.send('DUMP', 'k')}`;
  await run(source.client, ['RESTORE', 'k', 0, payload, 'REPLACE', 'IDLETIME', DAY]);
  const { code } = await runCli([...args.with(-1, await dropFirstScan(source.port)), '--copy'], {});
  expect([code, await sizes()]).toEqual([0, [1, 1]]);
  expect(await source.client.send('OBJECT', 'IDLETIME', 'k')).toBeGreaterThan(DAY / 2);
});

test('after a reconnection, it does not continue the scan on another process', async () => {
  const { source, sizes, args } = await start();
  const from = await dropFirstScan(source.port, (chunk) => chunk.replace(/run_id:./, 'run_id:x'));
  const { code, stderr } = await runCli(args.with(-1, from), {});
  expect([code, stderr, await sizes()]).toEqual([1, expect.stringContaining('has restarted'), [1, 0]]);
});

test('it stops before the cluster would evict a key that the source no longer has', async () => {
  const { source, member, sizes, args } = await start();
  await run(source.client, ...Array.from({ length: 400 }, (_, i) => `SETRANGE big${i} 20000 x`));
  const limit = Number(await infoField(member.client, 'used_memory')) + 4 * 2 ** 20;
  await run(member.client, `CONFIG SET maxmemory ${limit} maxmemory-policy allkeys-lru`);
  const { code, stdout, stderr } = await runCli(args, {});
  const [left, moved] = (await sizes()) as [number, number];
  expect([left, moved > 0]).toEqual([401, true]);
  expect([code, stdout + stderr]).toEqual([1, expect.stringMatching(/Raise its maxmemory.*source: 0 keys/s)]);
  await run(member.client, 'CONFIG SET maxmemory 100mb');
  expect((await runCli(args, {})).stdout).toContain('Deleted from the source: 401 keys');
  expect(await sizes()).toEqual([0, 401]);
});

test('it deletes nothing if the cluster evicts for an index that the estimate has missed', async () => {
  const { source, member, sizes, args } = await start();
  const words = (i: number) =>
    Array.from({ length: 100 }, (_, j) => `w${(i * 100 + j).toString(36)}`).join(' ');
  await run(source.client, ...Array.from({ length: 600 }, (_, i) => ['HSET', i, 'body', words(i)]));
  await run(member.client, 'FT.CREATE articles SCHEMA body TEXT');
  const limit = Number(await infoField(member.client, 'used_memory')) + 2 * 2 ** 20;
  await run(member.client, `CONFIG SET maxmemory ${limit} maxmemory-policy allkeys-lru`);
  expect(await runCli(args, {})).toMatchObject({ code: 1 });
  expect((await sizes())[0]).toBe(601);
});

test.each([
  ['is written', 'SET k 2', 1, [1, 1]],
  ['may not be deleted by DEL', 'ACL SETUSER default -del', 0, [0, 1]],
])('after it was copied into a cache, a key that %s is not lost', async (_, command, code, after) => {
  const { source, member, sizes, args } = await start();
  await run(member.client, 'CONFIG SET maxmemory 100mb maxmemory-policy allkeys-lru');
  let isDeleting = false;
  const from = await startRelay(
    source.port,
    async (chunk) => {
      if (isDeleting) await run(source.client, command);
      return chunk;
    },
    (chunk) => {
      isDeleting = chunk.includes('WATCH');
      return chunk;
    },
  );
  expect([(await runCli(args.with(-1, from), {})).code, await sizes()]).toEqual([code, after]);
});

test.each([
  ['nothing', 'source', 'PING', []],
  ['the counts of a top-k', 'source', 'TOPK.INCRBY top a 500', ['top']],
  ['the centroids of a t-digest', 'source', 'TDIGEST.ADD digest 3', ['digest']],
  ['the labels of a series', 'source', 'TS.ALTER series LABELS a new', ['series']],
  ['a TTL', 'member', 'PERSIST expiring', ['expiring']],
] as const)('after a change to %s, only changed keys stay on the source', async (_, side, command, left) => {
  const { args, ...sides } = await start();
  const { source, member } = sides;
  await run(member.client, 'CONFIG SET maxmemory 100mb maxmemory-policy allkeys-lru');
  await run(source.client, 'TOPK.RESERVE top 3', 'TOPK.ADD top a b c d a', 'SET expiring 1 EX 1000');
  await run(
    source.client,
    'TDIGEST.CREATE digest',
    'TDIGEST.ADD digest 1 5',
    'TS.ADD series 1 1 LABELS a old',
  );
  let changed: Promise<unknown> | undefined;
  let scans = 0;
  const from = await startRelay(
    source.port,
    async (chunk) => {
      // The second pass deletes.
      if (scans === 2) changed ??= run(sides[side].client, command);
      await changed;
      return chunk;
    },
    (chunk) => {
      if (chunk.includes('\r\nSCAN\r\n')) scans++;
      return chunk;
    },
  );
  const { code } = await runCli(args.with(-1, from), {});
  expect([scans, code, await source.client.send('KEYS', '*')]).toEqual([2, left.length, left]);
});

test('it names the function libraries that stay behind', async () => {
  const { source, member, args } = await start();
  const load = ['FUNCTION', 'LOAD', "#!lua name=users\nredis.register_function('f', function() end)"];
  await run(source.client, load);
  expect((await runCli([...args, '--dry-run'], {})).stdout).toContain('libraries are not imported: users.');
  await run(member.client, load);
  expect(await runCli(args, {})).toMatchObject({ code: 0, stdout: expect.not.stringContaining('libraries') });
});

test('with --copy it says that the cluster has evicted keys', async () => {
  const { source, member, args } = await start();
  await run(source.client, ...Array.from({ length: 200 }, (_, i) => `SETRANGE big${i} 40000 x`));
  const limit = Number(await infoField(member.client, 'used_memory')) + 4 * 2 ** 20;
  await run(member.client, `CONFIG SET maxmemory ${limit} maxmemory-policy allkeys-lru`);
  expect((await runCli([...args, '--copy'])).stdout).toMatch(/The cluster has evicted \d+ keys/);
});

test.each([
  [[], 'PING'],
  [['--replace'], 'PING'],
  [[], 'ACL SETUSER default -exists'],
  [['--replace'], 'SET b own'],
])('it moves no key to another server at a listed address, with %j after %s', async (options, setup) => {
  const [source, other, [seed, peer]] = await Promise.all([
    startServer('Kvasir'),
    startServer('Kvasir'),
    createCluster(2),
  ]);
  await run(source.client, 'SET b 1');
  await run(seed!.client, setup, `CONFIG SET cluster-announce-client-port ${other.port}`);
  await expect.poll(() => nodesOf(peer!)).toContain(other.address);
  // The second run finds the copy that the first has left on the other server.
  for (const _ of [1, 2]) {
    const output = await tool(1, 'import', addressOf(seed!.server), '--from', source.address, ...options);
    expect(output).toContain(`it reaches another server at ${other.address}`);
    expect(await source.client.send('GET', 'b')).toBe('1');
  }
});

test('a user who may not run EXISTS moves and overwrites keys', async () => {
  const { source, member, args } = await start();
  await run(source.client, 'SET new 1');
  await run(member.client, 'SET k own', 'ACL SETUSER default -exists');
  const { stdout } = await runCli([...args, '--replace'], {});
  expect(stdout).toContain('Deleted from the source: 2 keys. Overwritten in the cluster: 1 key.');
  expect([await member.client.send('GET', 'k'), await member.client.send('GET', 'new')]).toEqual(['1', '1']);
});
