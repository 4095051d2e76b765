/** The counters of a database have only its own clients' work. */
import { expect, test } from 'vitest';
import type { Member } from '../../support/cluster.js';
import { clientInDatabase, dbstats } from '../../support/dbstats.js';
import { httpClient } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { run, startServer } from '../../support/moving.js';
import { addressOf, createCluster, route, tool } from '../../support/tool-cluster.js';
import { temporaryDirectory } from '../../support/tool-process.js';

test("the console's reads do not count, unlike its writes and typed commands", async () => {
  const { port, api, get } = httpClient(await freePort());
  const options = ['--http-port', `${port}`, '--http-console-writes', 'yes', '--acl-select-database', 'yes'];
  const { server, client } = await startServer('Kvasir', ...options);
  await run(
    client,
    'ACL SETUSER t7 on >secret db=7 ~* +@all -@dangerous +info',
    'SELECT 7',
    'HSET h a 1',
    'SELECT 0',
  );
  const before = await dbstats(client, 7);
  for (const login of [{}, { auth: 't7:secret' }]) {
    for (const name of ['session', 'stats', 'databases', 'database-stats']) await api(name, {}, login);
    for (const name of ['keys', 'value', 'sample', 'indexes']) await api(name, { db: 7, key: 'h' }, login);
    await get('/metrics', login);
  }
  expect(await dbstats(client, 7)).toEqual(before);

  await api('command', { db: 7, args: ['HGET', 'h', 'a'] });
  expect(await dbstats(client, 7)).toMatchObject({ commands: before.commands + 1, hits: before.hits + 1 });
  const impostor = await clientInDatabase(server, 7);
  await run(impostor, 'AUTH t7 secret', 'HELLO 2 SETNAME kvasir-http', 'HGET h a');
  expect(await dbstats(client, 7)).toMatchObject({ hits: before.hits + 2 });
});

test('the keys of a moving slot do not count on the target or on its replica', async () => {
  const nodes = await createCluster(2, 1, '--cluster-databases', '2', '--repl-diskless-sync-delay', '0');
  const [source, target] = nodes;
  await expect.poll(() => target!.client.send('INFO', 'replication')).toContain('state=online');
  await route(
    nodes.slice(0, 2),
    Array.from({ length: 500 }, (_, i) => ['SET', `{b}${i}`, i]),
    1,
  );
  const { commands, usec } = await dbstats(target!.client, 1);
  await run(source!.client, `CLUSTER MIGRATESLOTS SLOTSRANGE 3300 3300 NODE ${target!.id}`);
  await expect.poll(() => dbstats(target!.client, 1)).toMatchObject({ keys: 500 });
  expect(await dbstats(target!.client, 1)).toMatchObject({ commands, usec });
  const port = /slave0:.*port=(\d+)/.exec(`${await target!.client.send('INFO', 'replication')}`)![1];
  const replica = nodes.find(({ server }) => server.port === Number(port))!;
  await expect.poll(() => dbstats(replica.client, 1)).toMatchObject({ keys: 500 });
  // A primary's own commands, such as PING, still count.
  expect((await dbstats(replica.client, 1)).commands).toBeLessThan(50);
});

test('a key-by-key move counts on no node', async () => {
  const nodes = await createCluster(2, 1, '--cluster-databases', '2', '--repl-diskless-sync-delay', '0');
  const [source, target] = nodes as [Member, Member];
  await route(
    [source, target],
    Array.from({ length: 500 }, (_, i) => ['SET', `{3560}${i}`, i]),
    1,
  );
  const rows = () => Promise.all(nodes.map(({ client }) => dbstats(client, 1)));
  const holders = async () => (await rows()).filter(({ keys }) => keys === 500).length;
  await expect.poll(holders).toBe(2);
  const before = await rows();
  const move = ['--from', source.id, '--to', target.id, '--slots', 1, '--legacy', '--yes'];
  await tool(0, 'reshard', addressOf(source), ...move, '--plan-file', `${temporaryDirectory()}/plan`);
  expect(await dbstats(target.client, 1)).toMatchObject({ keys: 500 });
  await expect.poll(holders).toBe(2);
  // The move has 50 batches. The tool's survey and a primary's PING still count.
  for (const [i, { commands, hits }] of (await rows()).entries())
    expect(commands + hits - before[i]!.commands - before[i]!.hits).toBeLessThan(25);
});
