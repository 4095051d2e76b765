/** JSON and Bloom commands that have already run on another server. */
import { expect, onTestFinished, test } from 'vitest';
import { startCluster } from '../../support/cluster.js';
import { startKvasir } from '../../support/kvasir.js';
import { addressOf, run, shardOf, startFollowing } from '../../support/moving.js';
import { infoField, linked } from '../../support/replication.js';

async function start(...options: string[]) {
  const server = await startKvasir([
    '--enable-debug-command',
    'yes',
    '--repl-diskless-sync-delay',
    '0',
    ...options,
  ]);
  onTestFinished(() => server.kill());
  return { server, client: await server.connect() };
}

test("a replica accepts what Valkey's modules propagate", async () => {
  const [primary, replica] = await Promise.all([start(), start()]);
  await run(primary.client, 'CONFIG SET bf.bloom-use-random-seed no', 'BF.RESERVE full 1e-9 1 NONSCALING');
  await run(replica.client, `REPLICAOF 127.0.0.1 ${primary.server.port}`);
  await linked(replica.client);
  const failuresAfter = async (command: string) => {
    await run(primary.client, `DEBUG REPLICATE ${command}`, ['SET', 'last', command]);
    await expect.poll(() => replica.client.send('GET', 'last')).toBe(command);
    return infoField(replica.client, 'replica_failed_commands', 'everything');
  };
  expect.soft(await failuresAfter('BF.MADD full added refused')).toBe('0');
  await failuresAfter('JSON.SET k $ [1]\0rest');
  expect(await run(replica.client, 'BF.CARD full', 'JSON.GET k')).toEqual([1, '[1]']);
  // A primary never propagates a command that has added nothing, so this failure means that the replica has
  // diverged.
  expect(await failuresAfter('BF.MADD full refused')).toBe('1');
});

test("an importer's JSON commands are not held to the target's limits", async () => {
  const { client } = await start('--import-mode', 'yes', '--json.max-path-limit', '1');
  await run(client, 'CONFIG SET json.max-document-size 2', 'CLIENT IMPORT-SOURCE ON', 'JSON.SET k $ [[1]]');
  await run(client, 'CLIENT IMPORT-SOURCE OFF');
  expect(await client.send('JSON.SET', 'k', '$', '[[1]]')).toMatchObject({
    message: expect.stringMatching(/^LIMIT/),
  });
});

test('an import into a cluster follows a JSON.MSET of keys in several slots', async () => {
  const [source, nodes] = await Promise.all([start(), startCluster(2)]);
  onTestFinished(() => Promise.all(nodes.map(({ server }) => server.kill())));
  await run(source.client, 'JSON.SET a $ {"x":{}}');
  const tool = await startFollowing(addressOf(source.server), addressOf(nodes[0]!.server));
  await run(source.client, 'JSON.MSET a $.x 1 b $ 2 a $.x.skipped 3 a $.y 4');
  await tool.finish();
  const clients = nodes.map(({ client }) => client);
  const texts = ['a', 'b'].map((key) => shardOf(clients, key).send('JSON.GET', key));
  expect(await Promise.all(texts)).toEqual(['{"x":1,"y":4}', '2']);
});
