/** Slot repair plans, run against simulated nodes that refuse the same steps as real ones. */
import { describe, expect, test } from 'vitest';
import { describeStep } from '../../../src/cli/cluster/fix-steps.js';
import { type FixStep, type Holder, slotPlan, spreadPlan } from '../../../src/cli/cluster/plan-fix.js';
import type { NodeState } from '../../../src/client/cluster/node-state.js';
import { Random } from '../../simulation/random.js';
import { type NodeSpec, node } from './plans.js';

const SLOT = 5;

interface Start extends NodeSpec {
  readonly keys?: readonly string[];
  readonly owns?: boolean;
}

class ModelNode {
  owns: boolean;
  migrating: string | undefined;
  importing: string | undefined;
  readonly keys: Set<string>;
  readonly state: NodeState;

  constructor(
    readonly id: string,
    start: Start,
  ) {
    this.state = node(id, start.owns ? { ...start, slots: [[SLOT, SLOT]] } : start);
    this.owns = start.owns ?? false;
    this.migrating = this.state.migrating.get(SLOT);
    this.importing = this.state.importing.get(SLOT);
    this.keys = new Set(start.keys);
  }
}

class Model {
  readonly nodes: Map<string, ModelNode>;

  constructor(starts: Readonly<Record<string, Start>>) {
    this.nodes = new Map(Object.entries(starts).map(([id, start]) => [id, new ModelNode(id, start)]));
  }

  get holders(): Holder[] {
    return [...this.nodes.values()].map(({ state, keys }) => ({ node: state, keys: keys.size }));
  }

  run(steps: readonly FixStep[]): void {
    for (const step of steps) this.#step(step);
  }

  #at({ id }: NodeState): ModelNode {
    return this.nodes.get(id)!;
  }

  #step(step: FixStep): void {
    const refuse = (why: string): never => {
      throw new Error(`${describeStep(step)}: ${why}`);
    };
    if (step.do === 'move-keys' || step.do === 'move-slot') {
      const from = this.#at(step.from);
      const to = this.#at(step.to);
      if (from.migrating === undefined && from.importing === undefined)
        refuse('MIGRATE would be sent elsewhere');
      if (!to.owns && to.importing === undefined) refuse('the target would not take keys');
      if (to.owns && to.migrating !== undefined) refuse('the target would redirect the keys');
      for (const key of from.keys) to.keys.add(key);
      from.keys.clear();
      if (step.do === 'move-keys') return;
      if (from.migrating !== to.id || to.importing !== from.id) refuse('this move is not under way');
      from.owns = false;
      to.owns = true;
      from.migrating = undefined;
      to.importing = undefined;
      return;
    }
    const one = this.#at(step.node);
    switch (step.do) {
      case 'claim':
        for (const other of this.nodes.values()) {
          if (other === one) continue;
          if (other.owns && other.keys.size > 0) refuse(`${other.id} deletes its keys`);
          other.owns = false;
        }
        one.owns = true;
        one.importing = undefined;
        return;
      case 'drop':
        one.owns = false;
        one.importing = undefined;
        return;
      case 'assign':
        if (one.owns && one.keys.size > 0) refuse('it still has keys');
        one.owns = false;
        if (one.keys.size === 0) one.migrating = undefined;
        return;
      case 'open':
        if (one.owns) refuse('it is the owner');
        one.importing = step.owner.id;
        return;
      case 'close':
        one.migrating = undefined;
        one.importing = undefined;
    }
  }

  /** The node that owns the slot and holds all its keys. Fails if the slot is not repaired. */
  repaired(): string {
    const all = [...this.nodes.values()];
    const owners = all.filter(({ owns }) => owns);
    expect(owners.map(({ id }) => id)).toHaveLength(1);
    for (const one of all) {
      expect([one.id, one.migrating, one.importing]).toEqual([one.id, undefined, undefined]);
      if (one !== owners[0]) expect([one.id, ...one.keys]).toEqual([one.id]);
    }
    return owners[0]!.id;
  }
}

function fixed(starts: Readonly<Record<string, Start>>): { owner: string; steps: string[]; keys: string[] } {
  const model = new Model(starts);
  const steps = slotPlan(SLOT, model.holders);
  model.run(steps);
  const owner = model.repaired();
  return { owner, steps: steps.map((step) => step.do), keys: [...model.nodes.get(owner)!.keys].sort() };
}

describe('one slot', () => {
  test('a move that both sides know of is finished', () => {
    const { owner, steps, keys } = fixed({
      a: { owns: true, keys: ['1', '2', '3'], migrating: { [SLOT]: 'b' } },
      b: { keys: ['4'], importing: { [SLOT]: 'a' } },
      c: {},
    });
    expect([owner, steps, keys]).toEqual(['b', ['move-slot'], ['1', '2', '3', '4']]);
  });

  test('a third node that also imports hands over its keys', () => {
    const { owner, keys } = fixed({
      a: { owns: true, keys: ['1'], migrating: { [SLOT]: 'b' } },
      b: { importing: { [SLOT]: 'a' } },
      c: { keys: ['2'], importing: { [SLOT]: 'a' } },
    });
    expect([owner, keys]).toEqual(['b', ['1', '2']]);
  });

  test('only the source knows of the move: it keeps the slot', () => {
    const { owner, steps } = fixed({ a: { owns: true, keys: ['1'], migrating: { [SLOT]: 'b' } }, b: {} });
    expect([owner, steps]).toEqual(['a', ['close']]);
  });

  test('only the target knows of the move: it returns its keys', () => {
    expect(fixed({ a: { owns: true }, b: { importing: { [SLOT]: 'a' } } }).steps).toEqual(['close']);
    const { owner, keys } = fixed({
      a: { owns: true, keys: ['1'] },
      b: { keys: ['2', '3'], importing: { [SLOT]: 'a' } },
    });
    expect([owner, keys]).toEqual(['a', ['1', '2', '3']]);
  });

  test('no owner: the node with the most keys gets the slot', () => {
    const { owner, keys } = fixed({ a: { keys: ['1'] }, b: { keys: ['2', '3'] }, c: {} });
    expect([owner, keys]).toEqual(['b', ['1', '2', '3']]);
  });

  test('no owner, and one node imports the slot', () => {
    expect(fixed({ a: { epoch: 3 }, b: { keys: ['1'], importing: { [SLOT]: 'x' } } }).owner).toBe('b');
  });

  test('two owners: the one with keys keeps the slot, or the higher epoch if neither has keys', () => {
    expect(fixed({ a: { owns: true, epoch: 9 }, b: { owns: true, epoch: 1, keys: ['1'] } }).owner).toBe('b');
    expect(fixed({ a: { owns: true, epoch: 1 }, b: { owns: true, epoch: 9 }, c: { epoch: 10 } }).owner).toBe(
      'b',
    );
    expect(fixed({ a: { owns: true, keys: ['1', '2'] }, b: { owns: true, keys: ['3'] } })).toMatchObject({
      owner: 'a',
      keys: ['1', '2', '3'],
    });
  });

  test('from any state, one node ends up with the slot and all its keys', () => {
    const random = new Random(11);
    const ids = ['a', 'b', 'c', 'd'];
    const owners = new Set<string>();
    for (let i = 0; i < 5000; i++) {
      const all: string[] = [];
      const starts: Record<string, Start> = {};
      for (const id of ids) {
        const keys = Array.from({ length: random.below(3) }, (_, k) => `${id}${k}`);
        const owns = random.chance(0.4);
        all.push(...keys);
        const other = ids[random.below(ids.length)]!;
        const open = random.below(3);
        starts[id] = {
          keys,
          owns,
          epoch: random.below(5),
          ...(open === 1 && other !== id ? { migrating: { [SLOT]: other } } : {}),
          ...(open === 2 && !owns && other !== id ? { importing: { [SLOT]: other } } : {}),
        };
      }
      const { owner, keys } = fixed(starts);
      expect(keys).toEqual(all.sort());
      owners.add(owner);
    }
    expect([...owners].sort()).toEqual(ids);
  });
});

describe('unassigned slots', () => {
  const claims = (steps: readonly FixStep[]) =>
    steps.map((step) => (step.do === 'claim' ? [step.node.name, step.slots.length] : step.do));

  test('go to the nodes with the fewest slots', () => {
    const a = node('a', { slots: [[0, 9]] });
    const b = node('b', { slots: [[10, 14]] });
    const slots = Array.from({ length: 9 }, (_, i) => 100 + i);
    expect(claims(spreadPlan(slots, [a, b]))).toEqual([
      ['a', 2],
      ['b', 7],
    ]);
    expect(claims(spreadPlan(slots.slice(0, 3), [a, b]))).toEqual([['b', 3]]);
  });

  test('are each assigned once, in one contiguous range per node', () => {
    const slots = Array.from({ length: 16_384 }, (_, i) => i);
    const steps = spreadPlan(slots, [node('a'), node('b'), node('c')]);
    expect(steps.flatMap((step) => (step.do === 'claim' ? step.slots : []))).toEqual(slots);
    expect(claims(steps)).toEqual([
      ['a', 5462],
      ['b', 5461],
      ['c', 5461],
    ]);
  });
});
