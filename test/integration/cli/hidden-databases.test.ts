/** INFO shows a user with `db=` only its own databases. No tool takes those for the whole server. */
import { expect, test } from 'vitest';
import { backedUp, backupTool, startServer, TestStore } from '../../support/backup.js';
import { run, runImport } from '../../support/moving.js';
import { addressOf, createCluster, route, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

const HIDDEN = 'it has keys in databases that this user may not read';
const USER = 'ACL SETUSER ops on >pw db=0 ~* &* +@all';
const LOGIN = ['--user', 'ops', '-a', 'pw'];

/** Two primaries. The first has a key of its first slot in databases 0 and 7. */
async function startCluster(user: string) {
  const nodes = await createCluster(2, 0, '--cluster-databases', '8');
  for (const { client } of nodes) await run(client, user);
  // The slot of this tag is 0.
  for (const db of [7, 0]) await route(nodes, [['SET', '{06S}', 'v']], db);
  const [from, to] = nodes.map(addressOf) as [string, string];
  const plan = `${temporaryDirectory()}/plan`;
  const reshard = [
    'reshard',
    from,
    ...LOGIN,
    '-y',
    '--from',
    from,
    '--to',
    to,
    '--slots',
    '1',
    '--plan-file',
    plan,
  ];
  return { nodes, from, reshard };
}

test('a move key by key stops before it would drop the keys of a hidden database', async () => {
  const { nodes, reshard } = await startCluster(`${USER} -config`);
  expect(await tool(1, ...reshard, '--legacy')).toContain(HIDDEN);
  expect(await run(nodes[0]!.client, 'SELECT 7', 'GET {06S}')).toEqual(['OK', 'v']);
  expect(await nodes[0]!.client.send('CLUSTER', 'NODES')).not.toContain('->-');
});

test('cluster check passes, and says that it does not count hidden databases', async () => {
  const { from } = await startCluster(USER);
  expect(await tool(0, 'check', from, ...LOGIN)).toContain('These counts lack the databases');
});

test('cluster restart does not take a node with only hidden keys for empty', async () => {
  const { nodes, from } = await startCluster(USER);
  await run(nodes[0]!.client, 'SELECT 0', 'DEL {06S}');
  expect(
    await tool(1, 'restart', from, ...LOGIN, '--allow-downtime', '--dry-run', '--command', 'true'),
  ).toContain(HIDDEN);
});

test('an import makes no undo copy that lacks hidden databases', async () => {
  const [source, target] = await Promise.all([startServer([]), startServer([])]);
  await run(source.client, 'SET a new');
  await run(target.client, `${USER} -@admin`, 'SELECT 7', 'SET a 7', 'SELECT 0', 'SET a old');
  const args = [source.address, `redis://ops:pw@${target.address}`, '--replace', '--no-follow'];
  expect(await runImport(1, ...args)).toContain(HIDDEN);
  expect(await target.client.send('GET', 'a')).toBe('old');
  await runImport(0, ...args, '--db', '0');
  expect(await run(target.client, 'GET a', 'SELECT 7', 'GET a')).toEqual(['new', 'OK', '7']);
});

test('a restore does not take a cache with only hidden keys for one that may evict', async () => {
  const store = new TestStore();
  const [source, target] = await Promise.all([
    startServer(store.options),
    startServer(['--maxmemory-policy', 'allkeys-lru']),
  ]);
  const sets = Array.from({ length: 200 }, (_, i) => ['SET', `k${i}`, 'x'.repeat(20_000)]);
  await run(source.client, ...sets);
  await backedUp(source.client);
  await run(target.client, USER, 'SELECT 7', ...sets);
  const [used] = /(?<=used_memory:)\d+/.exec(`${await target.client.send('INFO', 'memory')}`)!;
  // The keys miss that by less than the error of the estimate.
  await run(target.client, `CONFIG SET maxmemory ${Number(used) + 3_900_000}`);
  const { code, stderr } = await backupTool(['restore', store.path, `redis://ops:pw@${target.address}`]);
  expect([code, await target.client.send('DBSIZE')], stderr).toEqual([1, 200]);
  expect(stderr).toContain('Nothing was written');
});
