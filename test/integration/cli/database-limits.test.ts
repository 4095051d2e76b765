/** Plans that move or copy keys check the limits of databases, and the tools and alerts report a full one. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { dbstats } from '../../support/dbstats.js';
import { findOnPath } from '../../support/http.js';
import { run, runImport, startServer } from '../../support/moving.js';
import { addressOf, createCluster, route, tool } from '../../support/tool-cluster.js';
import { ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const LIMITED = [
  '--maxmemory',
  '100mb',
  '--maxmemory-policy',
  'allkeys-lru',
  '--database-maxmemory',
  '* 1mb',
];
const CLUSTER = [...LIMITED, '--cluster-databases', '4', '--noeviction-databases', '1'];
const promtool = findOnPath('promtool');
const sets = (prefix: string, count: number, bytes = 1000) =>
  Array.from({ length: count }, (_, i) => ['SET', `${prefix}${i}`, 'x'.repeat(bytes)]);

test('a move above a limit is refused if writes would fail, and announced if they would evict', async () => {
  const nodes = await createCluster(2, 0, ...CLUSTER);
  const [stays, goes] = nodes.map(addressOf) as [string, string];
  // The tags are in the slots 3300, 15495 and 12182.
  for (const db of [1, 2])
    await route(nodes, [...sets('{b}', 600), ...sets('{a}', 600), ...sets('{foo}', 50)], db);
  await route(nodes, [...sets('{b}', 300), ...sets('{a}', 300)], 3);
  expect(await tool(0, 'check', stays)).not.toContain('of its limit');

  const empty = (code: number) => tool(code, 'rebalance', stays, '--weight', `${goes}=0`, '--yes');
  const refusal = await empty(1);
  expect(refusal).toContain(
    `Database 1 would have about 124 % of its limit of 1.0 MB on ${stays}, so its clients' writes would get OOM`,
  );
  expect(refusal).toMatch(/WARNING.*Database 2 would have about 124 % .* would evict its keys/);
  expect(refusal).not.toContain('Database 3');
  expect(await dbstats(nodes[0]!.client, 1)).toMatchObject({ keys: 600 });
  // These slots have only the small tag.
  expect(
    await tool(0, 'reshard', stays, '--from', goes, '--to', stays, '--slots', 5000, '--dry-run'),
  ).not.toContain('Database');

  await run(nodes[0]!.client, ['CONFIG', 'SET', 'database-maxmemory', '1 1350kb']);
  await empty(0);
  const check = await tool(0, 'check', stays);
  expect(check).toMatch(/Database 1 has 9\d % of its limit .* its writes get OOM/);
  expect(check).toMatch(/Database 2 has 124 % of its limit .* its writes evict its keys/);
});

test('the check of an import predicts the size of a database in a cluster', async () => {
  const source = await startServer('Kvasir');
  const [node] = await createCluster(1, 0, ...CLUSTER);
  const target = addressOf(node!);
  await run(source.client, 'SELECT 1', ...sets('visits:', 4000, 5), 'SELECT 2', ...sets('few:', 100));
  const predicted = async (...args: string[]) =>
    (await runImport(0, source.address, target, '--check', ...args)).match(
      /Database \d would have about \d+ %/g,
    );
  const [warning, ...others] = (await predicted())!;
  expect(others).toEqual([]);
  expect(await predicted('--db', '1:3')).toEqual([warning!.replace('1', '3')]);
  expect(await predicted('--db', '2:1')).toBeNull();
  await runImport(0, source.address, target, '--no-follow');
  const { bytes } = await dbstats(node!.client, 1);
  expect(warning).toBe(`Database 1 would have about ${Math.floor((100 * bytes) / 2 ** 20)} %`);
  expect(await predicted('--flush')).toEqual([warning]);
});

test.skipIf(promtool === undefined)(
  'the alerts fire near and above a limit, but not for a cache that evicts',
  async () => {
    const database = (db: string, bytes: number, evictions: number, instance = 'primary') =>
      Object.entries({
        memory_bytes: `${bytes}+0`,
        memory_max_bytes: '100+0',
        evicted_keys_total: `0+${evictions}`,
      }).map(([name, values]) => ({
        series: `kvasir_db_${name}{instance="${instance}",db="${db}"}`,
        values: `${values}x10`,
      }));
    const input_series = [
      ...database('db1', 80, 0),
      ...database('db2', 95, 0),
      ...database('db3', 99, 5),
      ...database('db4', 140, 0),
      ...database('db4', 140, 0, 'replica'),
      { series: 'redis_instance_info{instance="replica",role="slave"}', values: '1+0x10' },
    ];
    const check = {
      expr: 'sum by (alertname, db) (ALERTS{alertstate="firing"})',
      eval_time: '9m',
      exp_samples: Object.entries({ db2: 'Near', db4: 'Above' }).map(([db, name]) => ({
        labels: `{alertname="KvasirDatabase${name}Limit",db="${db}"}`,
        value: 1,
      })),
    };
    const file = join(temporaryDirectory(), 'test.yaml');
    const rule_files = [join(packageRoot, 'deploy/prometheus/databases.rules.yaml')];
    writeFileSync(
      file,
      JSON.stringify({ rule_files, tests: [{ interval: '1m', input_series, promql_expr_test: [check] }] }),
    );
    expect(await new ToolProcess([promtool!, 'test', 'rules', file]).finish()).toMatchObject({
      code: 0,
      stderr: '',
    });
  },
);
