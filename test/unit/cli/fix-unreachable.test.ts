/** How `kvasir cluster fix` waits for the nodes to confirm that a primary is down. */
import { expect, test, vi } from 'vitest';
import { waitUntilLost } from '../../../src/cli/cluster/fix-unreachable.js';

vi.mock('../../../src/client/check.js', () => ({ findings: () => ({ uncovered: { count: 0 } }) }));
vi.mock('../../../src/client/info.js', () => ({ readSetting: async () => '60000' }));

/** Each refresh takes the next of `links`: whether the only member shows a link to the lost primary. */
function wait(links: boolean[], waitMs: number) {
  const member = { name: 'peer', connection: {}, lines: [], migrating: new Map() };
  const viewOf = (isLinked: boolean): object => ({
    members: [member],
    absent: [{ id: 'lost', name: 'lost', reason: 'refused', replica: false, slots: { count: 1 } }],
    memberReaching: () => (isLinked ? member : undefined),
    refresh: async () => viewOf(links.shift()!),
  });
  return waitUntilLost({ waitMs, report: { step: () => {} } } as never, viewOf(true) as never);
}

test('goes on waiting when an attempt to reconnect shows as a link', async () => {
  const links = [false, true, false, false];
  expect((await wait(links, 60_000)).memberReaching('lost')).toBeUndefined();
  expect(links).toEqual([]);
});

test('does not take one view without a link for proof', async () => {
  await expect(wait([false, true], -1)).rejects.toThrow('peer still reaches it');
});
