/** Parameters that change while the bus runs, and arguments that it cannot store. */
import { expect, test } from 'vitest';
import { decodeGossip } from '../../../src/bus/wire/codec.js';
import { MessageType } from '../../../src/bus/wire/wire.js';
import { Harness, id } from './harness.js';

const CLUSTER = [
  { name: 'a', slots: [0, 8191], epoch: 1 },
  { name: 'b', slots: [8192, 16383], epoch: 2 },
  { name: 'r', of: 'a' },
] as const;

test('a parameter saves nodes.conf only if it changes the file', () => {
  const harness = Harness.up('a', CLUSTER);
  harness.bus.configured({ ...harness.settings, nodeTimeout: 9000 });
  harness.bus.settle();
  expect(harness.saves).toEqual([]);
  harness.bus.configured({ ...harness.settings, replicaNoFailover: true });
  harness.bus.settle();
  expect(harness.saves).toEqual([false]);
});

test('a replica changes to the other port of its primary with tls-replication', () => {
  const harness = Harness.up('r', CLUSTER);
  harness.bus.configured({ ...harness.settings, tlsReplication: true });
  expect(harness.done).toEqual(['replicate a moved']);
});

test('gossip uses the TLS port as the main port once tls-cluster is on', () => {
  const harness = Harness.up('a', CLUSTER);
  harness.bus.configured({ ...harness.settings, tls: true });
  harness.receiveInbound('r', MessageType.ping, { port: 0, otherPort: 6379 });
  const { body } = harness.lastTo('r', 'pong');
  const entry = 'gossip' in body ? decodeGossip(body.gossip, 0) : null;
  expect(entry).toMatchObject({ id: id('b'), port: 0, otherPort: 6379 });
});

test('an epoch that nodes.conf could not hold, and an address with a zone, are refused', () => {
  const { commands } = new Harness(null).bus;
  expect(commands.setConfigEpoch(2 ** 60)).toMatch(/^Invalid config epoch/);
  expect(commands.meet('fe80::1%eth0', 7000, 17000, 'me')).toMatch(/^Invalid node address/);
});
