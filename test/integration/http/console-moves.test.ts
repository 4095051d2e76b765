/** The console's slot moves make the checks of `kvasir cluster reshard`. */
import { expect, test } from 'vitest';
import { type Member, meet, nodesOf, replicate } from '../../support/cluster.js';
import { httpClient } from '../../support/http.js';
import { freePort } from '../../support/kvasir.js';
import { addressOf, startNode, tool } from '../../support/tool-cluster.js';
import { wholeOptions } from '../../support/whole-databases.js';

test('slots do not move to a shard whose replica has fewer databases', async () => {
  const { port, api } = httpClient(await freePort());
  const source = await startNode(
    '--cluster-databases',
    '4',
    '--http-port',
    `${port}`,
    '--http-console-writes',
    'yes',
  );
  const [target, replica]: Member[] = [await startNode('--cluster-databases', '4'), await startNode()];
  await tool(0, 'create', addressOf(source), addressOf(target!), '--yes');
  await meet(replica!, source);
  await replicate(replica!, target!);
  for (const node of [source, target!])
    await expect.poll(() => nodesOf(node)).toMatch(new RegExp(`slave ${target!.id} .* connected`));
  const moves = await api('plan-move', { slots: [[0, 0]], to: target!.id });
  await expect(api('migrate', { moves })).rejects.toThrow(
    `409 Nothing was moved: ${addressOf(replica!)} needs cluster-databases 4`,
  );
  expect(await source.client.send('CLUSTER', 'GETSLOTMIGRATIONS')).toEqual([]);
});

test('a whole database does not move to a shard that lacks its user', async () => {
  const { port, api } = httpClient(await freePort());
  const source = await startNode(...wholeOptions(), '--http-port', `${port}`, '--http-console-writes', 'yes');
  const target = await startNode(...wholeOptions());
  await tool(0, 'create', addressOf(source), addressOf(target), '--yes');
  await source.client.send('ACL', 'SETUSER', 't2', 'on', '>pw', 'db=2');
  const moves = await api('plan-move', { slots: [[4096, 4096]], to: target.id });
  await expect(api('migrate', { moves })).rejects.toThrow(/^409 .*: user t2\./);
  expect(await source.client.send('CLUSTER', 'GETSLOTMIGRATIONS')).toEqual([]);
});
