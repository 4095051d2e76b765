import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findOnPath } from '../../../scripts/peers.js';
import { packageRoot } from '../../../src/base/package-root.js';
import { httpClient } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { figure, fill, MB, startTiered, wrongKeys } from '../../support/tier.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const promtool = findOnPath('promtool');

test('lists of keys and scrapes load no values, and the metrics count reads', async () => {
  const { port, api, get } = httpClient(await freePort());
  const { server, client } = await startTiered(['--http-port', `${port}`]);
  await fill(client, 'k', 400, 50_000);
  for (const option of ['--bigkeys', '--memkeys'])
    expect(await new ToolProcess([...KVASIR, 'cli', '-p', server.port, option]).finish()).toMatchObject({
      code: 0,
    });
  expect((await api('keys', { db: 0, pattern: '*' })).keys).not.toEqual([]);
  for (const random of [false, true])
    expect((await api('sample', { db: 0, random })).keys[0].memory).toBeGreaterThan(50_000);
  expect((await api('stats', {})).info).toContain('tier_status:ok');
  const { body } = await get('/metrics');
  expect(body).toContain('kvasir_tier_state{state="ok"} 1\n');
  expect(body).toContain(`kvasir_tier_capacity_bytes ${32 * MB}\n`);
  expect(body).toMatch(/^kvasir_tier_cold_bytes \d{8}$/m);
  expect(await figure(client, 'tier_reads')).toBe(0);
  await wrongKeys(client, 'k', 400, 50_000);
  expect((await get('/metrics')).body).toMatch(/^kvasir_tier_reads_total [1-9]/m);
});

test.skipIf(promtool === undefined)(
  'the alerts fire before the file is full, and for its faults',
  async () => {
    const node = (instance: string, cold: number, current: string) => [
      { series: `kvasir_tier_cold_bytes{instance="${instance}"}`, values: `${cold}+0x10` },
      { series: `kvasir_tier_capacity_bytes{instance="${instance}"}`, values: '100+0x10' },
      ...['ok', 'exhausted', 'write_error'].map((state) => ({
        series: `kvasir_tier_state{instance="${instance}",state="${state}"}`,
        values: `${Number(state === current)}+0x10`,
      })),
    ];
    const nodes = [
      node('a', 80, 'ok'),
      node('b', 90, 'ok'),
      node('c', 9, 'exhausted'),
      node('d', 9, 'write_error'),
    ];
    const check = {
      expr: 'sum by (alertname, instance) (ALERTS{alertstate="firing"})',
      eval_time: '9m',
      exp_samples: Object.entries({ b: 'Filling', c: 'Exhausted', d: 'WriteError' }).map(
        ([instance, name]) => ({
          labels: `{alertname="KvasirTier${name}",instance="${instance}"}`,
          value: 1,
        }),
      ),
    };
    const tests = [{ interval: '1m', input_series: nodes.flat(), promql_expr_test: [check] }];
    const file = join(temporaryDirectory(), 'test.yaml');
    writeFileSync(
      file,
      JSON.stringify({ rule_files: [join(packageRoot, 'deploy/prometheus/tier.rules.yaml')], tests }),
    );
    expect(await new ToolProcess([promtool!, 'test', 'rules', file]).finish()).toMatchObject({
      code: 0,
      stderr: '',
    });
  },
);
