/** The alert rules of a cluster. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createCluster } from 'kvasir';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { findOnPath, httpClient } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const RULES = join(packageRoot, 'deploy/prometheus/cluster.rules.yaml');
const promtool = findOnPath('promtool');

const HEALTHY = {
  redis_cluster_state: 1,
  redis_cluster_slots_ok: 16_384,
  redis_cluster_nodes_fail: 0,
  redis_cluster_nodes_pfail: 0,
  redis_master_link_up: 1,
  kvasir_durable_majority: 1,
  kvasir_durable_in_sync: 1,
  kvasir_durable_replication: 0,
};
const LABELS = {
  redis_master_link_up: ',master_host="h",master_port="1"',
  kvasir_durable_replication: ',state="not-in-force"',
};

test("a healthy replica's metrics are those that the rules read", async () => {
  expect(new Set(readFileSync(RULES, 'utf8').match(/(kvasir|redis)_\w+/g))).toEqual(
    new Set(Object.keys(HEALTHY)),
  );
  const cluster = await createCluster({ replicas: 1, 'durable-replication': true });
  onTestFinished(() => cluster.close());
  const { port, get } = httpClient(await freePort());
  const replica = `127.0.0.1:${cluster.nodes.at(-1)!.port}`;
  await new ToolProcess([...KVASIR, 'console', replica, '--http-port', port]).printed(`${port}`);
  const read = async (name: string) => {
    const labels = name === 'kvasir_durable_replication' ? '\\{state="not-in-force"\\}' : '(?:\\{.*\\})?';
    return Number(new RegExp(`^${name}${labels} (.*)$`, 'm').exec((await get('/metrics')).body)?.[1]);
  };
  for (const [name, value] of Object.entries(HEALTHY))
    await expect.poll(() => read(name), { message: name }).toBe(value);
});

test.skipIf(promtool === undefined)(
  'each fault fires one alert, and a failover or a group fires none',
  async () => {
    const faults = {
      down: ['Down', { redis_cluster_state: 0, redis_cluster_slots_ok: 10_000 }],
      uncovered: ['SlotsNotServed', { redis_cluster_slots_ok: 10_000 }],
      minority: ['NoMajority', { kvasir_durable_majority: 0 }],
      failed: ['NodeDown', { redis_cluster_nodes_fail: 1 }],
      suspected: ['NodeDown', { redis_cluster_nodes_pfail: 1 }],
      unlinked: ['ReplicaNotInSync', { redis_master_link_up: 0, kvasir_durable_in_sync: 0 }],
      lagging: ['ReplicaNotInSync', { kvasir_durable_in_sync: 0 }],
      mixed: ['NotDurable', { kvasir_durable_replication: 1 }],
    } as const;
    const series = (
      instance: string,
      values: Record<string, number>,
      timeline = (value: number, _name: string) => `${value}+0x20`,
    ) =>
      Object.entries(values).map(([name, value]) => ({
        series: `${name}{instance="${instance}"${LABELS[name] ?? ''}}`,
        values: timeline(value, name),
      }));
    const everyFault = Object.assign({}, ...Object.values(faults).map(([, values]) => values));
    const outsideCluster = Object.entries<number>(everyFault).filter(
      ([name]) => !name.startsWith('redis_cluster'),
    );
    const check = {
      expr: 'sum by (alertname, instance) (ALERTS{alertstate="firing"})',
      eval_time: '20m',
      exp_samples: Object.entries(faults).map(([instance, [alert]]) => ({
        labels: `{alertname="KvasirCluster${alert}",instance="${instance}"}`,
        value: 1,
      })),
    };
    const input_series = [
      ...Object.entries(faults).flatMap(([instance, [, values]]) =>
        series(instance, { ...HEALTHY, ...values }),
      ),
      ...series('failover', everyFault, (value, name) => `${HEALTHY[name]}+0x19 ${value}`),
      ...series('group', Object.fromEntries(outsideCluster)),
    ];
    const file = join(temporaryDirectory(), 'test.yaml');
    const tests = [{ interval: '1m', input_series, promql_expr_test: [check] }];
    writeFileSync(file, JSON.stringify({ rule_files: [RULES], tests }));
    expect(await new ToolProcess([promtool!, 'test', 'rules', file]).finish()).toMatchObject({ code: 0 });
  },
);
