/** The controller's rules for merges, new generations, the return to gossip and the choice of voters. */
import { describe, expect, test } from 'vitest';
import { type Change, STALE } from '../../../src/controller/metadata/changes.js';
import {
  mayReturnToGossip,
  newGeneration,
  yieldsTo,
} from '../../../src/controller/metadata/cluster-rules.js';
import { nodeOfVoter, voterKey } from '../../../src/controller/metadata/state.js';
import { nextVoterStep } from '../../../src/controller/metadata/voters.js';
import { founder, Topology } from './topology.js';

const DISSOLVE: Change = { type: 'dissolve', into: { id: 'x', ip: '10.0.0.2', busPort: 16379 } };
const absorb = ({ state }: Topology): Change => ({
  type: 'absorb',
  id: state.header.cluster,
  image: state.image,
});

const admit = (id: string, shard: string): Change => ({ type: 'admit', ...founder(id), shard });

function openMove(topology: Topology, source: string, target: string, slot: number) {
  const { version } = topology.shardOf(target);
  return topology.ask(target, { type: 'open-move', id: 'move', source, slots: [[slot, slot]], version });
}

describe('a merge', () => {
  const rank = (cluster: string, createdAt: number, used: boolean) => ({ cluster, createdAt, used });

  test.each([
    ['the one without keys', rank('a', 1, false), rank('b', 2, true), true],
    ['the younger one', rank('a', 2, false), rank('b', 1, false), true],
    ['the one with the higher ID', rank('b', 1, false), rank('a', 1, false), true],
    ['neither, if both have had keys', rank('a', 2, true), rank('b', 1, true), false],
  ])('ends %s', (_, ours, theirs, ends) => {
    expect([yieldsTo(ours, theirs), yieldsTo(theirs, ours)]).toEqual([ends, false]);
  });

  test('does not end a cluster that has had keys', () => {
    const topology = Topology.of('ab');
    topology.ask('a', { type: 'mark-used', used: true });
    expect(topology.ask('b', { type: 'mark-used', used: false })).toBe(STALE);
    expect(topology.ask('b', DISSOLVE)).toBe(STALE);
  });

  test('does not end a cluster in favour of its own node', () => {
    expect(Topology.of('a', 'x').ask('a', DISSOLVE)).toBe(STALE);
  });

  test('leaves the last state of the ended cluster unchanged', () => {
    const topology = Topology.of('a');
    expect(topology.ask('a', DISSOLVE)).toBeNull();
    expect(topology.ask('a', { type: 'mark-used', used: true })).toBe(STALE);
  });

  test('keeps the owners of slots, and makes epochs unique', () => {
    const topology = Topology.of('a');
    topology.ask('a', absorb(Topology.of('x', 'y')));
    expect([...'axy'].map((id) => topology.shardOf(id))).toMatchObject([
      { slots: [[0, 99]], epoch: 1 },
      { slots: [], epoch: 3 },
      { slots: [[100, 199]], epoch: 2 },
    ]);
  });

  test('happens once', () => {
    const topology = Topology.of('a');
    const delayed = absorb(Topology.of('x'));
    topology.ask('a', delayed);
    topology.order('x', { type: 'replicate', primary: 'a' });
    topology.setHealth('x', 'gone');
    topology.ask('a', delayed);
    expect(topology.shardOf('x').id).toBe('A');
  });

  test('replaces neither a running node nor a shard', () => {
    expect(Topology.of('ab').ask('a', absorb(Topology.of('b')))).toBe(STALE);
    const topology = Topology.of('ab');
    topology.setHealth('a', 'gone');
    expect(topology.ask('b', absorb(Topology.of('a')))).toBe(STALE);
  });
});

describe('an admission', () => {
  test('adds a node outside the in-sync set, once', () => {
    const topology = Topology.of('ab');
    topology.ask('a', admit('x', 'A'));
    topology.restart('x');
    topology.ask('a', admit('x', 'A'));
    expect([topology.roles('x'), topology.node('x').incarnation]).toEqual(['a [ab] ()', 2]);
  });

  test('does not bring a removed node back', () => {
    const topology = Topology.of('ab');
    topology.order('a', { type: 'forget', node: 'b' });
    expect(topology.ask('a', admit('b', 'A'))).toBe(STALE);
  });

  test('ranks the group above the log of its founder alone', () => {
    const topology = Topology.of('a');
    const { generation } = topology.state.header;
    topology.ask('a', admit('x', 'A'));
    expect(topology.state.header.generation.id).not.toBe(generation.id);
  });
});

describe('a new generation', () => {
  /** `b` has taken over. `old` is the log that went on without it. */
  function split(before: (topology: Topology) => unknown = () => {}) {
    const old = Topology.of('ab', 'cde');
    before(old);
    const topology = new Topology(newGeneration(old.state.image, 'new', founder('b')));
    const confirm = (node: string) => topology.ask(node, { type: 'confirm', shard: old.shardOf(node) });
    return { old, topology, confirm };
  }

  test('has its founder as the only voter and the only copy of its shard, and no move', () => {
    const { topology } = split((old) => old.ask('b', { type: 'renew', incarnation: 1, term: 1 }));
    expect([topology.roles('b'), topology.state.voters.map(nodeOfVoter)]).toEqual(['b [b] ()', ['b']]);
    const old = Topology.of('ab', 'c', 'd');
    openMove(old, 'c', 'd', 100);
    expect(newGeneration(old.state.image, 'new', founder('b')).moves).toEqual([]);
  });

  test('does not change another shard before it has reported', () => {
    const { topology } = split();
    expect(topology.ask('c', topology.setInSync('c'))).toMatch(/not reported/);
    expect(topology.order('d', { type: 'force', incarnation: 1, complete: true })).toMatch(/not reported/);
    expect(openMove(topology, 'c', 'b', 100)).toBe(STALE);
  });

  test("waits for a shard's primary, or for all its nodes", () => {
    const { topology, confirm } = split();
    confirm('d');
    expect(topology.shardOf('c').unconfirmed).toEqual(['c', 'e']);
    confirm('c');
    expect(topology.shardOf('c').unconfirmed).toEqual([]);
  });

  test('adopts the newest record, and does not take the word of a deposed primary', () => {
    const { old, topology, confirm } = split();
    const deposed = old.shardOf('c');
    old.order('d', { type: 'force', incarnation: 1, complete: true });
    confirm('e');
    topology.ask('c', { type: 'confirm', shard: deposed });
    expect([topology.roles('c'), topology.shardOf('c').unconfirmed]).toEqual(['d [de] (c)', ['d']]);
  });

  test('adopts a smaller in-sync set of the same term', () => {
    const { old, topology, confirm } = split();
    old.ask('c', old.setInSync('ce'));
    confirm('c');
    expect(topology.roles('c')).toBe('c [ce] ()');
  });

  test('lets a restarted node start and take over in one entry, once and only for a dead process', () => {
    const { topology } = split();
    const { description } = founder('d');
    const start = () => topology.ask('d', { type: 'start', description, replaces: 1, takesOver: true }, 'd2');
    expect([start(), topology.roles('c')]).toEqual([expect.stringMatching(/is running/), 'c [cde] ()']);
    topology.setHealth('d', 'gone');
    expect([start(), topology.roles('c')]).toEqual([null, 'd [d] ()']);
    topology.order('e', { type: 'take-over', incarnation: 1 });
    expect([start(), topology.roles('c')]).toEqual([null, 'e [e] ()']);
  });

  test('admits no node to a shard that has not reported', () => {
    expect(split().topology.ask('b', admit('x', 'C'))).toBe(STALE);
  });

  test('ignores a report for a shard that is confirmed', () => {
    const { old, topology, confirm } = split();
    old.ask('a', old.setInSync('a'));
    confirm('a');
    expect(topology.roles('a')).toBe('b [b] ()');
  });

  test('does not delete the keys of a slot that has come back', () => {
    const assign = (topology: Topology, node: string) =>
      topology.order('a', { type: 'assign-slot', slot: 100, node, cede: true });
    const { old, topology, confirm } = split((old) => assign(old, 'a'));
    assign(old, 'c');
    expect(topology.shardOf('c').ceded).toEqual([[100, 100]]);
    confirm('c');
    expect(topology.shardOf('c').ceded).toEqual([]);
  });

  test('takes no slot from a confirmed shard', () => {
    const { old, topology, confirm } = split();
    old.order('a', { type: 'assign-slot', slot: 0, node: 'c', cede: true });
    confirm('c');
    expect(topology.shardOf('b').slots).toEqual([[0, 99]]);
  });
});

test.each<[string, (topology: Topology) => unknown, boolean]>([
  ['all nodes have the mode off', () => {}, true],
  ['a node has it on', (topology) => topology.describe('b', { durable: true }), false],
  ['a shard has no primary', (topology) => topology.restart('a'), false],
  [
    'a shard has not reported',
    (topology) => topology.edit((draft) => draft.updateShard('A', { unconfirmed: ['a'] })),
    false,
  ],
  [
    'no node is left',
    (topology) => {
      for (const node of 'bca') topology.order(node, { type: 'forget', node });
    },
    false,
  ],
  ['a move is open', (topology) => openMove(topology, 'a', 'c', 0), false],
])('whether gossip takes over when %s', (_, before, returns) => {
  const topology = Topology.of('ab', 'c');
  for (const id of 'abc') topology.describe(id, { durable: false });
  before(topology);
  expect(mayReturnToGossip(topology.state)).toBe(returns);
});

describe('the voters', () => {
  /** The steps of the leader `a`, until it rests or hands over. */
  function steps({ state }: Topology, voters: string, silent = ''): string[] {
    const taken: string[] = [];
    state.voters = [...voters].map((id) => voterKey(id, 'file'));
    while (taken.length < 10) {
      const step = nextVoterStep(state, voterKey('a', 'file'), ({ id }) => !silent.includes(id));
      if (step === null) break;
      if (step.type === 'transfer') return [...taken, `to ${nodeOfVoter(step.to)}`];
      state.voters = step.voters;
      taken.push(step.voters.map(nodeOfVoter).join(''));
    }
    return taken;
  }

  test('grow one at a time to three or five, in different shards first', () => {
    expect(steps(Topology.of('ab'), 'a')).toEqual([]);
    expect(steps(Topology.of('ab', 'c', 'd'), 'a')).toEqual(['ac', 'acd']);
    expect(steps(Topology.of('ab', 'cd', 'ef'), 'a')).toEqual(['ac', 'ace', 'aceb', 'acebd']);
  });

  test.each([
    ['xxxxyz', 3],
    ['xxxyyz', 5],
    ['xxxxxxyyzz', 5],
  ])('in the zones %s survive the loss of any zone', (zones, count) => {
    const ids = [...'abcdefghij'.slice(0, zones.length)];
    const topology = Topology.of(...ids);
    for (const [i, id] of ids.entries()) {
      const { announced } = topology.node(id).description;
      topology.describe(id, { announced: { ...announced, availabilityZone: zones[i]! } });
    }
    for (const first of ['a', 'abcde']) {
      const voters = [...steps(topology, first).at(-1)!];
      expect(voters).toHaveLength(count);
      for (const zone of 'xyz')
        expect(voters.filter((id) => zones[ids.indexOf(id)] === zone).length).toBeLessThan(count / 2);
    }
  });

  test('do not take a node that is silent or leaving', () => {
    const topology = Topology.of('a', 'b', 'c', 'd', 'e');
    topology.describe('c', { leaving: true });
    expect(steps(topology, 'a', 'b')).toEqual(['ad', 'ade']);
  });

  test('lose a failed node before they gain its replacement', () => {
    const topology = Topology.of('a', 'b', 'c', 'd');
    topology.setHealth('b', 'failed');
    expect(steps(topology, 'abc', 'b')).toEqual(['ac', 'acd']);
  });

  test('get another leader before they shrink, if the leader was removed', () => {
    const topology = Topology.of('a', 'b', 'c');
    topology.order('b', { type: 'forget', node: 'a' });
    expect(steps(topology, 'abc')).toEqual(['to b']);
  });

  test('count a node with a new file as another voter', () => {
    const topology = Topology.of('a', 'b', 'c');
    topology.describe('b', { file: 'new' });
    expect(steps(topology, 'abc')).toEqual(['ac', 'acb']);
  });

  test('never change to a set without a live majority', () => {
    expect(steps(Topology.of('a', 'b', 'c', 'd', 'e'), 'abc', 'bc')).toEqual([]);
  });

  test('of two nodes follow the primary role', () => {
    const topology = Topology.of('ab');
    topology.ask('a', topology.switchTo('b'));
    expect(steps(topology, 'a')).toEqual(['ab', 'to b']);
  });
});
