/** The present data reach the store, or something says that they do not. */
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import {
  encodeManifest,
  MANIFEST,
  type Manifest,
  newChainName,
} from '../../../src/backup/archive/manifest.js';
import { backupInfo, backupTool, startServer, TestStore } from '../../support/backup.js';
import { startGroup } from '../../support/group.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { addressOf, createCluster, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const PROTECTED = ['--enable-protected-configs', 'yes'];
const RARELY = ['--backup-upload-interval-ms', '3600000', '--backup-snapshot-interval', '2000000000'];

test.each(['yes', 'no'])(
  '"backup now" and a shutdown store the present data (appendonly %s)',
  async (aof) => {
    const store = new TestStore();
    const { client, server, address } = await startServer([...store.options, ...RARELY, '--appendonly', aof]);
    await expect.poll(() => backupInfo(client)).toMatchObject({ backup_state: 'ok' });
    await client.send('SET', 'k', 'asked');
    const at = /--at is (.*)/.exec((await backupTool(['now', address])).stdout)![1]!;
    expect(await store.query({ at }, 'GET k')).toEqual(['asked']);
    store.setReachable(false);
    expect(await backupTool(['now', address])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('is failing'),
    });
    store.setReachable(true);
    await client.send('SET', 'k', 'last');
    await server.stop();
    expect(await store.query({}, 'GET k')).toEqual(['last']);
    expect(await backupTool(['verify', store.path, '--max-age', '1h'])).toMatchObject({ code: 0 });
    expect(await backupTool(['verify', store.path, '--max-age', '0.001s'])).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('exceeds --max-age'),
    });
  },
);

test('"backup now" does not succeed on a chain that has lost a file', async () => {
  const store = new TestStore();
  const { client, address } = await startServer([...store.options, ...RARELY, '--appendonly', 'yes']);
  await client.send('SET', 'k', 'value');
  expect(await backupTool(['now', address])).toMatchObject({ code: 0 });
  const files = readdirSync(store.path, { recursive: true }) as string[];
  rmSync(join(store.path, files.find((name) => name.includes('incr-'))!));
  await expect.poll(() => backupTool(['now', address])).toMatchObject({ code: 0 });
  expect(await store.query({}, 'GET k')).toEqual(['value']);
});

test('a restore of no keys warns, and a shutdown that loses the only copy exits with 1', async () => {
  const store = new TestStore();
  const server = await KvasirProcess.launch(temporaryDirectory(), [
    ...store.options,
    ...RARELY,
    '--appendonly',
    'no',
    '--save',
    '',
  ]);
  onTestFinished(() => server.kill());
  await server.ready();
  const [client, address] = [await server.connect(), `127.0.0.1:${server.port}`];
  await expect.poll(() => backupInfo(client)).toMatchObject({ backup_state: 'ok' });
  expect(await store.restore(address, {})).toContain('has no keys at that time');
  await client.send('SET', 'k', 'value');
  store.setReachable(false);
  process.kill(server.pid, 'SIGTERM');
  expect(await server.exited).toBe(1);
});

test('"group status" fails while the primary has no backup, and a group that stops stores its last writes', async () => {
  const store = new TestStore();
  const nodes = await startGroup(
    3,
    ...PROTECTED,
    ...RARELY,
    '--appendonly',
    'no',
    '--cluster-node-timeout',
    '15000',
  );
  const [primary, replica] = nodes;
  const status = () => new ToolProcess([...KVASIR, 'group', 'status', replica!.address]).finish();
  await replica!.send('CONFIG', 'SET', 'backup-to', store.path);
  expect(await status()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`${primary!.address} has no current backup`),
  });
  for (const node of nodes) await node.send('CONFIG', 'SET', 'backup-to', store.path);
  await expect.poll(() => backupInfo(primary!)).toMatchObject({ backup_state: 'ok' });
  expect(await status()).toMatchObject({ code: 0 });
  await primary!.send('SET', 'k', 'last');
  await Promise.all(nodes.map((node) => node.kill('SIGTERM')));
  expect(await store.query({}, 'GET k')).toEqual(['last']);
});

test('"cluster check" and "backup now" need every shard', async () => {
  const store = new TestStore();
  const [low, high] = await createCluster(2, 0, ...PROTECTED, ...RARELY);
  await low!.client.send('CONFIG', 'SET', 'backup-to', store.path);
  expect(await tool(1, 'check', addressOf(low!))).toContain(`${addressOf(high!)} has no current backup`);
  expect(await backupTool(['now', addressOf(low!)])).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('no backup-to'),
  });
  await high!.client.send('CONFIG', 'SET', 'backup-to', store.path);
  expect(await backupTool(['now', addressOf(low!)])).toMatchObject({ code: 0 });
  await tool(0, 'check', addressOf(low!));
});

test('likely mistakes are flagged', async () => {
  const { client, server } = await startServer(PROTECTED);
  for (const [name, value, warning] of [
    ['backup-to', '~/backups', 'does not expand'],
    ['backup-to', 'bucket/prefix', 'needs s3://'],
    ['backup-to', `${server.directory}/mount`, 'Is a mount missing'],
    ['backup-retention', '30', 'For 30 days, set it to 2592000'],
  ] as const) {
    await client.send('CONFIG', 'SET', name, value);
    await server.logged(new RegExp(warning));
    expect((await backupInfo(client)).backup_warning).toContain(warning);
  }
});

test("a drill's higher term is reported, and does not hide the live group's backup", async () => {
  const store = new TestStore();
  const [node] = await startGroup(1, ...store.options, '--appendonly', 'yes', '--backup-retention', '0');
  const backUp = async () => expect(await backupTool(['now', node!.address])).toMatchObject({ code: 0 });
  await backUp();
  const path = join(store.path, readdirSync(store.path)[0]!, MANIFEST);
  const live: Manifest = JSON.parse(readFileSync(path, 'utf8')).chain;
  const span = live.spans[0]!;
  const spans = [{ ...span, term: span.term + 1, from: span.from - 9000, to: span.from - 5000 }];
  const name = newChainName(spans[0]!.from);
  mkdirSync(join(store.path, name));
  writeFileSync(
    join(store.path, name, MANIFEST),
    encodeManifest({ ...live, name, run: 'drill', spans, parts: [] }),
  );
  await backUp();
  await expect.poll(() => node!.send('INFO', 'backup')).toMatch(/backup_conflict:Chain/);
  const status = await new ToolProcess([...KVASIR, 'group', 'status', node!.address]).finish();
  for (const { code, stdout, stderr } of [status, await backupTool(['verify', store.path])]) {
    expect(stdout + stderr).toMatch(new RegExp(`${live.name}.*${name}`));
    expect(code).toBe(1);
  }
  rmSync(join(store.path, name), { recursive: true });
  await backUp();
  await expect.poll(() => node!.send('INFO', 'backup')).toContain('backup_conflict:\r\n');
});
