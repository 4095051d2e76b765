/** A routine ping skips decoding and settle(). At the debug level every ping is decoded, which gives the reference. */
import { expect, test } from 'vitest';
import { NOTHING_ANNOUNCED } from '../../../src/base/announced.js';
import { Field, Flag, MessageFlag, MessageType } from '../../../src/bus/wire/wire.js';
import { Harness, id } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 3 },
  { name: 'b', slots: [5001, 16383], epoch: 2 },
  { name: 'r', of: 'b' },
] as const;
const WORDS = { offset: 77, gossip: [{ id: id('r'), flags: Flag.replica, pongReceived: 1002 }] };

function start(verbosity: 'debug' | 'notice'): Harness {
  const harness = Harness.up('a', CLUSTER, { nodeTimeout: 15_000 });
  harness.verbosity = verbosity;
  harness.now += 50;
  return harness;
}

function stateOf({ bus, sent, saves, done }: Harness): string {
  const nodes = bus.table.nodes.map(({ primary, replicas, link, inbound, ...rest }) => [
    rest,
    link?.pongs,
    inbound?.pongs,
  ]);
  const messages = sent.map(({ message }) => message.bytes.toString('hex'));
  return JSON.stringify([
    bus.nodesConf(),
    bus.stats,
    bus.table.unclaimed.count,
    nodes,
    messages,
    saves,
    done,
  ]);
}

/** Returns whether the message was routine. */
function compare(deliver: (harness: Harness) => void, label: string): boolean {
  const [fast, reference] = [start('notice'), start('debug')];
  const [wasRoutine] = [fast, reference].map((harness) => {
    deliver(harness);
    if (harness.bus.takeRoutine()) return true;
    harness.bus.settle();
    return false;
  });
  expect(stateOf(fast), label).toBe(stateOf(reference));
  return wasRoutine!;
}

test.each([
  ['b', 'in', MessageType.ping],
  ['r', 'out', MessageType.pong],
] as const)(
  'from %s on the link %s, it acts like a decoded one, whichever byte differs',
  (name, link, type) => {
    const original = start('notice').bytes(name, type, WORDS);
    const isRoutine = (at: number, bit: number) => {
      const bytes = Buffer.from(original);
      bytes[at]! ^= bit;
      return compare(
        ({ bus, links }) => bus.received(links.get(name)![link], bytes),
        `byte ${at}, bit ${bit}`,
      );
    };
    expect(isRoutine(0, 0)).toBe(true);
    for (
      let at = Field.version;
      at < original.length;
      at += at >= Field.slots && at < Field.replicaOf - 1 ? 89 : 1
    )
      isRoutine(at, 1);
    for (let at = Field.flags; at < Field.messageFlags + 3; at++)
      for (let bit = 2; bit < 256; bit *= 2) isRoutine(at, bit);
  },
);

test.each<[string, (harness: Harness) => unknown]>([
  ['a suspicion', (harness) => harness.bus.table.markPfail(harness.node('b'))],
  ['a deleted slot', ({ bus }) => bus.commands.delSlots([6000])],
  ['an unclaimed slot', ({ bus }) => bus.table.unclaim(6000)],
  ['an import', ({ bus }) => bus.commands.setSlot(6000, { action: 'importing', id: id('b') }, false)],
  ['an epoch collision', ({ myself }) => (myself.configEpoch = 2)],
  [
    'a hostname',
    (harness) => harness.bus.table.setAnnounced(harness.node('b'), { ...NOTHING_ANNOUNCED, hostname: 'h' }),
  ],
  ['a drop filter', ({ bus }) => (bus.debug.dropType = MessageType.pong)],
])('the same pong is no longer routine after %s', (label, change) => {
  const deliver = (harness: Harness) => {
    const bytes = harness.bytes('b', MessageType.pong);
    const { out } = harness.links.get('b')!;
    harness.bus.received(out, bytes);
    change(harness);
    harness.bus.settle();
    harness.bus.received(out, bytes);
  };
  expect(compare(deliver, label)).toBe(false);
});

test('the timer does not sleep past the ping that follows a routine pong', () => {
  const harness = Harness.up('a', CLUSTER, { nodeTimeout: 15_000, pingInterval: 300 });
  harness.now += 400;
  harness.bus.tick();
  expect(harness.node('b').pingSent).toBe(harness.now);
  expect(harness.bus.idleTicks).toBeLessThan(3);
});

test('a ping that reuses the last header equals a new one after each change', () => {
  const harness = start('notice');
  const { bus } = harness;
  const changes = [
    () => (harness.offset = 2 ** 32 + 5),
    () => bus.observeEpoch(9),
    () => bus.commands.bumpEpoch(),
    () => bus.commands.delSlots([7]),
    () => bus.settle(),
    () => bus.table.unclaim(8),
    () => bus.take([[8, 8]]),
    () => bus.configured({ ...harness.settings, tcpPort: 1, replicaNoFailover: true }),
    () => bus.commands.flushSlots(),
    () => bus.commands.replicate(id('b')),
  ];
  for (const change of changes) {
    change();
    harness.receiveInbound('b', MessageType.ping, { flags: Flag.primary });
    bus.publish('with a', 'full header', false);
    const header = harness.lastTo('b', 'publish').header!;
    expect(harness.lastTo('b', 'pong').header, `${change}`).toEqual({
      ...header,
      messageFlags: header.messageFlags | MessageFlag.extensions,
    });
  }
});
