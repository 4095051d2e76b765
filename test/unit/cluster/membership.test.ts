import { describe, expect, test } from 'vitest';
import { decodeExtensions } from '../../../src/bus/wire/extensions.js';
import { Flag, FULL_HEADER, GOSSIP_ENTRY, MessageFlag, MessageType } from '../../../src/bus/wire/wire.js';
import { publishBody } from '../../support/bus-messages.js';
import { Harness, id, saved, slotRange, TIMEOUT } from './harness.js';

const HALVES = [
  { name: 'a', slots: [0, 8191], epoch: 1 },
  { name: 'b', slots: [8192, 16383], epoch: 2 },
] as const;
const THIRDS = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
] as const;

describe('a new node', () => {
  test('has a random node ID and shard ID, and saves them', () => {
    const harness = new Harness(null);
    harness.bus.settle();
    expect(harness.myself.id).toMatch(/^[0-9a-f]{40}$/);
    expect(harness.myself.shardId).not.toBe(harness.myself.id);
    expect(harness.saves).toEqual([true]);
    expect(harness.bus.nodesConf()).toBe(
      `${harness.myself.id} :6379@16379,,tls-port=0,shard-id=${harness.myself.shardId} myself,master - 0 0 0 connected\n` +
        'vars currentEpoch 0 lastVoteEpoch 0\n',
    );
  });
});

describe('meeting', () => {
  test('MEET is sent until the node answers, which reveals its real ID', () => {
    const harness = new Harness(null);
    expect(harness.bus.commands.meet('10.0.0.7', 7000, 17000, 'me')).toBeNull();
    expect(harness.bus.commands.meet('10.0.0.7', 7000, 17000, 'me')).toBeNull();
    expect(harness.bus.table.count).toBe(2);
    harness.bus.tick();
    const link = harness.connecting.pop()!;
    harness.bus.linkUp(link);
    expect(harness.sent.map(({ message }) => message.body.kind)).toEqual(['meet']);
    // The connection breaks before the answer, so MEET is sent again.
    harness.bus.linkDown(link);
    harness.now += 100;
    harness.bus.tick();
    const again = harness.connecting.pop()!;
    harness.bus.linkUp(again);
    expect(harness.sent.map(({ message }) => message.body.kind)).toEqual(['meet', 'meet']);
    harness.bus.received(
      again,
      harness.bytes('b', MessageType.pong, { slots: slotRange(1, 2), configEpoch: 4 }),
    );
    const node = harness.node('b');
    expect(node.ip).toBe('10.0.0.7');
    expect(node.flags & (Flag.handshake | Flag.primary)).toBe(Flag.primary);
    expect(harness.sent.at(-1)!.message.body.kind).toBe('ping');
    // The PONG completed the handshake. The next message clears the MEET flag, and its claims are accepted.
    harness.links.set('b', { out: again, in: again });
    harness.receive('b', MessageType.pong, { slots: slotRange(1, 2), configEpoch: 4 });
    expect(node.is(Flag.meet)).toBe(false);
    expect(node.slots.ranges()).toEqual([[1, 2]]);
    expect(node.configEpoch).toBe(4);
  });

  test('a non-IP address is refused, and an IPv6 address is normalized', () => {
    const { bus } = new Harness(null);
    expect(bus.commands.meet('localhost', 1, 2, 'me')).toBe('Invalid node address specified: localhost:1');
    expect(bus.commands.meet('0:0::1', 1, 2, 'me')).toBeNull();
    expect(bus.table.nodes.at(-1)!.ip).toBe('::1');
  });

  test('a handshake that takes too long is given up', () => {
    const harness = new Harness(null);
    harness.bus.commands.meet('10.0.0.7', 7000, 17000, 'me');
    for (let passed = 0; passed <= TIMEOUT + 100; passed += 100) {
      harness.bus.tick();
      harness.now += 100;
    }
    expect(harness.bus.table.count).toBe(1);
    expect(harness.logged(/^Clusterbus handshake timeout 10.0.0.7:17000$/)).toBe(true);
  });

  test('an incoming MEET adds a handshake node but not the nodes that it names, and reveals our address', () => {
    const harness = new Harness(null);
    const link = harness.bus.accepted('10.0.0.2', '10.0.0.1', null);
    const gossip = [{ id: id('c') }, { id: id('d'), flags: Flag.primary | Flag.noaddr }];
    harness.bus.received(link, harness.bytes('b', MessageType.meet, { port: 7000, busPort: 17000, gossip }));
    expect(harness.myself.ip).toBe('10.0.0.1');
    const handshake = harness.bus.table.nodes.find((node) => node.is(Flag.handshake))!;
    expect(handshake).toMatchObject({ ip: '10.0.0.2', tcpPort: 7000, busPort: 17000 });
    expect(handshake.is(Flag.meet)).toBe(false);
    expect(harness.bus.table.find(id('c'))).toBeUndefined();
    expect(harness.bus.table.find(id('d'))).toBeUndefined();
    expect(harness.sent.map(({ message }) => message.body.kind)).toEqual(['pong']);
    // A second MEET on the same link has no effect.
    harness.bus.received(link, harness.bytes('b', MessageType.meet));
    expect(harness.bus.table.nodes.filter((node) => node.is(Flag.handshake))).toHaveLength(1);
  });

  test('the link of an unknown node is bound once gossip introduces the node', () => {
    const harness = Harness.up('a', HALVES);
    const link = harness.bus.accepted('10.0.0.3', '10.0.0.1', null);
    harness.bus.received(link, harness.bytes('c', MessageType.ping));
    harness.receive('b', MessageType.pong, { gossip: [{ id: id('c') }] });
    harness.bus.tick();
    expect(harness.node('c').inbound).toBe(link);
  });

  test('a PING from an unknown node is answered, but changes nothing', () => {
    const harness = new Harness(null);
    const link = harness.bus.accepted('10.0.0.2', '10.0.0.1', null);
    harness.bus.received(
      link,
      harness.bytes('b', MessageType.ping, { gossip: [{ id: id('c') }], currentEpoch: 9 }),
    );
    expect(harness.sent.map(({ message }) => message.body.kind)).toEqual(['pong']);
    expect(harness.bus.table.count).toBe(1);
    expect(harness.bus.currentEpoch).toBe(0);
    for (const type of [MessageType.authRequest, MessageType.mfstart]) {
      harness.bus.received(link, harness.bytes('b', type));
    }
    harness.bus.received(
      link,
      harness.bytes('b', MessageType.fail, { body: Buffer.from(harness.myself.id) }),
    );
    expect(harness.logged(/^Ignoring FAIL message from unknown node b+ about/)).toBe(true);
    expect(harness.sent).toHaveLength(1);
  });

  test('meeting ourselves or a known node changes at most its address', () => {
    const harness = Harness.up('a', HALVES);
    harness.bus.commands.meet('10.0.0.1', 6379, 16379, 'me');
    harness.bus.tick();
    harness.bus.received(harness.connecting.pop()!, harness.bytes('a', MessageType.pong));
    expect(harness.bus.table.count).toBe(2);
    harness.bus.commands.meet('10.0.0.55', 6379, 16379, 'me');
    harness.bus.tick();
    harness.bus.received(harness.connecting.pop()!, harness.bytes('b', MessageType.pong));
    expect(harness.bus.table.count).toBe(2);
    expect(harness.node('b').ip).toBe('10.0.0.55');
  });

  test('a node without an inbound link gets a new MEET, and a MEET from a known node causes a reconnect', () => {
    const harness = Harness.up('a', HALVES);
    harness.now += TIMEOUT + 100;
    harness.bus.linkDown(harness.links.get('b')!.in);
    harness.pass(TIMEOUT);
    expect(harness.sentTo('b')).not.toContain('meet');
    harness.pass(200);
    expect(harness.sentTo('b')).toContain('meet');
    expect(
      harness.logged(/^Sending MEET packet to node b+ .* because there is no inbound link for it$/),
    ).toBe(true);
    harness.pass(500);
    expect(harness.sentTo('b')).not.toContain('meet');

    const link = harness.bus.accepted('10.0.0.2', '', null);
    harness.bus.received(link, harness.bytes('b', MessageType.meet));
    expect(harness.done).toEqual(['close to b']);
    expect(
      harness.logged(
        /^Freeing outbound link to node b+ .* after receiving a MEET packet from this known node$/,
      ),
    ).toBe(true);
  });

  test('over TLS a busy node gets time to accept our connection', () => {
    const harness = Harness.up('a', HALVES, { tls: true });
    harness.now += TIMEOUT + 100;
    const link = harness.bus.accepted('10.0.0.2', '', null);
    const meet = () => harness.bus.received(link, harness.bytes('b', MessageType.meet));
    meet();
    expect(harness.done).toContain('close to b');
    harness.bus.tick();
    const ours = harness.connecting.at(-1)!;
    for (const [passed, closed] of [
      [0, false],
      [4 * TIMEOUT, false],
      [1, true],
    ] as const) {
      harness.now += passed;
      meet();
      harness.bus.tick();
      expect(ours.closed).toBe(closed);
    }
  });

  test('a change of client ports keeps the link, and a change of the bus port closes it', () => {
    const harness = Harness.up('a', HALVES);
    const { in: link, out } = harness.links.get('b')!;
    harness.bus.received(link, harness.bytes('b', MessageType.ping, { port: 7001, otherPort: 7002 }));
    expect(harness.node('b')).toMatchObject({ tcpPort: 7001, tlsPort: 7002, link: out });
    harness.bus.received(link, harness.bytes('b', MessageType.ping, { port: 7001, busPort: 17001 }));
    expect(harness.node('b')).toMatchObject({ busPort: 17001, link: null });
    expect(out.closed).toBe(true);
  });
});

describe('links', () => {
  test('a refused connection is retried ten times per half node timeout', () => {
    const harness = new Harness(saved('a', HALVES), { nodeTimeout: 10_000 });
    harness.bus.tick();
    harness.bus.linkFailed(harness.connecting.pop()!, 'Connection refused');
    let tries = 0;
    for (let passed = 0; passed < 5000; passed += 100) {
      harness.now += 100;
      harness.bus.tick();
      const link = harness.connecting.pop();
      if (link === undefined) continue;
      tries++;
      harness.bus.linkFailed(link, 'Connection refused');
    }
    expect(tries).toBe(10);
  });

  test('a silent link is reopened, and the time of the unanswered ping is kept', () => {
    const harness = Harness.up('a', HALVES);
    const { out } = harness.links.get('b')!;
    harness.pass(TIMEOUT, ['b']);
    const { pingSent } = harness.node('b');
    expect(pingSent).not.toBe(0);
    harness.pass(TIMEOUT / 2 + 200, ['b']);
    expect(out.closed).toBe(true);
    harness.bus.linkUp(harness.connecting.at(-1)!);
    expect(harness.node('b').pingSent).toBe(pingSent);
  });

  test('an idle node is skipped until one of its links closes or the settings change', () => {
    const harness = Harness.up('a', HALVES, { nodeTimeout: 20_000 });
    const { table } = harness.bus;
    const rests = () => table.lastAwake(table.count, harness.now) === harness.myself.position;
    harness.pass(100);
    expect(rests()).toBe(true);
    harness.forget();
    harness.bus.configured({ ...harness.settings, pingInterval: 50 });
    harness.pass(100);
    expect(harness.sentTo('b')).toContain('ping');
    for (const direction of ['out', 'in'] as const) {
      harness.bus.configured(harness.settings);
      harness.pass(100);
      expect(rests()).toBe(true);
      harness.bus.linkDown(harness.links.get('b')![direction]);
      expect(rests()).toBe(false);
      harness.connectAll();
    }
  });

  test('the newer of two connections from one node is kept', () => {
    const harness = Harness.up('a', HALVES);
    const second = harness.bus.accepted('10.0.0.2', '', null);
    harness.bus.received(second, harness.bytes('b', MessageType.ping));
    expect(harness.node('b').inbound).toBe(second);
    expect(harness.done).toEqual(['close from b']);
  });

  test('a link over the send buffer limit is closed and counted', () => {
    const harness = Harness.up('a', HALVES, { sendBufferLimit: 1000 });
    harness.buffered = 1000;
    harness.bus.tick();
    expect(harness.done).toEqual([]);
    harness.buffered = 1001;
    harness.bus.tick();
    expect(harness.done).toEqual(['close to b', 'close from b']);
    expect(harness.bus.views.info()).toContain('total_cluster_links_buffer_limit_exceeded:2\r\n');
    expect(
      harness.logged(
        /^Freeing cluster link\(to node b+ \(10.0.0.2:6379\), used memory: 1001\) due to exceeding/,
      ),
    ).toBe(true);
  });

  test('established links are counted', () => {
    const { bus } = Harness.up('a', HALVES);
    const counts = () => /inbound:(\d+)\r\n.*outbound:(\d+)/.exec(bus.views.info())!.slice(1).map(Number);
    const [inbound, outbound] = counts();
    expect(outbound).toBeGreaterThan(0);
    bus.accepted('10.0.0.9', '10.0.0.1', null);
    expect(counts()).toEqual([inbound! + 1, outbound]);
  });

  test('input on a closed link is ignored', () => {
    const harness = Harness.up('a', HALVES);
    const { out } = harness.links.get('b')!;
    harness.bus.linkDown(out);
    harness.bus.received(out, harness.bytes('b', MessageType.pong, { currentEpoch: 77 }));
    expect(harness.bus.currentEpoch).not.toBe(77);
  });

  test('an answer with another ID marks the node as NOADDR and FAIL', () => {
    const harness = Harness.up('a', THIRDS);
    const { out, in: inbound } = harness.links.get('b')!;
    harness.bus.linkDown(inbound);
    harness.bus.received(out, harness.bytes('x', MessageType.pong));
    const node = harness.node('b');
    expect(node.flags & (Flag.noaddr | Flag.fail)).toBe(Flag.noaddr | Flag.fail);
    expect([node.ip, node.tcpPort, node.busPort]).toEqual(['', 0, 0]);
    expect(out.closed).toBe(true);
    expect(harness.sentTo('c')).toContain('fail');
    expect(
      harness.logged(
        /^PONG contains mismatching sender ID\. About node b+ \(10.0.0.2:6379\) in shard b+ added/,
      ),
    ).toBe(true);
    harness.pass(200);
    expect(harness.connecting).toEqual([]);
  });
});

describe('pings', () => {
  test('a node that has been silent for half a node timeout is pinged', () => {
    const harness = Harness.up('a', HALVES, { nodeTimeout: 20_000 });
    harness.node('b').pongReceived = harness.now;
    harness.forget();
    const pinged: number[] = [];
    const since = harness.now;
    for (let passed = 0; passed < 10_500; passed += 100) {
      harness.now += 100;
      harness.bus.tick();
      if (harness.sentTo('b').includes('ping')) pinged.push(harness.now - since);
      // The ping is not answered, and no second one is sent meanwhile.
    }
    expect(pinged).toHaveLength(1);
    expect(pinged[0]).toBeLessThanOrEqual(10_100);
  });

  test('a node picked at random is pinged each second, the oldest pong first', () => {
    const members = [...'abcdefghij'].map((name, i) => ({ name, epoch: i }));
    const harness = Harness.up('a', members, { nodeTimeout: 60_000 });
    const pinged: string[] = [];
    for (let passed = 0; passed < 10_000; passed += 100) {
      harness.now += 100;
      harness.bus.tick();
      for (const { name } of members.slice(1)) {
        for (const kind of harness.sentTo(name)) if (kind === 'ping') pinged.push(name);
      }
      for (const name of pinged)
        if (harness.node(name).pingSent !== 0) harness.receive(name, MessageType.pong);
    }
    expect(pinged).toHaveLength(10);
    expect(new Set(pinged).size).toBeGreaterThan(4);
  });

  test('cluster-ping-interval makes pings more frequent', () => {
    const harness = Harness.up('a', HALVES, { nodeTimeout: 20_000, pingInterval: 300 });
    harness.forget();
    harness.pass(2000);
    expect(harness.sentTo('b').filter((kind) => kind === 'ping').length).toBeGreaterThanOrEqual(4);
  });

  test('a ping gossips about a tenth of the nodes, at least three, and all unreachable ones', () => {
    const members = Array.from({ length: 60 }, (_, i) => ({
      name: String.fromCharCode(97 + (i % 26)) + (i < 26 ? '' : i < 52 ? '1' : '2'),
      epoch: i,
    }));
    const cluster = saved('a', [{ name: 'a' }, { name: 'b' }]);
    const nodes = members
      .slice(2)
      .map((_, i) => ({ ...cluster.nodes[1]!, id: i.toString(36).padStart(40, '0') }));
    const harness = new Harness({ ...cluster, nodes: [...cluster.nodes, ...nodes] });
    harness.bus.tick();
    for (const link of harness.connecting.splice(0)) {
      harness.links.set(link.node!.id, { out: link, in: link });
      harness.bus.linkUp(link);
    }
    const gossiped = () => {
      const { body, bytes } = harness.sent.at(-1)!.message;
      if (body.kind !== 'ping') throw new Error(body.kind);
      expect(bytes.length).toBe(FULL_HEADER + body.gossip.length);
      const ids = [];
      for (let at = 0; at < body.gossip.length; at += GOSSIP_ENTRY)
        ids.push(body.gossip.toString('latin1', at, at + 40));
      expect(ids).not.toContain(id('a'));
      return ids;
    };
    expect(new Set(gossiped()).size).toBe(6);
    const [first, second] = nodes;
    for (const node of [first!, second!]) harness.bus.table.markPfail(harness.bus.table.find(node.id)!);
    harness.bus.linkUp(harness.bus.table.find(id('b'))!.link!);
    const ids = gossiped();
    expect(ids.slice(-2)).toEqual([first!.id, second!.id]);
    expect(new Set(ids).size).toBe(ids.length);
  });

  test('extensions are sent only to nodes known to support them, but the flag is always set', () => {
    const announced = { hostname: 'h.example', nodename: 'ada', availabilityZone: 'z' };
    const harness = new Harness(saved('a', HALVES), {
      announced: { clientIpv4: '', clientIpv6: '', clientPort: 0, clientTlsPort: 0, ...announced },
    });
    harness.bus.tick();
    const link = harness.connecting.pop()!;
    harness.bus.linkUp(link);
    let { message } = harness.sent.pop()!;
    expect(message.header!.messageFlags & MessageFlag.extensions).not.toBe(0);
    if (message.body.kind === 'ping') expect(message.body.extensions).toEqual([]);
    harness.bus.received(link, harness.bytes('b', MessageType.pong));
    harness.bus.linkUp(link);
    ({ message } = harness.sent.pop()!);
    if (message.body.kind !== 'ping') throw new Error(message.body.kind);
    const { extensions } = decodeExtensions(message.bytes, message.body.extensions);
    expect(extensions).toMatchObject({ announced, shardId: id('a') });
  });
});

describe('gossip', () => {
  test('adds an unknown node, unless it is blacklisted or has no address', () => {
    const harness = Harness.up('a', HALVES);
    harness.receive('b', MessageType.pong, {
      gossip: [{ id: id('x'), ip: '10.9.9.9', flags: Flag.replica | Flag.myself }],
    });
    expect(harness.node('x')).toMatchObject({ ip: '10.9.9.9', isReplica: true });
    expect(harness.node('x').is(Flag.myself)).toBe(false);
    expect(harness.bus.commands.forget(id('x'), 'me')).toBeNull();
    harness.receive('b', MessageType.pong, {
      gossip: [{ id: id('x') }, { id: id('y'), flags: Flag.noaddr }],
    });
    expect(harness.bus.table.count).toBe(2);
    harness.now += 60_001;
    harness.receive('b', MessageType.pong, { gossip: [{ id: id('x') }] });
    expect(harness.bus.table.count).toBe(3);
  });

  test('is discarded entirely if one entry has an invalid ID', () => {
    const harness = Harness.up('a', HALVES);
    harness.receive('b', MessageType.pong, { gossip: [{ id: id('x') }, { id: 'Y'.repeat(40) }] });
    expect(harness.bus.table.find(id('x'))).toBeUndefined();
    expect(harness.logged(/^Node b+ \(10.0.0.2:6379\) gossiped 1 nodes with invalid IDs\.$/)).toBe(true);
  });

  test('updates the pong time of a node, within the clock tolerance', () => {
    const harness = Harness.up('a', THIRDS);
    const node = harness.node('c');
    node.pongReceived = harness.now - 5000;
    const sendGossip = (ms: number, flags: number = Flag.primary) =>
      harness.receive('b', MessageType.pong, {
        gossip: [{ id: id('c'), flags, pongReceived: Math.floor(ms / 1000) }],
      });
    sendGossip(harness.now - 2000);
    const heard = Math.floor((harness.now - 2000) / 1000) * 1000;
    expect(node.pongReceived).toBe(heard);
    sendGossip(harness.now - 3000);
    sendGossip(harness.now + 2000);
    sendGossip(harness.now, Flag.primary | Flag.pfail);
    expect(node.pongReceived).toBe(heard);
  });

  test('updates the address of a node that we cannot reach', () => {
    const harness = Harness.up('a', THIRDS);
    harness.bus.table.markPfail(harness.node('c'));
    harness.receive('b', MessageType.pong, { gossip: [{ id: id('c'), ip: '10.7.7.7', port: 7 }] });
    expect(harness.node('c')).toMatchObject({ ip: '10.7.7.7', tcpPort: 7 });
    expect(harness.done).toEqual(['close to c']);
    expect(harness.logged(/^Address updated for node c+ \(10.7.7.7:7\), now 10.7.7.7:7$/)).toBe(true);
    // A reachable node keeps its address.
    harness.receive('c', MessageType.pong, { gossip: [{ id: id('b'), ip: '10.7.7.7' }] });
    expect(harness.node('b').ip).toBe('10.0.0.2');
  });

  test('a PING from another address updates the address of the node, also for replication', () => {
    const harness = Harness.up('b', [
      { name: 'a', slots: [0, 16383], epoch: 1 },
      { name: 'b', of: 'a' },
    ]);
    const link = harness.bus.accepted('10.8.8.8', '', null);
    harness.bus.received(link, harness.bytes('a', MessageType.ping));
    expect(harness.node('a').ip).toBe('10.8.8.8');
    expect(harness.done).toContain('replicate a moved');
    harness.bus.received(link, harness.bytes('a', MessageType.ping, { ip: '192.0.2.5' }));
    expect(harness.node('a').ip).toBe('192.0.2.5');
  });
});

describe('extensions', () => {
  test('announced values are kept for as long as the node sends them', () => {
    const harness = Harness.up('a', HALVES);
    const announced = { ...harness.node('b').announced, hostname: 'b.example', clientPort: 5 };
    harness.receive('b', MessageType.pong, { extensions: { announced } });
    expect(harness.node('b').announced).toEqual(announced);
    harness.bus.settle();
    expect(harness.saves.length).toBe(1);
    harness.receive('b', MessageType.pong);
    harness.bus.settle();
    expect(harness.saves.length).toBe(1);
    harness.receive('b', MessageType.pong, { extensions: { announced: { ...announced, hostname: '' } } });
    expect(harness.node('b').announced.hostname).toBe('');
  });

  test('a node forgotten elsewhere is forgotten here too, unless it is this node or its primary', () => {
    const harness = Harness.up('b', [
      { name: 'a', slots: [0, 16383], epoch: 1 },
      { name: 'b', of: 'a' },
      { name: 'c' },
    ]);
    const forgotten = ['a', 'b', 'c', 'x'].map((name) => ({ id: id(name), ttl: 30 }));
    harness.receive('a', MessageType.pong, { extensions: { forgotten } });
    expect(harness.bus.table.nodes.map((node) => node.id[0]).sort()).toEqual(['a', 'b']);
    expect(harness.bus.table.isForgotten(id('c'), harness.now + 30_000)).toBe(true);
    expect(harness.bus.table.isForgotten(id('c'), harness.now + 30_001)).toBe(false);
    // The blacklist entry is passed on.
    harness.forget();
    harness.receiveInbound('a', MessageType.ping);
    const { body, bytes } = harness.lastTo('a', 'pong');
    if (body.kind !== 'pong') throw new Error(body.kind);
    expect(decodeExtensions(bytes, body.extensions).extensions.forgotten).toEqual([{ id: id('c'), ttl: 30 }]);
  });

  test('a primary announces its shard, and a replica stays in the shard of its primary', () => {
    const harness = Harness.up('b', [
      { name: 'a', slots: [0, 16383], epoch: 1 },
      { name: 'b', of: 'a' },
      { name: 'c', of: 'a' },
    ]);
    harness.receive('c', MessageType.pong, { extensions: { shardId: id('x') } });
    expect(harness.node('c').shardId).toBe(id('a'));
    expect(harness.logged(/diverges from existing primary shard id a+, rejecting!$/)).toBe(true);
    harness.receive('a', MessageType.pong, { extensions: { shardId: id('x') } });
    expect(harness.node('a').shardId).toBe(id('x'));
    expect(harness.myself.shardId).toBe(id('x'));
    expect(harness.bus.views.myShardId).toBe(id('x'));
    harness.receive('c', MessageType.pong, { extensions: { shardId: null } });
    expect(harness.node('c').shardId).toBe(id('x'));
  });
});

describe('pub/sub and module messages', () => {
  test('use the light header only for nodes that support it, and modules only after an answer on the link', () => {
    const harness = Harness.up('a', THIRDS);
    harness.receive('c', MessageType.pong, { flags: Flag.primary });
    harness.forget();
    harness.bus.publish('news', 'rain', false);
    expect(harness.lastTo('b', 'publish').header).toBeNull();
    expect(harness.lastTo('c', 'publish').header!.sender).toBe(id('a'));
    // A new link has had no PONG yet.
    harness.node('b').link!.pongs = 0;
    harness.bus.sendModule(harness.node('b'), 1n, 1, Buffer.from('sun'));
    expect(harness.lastTo('b', 'module').header).not.toBeNull();
  });

  test('sharded ones go to the shard only', () => {
    const harness = Harness.up('a', [
      { name: 'a', slots: [0, 8000], epoch: 1 },
      { name: 'b', of: 'a' },
      { name: 'c', slots: [8001, 16383], epoch: 2 },
    ]);
    harness.bus.publish('news', 'rain', true);
    expect(harness.sentTo('b')).toEqual(['publishshard']);
    expect(harness.sentTo('c')).toEqual([]);
  });

  test('are delivered only from known nodes', () => {
    const harness = Harness.up('a', HALVES);
    const other = new Harness(saved('b', HALVES));
    other.connectAll();
    other.forget();
    for (const sharded of [false, true]) other.bus.publish('c', 'm', sharded);
    other.bus.sendModule(null, 7n, 3, Buffer.from('p'));
    const { in: inbound } = harness.links.get('b')!;
    for (const { message } of other.sent) harness.bus.received(inbound, message.bytes);
    expect(harness.done).toEqual(['publish c m', 'module b 7 3 p']);
    const stranger = harness.bus.accepted('10.0.0.66', '', null);
    harness.done = [];
    const [light] = other.sent;
    harness.bus.received(stranger, light!.message.bytes);
    expect(harness.done).toEqual(['close from ?']);
    expect(
      harness.logged(
        /^Closing link for node <unknown> .* that sent a lightweight message of type publish as its/,
      ),
    ).toBe(true);
  });
});

describe('DEBUG', () => {
  test('drops messages of one type or all types, and optionally closes their link', () => {
    const harness = Harness.up('a', HALVES);
    const { debug, stats } = harness.bus;
    debug.dropType = MessageType.publish;
    const publish = (sharded: boolean) => {
      const type = sharded ? MessageType.publishshard : MessageType.publish;
      harness.receive('b', type, { body: publishBody(Buffer.from('c'), Buffer.from('m')) });
    };
    publish(false);
    publish(true);
    expect(harness.done).toEqual(['spublish c m']);
    expect(stats.received[MessageType.publish]).toBe(1);
    expect(harness.logged(/^Dropping packet of type publish that matches debug drop filter$/)).toBe(true);
    debug.dropType = -2;
    debug.closeOnDrop = true;
    publish(true);
    expect(harness.done).toEqual(['spublish c m', 'close to b']);
    expect(harness.logged(/^Closing link for matching packet type publishshard$/)).toBe(true);
  });

  test('disables random pings and reconnects, and kills links', () => {
    const harness = Harness.up('a', HALVES, { nodeTimeout: 60_000 });
    harness.bus.debug.noRandomPing = true;
    harness.bus.debug.noReconnection = true;
    harness.forget();
    harness.pass(5000);
    expect(harness.sentTo('b')).toEqual([]);
    harness.bus.killLinks(harness.node('b'), 'from');
    harness.bus.killLinks(harness.node('b'), 'to');
    expect(harness.done).toEqual(['close from b', 'close to b']);
    harness.pass(5000);
    expect(harness.connecting).toEqual([]);
    harness.bus.debug.noReconnection = false;
    harness.pass(100);
    expect(harness.connecting).toHaveLength(1);
    harness.bus.linkFailed(harness.connecting[0]!, 'refused');
    harness.bus.killLinks(harness.node('b'), 'all');
    expect(harness.done).toEqual(['close from b', 'close to b']);
  });
});

describe('statistics', () => {
  test('count messages and bytes by type and direction', () => {
    const harness = Harness.up('a', HALVES);
    harness.bus.publish('ab', 'cde', false);
    const { stats } = harness.bus;
    expect(stats.sent[MessageType.publish]).toBe(1);
    expect(stats.pubsubBytesSent).toBe(16 + 8 + 5);
    const info = harness.bus.views.info();
    expect(info).toContain('cluster_stats_messages_publish_sent:1\r\n');
    expect(info).not.toContain('mfstart');
    const total = stats.sent.reduce((sum, count) => sum + count, 0);
    expect(info).toContain(`cluster_stats_messages_sent:${total}\r\n`);
    // An invalid message is counted too.
    const before = stats.received[MessageType.pong]!;
    harness.bus.received(harness.links.get('b')!.out, harness.bytes('b', MessageType.pong).subarray(0, 2300));
    expect(stats.received[MessageType.pong]).toBe(before + 1);
  });
});
