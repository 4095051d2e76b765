/** When a node that is not a member founds a group, backs a founder, or joins. The node is `a`. */
import { describe, expect, test } from 'vitest';
import type { Peer } from '../../../src/config/peers.js';
import type { Answer } from '../../../src/group/formation.js';
import { Newcomer } from '../../../src/group/newcomer.js';
import type { Holdings, Standing } from '../../../src/group/standing.js';
import type { Identity } from '../../../src/group/world.js';
import { founder, Topology } from '../controller/topology.js';
import { answer, data, EMPTY, follows } from './standings.js';

function newcomer(holdings: Holdings, former: Identity | null = null, isWitness = false) {
  const myself = answer('a', holdings);
  const discovery = { answers: [myself], silent: [] as Peer[], myself: myself.peer, hurry: () => {} };
  const settings = { name: 'main', peers: [myself.peer], isWitness };
  const world = { settings, now: () => 0, unixNow: () => 0, random: () => 1, log: () => {} };
  const node = new Newcomer(world as never, discovery as never, former);
  node.id = 'a';
  /** Returns the first contents of the controller's file, or null. */
  const hear = (others: Answer[], silent: string[] = []) => {
    Object.assign(discovery, { answers: [myself, ...others], silent: silent.map((id) => answer(id).peer) });
    return node.update(founder('a'), holdings);
  };
  return { node, hear };
}

describe('forming a group', () => {
  test('needs the backing of every peer', () => {
    const { node, hear } = newcomer(EMPTY);
    expect(hear([answer('b'), answer('c')])).toBeNull();
    const backer = (id: string) => answer(id, EMPTY, { backs: node.claims });
    expect(hear([backer('b'), answer('c')])).toBeNull();
    expect(hear([backer('b'), backer('c')])).not.toBeNull();
  });

  test('needs an answer from every peer', () => {
    expect(newcomer(EMPTY).hear([], ['b'])).toBeNull();
  });

  test.each<[Partial<Standing>, RegExp]>([
    [{ group: 'other' }, /another group/],
    [{ node: founder('a') }, /same node/],
  ])('fails beside a peer with %j', (fields, reason) => {
    const { node, hear } = newcomer(EMPTY);
    hear([answer('b', EMPTY, fields)]);
    expect(node.obstacle.reason).toMatch(reason);
  });

  test('a backer neither claims nor backs another claim until the first is withdrawn', () => {
    const { node, hear } = newcomer(EMPTY);
    const best = (id: string, claims: string) => answer(id, data('h', 5), { claims });
    const first = answer('b', EMPTY, { claims: 'first' });
    hear([best('b', 'first'), answer('c')]);
    hear([answer('c')], ['b']);
    hear([first, best('c', 'second')]);
    hear([first, answer('c')]);
    expect(node).toMatchObject({ backs: 'first', claims: '' });
    hear([answer('b'), best('c', 'second')]);
    expect(node.backs).toBe('second');
  });
});

describe('joining a group', () => {
  const { image } = Topology.of('ba').state;
  const { cluster } = image.header;
  const member = answer('b', data('h', 5), { cluster, image });

  test('is refused with other data', () => {
    expect(newcomer(data('i', 5)).hear([member])).toBeNull();
  });

  test('is refused to a former member that has taken writes since', () => {
    expect(newcomer(data('i', 5, { isServing: true }), { node: 'a', cluster }).hear([member])).toBeNull();
  });

  test('is refused to a witness with data', () => {
    expect(newcomer(data('h', 5), null, true).hear([member])).toBeNull();
  });

  test('is refused while the peers belong to two groups', () => {
    expect(newcomer(EMPTY).hear([member, answer('c', EMPTY, { cluster: 'other' })])).toBeNull();
  });

  test('takes a new ID for a removed node', () => {
    const topology = Topology.of('ba');
    topology.order('b', { type: 'forget', node: 'a' });
    const { node, hear } = newcomer(EMPTY);
    hear([answer('b', EMPTY, { cluster, image: topology.state.image })]);
    expect(node.id).not.toBe('a');
  });

  test("keeps the data of a member that has lost the controller's file as an incomplete copy", () => {
    const saved = newcomer(data('i', 5), { node: 'a', cluster }).hear([member]);
    expect(saved!.local.copy).toEqual({ kind: 'partial', shard: 'B', term: 0, since: 0 });
  });

  test.each([
    ["in a member's history", 'h', 'ba', true],
    ['in another history', 'i', 'ba', false],
    ['in the history of a node that is not in sync', 'h', 'cab', false],
  ])("whether a replica's data count in an election if they are %s", (_, history, nodes, counts) => {
    const topology = Topology.of(nodes);
    topology.ask(nodes[0]!, topology.setInSync(nodes[0]!));
    const { image } = topology.state;
    const followed = answer('b', data('h', 5), { cluster: image.header.cluster, image });
    const saved = newcomer(data(history, 6, follows('b'))).hear([followed]);
    expect(saved!.local.copy.shard === topology.shardOf('b').id).toBe(counts);
  });

  test('does not count other data in an election', () => {
    expect(newcomer(data('h', 4)).hear([member])!.local.copy.shard).not.toBe('B');
  });
});
