/** The undo copy of a cluster whose keys are not where the tool's slot map says. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageRoot } from '../../../src/base/package-root.js';
import { backedUp, TestStore, undoRestore } from '../../support/backup.js';
import type { Member } from '../../support/cluster.js';
import { run, startServer, startTool } from '../../support/moving.js';
import { infoField } from '../../support/replication.js';
import { addressOf, createCluster, startNode, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const CLUSTER_BACKUP = join(packageRoot, 'test/fixtures/cluster-backup');
const OPTIONS = ['--cluster-databases', '3', '--repl-diskless-sync-delay', '0'];
/** The slot of the key `b`, which belongs to the first of two primaries. */
const SLOT = 3300;

async function startTarget() {
  const [first, second] = (await createCluster(2, 0, ...OPTIONS)) as [Member, Member];
  await run(first.client, 'SET b own');
  return { first, second, seed: addressOf(first) };
}

/** Leaves a key on `node`, as a migration does that was given up. */
const leaveStrayKey = ({ client }: Member, owner: Member) =>
  run(
    client,
    `CLUSTER SETSLOT ${SLOT} IMPORTING ${owner.id}`,
    'ASKING',
    'SET {b}stray lost-value',
    `CLUSTER SETSLOT ${SLOT} STABLE`,
  );

test.each(['no slots', 'other slots'])('--flush saves and names a key on a primary with %s', async (kind) => {
  const { first, second, seed } = await startTarget();
  const node = kind === 'no slots' ? await startNode(...OPTIONS) : second;
  if (node !== second) await tool(0, 'add-node', addressOf(node), seed);
  await leaveStrayKey(node, first);
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET b restored');
  await backedUp(source.client);
  const options = { flush: true, undoDir: temporaryDirectory() };

  await run(node.client, 'ACL SETUSER default -sync');
  await expect(store.restore(seed, options)).rejects.toThrow(/\{b\}stray.*cluster fix.*Nothing was written/s);
  await run(node.client, 'ACL SETUSER default +sync');

  const output = await store.restore(seed, options);
  const file = /cannot restore this: Key '\{b\}stray'.* in (\/\S+)\.\n/.exec(output)?.[1];
  expect(file && readFileSync(file, 'latin1'), output).toContain('lost-value');
  expect(await node.client.send('CLUSTER', 'COUNTKEYSINSLOT', SLOT)).toBe(0);
  if (node === second)
    await expect(undoRestore(output)).rejects.toThrow('slots that their node did not own: 1');
  else await undoRestore(output);
  expect(await run(first.client, 'DBSIZE', 'GET b')).toEqual([1, 'own']);
});

test.each([
  ['backup restore', 'SYNC'],
  ['cluster restore', 'SYNC'],
  ['cluster import', 'SYNC'],
  ['cluster import', 'SCAN'],
] as const)('%s deletes nothing if a slot moves during its copy by %s', async (command, method) => {
  const { first, second, seed } = await startTarget();
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET a new');
  await run(second.client, 'SET a own', 'CONFIG SET repl-diskless-sync-delay 600');
  if (command === 'backup restore') await backedUp(source.client);
  const args = {
    'backup restore': [store.path, seed, '--flush'],
    'cluster restore': [seed, CLUSTER_BACKUP, '--replace'],
    'cluster import': [seed, '--from', source.address, '--replace'],
  }[command];
  const TMPDIR = temporaryDirectory();
  const { ended } = startTool([...command.split(' '), ...args], { TMPDIR });
  await expect.poll(() => infoField(second.client, 'connected_slaves'), { timeout: 20_000 }).toBe('1');
  await run(first.client, `CLUSTER MIGRATESLOTS SLOTSRANGE ${SLOT} ${SLOT} NODE ${second.id}`);
  await expect.poll(() => second.client.send('GET', 'b')).toBe('own');
  await expect.poll(() => first.client.send('DBSIZE')).toBe(0);
  await run(
    second.client,
    method === 'SYNC' ? 'CONFIG SET repl-diskless-sync-delay 0' : 'CLIENT KILL TYPE replica',
  );
  const { code, output } = await ended;
  expect([code, output]).toEqual([
    1,
    expect.stringMatching(/changed since the tool connected.*Nothing was written/s),
  ]);
  expect(await run(second.client, 'GET a', 'GET b')).toEqual(['own', 'own']);
  expect([await source.client.send('GET', 'a'), readdirSync(TMPDIR)]).toEqual(['new', []]);
});

test.each([
  ['import', '--flush'],
  ['import', '--replace'],
  ['backup restore', '--flush'],
] as const)('%s %s deletes nothing while a slot of the target is open', async (command, option) => {
  const { first, second, seed } = await startTarget();
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET b new');
  if (command === 'backup restore') await backedUp(source.client);
  await run(first.client, `CLUSTER SETSLOT ${SLOT + 1} MIGRATING ${second.id}`);
  const args = command === 'import' ? [source.address, seed, '--no-follow'] : [store.path, seed];
  const TMPDIR = temporaryDirectory();
  const { code, output } = await startTool([...command.split(' '), ...args, option], { TMPDIR }).ended;
  expect([code, output]).toEqual([1, expect.stringMatching(/is being migrated.*Nothing was written/s)]);
  expect(output).not.toContain('--no-undo');
  expect([await first.client.send('GET', 'b'), readdirSync(TMPDIR)]).toEqual(['own', []]);
});

test.each(['+', '-'])(
  'backup restore deletes nothing if a slot moves away and back, with %sgetslotmigrations',
  async (sign) => {
    const { first, second, seed } = await startTarget();
    for (const { client } of [first, second])
      await run(client, `ACL SETUSER default ${sign}cluster|getslotmigrations`);
    const store = new TestStore();
    const source = await startServer('Kvasir', ...store.options);
    await run(source.client, 'SET b new');
    await backedUp(source.client);
    await run(second.client, 'CONFIG SET repl-diskless-sync-delay 600');
    const { ended } = startTool(['backup', 'restore', store.path, seed, '--flush']);
    await expect.poll(() => infoField(second.client, 'connected_slaves'), { timeout: 20_000 }).toBe('1');
    for (const [from, to] of [
      [first, second],
      [second, first],
    ] as const) {
      await run(from.client, `CLUSTER MIGRATESLOTS SLOTSRANGE ${SLOT} ${SLOT} NODE ${to.id}`);
      await expect.poll(() => to.client.send('GET', 'b')).toBe('own');
      await expect.poll(() => from.client.send('DBSIZE')).toBe(0);
    }
    await run(second.client, 'CONFIG SET repl-diskless-sync-delay 0');
    const { code, output } = await ended;
    expect([code, output]).toEqual([1, expect.stringMatching(/Nothing was written/)]);
    expect(await first.client.send('GET', 'b')).toBe('own');
  },
);

test('many keys that the undo cannot restore do not hide those of another shard', async () => {
  const { first, second, seed } = await startTarget();
  const third = await startNode(...OPTIONS);
  await tool(0, 'add-node', addressOf(third), seed);
  await run(second.client, `CLUSTER SETSLOT ${SLOT} IMPORTING ${first.id}`);
  for (let i = 0; i < 25; i++) await run(second.client, 'ASKING', `SET {b}${i} v`);
  await run(second.client, `CLUSTER SETSLOT ${SLOT} STABLE`);
  await leaveStrayKey(third, first);
  await run(third.client, 'CONFIG SET repl-diskless-sync-delay 1');
  const store = new TestStore();
  const source = await startServer('Kvasir', ...store.options);
  await run(source.client, 'SET b new');
  await backedUp(source.client);
  const output = await store.restore(seed, { flush: true });
  expect(output).toContain("Key '{b}stray'");
  expect(output).toContain('Further findings');
});
