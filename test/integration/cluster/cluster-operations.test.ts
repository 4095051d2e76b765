/** `kvasir cluster`: continuing a plan, rebalancing by usage, comparing settings, and repairs on real nodes. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  clusterInfoField,
  crash,
  type Member,
  meet,
  memberOptions,
  waitUntilAllKnown,
} from '../../support/cluster.js';
import { runCli } from '../../support/cluster-cli.js';
import { freePort } from '../../support/kvasir.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { addressOf, createCluster, route, slotCount, startNode, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

type Three = [Member, Member, Member];

const range = (count: number) => Array.from({ length: count }, (_, i) => i);
const jobs = async ({ client }: Member) => String(await client.send('CLUSTER', 'GETSLOTMIGRATIONS'));

test('an interrupted reshard or rebalance continues, and moves only what was asked', async () => {
  const nodes = await createCluster(3);
  const [a, b, c] = nodes as Three;
  const counts = () => Promise.all(nodes.map(slotCount));
  await route(
    nodes,
    range(500).map((i) => ['SET', `k${i}`, i]),
  );
  const reshard = ['reshard', addressOf(a), '--from', 'all', '--to', c.id, '--slots', 1000, '--yes'];

  // The tool is killed while its first migration runs, and that migration ends during the second run.
  await a.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  await b.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 1);
  const first = new ToolProcess([...KVASIR, 'cluster', ...reshard]);
  await expect.poll(() => jobs(a)).toContain('EXPORT');
  await first.kill('SIGKILL');
  const second = new ToolProcess([...KVASIR, 'cluster', ...reshard]);
  await second.printed('Waiting for a running migration');
  for (const { client } of [a, b]) await client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-PAUSE', 0);
  expect(await second.exited).toMatchObject({ code: 0, stdout: expect.stringContaining('500 slots left') });
  expect(await counts()).toEqual([4961, 4962, 6461]);
  expect(await tool(1, 'reshard', addressOf(b), '--resume')).toContain('no unfinished plan');

  // A key-by-key move fails in the middle of slot 0, which is now node c's lowest slot and holds the key {06S}.
  const file = join(temporaryDirectory(), 'plan.json');
  const legacy = ['reshard', addressOf(a), '--plan-file', file, '--yes'];
  await c.client.pipeline([
    ['SET', '{06S}', 1],
    ['ACL', 'SETUSER', 'default', '-migrate'],
  ]);
  expect(await tool(1, ...legacy, '--legacy', '--from', c.id, '--to', a.id, '--slots', 3)).toContain(
    'Run the same command again',
  );
  await c.client.send('ACL', 'SETUSER', 'default', '+migrate');
  expect(await tool(1, 'rebalance', addressOf(a), '--plan-file', file)).toContain('is migrating');
  expect(await tool(0, ...legacy, '--resume', '--dry-run')).toContain('3 slots left');
  expect(await tool(0, ...legacy, '--resume')).toContain('Finishing the open slot 0');
  expect([await counts(), await a.client.send('GET', '{06S}')]).toEqual([[4964, 4962, 6458], '1']);

  // The second move of a rebalance fails.
  await a.client.send('ACL', 'SETUSER', 'default', '-cluster|syncslots');
  await tool(1, 'rebalance', addressOf(a));
  await a.client.send('ACL', 'SETUSER', 'default', '+cluster|syncslots');
  expect(await tool(0, 'rebalance', addressOf(b))).toMatch(/Continuing "rebalance.*: 497 slots left/);
  expect((await counts()).sort()).toEqual([5461, 5461, 5462]);
  expect(existsSync(file)).toBe(false);
  await tool(0, 'check', addressOf(a));
  expect(
    await route(
      nodes,
      range(500).map((i) => ['GET', `k${i}`]),
    ),
  ).toEqual(range(500).map(String));

  // The slots of a failed plan are then moved to a different node.
  const order = ['reshard', addressOf(a), '--from', a.id, '--slots', 5, '--yes', '--to'];
  await a.client.send('ACL', 'SETUSER', 'default', '-cluster|migrateslots');
  await tool(1, ...order, b.id);
  await a.client.send('ACL', 'SETUSER', 'default', '+cluster|migrateslots');
  await tool(0, ...order, c.id, '--plan-file', file);
  expect(await tool(1, ...order, b.id)).toContain('no longer applies');
  expect(await tool(0, 'rebalance', addressOf(a))).toContain('replaces the unfinished "reshard');
});

test('rebalance --by keys, memory and load', async () => {
  const nodes = await createCluster(2, 0, '--cluster-databases', '2');
  const [a, b] = nodes as Three;
  const rebalance = (code: number, ...args: (string | number)[]) =>
    tool(code, 'rebalance', addressOf(a), '--by', ...args);
  const keysOf = async ({ client }: Member) =>
    (
      await client.pipeline([
        ['SELECT', 1],
        ['KEYS', '*'],
        ['SELECT', 0],
      ])
    )[1] as string[];
  // Only the first node gets keys, and only in database 1.
  await a.client.pipeline([['SELECT', 1], ...range(400).map((i) => ['SET', `k${i}`, i]), ['SELECT', 0]]);
  const total = (await keysOf(a)).length;
  expect(await rebalance(0, 'keys', '--dry-run')).toContain(`has ${total} keys`);
  expect(await keysOf(b)).toEqual([]);
  await rebalance(0, 'keys');
  expect(Math.abs((await keysOf(b)).length - total / 2)).toBeLessThan(2);
  expect(await rebalance(0, 'keys')).toContain('nothing to move');

  const large = (await keysOf(b)).slice(0, 20);
  await route(
    nodes,
    large.map((key) => ['SET', key, 'x'.repeat(100_000)]),
    1,
  );
  await rebalance(0, 'memory');
  expect((await keysOf(a)).filter((key) => large.includes(key))).toHaveLength(10);

  expect(await rebalance(1, 'keys', '--sample-seconds', 1)).toContain('needs --by load');
  expect(await rebalance(1, 'load')).toContain('cluster-slot-stats-enabled yes');
  for (const { client } of nodes) await client.send('CONFIG', 'SET', 'cluster-slot-stats-enabled', 'yes');
  const hot = await keysOf(a);
  const reader = await a.server.connect();
  let done = false;
  const rebalancing = rebalance(0, 'load', '--sample-seconds', 1).finally(() => {
    done = true;
  });
  while (!done) await reader.pipeline([['SELECT', 1], ...hot.map((key) => ['BITCOUNT', key])]);
  expect(await rebalancing).toContain('has 0.00 ms/s of CPU');
  const moved = (await keysOf(b)).filter((key) => hot.includes(key)).length;
  expect(moved).toBeGreaterThan(0);
  expect(moved).toBeLessThan(hot.length);
});

test('unequal settings are found before anything changes', async () => {
  const [[a], b] = await Promise.all([
    createCluster(1, 0, '--cluster-databases', '4'),
    startNode('--maxmemory-policy', 'allkeys-lru'),
  ]);
  const differs = `cluster-databases differs: 4 on ${addressOf(a!)}; 1 on ${addressOf(b)}`;
  expect(await tool(1, 'add-node', addressOf(b), addressOf(a!), '--replica')).toContain(differs);
  const c = await startNode('--cluster-databases', '4');
  expect(await tool(1, 'create', addressOf(b), addressOf(c), '--yes')).toContain('cluster-databases differs');
  expect(await clusterInfoField(b, 'cluster_known_nodes')).toBe('1');

  await meet(a!, b);
  await waitUntilAllKnown([a!, b]);
  await expect.poll(() => clusterInfoField(b, 'cluster_slots_assigned')).toBe('16384');
  const check = await tool(1, 'check', addressOf(a!));
  expect(check).toContain(`[ERR] ${differs}`);
  expect(check).toContain('[WARNING] maxmemory-policy differs');
  expect(await tool(1, 'rebalance', addressOf(a!), '--use-empty')).toContain('needs cluster-databases 4');
  expect(await jobs(a!)).toBe('');
});

test('fix reconnects a cluster whose nodes all have new addresses', async () => {
  const nodes = await createCluster(2, 0, '--appendonly', 'yes');
  const stranger = await startNode();
  await route(nodes, [
    ['SET', 'a', 1],
    ['SET', 'b', 2],
  ]);
  await Promise.all(nodes.map(({ server }) => process.kill(server.pid, 'SIGTERM') && server.exit()));
  const moved = await Promise.all(
    nodes.map(async ({ server }) => {
      const process = await KvasirProcess.start(server.directory, [
        ...memberOptions(await freePort()),
        '--appendonly',
        'yes',
      ]);
      onTestFinished(() => process.kill());
      return process;
    }),
  );
  const addresses = moved.map(({ port }) => `127.0.0.1:${port}`);
  expect(await tool(1, 'fix', ...addresses, addressOf(stranger), '--yes')).toContain('is not in the cluster');
  expect(await tool(0, 'fix', ...addresses, '--dry-run')).toContain(`is at ${addresses[1]}: tell 1 node`);
  await tool(1, 'check', addresses[0]!);
  await tool(0, 'fix', ...addresses, '--yes');
  expect(await tool(0, 'check', addresses[1]!)).toContain('2 keys in 2 primaries');
  expect(await (await moved[0]!.connect()).send('GET', 'b')).toBe('2');
});

test('check, fix and CLUSTER INFO show the slots of an interrupted handover', async () => {
  const nodes = await createCluster(3, 0, '--appendonly', 'yes', '--cluster-manual-failover-timeout', '1000');
  const [source, target, bystander] = nodes as Three;
  await source.client.send('SET', 'b', 1);
  await target.client.send('DEBUG', 'SLOTMIGRATION', 'PREVENT-FAILOVER', 1);
  // The source cannot tell who owns the slots until every primary has answered it. Kill one primary, so that
  // the slots stay "in doubt" (docs/reference/cluster-operations.md).
  process.kill(bystander.server.pid, 'SIGKILL');
  await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', 3000, 3999, 'NODE', target.id);
  await expect.poll(() => jobs(source)).toContain('failover-granted');
  await crash(source);
  expect(await clusterInfoField(source, 'cluster_slots_in_doubt')).toBe('1000');
  for (const args of [['check'], ['fix', '--dry-run']])
    expect(await tool(1, ...args, addressOf(target))).toContain('has 1000 slots in doubt');
  await bystander.server.restart({ crash: true });
  expect(await runCli(['fix', addressOf(target)])).toMatchObject({ code: 0 });
  expect(await clusterInfoField(source, 'cluster_slots_in_doubt')).toBe('0');
  await expect.poll(() => source.client.send('GET', 'b')).toBe('1');
});
