/** How `kvasir cluster fix` waits for the nodes to confirm that a primary is down. */

import { expect, test, vi } from 'vitest';
import { waitUntilLost } from '../../../src/cli/cluster/fix-unreachable.js';
import { healthOf, parseNodes } from '../../../src/client/cluster/nodes-text.js';
import { ClusterView } from '../../../src/client/cluster/view.js';

vi.mock('../../../src/client/cluster/check.js', () => ({ findings: () => ({ uncovered: { count: 0 } }) }));
vi.mock('../../../src/client/info.js', () => ({ readSetting: async () => '60000' }));

const ANSWERED = 'master - 0 5 1 connected';
const CONNECTING = 'master - 9 5 1 connected';
const UNLINKED = 'master - 0 5 1 disconnected';
const PING_FAILED = 'master - 9 5 1 disconnected';
const SUSPECTED = 'master,fail? - 9 5 1 connected';

const linesOf = (state: string) => parseNodes(`lost 127.0.0.1:1@2 ${state}`);

/** Each view takes the next of `states`: how the only member lists the lost primary. */
function wait(states: string[], waitMs: number, reason = 'could not connect (ECONNREFUSED)') {
  const next = (): ClusterView => {
    const member = { name: 'peer', lines: linesOf(states.shift()!), migrating: new Map() };
    return Object.assign(ClusterView.of([member as never]), {
      absent: [{ id: 'lost', name: 'lost', reason, replica: false, slots: { count: 1 } }],
      refresh: async () => next(),
    });
  };
  return waitUntilLost({ waitMs, report: { step: () => {} } } as never, next());
}

test('waits for the verdict, whatever the link does', async () => {
  const states = [ANSWERED, UNLINKED, UNLINKED, CONNECTING, SUSPECTED];
  expect((await wait(states, 60_000)).memberReaching('lost')).toBeUndefined();
  expect(states).toEqual([]);
});

test('does not take a closed link for proof', async () => {
  await expect(wait([UNLINKED, UNLINKED], -1)).rejects.toThrow('peer has not found it to be down');
});

test('an attempt to connect is no answer', () => {
  expect([ANSWERED, CONNECTING].map((state) => healthOf(linesOf(state)[0]!))).toEqual(['up', 'undecided']);
});

test('a failed ping is enough only if the port refuses the tool too', async () => {
  expect((await wait([PING_FAILED], -1)).memberReaching('lost')).toBeUndefined();
  await expect(wait([PING_FAILED, PING_FAILED], -1, 'NOAUTH')).rejects.toThrow(
    'peer has not found it to be down',
  );
});
