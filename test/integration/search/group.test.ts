/** Indexes in a failover group, which is one server to its clients. */
import { expect, test } from 'vitest';
import { type GroupNode, primaryAmong, settled, startGroup } from '../../support/group.js';
import { floats, found, must } from '../../support/search.js';

const KEYS = Array.from({ length: 30 }, (_, i) => `k${i}`).sort();

async function seesAll(node: GroupNode): Promise<void> {
  const client = await node.connect();
  expect(await found(client, '@n:[0 +inf]')).toEqual(KEYS);
  expect(await found(client, '*=>[KNN 1 @v $q]', 'PARAMS', 2, 'q', floats(7))).toEqual([KEYS[7]]);
  client.close();
}

test('an index outlives the primary, and reaches a node that returns empty', async () => {
  const nodes = await startGroup(3, '--cluster-node-timeout', '2000');
  const [old, ...others] = nodes as [GroupNode, ...GroupNode[]];
  const replies = await must(
    await old.connect(),
    'MULTI',
    'FT.CREATE i SCHEMA n NUMERIC v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2',
    ...KEYS.map((key, i) => ['HSET', key, 'n', i, 'v', floats(i)]),
    'FT.SEARCH i * LIMIT 0 0',
    'EXEC',
  );
  expect((replies.at(-1) as unknown[]).at(-1)).toEqual([KEYS.length]);
  await old.kill();
  await seesAll(await primaryAmong(others));
  old.wipe();
  await old.start();
  for (const node of await settled(nodes)) await seesAll(node);
});
