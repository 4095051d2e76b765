import { expect, test } from 'vitest';
import { Metadata, type Patch } from '../../../src/controller/metadata/state.js';
import { findInconsistency, fits } from '../../../src/controller/metadata/verify.js';
import { Random } from '../../simulation/random.js';
import { Topology } from './topology.js';

test('the check of patches agrees with that of the whole state after them', () => {
  const random = new Random(1);
  const topology = Topology.of('ab', 'c');
  topology.edit((draft) => draft.updateShard('A', { inSync: ['a'] }));
  const { state } = topology;
  const node = () => random.pick([...'abcd']);
  const shard = () => random.pick([...'ACD']);
  const nodes = () => [...random.pick(['', 'a', 'b', 'd', 'ab', 'cb', 'cd', 'cc'])];
  const slots = () => [
    random.pick([
      [0, 9],
      [90, 109],
      [300, 309],
    ] as const),
  ];
  const writes: (() => Partial<Patch>)[] = [
    () => ({ nodes: [node()] }),
    () => ({ nodes: [[node(), { shard: shard() }]] }),
    () => ({ nodes: [{ ...topology.node('a'), id: node(), shard: shard() }] }),
    () => ({ shards: [shard()] }),
    () => ({ shards: [[shard(), { nodes: nodes() }]] }),
    () => ({ shards: [[shard(), { [random.pick(['inSync', 'candidates'])]: nodes() }]] }),
    () => ({ shards: [[shard(), { [random.pick(['slots', 'ceded'])]: slots() }]] }),
    () => ({ shards: [[shard(), { led: false, primary: node() }]] }),
    () => ({ shards: [{ ...topology.shardOf('c'), id: shard(), slots: slots() }] }),
    () => ({ moves: [{ id: 'move', source: shard(), target: shard(), slots: slots() }] }),
  ];
  const patch = (): Patch => ({ header: null, nodes: [], shards: [], moves: [], ...random.pick(writes)() });
  const verdicts = new Set<string | null>();
  for (let i = 0; i < 20_000; i++) {
    const patches = Array.from({ length: 1 + (i % 3) }, patch);
    const after = new Metadata(state.image);
    for (const one of patches) after.write(one);
    const verdict = findInconsistency(after.image);
    verdicts.add(verdict);
    if (fits(state, patches) !== (verdict === null)) expect.fail(`${verdict}: ${JSON.stringify(patches)}`);
  }
  // Null, and every invariant but that of unique IDs.
  expect(verdicts.size).toBe(9);
});
