/** The short tests' atomic slot migration. The other files of this folder try its faults. */
import { expect, test } from 'vitest';
import { addressOf, startNode, tool } from '../../support/tool-cluster.js';

test('a slot moves with the keys of every database, and the deadlines of their fields', async () => {
  const source = await startNode('--cluster-databases', '2');
  const target = await startNode('--cluster-databases', '2');
  await tool(0, 'create', addressOf(source), addressOf(target), '--yes');
  const slot = Number(await source.client.send('CLUSTER', 'KEYSLOT', 'b'));
  // Long enough for a reply without a copy.
  const large = 'abcdefg'.repeat(100_000);
  await source.client.send('SET', 'b', large);
  await source.client.send('SELECT', 1);
  await source.client.send('HSETEX', 'b', 'EXAT', 4_000_000_000, 'FIELDS', 1, 'field', 'value');

  await source.client.send('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', target.id);

  await expect.poll(() => target.client.send('STRLEN', 'b')).toBe(large.length);
  expect(await target.client.send('GET', 'b')).toBe(large);
  await target.client.send('SELECT', 1);
  expect(await target.client.send('HEXPIRETIME', 'b', 'FIELDS', 1, 'field')).toEqual([4_000_000_000]);
  await expect.poll(() => source.client.send('DBSIZE')).toBe(0);
});
