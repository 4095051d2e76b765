import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { BUILD, KVASIR_VERSION } from '../../../src/base/version.js';
import { FIELD_METRICS } from '../../../src/http/metrics/fields.js';
import { CAN_COMPRESS } from '../../support/compression.js';
import { findOnPath, httpClient, startHttpServer } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';

const promtool = findOnPath('promtool');
const prometheus = findOnPath('prometheus');

async function samples(get) {
  const { body } = await get('/metrics');
  return Object.fromEntries(
    [...body.matchAll(/^(\w.*) (\S+)$/gm)].map(([, series, value]) => [series, Number(value)]),
  );
}

test('metrics have the values of the server', async () => {
  const { server, get } = await startHttpServer({ maxmemory: '1gb' });
  await server.call('SET', 'a', 1, 'EX', 1000);
  await server.call('SET', 'b', 2);
  await server.call('MGET', 'a', 'b', 'c');
  await server.call('LPOP', 'a').catch(() => {});
  await server.call('BGSAVE');
  expect(await samples(get)).toMatchObject({
    redis_up: 1,
    redis_memory_max_bytes: 2 ** 30,
    redis_keyspace_hits_total: 2,
    redis_keyspace_misses_total: 1,
    redis_rdb_last_bgsave_status: 1,
    'redis_db_keys{db="db0"}': 2,
    'redis_db_keys{db="db15"}': 0,
    'redis_db_keys_expiring{db="db0"}': 1,
    'redis_commands_total{cmd="set"}': 2,
    'redis_commands_failed_calls_total{cmd="lpop"}': 1,
    'redis_commands_latencies_usec_bucket{cmd="set",le="+Inf"}': 2,
    'redis_errors_total{err="WRONGTYPE"}': 1,
    kvasir_snapshots_total: 1,
  });
});

test('every field of the metric table is exported, except the constant ones', async () => {
  const { server, get } = await startHttpServer(CAN_COMPRESS ? { 'value-compression': 'yes' } : {});
  await server.call('CONFIG', 'SET', 'appendonly', 'yes');
  const asPrimary = await samples(get);
  await server.call('REPLICAOF', '127.0.0.1', (await startHttpServer()).server.address!.port);
  const found = { ...asPrimary, ...(await samples(get)) };
  expect(
    FIELD_METRICS.map(({ name }) => name)
      .filter((name) => !(name in found) && (CAN_COMPRESS || !name.startsWith('kvasir_compress')))
      .sort(),
  ).toEqual([
    'redis_allocator_muzzy_bytes',
    'redis_cpu_sys_children_seconds_total',
    'redis_cpu_user_children_seconds_total',
    'redis_module_fork_in_progress',
    'redis_module_fork_last_cow_size',
    'redis_reply_buffer_expands_total',
    'redis_reply_buffer_shrinks_total',
  ]);
});

test('the version is in INFO and in the metrics', async () => {
  const { server, get } = await startHttpServer();
  expect(await server.call('INFO', 'server')).toContain(`\r\nkvasir_version:${KVASIR_VERSION}\r\n`);
  const series = `kvasir_build_info{version="${KVASIR_VERSION}",commit="${BUILD.sha}"}`;
  expect((await samples(get))[series]).toBe(1);
});

test("the main thread's active time is in seconds", async () => {
  const { server, get } = await startHttpServer();
  const inInfo = async () =>
    Number(/used_active_time_main_thread:(.*)/.exec(String(await server.call('INFO', 'cpu')))![1]);
  await expect.poll(inInfo).toBeGreaterThan(0);
  const before = await inInfo();
  const scraped = (await samples(get)).redis_active_time_main_thread_seconds_total;
  expect(scraped).toBeGreaterThanOrEqual(before);
  expect(scraped).toBeLessThanOrEqual(await inInfo());
});

test('stalls are counted', async () => {
  const { server, get } = await startHttpServer({ 'enable-debug-command': true, worker: true });
  const stalls = async () => (await samples(get))['kvasir_event_loop_stalls_total{over_seconds="0.1"}'];
  const before = await stalls();
  for (let i = 0; i < 3; i++) {
    // Lets the monitor's timer run between the stalls.
    await server.call('BLPOP', 'none', 0.03);
    await server.call('DEBUG', 'SLEEP', 0.12);
  }
  await expect.poll(stalls).toBeGreaterThanOrEqual(before + 3);
  expect((await samples(get)).kvasir_event_loop_longest_iteration_seconds).toBeGreaterThan(0.1);
});

test.skipIf(!promtool)('promtool complains only about inherited names', async () => {
  const { server, get } = await startHttpServer({ 'cluster-enabled': true });
  for (const code of ['A"}\\', '\xff', '\xfe'])
    await server
      .call('EVAL', 'return {err=ARGV[1]}', 0, Buffer.from(`${code} text`, 'latin1'))
      .catch(() => {});
  const { body } = await get('/metrics');
  expect(body).toContain('redis_errors_total{err="A\\"}\\\\"} 1\n');
  expect(body).toContain('redis_cluster_state 0\n');
  const series = body.match(/^\w.* /gm)!;
  expect(new Set(series).size).toBe(series.length);
  const { stderr, status } = spawnSync(promtool!, ['check', 'metrics'], { input: body, encoding: 'utf8' });
  // 3 means lint findings, and 1 a parse error.
  expect(status).toBe(3);
  expect(
    stderr
      .trim()
      .split('\n')
      .filter((line) => !/^redis_\w+ .*(suffix|metric name|unit)/.test(line)),
  ).toEqual([]);
});

test.skipIf(!prometheus)('Prometheus scrapes with a password', async () => {
  const { server, port } = await startHttpServer({ requirepass: 'pw' });
  await server.call('MSET', 'a', 1, 'b', 2);
  const cwd = mkdtempSync(join(tmpdir(), 'kvasir-prometheus-'));
  const job = {
    job_name: 'kvasir',
    scrape_interval: '500ms',
    basic_auth: { username: 'default', password: 'pw' },
    static_configs: [{ targets: [`127.0.0.1:${port}`] }],
  };
  writeFileSync(join(cwd, 'config.yml'), JSON.stringify({ scrape_configs: [job] }));
  const web = httpClient(await freePort());
  const args = [
    '--config.file=config.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=127.0.0.1:${web.port}`,
  ];
  const child = spawn(prometheus!, args, { cwd, stdio: 'ignore' });
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGKILL');
    await exited;
    rmSync(cwd, { recursive: true });
  });
  const query = async () =>
    JSON.parse((await web.get('/api/v1/query?query=sum(redis_db_keys)')).body).data.result[0]?.value[1];
  await expect.poll(query, { interval: 200 }).toBe('2');
});
