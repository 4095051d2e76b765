/** The controller's rules for slot ownership and handovers. */
import { describe, expect, test } from 'vitest';
import { type Change, STALE } from '../../../src/controller/metadata/changes.js';
import { Topology } from './topology.js';

const SLOTS = [[5, 6]] as const;
const COMPLETE: Change = { type: 'complete-move', id: 'move' };

const open = (topology: Topology, fields: object = {}): Change => {
  const { version } = topology.shardOf('c');
  return { type: 'open-move', id: 'move', source: 'a', slots: SLOTS, version, ...fields };
};

/** A move from `a` to `c` is open. */
function moving(): Topology {
  const topology = Topology.of('ab', 'cd', 'e');
  expect(topology.ask('c', open(topology))).toBeNull();
  return topology;
}

describe('a move', () => {
  test('gives the slots to the target with a new epoch, and lets the source delete their keys', () => {
    const topology = moving();
    topology.ask('a', COMPLETE);
    expect(topology.shardOf('a').ceded).toEqual(SLOTS);
    expect(topology.shardOf('c')).toMatchObject({ slots: [...SLOTS, [100, 199]], epoch: 4 });
    expect(topology.state.moves.size).toBe(0);
  });

  test.each<[string, (topology: Topology) => unknown]>([
    ['either side has closed it', (topology) => topology.ask('c', { type: 'close-move', id: 'move' })],
    ['the target has restarted', (topology) => topology.restart('c')],
    ['the target has failed over', (topology) => topology.order('d', { type: 'take-over', incarnation: 1 })],
    [
      'the source has lost and regained its role',
      (topology) => [...'ba'].map((id) => topology.order(id, { type: 'take-over', incarnation: 1 })),
    ],
    [
      'a slot has been assigned',
      (topology) => topology.order('a', { type: 'assign-slot', slot: 5, node: 'e', cede: true }),
    ],
  ])('cannot be completed after %s', (_, before) => {
    const topology = moving();
    before(topology);
    expect(topology.ask('a', COMPLETE)).toBe(STALE);
  });

  test.each(['b', 'c'])("is not completed by %s, which is not the source's primary", (node) => {
    expect(moving().ask(node, COMPLETE)).toBe(STALE);
  });

  test('is not opened again by a delayed request', () => {
    const topology = Topology.of('ab', 'cd');
    const delayed = open(topology);
    topology.ask('c', delayed);
    topology.ask('a', { type: 'close-move', id: 'move' });
    expect(topology.ask('c', delayed)).toBe(STALE);
  });

  test.each([
    ['by a replica', 'd', {}],
    ['from a replica', 'c', { source: 'b' }],
    ['from an unknown node', 'c', { source: 'x' }],
    ['within a shard', 'c', { source: 'c', slots: [[100, 100]] }],
    ['for slots that the source lacks', 'c', { slots: [[99, 100]] }],
  ])('is not opened %s', (_, node, fields) => {
    const topology = Topology.of('ab', 'cd');
    expect(topology.ask(node, open(topology, fields))).toBe(STALE);
  });
});

describe('commands', () => {
  test('ADDSLOTS takes no slot that has an owner, and none for a replica', () => {
    const topology = Topology.of('ab', 'c');
    expect(topology.order('c', { type: 'add-slots', slots: SLOTS })).toBe('Slot 5 is already busy');
    expect(topology.order('b', { type: 'add-slots', slots: [[900, 900]] })).toMatch(/only with masters/);
  });

  test('DELSLOTS, and an assignment that cedes nothing, delete no keys', () => {
    const topology = Topology.of('a', 'c');
    topology.order('c', { type: 'delete-slots', slots: [[0, 0]] });
    topology.order('c', { type: 'assign-slot', slot: 1, node: 'c', cede: false });
    expect(topology.shardOf('a')).toMatchObject({ slots: [[2, 99]], ceded: [] });
  });

  test('the keys of a slot that returns are no longer deleted', () => {
    const topology = moving();
    topology.ask('a', COMPLETE);
    topology.order('c', { type: 'assign-slot', slot: 5, node: 'a', cede: true });
    expect(topology.shardOf('a').ceded).toEqual([[6, 6]]);
  });

  test('SET-CONFIG-EPOCH takes no epoch that would overflow later', () => {
    expect(Topology.of('a').order('a', { type: 'set-epoch', epoch: 2 ** 53 - 1 })).toMatch(
      /Invalid config epoch/,
    );
  });
});
