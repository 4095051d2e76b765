import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import {
  backedUp,
  backupInfo,
  backupTool,
  rewriteAof,
  startServer,
  TestStore,
} from '../../support/backup.js';
import { findOnPath, startHttpServer } from '../../support/http.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';
import { UNPRIVILEGED } from '../../support/unprivileged.js';

const RULES = join(packageRoot, 'deploy/prometheus/backup.rules.yaml');
const promtool = findOnPath('promtool');

async function nextSecond(): Promise<string> {
  const second = Math.floor(Date.now() / 1000) + 1;
  await expect.poll(() => Date.now()).toBeGreaterThan(second * 1000);
  return `${second}`;
}

test('an outage leaves no gap while the replaced files fit the limit', async () => {
  const store = new TestStore();
  const { client } = await startServer(store.options);
  await backedUp(client);
  store.setReachable(false);
  await expect.poll(() => backupInfo(client)).toMatchObject({ backup_state: 'failing' });
  await client.send('INCR', 'k');
  await rewriteAof(client);
  const at = await nextSecond();
  await client.send('INCR', 'k');
  await rewriteAof(client);
  await expect.poll(() => backupInfo(client)).not.toMatchObject({ backup_held_bytes: '0' });
  store.setReachable(true);
  await backedUp(client);
  await expect.poll(() => backupInfo(client)).toMatchObject({ backup_held_bytes: '0', backup_gaps: '0' });
  expect(await store.query({ at }, 'GET k')).toEqual(['1']);
  expect(await store.query({}, 'GET k')).toEqual(['2']);
});

test('beyond the limit, the files are freed, the gap is reported and a new chain starts', async () => {
  const store = new TestStore();
  const { client, server } = await startServer([...store.options, '--backup-disk-limit', '1kb']);
  await backedUp(client);
  store.setReachable(false);
  await client.send('SET', 'k', 'x'.repeat(2000));
  const at = await nextSecond();
  await rewriteAof(client);
  await server.logged(/has a gap: chain \S+ ends at .* exceed backup-disk-limit/);
  await expect.poll(() => backupInfo(client)).toMatchObject({ backup_held_bytes: '0', backup_gaps: '1' });
  store.setReachable(true);
  await backedUp(client);
  const [before, after] = (await store.list())[0]!.restorable;
  await expect(store.query({ at })).rejects.toThrow(`can be restored: ${before!.to} and ${after!.from}.`);
  expect(await store.query({ at: after!.from }, 'STRLEN k')).toEqual([2000]);
});

test('a chain that is deleted under the server is written anew', async () => {
  const store = new TestStore();
  const { client, server } = await startServer(store.options);
  await client.send('SET', 'k', 'v');
  await backedUp(client);
  rmSync(join(store.path, store.chains[0]!, 'base-00000001.rdb.gz'));
  await server.logged(/base-00000001.rdb.gz is missing/);
  await backedUp(client);
  expect(await store.query({}, 'GET k')).toEqual(['v']);
});

test('each damaged or missing file is an error that names it, although an older chain is intact', async () => {
  const store = new TestStore();
  const { client, server } = await startServer(store.options);
  await client.send('SET', 'k', 'old');
  const at = await backedUp(client);
  await server.restart();
  const restarted = await server.connect();
  await restarted.send('SET', 'k', 'new');
  await backedUp(restarted);
  await server.stop();
  const [older, newer] = store.chains.map((name) => join(store.path, name)) as [string, string];
  const dir = join(temporaryDirectory(), 'data');
  for (const file of readdirSync(newer).map((name) => join(newer, name))) {
    const bytes = readFileSync(file);
    for (const damaged of [
      bytes.subarray(0, -3),
      bytes.map((byte, i) => (i === bytes.length >> 1 ? byte ^ 1 : byte)),
      null,
    ]) {
      if (damaged === null) rmSync(file);
      else writeFileSync(file, damaged);
      await expect(store.restore(undefined, { dir })).rejects.toThrow(`${file} is`);
      expect(existsSync(dir)).toBe(false);
    }
    expect(await store.query({ at }, 'GET k')).toEqual(['old']);
    writeFileSync(file, bytes);
  }
  const part = join(older, 'incr-00000001.aof.gz');
  rmSync(part);
  expect(await backupTool(['verify', store.path])).toMatchObject({
    code: 1,
    stderr: `${part} is missing.\n`,
  });
});

test("new chains overlap, and retention leaves other files and other deployments' chains", async () => {
  const store = new TestStore();
  const other = await startServer(store.options);
  await backedUp(other.client);
  await other.server.stop();
  const { client } = await startServer([
    ...store.options,
    '--backup-base-interval',
    '1',
    '--enable-protected-configs',
    'yes',
  ]);
  await client.send('SET', 'k', 'v');
  await expect.poll(() => store.chains.length).toBeGreaterThan(3);
  expect((await store.list()).map(({ restorable }) => restorable.length)).toEqual([1, 1]);
  const [foreign, first, second] = store.chains as [string, string, string];
  writeFileSync(join(store.path, first, 'notes.txt'), '');
  mkdirSync(join(store.path, 'photos'));
  await client.send('CONFIG', 'SET', 'backup-retention', 1, 'backup-base-interval', 1000);
  await expect.poll(() => store.chains).not.toContain(second);
  await expect.poll(() => store.chains).toEqual([foreign, first, expect.any(String), 'photos']);
  expect(readdirSync(join(store.path, first))).toEqual(['notes.txt']);
  expect(await store.query({ deployment: (await backupInfo(client)).backup_id! }, 'GET k')).toEqual(['v']);
});

test('after the clock goes back, the newest data are the later writes, and each second is right', async () => {
  const store = new TestStore();
  const library = join(temporaryDirectory(), 'clock-step.so');
  execFileSync('cc', ['-shared', '-fPIC', join(packageRoot, 'test/support/clock-step.c'), '-o', library]);
  const env = { LD_PRELOAD: library, CLOCK_STEP_FILE: `${library}.on`, CLOCK_STEP_SECONDS: '3600' };
  writeFileSync(env.CLOCK_STEP_FILE, '');
  const { client, server } = await startServer(store.options, { env });
  await client.send('INCR', 'k');
  await backedUp(client);
  rmSync(env.CLOCK_STEP_FILE);
  await server.logged(/clock went back.*Stored the base/s);
  await client.send('INCR', 'k');
  const at = await nextSecond();
  await client.send('INCR', 'k');
  await server.stop();
  expect(await store.query({ at }, 'GET k')).toEqual(['2']);
  expect(await store.query({}, 'GET k')).toEqual(['3']);
});

test('a snapshot outlasts a save and a flush, and a full sync cancels it', async () => {
  const [store, second] = [new TestStore(), new TestStore()];
  const { client } = await startServer([
    '--enable-protected-configs',
    'yes',
    '--enable-debug-command',
    'yes',
  ]);
  const beginSnapshot = async (to: string, keyDelayUs: number): Promise<void> => {
    await client.pipeline([
      ['DEBUG', 'POPULATE', 1000],
      ['CONFIG', 'SET', 'rdb-key-save-delay', keyDelayUs, 'backup-to', to],
    ]);
    await expect
      .poll(() => backupInfo(client))
      .toMatchObject({ backup_state: 'starting', backup_mode: 'snapshots' });
  };
  await beginSnapshot(store.path, 1000);
  await client.pipeline([['BGSAVE'], ['FLUSHALL']]);
  await expect.poll(() => store.query({}, 'DBSIZE')).toEqual([1000]);
  await expect.poll(() => backupInfo(client)).toMatchObject({ backup_state: 'ok' });
  const primary = await startServer(['--repl-diskless-sync-delay', '0']);
  await beginSnapshot(second.path, 100_000);
  await client.send('REPLICAOF', '127.0.0.1', primary.server.port);
  await expect.poll(() => client.send('INFO')).toMatch(/master_link_status:up.*backup_state:standby/s);
  expect(second.chains).toEqual([]);
});

test('/metrics has the error, and every series of the alert rules', async () => {
  const store = new TestStore();
  store.setReachable(false);
  const { get } = await startHttpServer({
    dir: temporaryDirectory(),
    appendonly: true,
    'backup-to': store.destination,
  });
  const metrics = async () => (await get('/metrics')).body;
  await expect.poll(metrics).toContain('kvasir_backup_state{state="failing"} 1');
  const text = await metrics();
  expect(text).toContain(`{error="Cannot write ${store.destination}/*: Not a directory"}`);
  for (const name of readFileSync(RULES, 'utf8').match(/kvasir_backup_\w+/g)!)
    expect(text).toContain(`\n${name}`);
});

test.skipIf(promtool === undefined)(
  'the alerts fire for a backup that has stopped or is missing, and not between snapshots',
  async () => {
    const series = (instance: string, interval: number) => [
      { series: `kvasir_backup_age_seconds{instance="${instance}"}`, values: '0+60x30' },
      { series: `kvasir_backup_interval_seconds{instance="${instance}"}`, values: `${interval}+0x30` },
    ];
    const firing = { labels: '{alertname="KvasirBackupStale",instance="aof"}', value: 1 };
    const check = {
      expr: 'sum by (alertname, instance) (ALERTS{alertstate="firing"})',
      eval_time: '20m',
      exp_samples: [firing],
    };
    const node = (job: string, instance: string, identity: string, state?: string) =>
      [
        identity,
        ...(state ? [`kvasir_backup_state{state="${state}",`] : []),
        ...(state === 'ok' ? ['kvasir_backup_age_seconds{'] : []),
      ].map((start) => ({ series: `${start}job="${job}",instance="${instance}"}`, values: '1+0x30' }));
    const primary = 'redis_instance_info{role="master",redis_mode="cluster",';
    const member = (group: string) => `kvasir_group_state{group="${group}",`;
    const missing = {
      interval: '1m',
      input_series: [
        node('cluster', 'a', primary, 'ok'),
        node('cluster', 'b', primary),
        node('cache', 'c', primary),
        node('groups', 'd', member('good'), 'ok'),
        node('groups', 'e', member('good'), 'standby'),
        node('groups', 'f', member('bad'), 'standby'),
        node('groups', 'g', member('cache')),
        node('plain', 'h', 'redis_up{', 'standby'),
      ].flat(),
      promql_expr_test: [
        {
          expr: 'sum by (job, instance, group) (ALERTS{alertstate="firing"})',
          eval_time: '20m',
          exp_samples: ['{job="cluster",instance="b"}', '{job="groups",group="bad"}', '{job="plain"}'].map(
            (labels) => ({ labels, value: 1 }),
          ),
        },
      ],
    };
    const tests = [
      missing,
      {
        interval: '1m',
        input_series: [...series('aof', 4), ...series('snapshots', 3600)],
        promql_expr_test: [check],
      },
    ];
    const file = join(temporaryDirectory(), 'test.yaml');
    writeFileSync(file, JSON.stringify({ rule_files: [RULES], tests }));
    expect(await new ToolProcess([promtool!, 'test', 'rules', file]).finish()).toMatchObject({
      code: 0,
      stderr: '',
    });
  },
);

test('a hung mount does not keep the process from exiting', async () => {
  const store = new TestStore();
  const { client, server } = await startServer([...store.options, '--backup-upload-interval-ms', '600000']);
  await expect.poll(() => backupInfo(client)).toMatchObject({ backup_state: 'ok' });
  // Opening a FIFO without a reader blocks.
  execFileSync('mkfifo', [join(store.path, store.chains[0]!, 'manifest.json.tmp')]);
  client.send('SHUTDOWN').catch(() => {});
  expect(await server.exit()).toEqual([0, null]);
  expect(server.log).toContain('The backup stopped before the store had the last writes.');
});

test("another user's chain does not keep the tools from the others", async () => {
  const store = new TestStore();
  const { client } = await startServer(store.options);
  await backedUp(client);
  mkdirSync(join(store.path, '20200101T000000Z-0123456789ab'), { mode: 0 });
  const tool = (...args: string[]) =>
    new ToolProcess([...UNPRIVILEGED, ...KVASIR, 'backup', ...args]).finish();
  expect(await tool('list', store.path)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('restorable'),
    stderr: expect.stringContaining('Permission denied'),
  });
  const restore = ['restore', store.path, '--dir', temporaryDirectory()];
  expect(await tool(...restore)).toMatchObject({ code: 1, stderr: expect.stringContaining('--deployment') });
  expect(await tool(...restore, '--deployment', (await backupInfo(client)).backup_id!)).toMatchObject({
    code: 0,
  });
});
