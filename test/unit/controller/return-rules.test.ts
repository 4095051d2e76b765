/** Which node may be forgotten, and with which slots a node that the state lacks returns. */
import { describe, expect, test } from 'vitest';
import { STALE } from '../../../src/controller/metadata/changes.js';
import { MAX_FORGOTTEN } from '../../../src/controller/metadata/node-rules.js';
import type { ShardRecord } from '../../../src/controller/metadata/state.js';
import { founder, Topology } from './topology.js';

const forget = (topology: Topology, node: string, by = 'a') => topology.order(by, { type: 'forget', node });

const comeBack = (topology: Topology, id: string, shard: ShardRecord) =>
  topology.ask(id, { type: 'return', description: founder(id).description, shard }, `${id}2`);

const assign = (topology: Topology, slot: number, node: string) =>
  topology.order('a', { type: 'assign-slot', slot, node, cede: true });

describe('a holder of acknowledged writes is not forgotten', () => {
  test('beside a member that is down', () => {
    const topology = Topology.of('a', 'bc');
    topology.setHealth('c', 'gone');
    expect(forget(topology, 'b')).toMatch(/^Only this node/);
  });

  test('beside a candidate', () => {
    const topology = Topology.of('a', 'bc');
    topology.restart('c');
    expect(forget(topology, 'b')).toMatch(/^Only this node/);
  });

  test('if it is a candidate itself', () => {
    const topology = Topology.of('a', 'bc');
    topology.restart('bc');
    expect(forget(topology, 'c')).toMatch(/^Only this node/);
  });
});

describe('a forgotten node', () => {
  /** `own` is the record of `b` from before `prepare`. */
  function without(prepare: (topology: Topology) => unknown = () => {}) {
    const topology = Topology.of('a', 'b');
    const own = topology.shardOf('b');
    prepare(topology);
    expect(forget(topology, 'b')).toBeNull();
    return { topology, own };
  }

  test("returns with the log's record of its shard, in a new term, and still deletes the slots that it gave away", () => {
    const { topology, own } = without((before) => assign(before, 100, 'a'));
    expect(comeBack(topology, 'b', own)).toBeNull();
    expect(topology.shardOf('b')).toMatchObject({
      slots: [[101, 199]],
      ceded: [[100, 100]],
      term: own.term + 1,
    });
    expect(topology.state.header).toMatchObject({ forgotten: [], stranded: [] });
  });

  test('does not get a slot that has had another owner since', () => {
    const { topology, own } = without();
    assign(topology, 100, 'a');
    expect(topology.order('a', { type: 'delete-slots', slots: [[100, 100]] })).toBeNull();
    comeBack(topology, 'b', own);
    expect(topology.shardOf('b').slots).toEqual([[101, 199]]);
  });

  test('does not get a slot that a merge has brought', () => {
    const { topology } = without();
    const { state } = Topology.of('x', 'y');
    topology.ask('a', { type: 'absorb', id: state.header.cluster, image: state.image });
    expect(topology.state.header.stranded).toEqual([]);
  });

  test('returns once', () => {
    const { topology, own } = without();
    comeBack(topology, 'b', own);
    expect(comeBack(topology, 'b', own)).toBe(STALE);
  });

  test('does not return to a log that has ended', () => {
    const { topology, own } = without();
    topology.ask('a', { type: 'dissolve', into: { id: 'x', ip: '10.0.0.2', busPort: 16379 } });
    expect(comeBack(topology, 'b', own)).toBe(STALE);
  });

  test('does not return if it has reset itself', () => {
    const topology = Topology.of('a', 'b');
    const own = topology.shardOf('b');
    forget(topology, 'b', 'b');
    expect(comeBack(topology, 'b', own)).toBe(STALE);
  });

  test('does not return if its shard went on without it', () => {
    const topology = Topology.of('a', 'bc');
    const own = topology.shardOf('b');
    forget(topology, 'b');
    expect(comeBack(topology, 'b', own)).toBe(STALE);
  });
});

describe('a node that a generation has missed', () => {
  /** The shard of `b` and `c`, with the slots from 100 to 199. */
  const missed = Topology.of('a', 'bc').shardOf('b');

  test('takes only unassigned slots, and stays out if there are none', () => {
    const topology = Topology.of('a');
    assign(topology, 100, 'a');
    comeBack(topology, 'b', missed);
    expect(topology.shardOf('b').slots).toEqual([[101, 199]]);
    expect(comeBack(Topology.of('a', 'x'), 'b', missed)).toBe(STALE);
  });

  test('waits for its primary, and then joins outside the in-sync set', () => {
    const topology = Topology.of('a');
    expect(comeBack(topology, 'c', missed)).toBe(STALE);
    for (const id of 'bc') expect(comeBack(topology, id, missed)).toBeNull();
    expect(topology.roles('c')).toBe('b [b] ()');
  });

  test('waits until its shard has reported', () => {
    const topology = Topology.of('a', 'b');
    topology.edit((draft) => draft.updateShard('B', { unconfirmed: ['b'] }));
    expect(comeBack(topology, 'c', missed)).toBe(STALE);
  });

  test('waits for a shard that may yet give up one of its slots', () => {
    const topology = Topology.of('a');
    assign(topology, 100, 'a');
    topology.edit((draft) => draft.updateShard('A', { unconfirmed: ['a'] }));
    expect(comeBack(topology, 'b', missed)).toBe(STALE);
  });

  test('stays out if the list of forgotten nodes may have lost it', () => {
    const topology = Topology.of('a');
    const forgotten = Array.from({ length: MAX_FORGOTTEN }, (_, i) => `x${i}`);
    topology.edit((draft) => {
      draft.header = { ...draft.header, forgotten };
    });
    expect(comeBack(topology, 'b', missed)).toBe(STALE);
  });
});
