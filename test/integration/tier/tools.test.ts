/** Backups, imports and slot moves of more data than memory. */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { backedUp, backupTool, TestStore, undoRestore } from '../../support/backup.js';
import { httpClient } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { figure, fill, SMALL_TIER, startTiered, TIER_DIR, wrongKeys } from '../../support/tier.js';
import { addressOf, createCluster, startNode, tool } from '../../support/tool-cluster.js';
import { KVASIR, ToolProcess, temporaryDirectory } from '../../support/tool-process.js';

const [KEYS, SIZE] = [500, 50_000];
const TOO_LARGE = 1_500_000;
const EVICTS = ['--maxmemory-policy', 'allkeys-lru'];

async function backup(...args: string[]) {
  const { code, stdout, stderr } = await backupTool(args, { TMPDIR: temporaryDirectory() });
  expect(code, stdout + stderr).toBe(0);
  return stdout;
}

test('a backup is verified and restored with a tier, also where tier-dir is missing', async () => {
  const store = new TestStore();
  const directory = mkdtempSync(join(TIER_DIR, 'tier-'));
  const remove = () => rmSync(directory, { recursive: true, force: true });
  onTestFinished(remove);
  const node = await startTiered([...store.options, ...EVICTS, '--tier-dir', directory]);
  await fill(node.client, 'k', KEYS, SIZE);
  const source = [store.path, '--at', await backedUp(node.client)];
  const usesTier = `Using 64.0 MB in ${directory} as a tier.`;
  expect(await backup('verify', ...source)).toContain(usesTier);

  await node.client.send('DEL', 'k1', 'k2');
  for (const permission of ['+sync', '-sync']) {
    await node.client.send('ACL', 'SETUSER', 'default', permission);
    const output = await store.restore(addressOf(node), { at: source[2], replace: true });
    expect(await wrongKeys(node.client, 'k', KEYS, SIZE)).toEqual([]);
    // The copy is read without being loaded.
    expect(await undoRestore(output)).toContain('Reading chain');
    expect(await wrongKeys(node.client, 'k', KEYS, SIZE)).toEqual(['k1', 'k2']);
  }

  remove();
  expect(await backup('verify', ...source, '--tier-dir', '')).not.toContain('as a tier');
  expect((await backupTool(['verify', ...source, '--tier-dir', directory])).stderr).toContain(
    'not a writable',
  );
  const dir = temporaryDirectory();
  expect(
    (await backup('restore', ...source, '--dir', dir, '--match', 'k*')).match(/as a tier/g),
  ).toHaveLength(2);
  expect(await wrongKeys((await startTiered(['--dir', dir])).client, 'k', KEYS, SIZE)).toEqual([]);
});

test("an import counts the target's file as room only for strings that can move", async () => {
  const [from, to] = await Promise.all([startTiered(['--maxmemory', '16mb']), startTiered()]);
  const copy = () =>
    new ToolProcess([...KVASIR, 'import', addressOf(from), addressOf(to), '--no-follow']).finish();
  expect(await fill(from.client, 'large', 7, TOO_LARGE)).toEqual([]);
  const refused = await copy();
  expect(refused.stdout + refused.stderr).toMatch(/do not fit.* 0\.0 MB can move to a tier/);
  await from.client.send('FLUSHALL', 'SYNC');
  await fill(from.client, 'k', KEYS, SIZE);
  expect(await copy()).toMatchObject({ code: 0, stderr: '' });
  expect(await wrongKeys(to.client, 'k', KEYS, SIZE)).toEqual([]);
});

test("an import copies a hash above the target's maxmemory-clients, and names that limit when it cannot verify it", async () => {
  const [from, to] = await Promise.all(
    [[], ['--maxmemory-clients', '25%']].map((options) =>
      startTiered(['--maxmemory', '16mb', '--rdbcompression', 'no', ...options]),
    ),
  );
  for (let i = 0; i < 300; i++) await from.client.send('HSET', 'hash', i, 'x'.repeat(20_000));
  const copy = new ToolProcess([...KVASIR, 'import', addressOf(from), addressOf(to), '--no-follow']);
  expect(await copy.finish()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('CONFIG SET maxmemory-clients 0'),
  });
  expect(await to.client.send('HLEN', 'hash')).toBe(300);
});

test('a cluster import fills the file of a cache, and stops before it evicts', async () => {
  const [from, [to]] = await Promise.all([startTiered(), createCluster(1, 0, ...SMALL_TIER, ...EVICTS)]);
  const move = (code: number) => tool(code, 'import', addressOf(to), '--from', addressOf(from));
  await fill(from.client, 'k', KEYS, SIZE);
  await move(0);
  await from.client.send('FLUSHALL');
  await fill(from.client, 'more', KEYS, SIZE);
  expect(await move(1)).toContain('do not fit');
  expect(await figure(to.client, 'evicted_keys')).toBe(0);
  expect(await wrongKeys(to.client, 'k', KEYS, SIZE)).toEqual([]);
});

test('a move counts the cold values of its source and target', async () => {
  const { port, api } = httpClient(await freePort());
  const from = await startNode(...SMALL_TIER, '--http-port', `${port}`, '--http-console-writes', 'yes');
  const to = await startNode(...SMALL_TIER);
  await tool(0, 'create', addressOf(from), addressOf(to), '--yes');
  await Promise.all([fill(from.client, '{b}', KEYS, SIZE), fill(to.client, '{a}', KEYS + 100, SIZE)]);
  const slot = await from.client.send('CLUSTER', 'KEYSLOT', 'b');
  const moves = await api('plan-move', { slots: [[slot, slot]], to: to.id });
  await expect(api('migrate', { moves })).rejects.toThrow(
    /do not fit: they need about 2\d\.\d MB.*tier-size/,
  );
  await to.client.send('FLUSHALL', 'SYNC');
  await api('migrate', { moves });
  await expect.poll(() => from.client.send('DBSIZE')).toBe(0);
  expect(await wrongKeys(to.client, '{b}', KEYS, SIZE)).toEqual([]);
});
