/** What a group's checks, probes and alerts say when nodes are lost. */

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { CLOSED } from '../../support/errors.js';
import { errorOf, NAME, settled, startGroup, startWith } from '../../support/group.js';
import { findOnPath, httpClient } from '../../support/http.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const RULES = join(packageRoot, 'deploy/prometheus/group.rules.yaml');
const promtool = findOnPath('promtool');

test('two nodes of three promise no failover, and the last one recovers by TAKEOVER', async () => {
  const { nodes, ports } = await startWith('--http-port');
  const [primary, left, lost] = nodes;
  const metrics = async () => (await httpClient(ports.get(left)!).get('/metrics')).body;
  await primary.send('SET', 'a', 1);
  await expect.poll(metrics).toContain('\nkvasir_group_failover_automatic 1');
  await lost.kill();
  const reason = 'the loss of the primary would leave 1 of 3 voters';
  for (const node of [primary, left]) {
    await expect
      .poll(() => node.info())
      .toMatchObject({ group_failover: 'manual', group_failover_reason: reason });
    expect(errorOf(await node.send('SENTINEL', 'CKQUORUM', NAME))).toMatch(/^NOQUORUM/);
  }
  await expect.poll(metrics).toContain('\nkvasir_group_failover_automatic 0');
  const text = await metrics();
  for (const name of readFileSync(RULES, 'utf8').match(/kvasir_\w+/g)!) expect(text).toContain(`\n${name}`);

  await primary.kill();
  expect(await left.send('GROUP', 'FAILOVER', 'TAKEOVER')).toBe('OK');
  for (const node of [primary, lost]) {
    node.wipe();
    await node.start();
  }
  await settled(nodes);
  expect(await lost.send('GET', 'a')).toBe('1');
  await expect.poll(metrics).toContain('\nkvasir_group_failover_automatic 1');
});

test('without a majority, every view shows the nodes that do not answer as down', async () => {
  const { nodes, ports } = await startWith('--http-port');
  const [primary, ...replicas] = nodes;
  const http = httpClient(ports.get(primary)!);
  for (const node of replicas) node.signal('SIGSTOP');
  for (const node of replicas) await node.kill();
  const upMetrics = async () =>
    (await http.get('/metrics')).body.match(/(?<=^kvasir_group_node_up.* )\d$/gm)?.sort();
  await expect.poll(upMetrics).toEqual(['0', '0', '1']);
  expect((await http.api('group')).nodes).toMatchObject(nodes.map(() => ({ canTakeOver: false })));
  expect((await http.api('stats')).info.match(/health=unreachable/g)).toHaveLength(2);
  expect(`${await primary.send('SENTINEL', 'SENTINELS', NAME)}`.match(/s_down/g)).toHaveLength(2);
  const { stdout } = await new ToolProcess([...KVASIR, 'group', 'status', primary.address]).exited;
  for (const { address } of replicas) expect(stdout).toContain(`${address}: replica, down`);

  for (const node of replicas) await node.start();
  await expect.poll(upMetrics).toEqual(['1', '1', '1']);
});

test('a replica that hears from no node fails its probes', async () => {
  const { nodes, ports } = await startWith('--http-port', () => [
    '--cluster-node-timeout',
    '1000',
    '--repl-timeout',
    '3600',
  ]);
  const http = httpClient(ports.get(nodes[2])!);
  const status = async (path: string) => (await http.get(path)).status;
  for (const node of nodes.slice(0, 2)) node.signal('SIGSTOP');
  for (const path of ['/readyz', '/replica']) await expect.poll(() => status(path)).toBe(503);
  await expect.poll(async () => (await nodes[2].info()).durable_in_sync).toBe('0');
  expect(errorOf(await nodes[2].send('SENTINEL', 'MASTER', NAME))).toMatch(/^NOQUORUM/);
  for (const node of nodes) node.signal('SIGCONT');
  await expect.poll(() => status('/readyz')).toBe(200);
});

test('a node that has restarted names no primary and promises no failover on the strength of old records', async () => {
  const nodes = await startGroup();
  const [primary, replica] = nodes;
  primary!.signal('SIGSTOP');
  await replica!.kill();
  await replica!.start();
  await expect.poll(async () => (await replica!.info()).group_majority).toBe('1');
  expect(errorOf(await replica!.send('SENTINEL', 'CKQUORUM', NAME))).toMatch(/^NOQUORUM/);
  await expect(replica!.send('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME)).rejects.toThrow(CLOSED);
  primary!.signal('SIGCONT');
  await expect.poll(() => replica!.send('SENTINEL', 'CKQUORUM', NAME)).toMatch(/^OK/);
});

test.skipIf(promtool === undefined)('the alerts fire for a lost node, and not for a restart', async () => {
  const series = (instance: string, values: string) =>
    ['failover_automatic', 'node_up', 'node_in_sync'].map((name) => ({
      series: `kvasir_group_${name}{instance="${instance}"}`,
      values,
    }));
  const check = {
    expr: 'sum by (alertname, instance) (ALERTS{alertstate="firing"})',
    eval_time: '20m',
    exp_samples: ['CannotFailOver', 'NodeDown'].map((name) => ({
      labels: `{alertname="KvasirGroup${name}",instance="lost"}`,
      value: 1,
    })),
  };
  const tests = [
    {
      interval: '1m',
      input_series: [...series('lost', '0+0x20'), ...series('restart', '1+0x18 0 0')],
      promql_expr_test: [check],
    },
  ];
  const file = join(temporaryDirectory(), 'test.yaml');
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], tests }));
  expect(await new ToolProcess([promtool!, 'test', 'rules', file]).finish()).toMatchObject({ code: 0 });
});
