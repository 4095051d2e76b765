import { describe, expect, test } from 'vitest';
import { Flag, MessageFlag, MessageType } from '../../../src/bus/wire/wire.js';
import { parseNodesConf } from '../../../src/cluster/view/nodes-conf.js';
import { Harness, id, slotRange, TIMEOUT } from './harness.js';

/** Three shards: a with the replicas r and s, b, and c with the replica t. */
const CLUSTER = [
  { name: 'a', slots: [0, 5000], epoch: 1 },
  { name: 'b', slots: [5001, 10000], epoch: 2 },
  { name: 'c', slots: [10001, 16383], epoch: 3 },
  { name: 'r', of: 'a' },
  { name: 's', of: 'a' },
  { name: 't', of: 'c' },
] as const;

/** min(node timeout / 30, 500) */
const DELAY = Math.floor(TIMEOUT / 30);

function fail(harness: Harness, name: string, by = 'b'): void {
  harness.receive(by, MessageType.fail, { body: Buffer.from(id(name)) });
}

/** Replica r just after its primary a has failed. `siblingOffset` is the offset of its sibling s. */
function orphan(settings = {}, offset = 100, siblingOffset = 50): Harness {
  const harness = Harness.up('r', CLUSTER, settings);
  harness.offset = offset;
  harness.receive('s', MessageType.pong, { offset: siblingOffset });
  harness.forget();
  fail(harness, 'a');
  harness.bus.settle();
  return harness;
}

function delayOf(harness: Harness): number {
  const line = harness.log.find((text) => text.startsWith('Start of election delayed'))!;
  return Number(/for (\d+) milliseconds/.exec(line)![1]);
}

describe('an election', () => {
  test('waits exactly as long as DEBUG CLUSTER-FAILOVER-DELAY says', () => {
    const harness = Harness.up('r', CLUSTER);
    harness.offset = 100;
    harness.bus.debug.failoverDelay = 3000;
    fail(harness, 'a');
    harness.bus.settle();
    expect(delayOf(harness)).toBe(3000);
  });

  test('requests votes, is won with a majority, and promotes the replica', () => {
    const harness = orphan();
    expect(harness.myself.is(Flag.myPrimaryFail)).toBe(true);
    const delay = delayOf(harness);
    expect(delay).toBeGreaterThanOrEqual(DELAY);
    expect(delay).toBeLessThan(2 * DELAY);
    expect(harness.logged(/\(rank #0, primary rank #0, offset 100\)\.$/)).toBe(true);
    // The sibling replica receives our offset.
    expect(harness.lastTo('s', 'pong').header!.offset).toBe(100);
    expect(() => harness.lastTo('b', 'auth-req')).toThrow('no auth-req was sent');

    harness.pass(200, ['a']);
    const request = harness.lastTo('b', 'auth-req').header!;
    expect(request.currentEpoch).toBe(4);
    expect(request.configEpoch).toBe(1);
    expect(request.messageFlags & MessageFlag.forceAck).toBe(0);
    expect(harness.bus.currentEpoch).toBe(4);
    expect(harness.logged(/^Starting a failover election for epoch 4, node config epoch is 1$/)).toBe(true);
    expect(harness.saves).toContain(true);

    harness.receive('b', MessageType.authAck);
    harness.bus.settle();
    expect(harness.myself.isReplica).toBe(true);
    expect(
      harness.logged(/^Currently unable to failover: Waiting for votes, but majority still not reached\.$/),
    ).toBe(true);
    expect(harness.logged(/^Needed quorum: 2\. Number of votes received so far: 0$/)).toBe(true);
    harness.receive('c', MessageType.authAck);
    harness.bus.settle();
    expect(harness.myself.isPrimary).toBe(true);
    expect(harness.myself.configEpoch).toBe(4);
    expect(harness.myself.slots.ranges()).toEqual([[0, 5000]]);
    expect(harness.myself.is(Flag.myPrimaryFail)).toBe(false);
    expect(harness.done).toContain('primary');
    expect(harness.bus.up).toBe(true);
    expect(harness.lastTo('b', 'pong').header).toMatchObject({ replicaOf: null, configEpoch: 4 });
    expect(harness.logged(/^Failover election won: I'm the new primary\.$/)).toBe(true);
    expect(harness.logged(/^configEpoch set to 4 after successful failover$/)).toBe(true);
  });

  test('ignores votes from non-voters and from an earlier epoch', () => {
    const harness = orphan();
    harness.pass(200, ['a']);
    harness.receive('t', MessageType.authAck);
    harness.receive('b', MessageType.authAck, { currentEpoch: 3 });
    harness.receive('c', MessageType.authAck);
    harness.bus.settle();
    expect(harness.myself.isReplica).toBe(true);
  });

  test('two primaries of one shard have one vote', () => {
    const harness = orphan();
    harness.receive('b', MessageType.pong, { currentEpoch: 5 });
    harness.pass(200, ['a']);
    expect(harness.lastTo('b', 'auth-req').header!.currentEpoch).toBe(6);
    harness.receive('c', MessageType.authAck);
    harness.receive('t', MessageType.pong, {
      replicaOf: null,
      configEpoch: 5,
      slots: slotRange(10001, 16383),
    });
    harness.receive('t', MessageType.authAck);
    harness.bus.settle();
    expect(harness.myself.isReplica).toBe(true);
    harness.receive('b', MessageType.authAck);
    harness.bus.settle();
    expect(harness.myself.isPrimary).toBe(true);
  });

  test('ignores late votes for the previous election during the delay of the next', () => {
    const harness = orphan({}, 100, 101);
    harness.receive('b', MessageType.authAck);
    harness.receive('c', MessageType.authAck);
    harness.pass(300, ['a']);
    expect(harness.lastTo('b', 'auth-req').header!.currentEpoch).toBe(4);
    expect(harness.myself.isReplica).toBe(true);
  });

  test('is delayed longer for a replica with a lower offset, or an equal offset and a greater ID', () => {
    expect(delayOf(orphan({}, 100, 101))).toBeGreaterThanOrEqual(3 * DELAY);
    expect(delayOf(orphan({}, 100, 100))).toBeLessThan(2 * DELAY);
    const harness = Harness.up('s', CLUSTER);
    harness.offset = 100;
    harness.receive('r', MessageType.pong, { offset: 100 });
    fail(harness, 'a');
    harness.bus.settle();
    expect(delayOf(harness)).toBeGreaterThanOrEqual(3 * DELAY);
    expect(harness.logged(/\(rank #1, primary rank #0, offset 100\)\.$/)).toBe(true);
    // The sibling turns out not to compete, which changes our rank.
    harness.receive('r', MessageType.pong, { offset: 100, flags: Flag.replica | Flag.nofailover });
    harness.now += 1;
    harness.bus.tick();
    expect(
      harness.logged(
        new RegExp(`^Replica rank updated to #0, added ${-2 * DELAY} milliseconds of delay\\.$`),
      ),
    ).toBe(true);
  });

  test('waits for shards with smaller ids whose primaries failed too', () => {
    const harness = Harness.up('t', CLUSTER);
    harness.offset = 100;
    fail(harness, 'a');
    fail(harness, 'c');
    harness.bus.settle();
    expect(harness.logged(/\(rank #0, primary rank #1, offset 100\)\.$/)).toBe(true);
    expect(delayOf(harness)).toBeGreaterThanOrEqual(2 * DELAY);
    harness.receive('r', MessageType.authRequest, {
      currentEpoch: 9,
      configEpoch: 1,
      slots: slotRange(0, 5000),
    });
    harness.receive('r', MessageType.pong, { replicaOf: null, configEpoch: 9, slots: slotRange(0, 5000) });
    harness.now += 1;
    harness.bus.tick();
    expect(harness.logged(/^Failed primary rank updated to #0, added -\d+ milliseconds of delay\.$/)).toBe(
      true,
    );
  });

  test('is delayed longer for a replica without data', () => {
    expect(delayOf(orphan({}, 0, 0))).toBeGreaterThanOrEqual(500 + DELAY);
  });

  test('starts at once and forces votes when all replicas know of the failure and none ranks higher', () => {
    const harness = Harness.up('r', CLUSTER);
    harness.offset = 100;
    harness.receive('s', MessageType.pong, { offset: 50, flags: Flag.replica | Flag.myPrimaryFail });
    harness.forget();
    fail(harness, 'a');
    harness.bus.settle();
    expect(
      harness.logged(/^This is the best ranked replica and can initiate the election immediately\.$/),
    ).toBe(true);
    expect(delayOf(harness)).toBe(0);
    expect(harness.lastTo('b', 'auth-req').header!.messageFlags & MessageFlag.forceAck).not.toBe(0);
  });

  test('starts as soon as the other replicas know of the failure', () => {
    const harness = orphan();
    harness.receive('s', MessageType.pong, { offset: 50, flags: Flag.replica | Flag.myPrimaryFail });
    harness.now += 1;
    harness.bus.tick();
    expect(
      harness.logged(/^Myself become the best ranked replica, initiate the election immediately\.$/),
    ).toBe(true);
    expect(harness.lastTo('b', 'auth-req').header!.currentEpoch).toBe(4);
  });

  test('expires, and is held again', () => {
    const harness = orphan();
    harness.pass(200, ['a']);
    harness.pass(2 * TIMEOUT, ['a']);
    expect(harness.logged(/^Currently unable to failover: Failover attempt expired\.$/)).toBe(true);
    harness.pass(3 * TIMEOUT, ['a']);
    expect(harness.bus.currentEpoch).toBe(5);
    // Votes for the first election do not count in the second.
    harness.receive('b', MessageType.authAck, { currentEpoch: 4 });
    harness.receive('c', MessageType.authAck, { currentEpoch: 4 });
    harness.bus.settle();
    expect(harness.myself.isReplica).toBe(true);
  });

  test('restarts when a primary claims its epoch', () => {
    const harness = orphan();
    harness.pass(200, ['a']);
    harness.receive('c', MessageType.pong, { configEpoch: 4, currentEpoch: 4 });
    expect(
      harness.logged(
        /^Failover election in progress for epoch 4, but received a claim from node c+ .* Resetting the/,
      ),
    ).toBe(true);
    harness.pass(300, ['a']);
    expect(harness.bus.currentEpoch).toBe(5);
  });

  test('waits briefly after an operator has promoted another replica', () => {
    const claim = { replicaOf: null, currentEpoch: 5, configEpoch: 5, slots: slotRange(10001, 16383) };
    const voted = orphan();
    voted.receive('t', MessageType.authRequest, {
      currentEpoch: 5,
      configEpoch: 3,
      slots: slotRange(10001, 16383),
    });
    voted.receive('t', MessageType.pong, claim);
    voted.pass(300, ['a']);
    expect(voted.lastTo('b', 'auth-req').header!.currentEpoch).toBe(6);

    const ordered = orphan();
    ordered.receive('t', MessageType.pong, claim);
    ordered.pass(900, ['a']);
    expect(() => ordered.lastTo('b', 'auth-req')).toThrow('no auth-req was sent');
    ordered.pass(600, ['a']);
    expect(ordered.lastTo('b', 'auth-req').header!.currentEpoch).toBe(6);
  });

  test('is not held if the data is too old, the configuration forbids it, or the primary is healthy', () => {
    const old = Harness.up('r', CLUSTER, { replicaValidityFactor: 1, replicaPingPeriod: 1000 });
    old.offset = 1;
    old.dataAge = 3 * TIMEOUT + 1;
    fail(old, 'a');
    old.bus.settle();
    expect(
      old.logged(/^Currently unable to failover: Disconnected from primary for longer than allowed\./),
    ).toBe(true);
    old.dataAge = 3 * TIMEOUT;
    old.bus.tick();
    expect(delayOf(old)).toBeGreaterThan(0);
    const noFailover = orphan({ replicaNoFailover: true });
    noFailover.pass(500, ['a']);
    expect(noFailover.bus.currentEpoch).toBe(3);
    expect(noFailover.myself.is(Flag.nofailover)).toBe(true);
    const healthy = Harness.up('r', CLUSTER);
    healthy.pass(1000);
    expect(healthy.bus.currentEpoch).toBe(3);
  });
});

describe('a vote', () => {
  const ask = (harness: Harness, words = {}) => {
    harness.receive('r', MessageType.authRequest, { currentEpoch: 4, ...words });
    harness.bus.settle();
  };
  const granted = (harness: Harness) => harness.sentTo('r').includes('auth-ack');

  test('is given once per epoch to a replica of a failed primary, and is saved first', () => {
    const harness = Harness.up('b', CLUSTER);
    fail(harness, 'a', 'c');
    harness.forget();
    ask(harness);
    expect(granted(harness)).toBe(true);
    expect(harness.saves).toEqual([true]);
    expect(harness.bus.nodesConf()).toContain('vars currentEpoch 4 lastVoteEpoch 4\n');
    expect(harness.logged(/^Failover auth granted to r+ \(10.0.0.4:6379\) for epoch 4$/)).toBe(true);
    harness.receive('s', MessageType.authRequest, { currentEpoch: 4 });
    expect(harness.sentTo('s')).not.toContain('auth-ack');
    expect(harness.logged(/^Failover auth denied to s+ .*: already voted for epoch 4$/)).toBe(true);
    ask(harness, { currentEpoch: 5 });
    expect(granted(harness)).toBe(true);
  });

  test('is not given while the primary is up, unless it is forced', () => {
    const harness = Harness.up('b', CLUSTER);
    ask(harness);
    expect(granted(harness)).toBe(false);
    expect(harness.logged(/for epoch 4: its primary is up$/)).toBe(true);
    ask(harness, { messageFlags: MessageFlag.forceAck | MessageFlag.extensions });
    expect(granted(harness)).toBe(true);
  });

  test('is not given to a primary, to a replica of an unknown primary, or for a past epoch', () => {
    const harness = Harness.up('b', CLUSTER);
    harness.receive('c', MessageType.authRequest, { currentEpoch: 4 });
    expect(harness.logged(/for epoch 4: it is a primary node$/)).toBe(true);
    ask(harness, { currentEpoch: 3 });
    expect(harness.logged(/: reqEpoch \(3\) < curEpoch\(4\)$/)).toBe(true);
    harness.bus.commands.forget(id('a'), 'me');
    ask(harness, { currentEpoch: 5 });
    expect(harness.logged(/for epoch 5: I don't know its primary$/)).toBe(true);
    expect(granted(harness)).toBe(false);
  });

  test('is not given for slots that another node owns with a newer epoch, and an UPDATE is sent', () => {
    const harness = Harness.up('b', CLUSTER);
    fail(harness, 'a', 'c');
    harness.forget();
    ask(harness, { slots: slotRange(0, 10001), configEpoch: 2 });
    expect(
      harness.logged(/^Failover auth denied to r+ .*: slot 10001 epoch \(3\) > reqConfigEpoch \(2\)$/),
    ).toBe(true);
    expect(
      harness.logged(/has old slots configuration, sending an UPDATE message about c+ \(10.0.0.3:6379\)$/),
    ).toBe(true);
    expect(harness.lastTo('r', 'update').body).toMatchObject({ about: id('c'), configEpoch: 3 });
    expect(granted(harness)).toBe(false);
  });

  test('is given by primaries with slots only, and not in the first two seconds', () => {
    const replica = Harness.up('t', CLUSTER);
    fail(replica, 'a');
    ask(replica);
    expect(granted(replica)).toBe(false);
    const fresh = Harness.up('b', CLUSTER);
    fail(fresh, 'a', 'c');
    fresh.bus.settle();
    const harness = new Harness({ ...savedOf(fresh) });
    harness.bus.settle();
    harness.connectAll();
    fail(harness, 'a', 'c');
    ask(harness);
    expect(granted(harness)).toBe(false);
    expect(harness.logged(/: it is not safe to vote in this moment\)$/)).toBe(true);
  });
});

describe('a manual failover', () => {
  test('by default waits until the primary has paused and the replica has caught up', () => {
    const harness = Harness.up('r', CLUSTER);
    harness.offset = 90;
    expect(harness.bus.commands.failover('default', 'me')).toBeNull();
    expect(harness.sentTo('a')).toContain('mfstart');
    harness.pass(200);
    expect(harness.bus.currentEpoch).toBe(3);
    harness.receive('a', MessageType.ping, {
      offset: 95,
      messageFlags: MessageFlag.paused | MessageFlag.extensions,
    });
    harness.bus.settle();
    expect(harness.logged(/^Received replication offset for paused primary manual failover: 95$/)).toBe(true);
    // The replica does not wait for later offsets of the primary.
    harness.receive('a', MessageType.ping, {
      offset: 99,
      messageFlags: MessageFlag.paused | MessageFlag.extensions,
    });
    harness.pass(100);
    expect(harness.bus.currentEpoch).toBe(3);
    harness.offset = 95;
    harness.pass(100);
    expect(harness.logged(/^All primary replication stream processed, manual failover can start\.$/)).toBe(
      true,
    );
    expect(harness.lastTo('b', 'auth-req').header!.messageFlags & MessageFlag.forceAck).not.toBe(0);
    expect(delayOf(harness)).toBe(0);
    for (const name of ['a', 'b']) harness.receive(name, MessageType.authAck);
    harness.bus.settle();
    expect(harness.myself.isPrimary).toBe(true);
    expect(harness.bus.handingOver).toBe(false);
  });

  test('times out', () => {
    const harness = Harness.up('r', CLUSTER, { allowReplicaMigration: false });
    harness.bus.commands.failover('default', 'me');
    harness.pass(5000);
    expect(harness.bus.handingOver).toBe(true);
    harness.pass(100);
    expect(harness.bus.handingOver).toBe(false);
    expect(harness.logged(/^Manual failover timed out\.$/)).toBe(true);
  });

  test('FORCE requests votes at once, even during an election', () => {
    const harness = orphan();
    harness.pass(200, ['a']);
    expect(harness.bus.commands.failover('force', 'me')).toBeNull();
    harness.bus.settle();
    expect(harness.logged(/^Forced failover user request accepted \(user request from 'me'\)\.$/)).toBe(true);
    expect(
      harness.logged(/^Failover election in progress for epoch 4, but received a new manual failover\./),
    ).toBe(true);
    expect(harness.bus.currentEpoch).toBe(5);
    expect(harness.bus.commands.failover('force', 'x', true)).toBeNull();
    expect(harness.logged(/^Forced failover primary request accepted \(primary request from 'x'\)\.$/)).toBe(
      true,
    );
  });

  test('stops when the primary accepts writes again', () => {
    const harness = Harness.up('r', CLUSTER);
    harness.offset = 95;
    harness.bus.commands.failover('default', 'me');
    harness.receive('a', MessageType.ping, {
      offset: 95,
      messageFlags: MessageFlag.paused | MessageFlag.extensions,
    });
    harness.bus.settle();
    expect(harness.sentTo('b')).toContain('auth-req');
    harness.receive('a', MessageType.ping, { offset: 95 });
    for (const name of ['b', 'c']) harness.receive(name, MessageType.authAck);
    harness.bus.settle();
    expect(harness.myself.isPrimary).toBe(false);
  });

  test('a replica starts no election until its data is loaded', () => {
    const harness = Harness.up('r', CLUSTER, { replicaValidityFactor: 0 });
    harness.dataIncomplete = true;
    harness.receiveInbound('b', MessageType.fail, { body: Buffer.from(id('a')) });
    harness.pass(2000, ['a']);
    expect(harness.bus.commands.failover('force', 'me')).toMatch(/has discarded its data/);
    expect(harness.sentTo('b')).not.toContain('auth-req');
    harness.dataIncomplete = false;
    harness.pass(2000, ['a']);
    expect(harness.sentTo('b')).toContain('auth-req');
  });

  test('a diverged replica starts no election, whatever the validity factor', () => {
    const harness = Harness.up('r', CLUSTER, { replicaValidityFactor: 0 });
    harness.diverged = true;
    harness.receiveInbound('b', MessageType.fail, { body: Buffer.from(id('a')) });
    harness.pass(2000, ['a']);
    expect(harness.logged(/^Currently unable to failover: My data have diverged/)).toBe(true);
    expect(harness.bus.commands.failover('force', 'me')).toMatch(/has diverged/);
    expect(harness.sentTo('b')).not.toContain('auth-req');
  });

  test('TAKEOVER requests no votes', () => {
    const harness = Harness.up('r', CLUSTER);
    expect(harness.bus.commands.failover('takeover', 'me')).toBeNull();
    expect(harness.myself).toMatchObject({ isPrimary: true, configEpoch: 4 });
    expect(harness.myself.slots.count).toBe(5001);
    harness.bus.settle();
    expect(harness.lastTo('a', 'pong').header).toMatchObject({ configEpoch: 4, replicaOf: null });
  });

  test('is refused on a primary, and without FORCE if the primary has failed', () => {
    expect(Harness.up('a', CLUSTER).bus.commands.failover('force', 'me')).toBe(
      'You should send CLUSTER FAILOVER to a replica',
    );
    const harness = orphan();
    expect(harness.bus.commands.failover('default', 'me')).toBe(
      'Master is down or failed, please use CLUSTER FAILOVER FORCE',
    );
  });

  test('the primary pauses writes, reports the pause until the replica has taken over, and then replicates it', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.offset = 70;
    harness.receiveInbound('r', MessageType.mfstart);
    expect(harness.done).toEqual(['pause 10000']);
    expect(harness.logged(/^Manual failover requested by replica r+ \(10.0.0.4:6379\)\.$/)).toBe(true);
    const { header } = harness.lastTo('r', 'ping');
    expect(header).toMatchObject({ offset: 70 });
    expect(header!.messageFlags & MessageFlag.paused).not.toBe(0);
    harness.sentTo('r');
    harness.pass(300);
    expect(harness.sentTo('r').filter((kind) => kind === 'ping').length).toBeGreaterThanOrEqual(3);
    harness.receive('r', MessageType.pong, { replicaOf: null, configEpoch: 4, slots: slotRange(0, 5000) });
    expect(harness.myself.primary).toBe(harness.node('r'));
    expect(harness.done).toContain('resume');
    expect(harness.done).toContain('replicate r');
    expect(
      harness.logged(/^Configuration change detected\. Reconfiguring myself as a replica of node r+ /),
    ).toBe(true);
    // MFSTART from a node that is not our replica is ignored.
    const other = Harness.up('a', CLUSTER);
    other.receiveInbound('t', MessageType.mfstart);
    expect(other.done).toEqual([]);
  });

  test('the replica does not claim slots that were granted to another node, and none are granted meanwhile', () => {
    const harness = Harness.up('a', CLUSTER);
    const target = harness.node('b');
    harness.bus.handover.offer([[1, 1]], target);
    harness.bus.handover.grant([[1, 1]], target);
    harness.receiveInbound('r', MessageType.mfstart);
    expect(harness.bus.handover.offer([[2, 2]], target)).toBe('a manual failover is in progress');
    const paused = () => harness.lastTo('r', 'ping').header!.messageFlags & MessageFlag.paused;
    expect(paused()).toBe(0);
    harness.pass(200);
    expect(paused()).toBe(0);
    harness.receive('b', MessageType.pong, { configEpoch: 9, slots: slotRange(1, 1) });
    harness.pass(200);
    expect(paused()).not.toBe(0);
  });

  test('the primary resumes writes after the timeout', () => {
    const harness = Harness.up('a', CLUSTER);
    harness.receiveInbound('r', MessageType.mfstart);
    harness.pass(5200);
    expect(harness.done).toContain('resume');
    harness.forget();
    harness.receiveInbound('r', MessageType.ping);
    expect(harness.lastTo('r', 'pong').header!.messageFlags & MessageFlag.paused).toBe(0);
  });
});

describe('one of several replicas', () => {
  const WITH_ORPHANED_PRIMARY = [
    ...CLUSTER.slice(0, 3),
    { name: 'r', of: 'a' },
    { name: 's', of: 'a' },
    { name: 't', of: 'c' },
    { name: 'u', of: 'b' },
  ] as const;

  test('migrates to a primary that has lost its replicas, after five seconds', () => {
    const harness = Harness.up('r', WITH_ORPHANED_PRIMARY);
    fail(harness, 'u');
    harness.pass(5000, ['u']);
    expect(harness.myself.primary!.id).toBe(id('a'));
    harness.pass(1100, ['u']);
    expect(harness.myself.primary!.id).toBe(id('b'));
    expect(harness.myself.shardId).toBe(id('b'));
    expect(harness.done).toContain('replicate b fully');
    expect(harness.logged(/^Migrating to orphaned primary b+ \(10.0.0.2:6379\) in shard b+$/)).toBe(true);
  });

  test('stays if another replica is chosen, too few would remain, or migration is disabled', () => {
    for (const [name, settings] of [
      ['s', {}],
      ['r', { migrationBarrier: 2 }],
      ['r', { allowReplicaMigration: false }],
    ] as const) {
      const harness = Harness.up(name, WITH_ORPHANED_PRIMARY, settings);
      fail(harness, 'u');
      harness.pass(6000, ['u']);
      expect(harness.myself.primary!.id).toBe(id('a'));
    }
  });
});

/** The state that the node would load at its next start. */
function savedOf(harness: Harness) {
  const parsed = parseNodesConf(harness.bus.nodesConf(), false);
  if (!parsed.ok) throw new Error(parsed.reason);
  return parsed.saved;
}
