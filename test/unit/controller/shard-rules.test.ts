/** The controller's rules for starts, in-sync sets, full syncs, planned failovers and changes of shard. */
import { describe, expect, test } from 'vitest';
import { type Change, STALE } from '../../../src/controller/metadata/changes.js';
import { endTerm, NOT_IN_SYNC } from '../../../src/controller/metadata/shard-rules.js';
import { Topology } from './topology.js';

describe('a start', () => {
  test('makes a member a candidate, in a new incarnation', () => {
    const topology = Topology.of('abc');
    topology.restart('b');
    expect([topology.roles('a'), topology.node('b').incarnation]).toEqual(['a [ac] (b)', 2]);
  });

  test("ends a primary's term", () => {
    const topology = Topology.of('abc');
    topology.restart('a');
    expect([topology.roles('a'), topology.shardOf('a').term]).toEqual(['- [bc] (a)', 2]);
  });

  test('is refused while the previous process is up', () => {
    expect(Topology.of('ab').start('b')).toMatch(/Another process/);
  });

  test('of a process that has been replaced is refused', () => {
    const topology = Topology.of('ab');
    topology.restart('bb');
    topology.setHealth('b', 'failed');
    expect(topology.start('b', 1)).toBe(STALE);
  });

  test('that is repeated changes nothing', () => {
    const topology = Topology.of('ab');
    topology.setHealth('b', 'failed');
    topology.start('b', 1, 'b1');
    expect(topology.roles('a')).toBe('a [ab] ()');
  });

  test('ends the requests of the previous process', () => {
    const topology = Topology.of('ab');
    topology.restart('b');
    const command = { type: 'take-over', incarnation: 2 } as const;
    expect(topology.ask('b', { type: 'command', number: 1, command }, 'b1')).toBe(STALE);
  });
});

test('a repeated command is decided once', () => {
  const topology = Topology.of('ab');
  const takeOver: Change = { type: 'command', number: 1, command: { type: 'take-over', incarnation: 1 } };
  topology.ask('b', takeOver);
  topology.order('a', { type: 'take-over', incarnation: 1 });
  expect([topology.ask('b', takeOver), topology.roles('a')]).toEqual([STALE, 'a [a] ()']);
});

test('the state applies only the next entry', () => {
  const { state } = Topology.of('a');
  const { index } = state;
  for (const other of [index, index + 2])
    expect(state.apply({ index: other, term: 1, data: null, voters: [] })).toBe(false);
  expect(state.index).toBe(index);
});

describe('a change of the in-sync set', () => {
  test('drops the candidates', () => {
    const topology = Topology.of('abc');
    topology.restart('b');
    topology.ask('a', topology.setInSync('a'));
    expect(topology.roles('a')).toBe('a [a] ()');
  });

  test('below the minimum keeps candidates and removed members as candidates', () => {
    const topology = Topology.of('abc');
    topology.restart('b');
    topology.ask('a', topology.setInSync('a', true));
    expect(topology.roles('a')).toBe('a [a] (bc)');
  });

  test('is stale after another change of the shard', () => {
    const topology = Topology.of('ab');
    const delayed = topology.setInSync('ab');
    topology.ask('a', topology.setInSync('a'));
    expect(topology.ask('a', delayed)).toBe(STALE);
  });

  test('is stale if a replica has restarted since it caught up', () => {
    const topology = Topology.of('ab');
    topology.ask('a', topology.setInSync('a'));
    const delayed = topology.setInSync('ab');
    topology.restart('b');
    expect(topology.ask('a', delayed)).toBe(STALE);
  });

  test('is refused from a replica, and from a primary whose term has ended', () => {
    const topology = Topology.of('ab');
    expect(topology.ask('b', topology.setInSync('b'))).toBe(STALE);
    topology.edit((draft) => endTerm(draft, 'A'));
    expect(topology.ask('a', topology.setInSync('a'))).toBe(STALE);
  });

  test('is refused if it names another shard, a node of one, or the primary as a replica', () => {
    const topology = Topology.of('ab', 'c');
    const changes = [
      { ...topology.setInSync('a'), shard: 'C' },
      topology.setInSync('ac'),
      topology.setInSync('aa'),
    ];
    for (const change of changes) expect(topology.ask('a', change)).toBe(STALE);
  });
});

describe('a new incarnation for a full sync', () => {
  test.each([1, 2])('of incarnation %i is neither member nor candidate', (incarnation) => {
    const topology = Topology.of('ab');
    if (incarnation === 2) topology.restart('b');
    topology.ask('b', { type: 'renew', incarnation, term: 1 });
    expect([topology.roles('a'), topology.node('b').incarnation]).toEqual(['a [a] ()', incarnation + 1]);
  });

  test.each<[string, (topology: Topology) => unknown, string?, number?]>([
    ['while the primary is down', (topology) => topology.setHealth('a', 'gone')],
    ['in a term without a primary', (topology) => topology.restart('a'), 'b', 2],
    ['in a later term', (topology) => topology.ask('a', topology.switchTo('c'))],
    ['a second time', (topology) => topology.ask('b', { type: 'renew', incarnation: 1, term: 1 })],
    ['to the primary', () => {}, 'a'],
  ])('is not granted %s', (_, before, node = 'b', term = 1) => {
    const topology = Topology.of('abc');
    before(topology);
    expect(topology.ask(node, { type: 'renew', incarnation: 1, term })).toBe(STALE);
  });
});

describe('a switch', () => {
  test('begins a term with the same set and a new epoch', () => {
    const topology = Topology.of('abc');
    topology.ask('a', topology.switchTo('b'));
    expect(topology.roles('a')).toBe('b [abc] ()');
    expect(topology.shardOf('a')).toMatchObject({ term: 2, epoch: 2 });
  });

  test('to a node outside the set is refused', () => {
    const topology = Topology.of('abc');
    topology.restart('b');
    expect(topology.ask('a', topology.switchTo('b'))).toBe(STALE);
  });

  test('to a member that has begun to stop is refused', () => {
    const topology = Topology.of('abc');
    topology.describe('b', { leaving: true });
    expect(topology.ask('a', topology.switchTo('b'))).toBe(STALE);
    expect(topology.roles('a')).toBe('a [abc] ()');
  });

  test('is refused from a replica, and from another term or shard of the primary', () => {
    const topology = Topology.of('abc');
    expect(topology.ask('c', topology.switchTo('b'))).toBe(STALE);
    expect(topology.ask('a', topology.switchTo('b', 1, 'X'))).toBe(STALE);
    topology.ask('a', topology.switchTo('b'));
    topology.ask('b', topology.switchTo('a', 2));
    expect(topology.ask('a', topology.switchTo('b'))).toBe(STALE);
  });
});

describe('FAILOVER FORCE and TAKEOVER', () => {
  test('FORCE makes the old primary a candidate', () => {
    const topology = Topology.of('abc');
    topology.order('b', { type: 'force', incarnation: 1, complete: true });
    expect(topology.roles('a')).toBe('b [bc] (a)');
  });

  test('FORCE is refused outside the set, and with incomplete data', () => {
    const topology = Topology.of('abc');
    topology.ask('a', topology.setInSync('ab'));
    expect(topology.order('c', { type: 'force', incarnation: 1, complete: true })).toBe(NOT_IN_SYNC);
    expect(topology.order('b', { type: 'force', incarnation: 1, complete: false })).toBe(NOT_IN_SYNC);
  });

  test.each(['force', 'take-over'] as const)('%s is stale once a full sync has been allowed', (type) => {
    const topology = Topology.of('ab');
    topology.ask('b', { type: 'renew', incarnation: 1, term: 1 });
    expect(topology.order('b', { type, incarnation: 1, complete: true })).toBe(STALE);
  });

  test('after TAKEOVER no other node can be elected', () => {
    const topology = Topology.of('abc');
    topology.order('b', { type: 'take-over', incarnation: 1 });
    expect(topology.roles('a')).toBe('b [b] ()');
  });
});

describe.each([
  { type: 'replicate', primary: 'c' },
  { type: 'new-shard', shard: 'X' },
] as const)('leaving a shard by $type', (command) => {
  test('leaves its set, in a new incarnation', () => {
    const topology = Topology.of('ab', 'c');
    expect(topology.order('b', command)).toBeNull();
    expect([topology.roles('a'), topology.node('b').incarnation]).toEqual(['a [a] ()', 2]);
  });

  test.each<[string, (topology: Topology) => void]>([
    ['is down', (topology) => topology.setHealth('a', 'failed')],
    ['has restarted', (topology) => topology.restart('a')],
  ])('is refused to a member whose primary %s', (_, before) => {
    const topology = Topology.of('ab', 'c');
    before(topology);
    expect(topology.order('b', command)).toMatch(/only copy/);
  });
});

test('a primary with slots does not become a replica, and no node follows a replica', () => {
  const topology = Topology.of('ab', 'cd');
  expect(topology.order('a', { type: 'replicate', primary: 'c' })).toMatch(/without assigned slots/);
  expect(topology.order('b', { type: 'replicate', primary: 'd' })).toMatch(/not a replica/);
});

test('a new shard does not replace one with the same ID', () => {
  expect(Topology.of('ab', 'c').order('b', { type: 'new-shard', shard: 'C' })).toBe(STALE);
});

test('a forgotten primary ends its term, and its requests are refused', () => {
  const topology = Topology.of('ab');
  const delayed = topology.setInSync('a');
  topology.order('b', { type: 'forget', node: 'a' });
  expect([topology.roles('b'), topology.ask('a', delayed, 'a1')]).toEqual(['- [b] ()', STALE]);
});
