/** Published messages share the bus's links with pings and votes. Each link carries 1 MB of them in a second. */
import { afterEach, expect, test, vi } from 'vitest';
import { Flag } from '../../src/bus/wire/wire.js';
import { Network } from './network.js';
import type { SimNode } from './node.js';
import { settingsOf } from './scenario.js';
import { Simulation } from './simulation.js';

const TIMEOUT = 3000;

afterEach(() => {
  vi.restoreAllMocks();
});

function start() {
  const simulation = new Simulation({
    ...settingsOf(1, 6),
    replicas: 1,
    delay: [5, 5],
    bus: { nodeTimeout: TIMEOUT },
  });
  expect(simulation.until(() => simulation.covered() && simulation.agreed(), 60_000)).not.toBeNull();
  simulation.run(2 * TIMEOUT);
  const primaries = simulation.nodes.filter((node) => node.bus!.myself.votes) as [SimNode, SimNode, SimNode];
  const keepsLease = (ms: number) =>
    simulation.until(() => primaries.some((node) => node.now > node.data.leaseUntil), ms) === null;
  return { simulation, primaries, keepsLease };
}

test.each([
  ['a burst on one primary', 1, 1500, 10_000],
  ['a burst on every primary', 3, 1500, 10_000],
  ['one large message', 1, 1, 15_000_000],
])('%s stops no write, and arrives whole', (_, publishers, count, bytes) => {
  const { simulation, primaries, keepsLease } = start();
  for (const node of primaries.slice(0, publishers)) node.publish(count, bytes);
  expect(keepsLease(20_000)).toBe(true);
  expect(simulation.nodes.at(-1)!.delivered).toBe(publishers * count);
});

test('the lease expires if pings wait behind the burst', () => {
  const { primaries, keepsLease } = start();
  const { send, sendPublished } = Network.prototype;
  vi.spyOn(Network.prototype, 'send').mockImplementation(function (this: Network, link, bytes) {
    (this.backlog(link) === null ? send : sendPublished).call(this, link, bytes);
  });
  for (const node of primaries) node.publish(1500, 10_000);
  expect(keepsLease(20_000)).toBe(false);
});

test('bursts delay neither the detection of a failure nor the election', () => {
  const { simulation, primaries } = start();
  const [victim, witness] = primaries;
  for (const node of simulation.nodes) node.publish(3000, 10_000);
  victim.kill(true);
  // The first unanswered ping leaves within half a node timeout.
  expect(
    simulation.until(() => witness.bus!.table.find(victim.id)!.failed, 1.5 * TIMEOUT + 500),
  ).not.toBeNull();
  expect(simulation.until(() => simulation.covered(), 1000)).not.toBeNull();
});

test('announcements do not extend the lease of a primary that is cut off during a large message', () => {
  const { simulation, primaries } = start();
  const [primary, ...others] = primaries;
  primary.publish(1, 15_000_000);
  simulation.run(2 * TIMEOUT);
  for (const other of simulation.nodes) simulation.network.cut(primary, other);
  const end = primary.now + TIMEOUT;
  for (let i = 0; i < 5; i++) {
    for (const other of others) other.turn((bus) => bus.commands.bumpEpoch());
    simulation.run(TIMEOUT / 6);
    expect(primary.data.leaseUntil).toBeLessThanOrEqual(end);
  }
});

test('a peer that is frozen for less than the node timeout gets every message', () => {
  const { simulation, primaries } = start();
  const [publisher, peer] = primaries;
  simulation.run(TIMEOUT, () => publisher.bus!.table.find(peer.id)!.pingSent !== 0);
  peer.freeze(0.9 * TIMEOUT);
  publisher.publish(100, 10_000);
  simulation.run(2 * TIMEOUT);
  expect([peer.delivered, publisher.bus!.stats.publishBytesDropped]).toEqual([100, 0]);
});

test.each([0, 100])(
  'a blackholed link is replaced after half a node timeout, with %i messages waiting',
  (count) => {
    const { simulation, primaries } = start();
    const [publisher, peer] = primaries;
    const known = publisher.bus!.table.find(peer.id)!;
    simulation.run(TIMEOUT, () => known.pingSent !== 0);
    simulation.network.blackholeLinks(publisher);
    publisher.publish(count, 10_000);
    expect(simulation.until(() => known.pingSent === 0, TIMEOUT / 2 + 400)).not.toBeNull();
  },
);

test.each([
  ['packets are lost', false, 0],
  ['packets are lost while messages wait', false, 100],
  ['a proxy swallows the data', true, 0],
  ['a proxy swallows the data while messages wait', true, 100],
])('a primary that hears its peers replaces its own links if %s', (_, isProxied, count) => {
  const { simulation, primaries, keepsLease } = start();
  const [primary, ...others] = primaries;
  if (isProxied) vi.spyOn(Network.prototype, 'isPathBroken').mockReturnValue(false);
  simulation.network.blackholeLinks(primary, 'outbound');
  primary.publish(count, 10_000);
  const chatter = () => {
    for (const node of simulation.nodes) if (node !== primary) node.publish(1, 10);
  };
  for (let passed = 0; passed < 4 * TIMEOUT; passed += 200) {
    chatter();
    simulation.run(200);
  }
  for (const { id } of others)
    expect(primary.bus!.table.find(id)!.link!.createdAt).toBeGreaterThan(primary.now - 4 * TIMEOUT);
  expect([primary.bus!.myself.votes, keepsLease(TIMEOUT)]).toEqual([true, true]);
});

test('messages for a frozen peer are dropped and counted once it has failed, and flow again when it answers', () => {
  const { simulation, primaries } = start();
  const [publisher, peer] = primaries;
  const known = publisher.bus!.table.find(peer.id)!;
  const publishFor = (ms: number) => {
    let most = 0;
    for (let passed = 0; passed < ms; passed += 100) {
      publisher.publish(1, 1000);
      simulation.run(100);
      most = Math.max(most, known.link === null ? 0 : simulation.network.buffered(known.link));
    }
    return most;
  };
  peer.freeze(8 * TIMEOUT);
  publishFor(3 * TIMEOUT);
  expect(known.is(Flag.fail)).toBe(true);
  expect(publishFor(4 * TIMEOUT)).toBeLessThan((0.6 * TIMEOUT * 1000) / 100);
  expect(publisher.bus!.stats.publishBytesDropped).toBeGreaterThan(0);
  simulation.run(TIMEOUT + 500);
  known.flags |= Flag.fail;
  const before = peer.delivered;
  publisher.publish(500, 10_000);
  simulation.run(TIMEOUT);
  publisher.publish(1, 10);
  simulation.run(TIMEOUT);
  expect(peer.delivered).toBe(before + 501);
});
