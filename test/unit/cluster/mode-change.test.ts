/** What gossip contributes to the change to the controller. */
import { describe, expect, test } from 'vitest';
import { Flag, MessageFlag, MessageType } from '../../../src/bus/wire/wire.js';
import { FROZEN } from '../../../src/cluster/gossip/commands.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import { Harness, id, type Member, saved, slotRange } from './harness.js';

const CLUSTER: Member[] = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
  { name: 's', of: 'b' },
];

function frozen(myself: string, members = CLUSTER): Harness {
  const harness = Harness.up(myself, members);
  harness.bus.frozen = true;
  return harness;
}

test('wantsController is broadcast when it changes', () => {
  const harness = Harness.up('a', CLUSTER);
  for (const wantsController of [true, false]) {
    harness.bus.configured({ ...harness.settings, wantsController });
    harness.bus.settle();
    const { messageFlags } = harness.lastTo('b', 'pong').header!;
    expect((messageFlags & MessageFlag.wantsController) !== 0).toBe(wantsController);
    harness.forget();
    harness.bus.configured({ ...harness.settings, wantsController });
    harness.bus.settle();
    expect(harness.sentTo('b')).toEqual([]);
  }
});

test('wantsController is unknown until a node has sent a message', () => {
  const harness = new Harness(saved('a', CLUSTER));
  expect(harness.node('b').wantsController).toBeNull();
  harness.connectAll();
  expect(harness.node('b').wantsController).toBe(false);
  harness.receive('b', MessageType.pong, {
    messageFlags: MessageFlag.extensions | MessageFlag.wantsController,
  });
  expect(harness.node('b').wantsController).toBe(true);
});

test("nodes.conf keeps the controller's variables, and drops inSync without a log line", () => {
  const vars = new Map([
    ['controller', 'x'],
    ['promisedController', 'y'],
    ['endedController', 'z'],
  ]);
  const bytes = Harness.up('a', CLUSTER).bus.nodesConfBytes(null, [...vars, ['inSync', '1/0/']]);
  const parsed = parseNodesConf(bytes.toString('latin1'), false);
  expect(parsed.ok && [parsed.saved.vars, parsed.log]).toEqual([vars, []]);
});

test.each<[string, (harness: Harness) => unknown]>([
  ['a handshake', ({ bus }) => bus.commands.meet('10.0.0.99', 6379, 16379, 'test')],
  ['a suspected node', (h) => h.bus.table.markPfail(h.node('s'))],
  ['a failed node', (h) => h.receive('b', MessageType.fail, { body: Buffer.from(id('s')) })],
  ['a node without an address', (h) => h.receive('s', MessageType.pong, { sender: id('x') })],
  ['a node without a role', (h) => h.receive('b', MessageType.pong, { gossip: [{ flags: 0 }] })],
  [
    'a replica without a primary',
    (h) => h.receive('b', MessageType.pong, { gossip: [{ flags: Flag.replica }] }),
  ],
  ['a replica of a replica', (h) => h.receive('s', MessageType.pong, { replicaOf: id('r') })],
  ['a manual failover', (h) => h.receiveInbound('r', MessageType.mfstart)],
  ['an unclaimed slot', (h) => h.receive('b', MessageType.pong, { slots: slotRange(5002, 10000) })],
  ['an offered slot', (h) => h.bus.handover.offer([[0, 0]], h.node('b'))],
  ['a recovery', ({ bus }) => bus.loaded(0)],
])('a view with %s is not steady', (_, change) => {
  const harness = Harness.up('a', CLUSTER);
  expect(harness.bus.isSteady).toBe(true);
  change(harness);
  expect(harness.bus.isSteady).toBe(false);
});

describe('a frozen node', () => {
  test('refuses commands that change slots, roles or membership', () => {
    const { commands } = frozen('a').bus;
    const replica = frozen('r').bus.commands;
    const refusals = [
      commands.meet('10.0.0.99', 6379, 16379, 'test'),
      commands.addSlots([0]),
      commands.delSlots([0]),
      commands.flushSlots(),
      commands.setSlot(0, { action: 'node', id: id('b') }, false),
      commands.setConfigEpoch(9),
      replica.replicate(id('b')),
      replica.replicateNoOne('test'),
      replica.failover('default', 'test'),
      replica.failover('force', 'test'),
    ];
    expect(new Set(refusals)).toEqual(new Set([FROZEN]));
  });

  test("accepts FORGET, TAKEOVER, RESET and its primary's SETSLOT", () => {
    const { commands, myself } = frozen('r').bus;
    expect(commands.setSlot(0, { action: 'migrating', id: id('b') }, true)).toBeNull();
    expect(commands.forget(id('s'), 'test')).toBeNull();
    expect(commands.failover('takeover', 'test')).toBeNull();
    expect(myself.slots.count).toBe(5001);
    expect(commands.reset(false, 'test')).toBeNull();
  });

  test('starts no election', () => {
    const harness = frozen('r');
    harness.receive('b', MessageType.fail, { body: Buffer.from(id('a')) });
    harness.pass(1000, ['a']);
    expect(harness.sentTo('b')).not.toContain('auth-req');
    harness.bus.frozen = false;
    harness.pass(1000, ['a']);
    expect(harness.sentTo('b')).toContain('auth-req');
  });

  test('does not migrate to an orphaned primary', () => {
    const harness = frozen('r', [...CLUSTER, { name: 't', of: 'a' }]);
    harness.receive('b', MessageType.fail, { body: Buffer.from(id('s')) });
    harness.pass(7000, ['s']);
    expect(harness.myself.primary?.id).toBe(id('a'));
    harness.bus.frozen = false;
    harness.pass(7000, ['s']);
    expect(harness.myself.primary?.id).toBe(id('b'));
  });

  test('takes no epoch for a collision, a ceded import or BUMPEPOCH, and hands over no slot', () => {
    const harness = Harness.up('b', CLUSTER);
    harness.bus.commands.setSlot(0, { action: 'importing', id: id('a') }, false);
    harness.bus.frozen = true;
    harness.receive('a', MessageType.pong, { slots: slotRange(1, 5000) });
    harness.pass(1000);
    expect([harness.bus.commands.bumpEpoch(), harness.bus.myself.configEpoch]).toEqual([FROZEN, 2]);
    expect(harness.bus.handover.offer([[5001, 5001]], harness.node('c'))).toMatch(
      /changing to durable-replication/,
    );
    expect(harness.bus.handingOver).toBe(true);
    const colliding = frozen('a');
    colliding.node('b').configEpoch = 1;
    colliding.receive('b', MessageType.pong);
    expect(colliding.myself.configEpoch).toBe(1);
  });

  test('still votes and applies claims', () => {
    const harness = frozen('c');
    const messageFlags = MessageFlag.forceAck;
    harness.receiveInbound('r', MessageType.authRequest, { currentEpoch: 4, messageFlags });
    expect(harness.sentTo('r')).toContain('auth-ack');
    harness.receive('r', MessageType.pong, { replicaOf: null, configEpoch: 4 });
    expect(harness.bus.table.owner(0)?.id).toBe(id('r'));
  });
});
