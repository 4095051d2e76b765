import { describe, expect, test } from 'vitest';
import { Flag, MessageType } from '../../../src/bus/wire/wire.js';
import { Harness, id, saved, TIMEOUT } from './harness.js';

const FIVE = [
  { name: 'a', slots: [0, 3000], epoch: 1 },
  { name: 'b', slots: [3001, 6000], epoch: 2 },
  { name: 'c', slots: [6001, 9000], epoch: 3 },
  { name: 'd', slots: [9001, 12000], epoch: 4 },
  { name: 'e', slots: [12001, 16383], epoch: 5 },
] as const;

/** Has one primary report another as unreachable. */
function report(
  harness: Harness,
  from: string,
  about: string,
  flags: number = Flag.primary | Flag.pfail,
): void {
  harness.receive(from, MessageType.pong, { gossip: [{ id: id(about), flags }] });
}

describe('PFAIL', () => {
  test('is set after a node timeout without an answer, and not before', () => {
    const harness = Harness.up('a', FIVE);
    harness.pass(100, ['b']);
    while (harness.node('b').pingSent === 0) harness.pass(100, ['b']);
    const { pingSent } = harness.node('b');
    while (harness.now - pingSent < TIMEOUT) {
      harness.pass(100, ['b']);
      expect(harness.node('b').is(Flag.pfail)).toBe(harness.now - pingSent > TIMEOUT);
    }
    harness.pass(100, ['b']);
    expect(harness.node('b').is(Flag.pfail)).toBe(true);
    expect(harness.bus.table.pfail).toEqual(new Set([harness.node('b')]));
    // The link is reopened, and a PONG on it clears the flag.
    const link = harness.connecting.at(-1)!;
    harness.bus.linkUp(link);
    harness.bus.received(link, harness.bytes('b', MessageType.pong));
    expect(harness.node('b').is(Flag.pfail)).toBe(false);
    expect(harness.bus.table.pfail.size).toBe(0);
  });

  test('is not set on a node that still sends data', () => {
    const harness = Harness.up('a', FIVE);
    for (let i = 0; i < 30; i++) {
      harness.receiveInbound('b', MessageType.ping);
      harness.pass(100, ['b']);
    }
    expect(harness.node('b').pingSent).not.toBe(0);
    expect(harness.node('b').is(Flag.pfail)).toBe(false);
  });
});

describe('FAIL', () => {
  test('is set and broadcast when a majority of primaries, including us, cannot reach a node', () => {
    const harness = Harness.up('a', FIVE);
    harness.bus.table.markPfail(harness.node('b'));
    report(harness, 'c', 'b');
    expect(harness.node('b').failed).toBe(false);
    expect(harness.bus.commands.countFailureReports(id('b'))).toEqual({ count: 1 });
    // A repeated report counts only once.
    report(harness, 'c', 'b');
    expect(harness.node('b').failed).toBe(false);
    report(harness, 'd', 'b', Flag.primary | Flag.fail);
    expect(harness.node('b').failed).toBe(true);
    expect(harness.node('b').is(Flag.pfail)).toBe(false);
    expect(harness.lastTo('e', 'fail').body).toEqual({ kind: 'fail', about: id('b') });
    expect(harness.logged(/^Marking node b+ \(10.0.0.2:6379\) as failing \(quorum reached\)\.$/)).toBe(true);
    harness.bus.settle();
    expect(harness.done).toEqual(['down']);
    expect(
      harness.logged(
        /^Cluster is currently down: At least one hash slot is not served by any available node\./,
      ),
    ).toBe(true);
  });

  test('is reached quickly: a node that suspects another pings every primary within the ping interval', () => {
    const members = [...'abcdefghijkl'].map((name, i) => ({
      name,
      epoch: i,
      slots: [100 * i, 100 * i + 99] as const,
    }));
    const harness = Harness.up('a', members, { nodeTimeout: 20_000 });
    harness.bus.table.markPfail(harness.node('b'));
    harness.forget();
    harness.pass(1300, ['b']);
    for (const { name } of members.slice(2)) {
      expect(harness.sentTo(name)).toContain('ping');
    }
  });

  test('needs a majority even right after startup', () => {
    const members = FIVE.map((one) =>
      one.name === 'b' ? { ...one, flags: Flag.primary | Flag.pfail } : one,
    );
    const harness = new Harness(saved('a', members));
    harness.bus.settle();
    harness.bus.tick();
    for (const link of harness.connecting.splice(0))
      harness.links.set(link.node!.id[0]!, { out: link, in: link });
    report(harness, 'c', 'b');
    expect(harness.node('b').failed).toBe(false);
    report(harness, 'd', 'b');
    expect(harness.node('b').failed).toBe(true);
  });

  test('is not set on a node that we can reach, whatever others report', () => {
    const harness = Harness.up('a', FIVE);
    for (const from of ['c', 'd', 'e']) report(harness, from, 'b');
    expect(harness.node('b').failed).toBe(false);
  });

  test('reports of replicas and slotless primaries do not count', () => {
    const harness = Harness.up('a', [...FIVE, { name: 'f', of: 'c' }, { name: 'g', epoch: 9 }]);
    harness.bus.table.markPfail(harness.node('b'));
    report(harness, 'c', 'b');
    report(harness, 'f', 'b');
    report(harness, 'g', 'b');
    expect(harness.bus.commands.countFailureReports(id('b'))).toEqual({ count: 1 });
  });

  test('reports expire after two node timeouts, and can be withdrawn', () => {
    const harness = Harness.up('a', FIVE);
    report(harness, 'c', 'b');
    expect(
      harness.logged(/^Node c+ \(10.0.0.3:6379\) reported node b+ \(10.0.0.2:6379\) as not reachable\.$/),
    ).toBe(true);
    harness.now += 2 * TIMEOUT - 1;
    expect(harness.bus.commands.countFailureReports(id('b'))).toEqual({ count: 1 });
    harness.now += 1;
    expect(harness.bus.commands.countFailureReports(id('b'))).toEqual({ count: 0 });
    report(harness, 'c', 'b');
    report(harness, 'c', 'b', Flag.primary);
    expect(harness.bus.commands.countFailureReports(id('b'))).toEqual({ count: 0 });
    expect(harness.logged(/reported node b+ .* is back online\.$/)).toBe(true);
    expect(harness.bus.commands.countFailureReports(id('x'))).toEqual({ error: `Unknown node ${id('x')}` });
  });

  test('is accepted from a FAIL message of a known node', () => {
    const harness = Harness.up('a', FIVE);
    harness.receive('c', MessageType.fail, { body: Buffer.from(id('b')) });
    expect(harness.node('b').failed).toBe(true);
    // FAIL messages about ourselves or an unknown node are ignored.
    harness.receive('c', MessageType.fail, { body: Buffer.from(id('a')) });
    harness.receive('c', MessageType.fail, { body: Buffer.from(id('x')) });
    expect(harness.myself.failed).toBe(false);
  });

  test('is cleared at once for a replica that answers, and after two node timeouts for a primary with slots', () => {
    const harness = Harness.up('a', [...FIVE, { name: 'f', of: 'c' }]);
    for (const name of ['b', 'f']) harness.receive('c', MessageType.fail, { body: Buffer.from(id(name)) });
    harness.receive('f', MessageType.pong);
    expect(harness.node('f').failed).toBe(false);
    expect(harness.logged(/^Clear FAIL state for node f+ .*: replica is reachable again\.$/)).toBe(true);
    harness.now += 2 * TIMEOUT;
    harness.receive('b', MessageType.pong);
    expect(harness.node('b').failed).toBe(true);
    harness.now += 1;
    harness.receive('b', MessageType.pong);
    expect(harness.node('b').failed).toBe(false);
    expect(harness.logged(/: is reachable again and nobody is serving its slots after some time\.$/)).toBe(
      true,
    );
  });
});

describe('the state of the cluster', () => {
  test('a primary that has just started serves after two seconds, a replica at once', () => {
    const harness = new Harness(saved('a', FIVE));
    harness.bus.settle();
    harness.connectAll();
    harness.pass(1900);
    expect(harness.bus.up).toBe(false);
    harness.pass(200);
    expect(harness.bus.up).toBe(true);
    expect(harness.logged(/^Cluster state changed: ok$/)).toBe(true);
    const replica = new Harness(saved('f', [...FIVE, { name: 'f', of: 'a' }]));
    replica.bus.settle();
    expect(replica.bus.up).toBe(true);
  });

  test('unassigned slots bring the cluster down, unless full coverage is not required', () => {
    for (const requireFullCoverage of [true, false]) {
      const harness = Harness.up('a', FIVE, { requireFullCoverage });
      expect(harness.bus.commands.delSlots([5])).toBeNull();
      harness.bus.settle();
      expect(harness.bus.up).toBe(!requireFullCoverage);
    }
  });

  test('a minority partition is down, and its primary waits before it serves again', () => {
    const harness = Harness.up('a', FIVE, { requireFullCoverage: false });
    const { table } = harness.bus;
    table.markPfail(harness.node('b'));
    table.markPfail(harness.node('c'));
    harness.bus.commands.saveConfig();
    harness.bus.tick();
    harness.bus.settle();
    expect(harness.bus.up).toBe(true);
    table.markPfail(harness.node('d'));
    // A FAIL message triggers the state evaluation.
    harness.receive('e', MessageType.fail, { body: Buffer.from(id('b')) });
    harness.bus.settle();
    expect(harness.bus.up).toBe(false);
    expect(harness.logged(/^Cluster is currently down: I am part of a minority partition\.$/)).toBe(true);
    expect(harness.bus.views.info()).toContain('cluster_state:fail\r\n');
    // All nodes answer again, but the rejoin delay has not passed yet.
    const since = harness.now;
    harness.pass(100);
    for (const name of ['b', 'c', 'd']) harness.receive(name, MessageType.pong);
    harness.bus.settle();
    while (!harness.bus.up && harness.now - since < 10 * TIMEOUT) harness.pass(100);
    expect(harness.now - since).toBeGreaterThanOrEqual(TIMEOUT);
    expect(harness.now - since).toBeLessThanOrEqual(4 * TIMEOUT);
  });
});
