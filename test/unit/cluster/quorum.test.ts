/** Which answers form a majority for durable-replication (docs/internals/durable-replication.md). */
import { expect, test } from 'vitest';
import { Round } from '../../../src/cluster/bus/durable/quorum.js';
import { memberKey, Records } from '../../../src/cluster/bus/durable/records.js';
import { DurableState, decodeState, encodeState } from '../../../src/cluster/bus/durable/state.js';

const id = (name: string) => name.padEnd(40, '0');

/** Shards a and b have each failed over from node 1 to node 2, and node 3 is down. This node is a2. */
function simultaneousFailovers() {
  const nodes = ['a1', 'a2', 'a3', 'b1', 'b2', 'b3'].map((name) => ({
    id: id(name),
    shardId: id(name[0]!),
    votes: name[1] === '2',
    is: () => false,
  }));
  const node = (name: string) => nodes.find((one) => one.id === id(name))!;
  const shards = new Map(
    ['a', 'b'].map((name) => [id(name), nodes.filter((one) => one.shardId === id(name))]),
  );
  const entry = (leader: string, number = 2) => {
    const ballot = { number, node: id(leader) };
    return { promise: ballot, record: { ballot, version: 0, members: [memberKey(id(leader), 1)] } };
  };
  const durable = new DurableState();
  durable.predecessor = id('a1');
  durable.records.merge(id('b'), entry('b2'));
  const context = { durable, myself: node('a2'), table: { nodes, shards }, now: 0, save: () => {} };
  const round = new Round(context as never, { module: () => {} } as never, entry('a2'));
  const answer = (name: string, predecessor: string | null = null) => {
    const state = {
      copyId: 1,
      isKeeper: false,
      predecessor,
      records: Records.decode(durable.records.encode())!,
    };
    round.answered(node(name) as never, decodeState(encodeState(state))!);
    return round.reached;
  };
  return { answer, learn: (leader: string) => durable.records.merge(id('b'), entry(leader, 3)) };
}

test('a new primary represents its shard only together with the previous keeper', () => {
  const { answer } = simultaneousFailovers();
  expect([answer('a1'), answer('b2', id('b1')), answer('b1')]).toEqual([false, false, true]);
});

test('the two do not count once a third node has written a record', () => {
  const { answer, learn } = simultaneousFailovers();
  answer('b2', id('b1'));
  learn('b3');
  expect([answer('a1'), answer('b1')]).toEqual([false, false]);
});

test.each(['', '1/2/', '1/0/x', `1/0/${id('a')},1,${id('a1')},1`, '1/1'])(
  'the state %j is refused',
  (text) => {
    expect(decodeState(text)).toBeNull();
  },
);
