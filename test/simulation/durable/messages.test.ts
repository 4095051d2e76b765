/** Which messages a node of a durable cluster must not act on. */

import { expect, test } from 'vitest';
import { decodeFrame, encodeFrame } from '../../../src/bus/frames.js';
import type { Image, Metadata, Patch } from '../../../src/controller/metadata/state.js';
import type { Envelope, Message } from '../../../src/controller/node/messages.js';
import { cluster, hold } from './script.js';
import { frameOf, runSenselessMessages } from './senseless-messages.js';

const STRANGER = 'f'.repeat(40);

/** `send` gives the first primary a message from the second, and tells whether its state has changed. */
function receiver() {
  const { simulation, groups, primary } = cluster(2, 1);
  const sender = groups[1]![0]!;
  const send = (message: Message, fields: Partial<Envelope> = {}): boolean => {
    const { server } = primary;
    const text = () => JSON.stringify(server.plane.controller?.node.store.state.image);
    const before = text();
    const link = server.plane.accepted(sender.ip, primary.ip, { send: () => {}, close: () => {} });
    const envelope = { ...sender.node.peers.envelope(primary.id, message), ...fields };
    server.deliver(() => server.plane.received(link, encodeFrame(envelope)));
    return text() !== before;
  };
  return { simulation, primary, sender, send, state: primary.node.store.state };
}

function nextEntry({ index }: Metadata, patch: Partial<Patch> = {}): Message {
  const data = { header: null, nodes: [], shards: [], moves: [], ...patch };
  return {
    type: 'update',
    entries: [{ index: index + 1, term: 1, data, voters: null }],
    image: null,
    offsets: [],
  };
}

test('an entry of another cluster or generation, or for another node', () => {
  const { send, state } = receiver();
  const { generation } = state.header;
  const others = [{ cluster: STRANGER }, { generation: { ...generation, number: 1 } }, { to: STRANGER }];
  expect(others.map((fields) => send(nextEntry(state), fields))).toEqual([false, false, false]);
  expect(send(nextEntry(state))).toBe(true);
});

test('an entry after which the state would break its invariants', () => {
  const { send, state, primary, sender } = receiver();
  const [ours, theirs] = [state.shardOf(primary.id)!, state.shardOf(sender.id)!];
  const patches: Partial<Patch>[] = [
    { shards: [ours.id] },
    { nodes: [sender.id] },
    { nodes: [{ ...state.nodes.get(sender.id)!, shard: ours.id }] },
    { nodes: [{ ...state.nodes.get(sender.id)!, id: STRANGER }] },
    { shards: [[ours.id, { primary: STRANGER }]] },
    { shards: [{ ...ours, nodes: [primary.id], inSync: [primary.id] }] },
    { shards: [{ ...ours, slots: theirs.slots }] },
    { shards: [{ ...ours, ceded: ours.slots }] },
    { moves: [{ id: 'move', source: ours.id, target: STRANGER, slots: ours.slots }] },
  ];
  expect(patches.filter((patch) => send(nextEntry(state, patch)))).toEqual([]);
});

test('a state that is older, of an older generation, or of a cluster that has not absorbed ours', () => {
  const { send, state } = receiver();
  const { image } = state;
  const later = { ...image, index: image.index + 9 };
  const images: Image[] = [
    { ...image, index: image.index - 1, header: { ...image.header, epoch: image.header.epoch + 1 } },
    { ...later, header: { ...image.header, generation: { number: 0, id: '' } } },
    { ...later, header: { ...image.header, cluster: STRANGER } },
    {
      ...later,
      header: { ...image.header, cluster: STRANGER },
      nodes: image.nodes.map((node) => ({ ...node, origin: STRANGER, merges: node.merges + 1 })),
    },
  ];
  expect(images.map((one) => send({ type: 'state', image: one }))).toEqual([false, false, false, false]);
  expect(send({ type: 'state', image: later })).toBe(true);
});

test("the news that another cluster's log has ended", () => {
  const { send, state } = receiver();
  expect(send({ type: 'gossip', ended: STRANGER })).toBe(false);
  expect(send({ type: 'gossip', ended: state.header.cluster })).toBe(true);
});

test('the news that the log has ended, once the node has been removed', () => {
  const { simulation, send, state, primary, sender } = receiver();
  simulation.outcomeOf(sender.order((commands) => commands.forget(primary.id, 'test')));
  simulation.until('the removal', () => primary.stance === 'apart');
  simulation.run(1000);
  expect(send({ type: 'gossip', ended: state.header.cluster })).toBe(false);
});

test('what a removed node publishes, although it has not heard of its removal', () => {
  const { simulation, primary, replica } = cluster(1, 1);
  const publish = (text: string) => {
    const { server } = replica;
    server.deliver(() => server.plane.topology.publish('channel', text, false));
    simulation.run(300);
  };
  publish('before');
  hold(simulation, (_, to) => to === replica);
  simulation.outcomeOf(primary.order((commands) => commands.forget(replica.id, 'test')));
  simulation.run(100);
  for (const text of ['after', 'on a new link']) publish(text);
  expect(primary.published).toEqual(['before']);
});

test.each([1, 2, 3, 4, 5, 6])('senseless messages with seed %i crash no node', (seed) => {
  expect(runSenselessMessages(seed)).toBeGreaterThan(0);
});

test('a state whose index leaves no room for later entries is refused', () => {
  const { peers, store } = cluster(1, 0).primary.node;
  const decodeAt = (index: number) =>
    decodeFrame(frameOf(peers.envelope('', { type: 'state', image: { ...store.state.image, index } })));
  expect(decodeAt(2 ** 40)).not.toBeNull();
  expect(decodeAt(Number.MAX_SAFE_INTEGER)).toBeNull();
});
