/**
 * Runs the source and the target of an atomic slot migration against each other, with a mock of the rest of
 * the server.
 */
import { beforeEach, describe, expect, test } from 'vitest';
import { slotsIn } from '../../../src/base/slots.js';
import { syncSlots } from '../../../src/cluster/migration/job.js';
import { Migrations } from '../../../src/cluster/migration/migrations.js';
import { parseRanges } from '../../../src/cluster/migration/ranges.js';
import type {
  DiskState,
  ImportPhase,
  MigrationWorld,
  ReplicaLink,
} from '../../../src/cluster/migration/world.js';

const id = (letter: string) => letter.repeat(40);
const [A, B, C] = [id('a'), id('b'), id('c')] as const;

function words(bytes: string): string[] {
  return bytes.split('\r\n').filter((line, i) => i % 2 === 0 && i > 0 && line !== '');
}

/** A mock cluster whose nodes see every change at once. */
class MockCluster {
  clock = 1_000_000;
  wallStep = 0;
  /** Abort messages that the cluster bus has not delivered yet. */
  readonly aborts: (() => void)[] = [];
  readonly owners = new Map<number, string>();
  readonly nodes = new Map<string, Node>();

  constructor() {
    for (let slot = 0; slot < 20; slot++) this.owners.set(slot, A);
    for (let slot = 20; slot < 40; slot++) this.owners.set(slot, B);
    for (const name of [A, B, C]) this.nodes.set(name, new Node(this, name));
  }

  node(name: string): Node {
    return this.nodes.get(name)!;
  }

  own(slots: readonly number[], owner: string): void {
    for (const slot of slots) this.owners.set(slot, owner);
    for (const node of this.nodes.values()) node.migrations.ownershipChanged();
  }

  deliverAborts(): void {
    while (this.aborts.length > 0) this.aborts.shift()!();
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 100) {
      this.clock += 100;
      for (const node of this.nodes.values()) node.migrations.tick();
    }
  }
}

class Node {
  readonly log: string[] = [];
  readonly done: string[] = [];
  readonly propagated: string[][] = [];
  readonly migrations: Migrations;
  primary = true;
  loading = false;
  password: string | null = null;
  /** The node at the other end of the migration connection, which is client 1 on both sides. */
  peer: Node | null = null;
  rest = 0;
  replicas: { id: string; failed: boolean }[] = [];
  links: ReplicaLink[] = [];
  offset = 100;
  onDisk: Record<ImportPhase, DiskState> = { snapshot: 'done', paused: 'done' };
  heard = 0;
  mayTake = true;
  rivalEpoch = -1;
  #holding: { low: number } | null = null;

  constructor(
    readonly mockCluster: MockCluster,
    readonly name: string,
  ) {
    this.migrations = new Migrations(this.#world());
  }

  get newest() {
    return this.migrations.jobs[0]!;
  }

  /** Delivers a message from this node to its peer. */
  deliver(bytes: string): void {
    const { peer } = this;
    if (peer === null) return;
    peer.heard += bytes.length;
    const [, , word, ...more] = words(bytes);
    peer.migrations.message(word!.toLowerCase(), 1, more);
  }

  /** The connection breaks. */
  cut(): void {
    const { peer } = this;
    this.peer = null;
    if (peer !== null) peer.peer = null;
    this.migrations.clientGone(1);
    peer?.migrations.clientGone(1);
  }

  snapshotSent(): void {
    this.migrations.snapshotDone(1);
    this.deliver('*3\r\n$7\r\nCLUSTER\r\n$9\r\nSYNCSLOTS\r\n$12\r\nSNAPSHOT-EOF\r\n');
  }

  drained(): void {
    this.rest = 0;
    if (this.#holding !== null) this.migrations.low(1, 0);
    this.#holding = null;
  }

  #world(): MigrationWorld {
    const { mockCluster, done } = this;
    const me = this;
    return {
      now: () => mockCluster.clock,
      wallClock: () => mockCluster.clock + mockCluster.wallStep,
      randomId: () => 'f'.repeat(40),
      log: (_level, text) => this.log.push(text),
      get myId() {
        return me.name;
      },
      get primary() {
        return me.primary;
      },
      get loading() {
        return me.loading;
      },
      find: (name) =>
        mockCluster.nodes.has(name) ? { id: name, nodename: '', host: 'h', port: 1 } : undefined,
      ownerOf: (slot) => mockCluster.owners.get(slot) ?? null,
      endOfRun: (first) => first,
      refusal: () => null,
      handover: {
        kind: 'grant',
        failingOver: () => false,
        configEpoch: () => 5,
        observeEpoch: (epoch) => done.push(`epoch ${epoch}`),
        offer: () => (this.mayTake ? null : 'no answer'),
        shareEpoch: () => {},
        rivalEpoch: () => this.rivalEpoch,
        doubt: () => done.push('doubt'),
        grant: (slots, target) => done.push(`grant ${slotsIn(slots).join()} ${target[0]}`),
        revoke: () => done.push('revoke'),
        applyPrimaryClaim: (slots, epoch) => done.push(`primary took ${slotsIn(slots).join()} ${epoch}`),
        take: (slots) => mockCluster.own(slotsIn(slots), this.name),
      },
      occupiedSlots: () => [],
      sameShard: (a, b) => a === b,
      importingByKey: false,
      migratingByKey: false,
      nodeTimeout: 15_000,
      pauseTimeout: 10_000,
      replicationTimeout: 60_000,
      logMaxLength: 3,
      maxFailoverBytes: 0,
      user: null,
      get password() {
        return me.password;
      },
      connect: () => 7,
      write: (_link, bytes) => done.push(words(bytes).join(' ')),
      listen: () => {},
      closeLink: () => done.push('close link'),
      becomeClient: () => 1,
      exportSlots: (_client, slots) => {
        done.push(`export ${slots.join()}`);
        return '';
      },
      send: (_client, bytes) => this.deliver(bytes),
      awaitDrain: (_client, low) => {
        this.#holding = { low };
      },
      applied: (_client, place) => done.push(`applied ${place}`),
      closeGate: () => done.push('gate'),
      endExport: () => done.push('open'),
      remaining: () => this.rest,
      closeClient: () => {
        const { peer } = this;
        this.peer = null;
        if (peer === null) return;
        peer.peer = null;
        peer.migrations.clientGone(1);
      },
      sendAbort: (peer, name, reason) =>
        mockCluster.aborts.push(() => mockCluster.node(peer).migrations.peerAborted(this.name, name, reason)),
      selectDatabaseZero: () => {},
      bytesReceived: () => this.heard,
      targetRefusal: () => null,
      myReplicas: () => this.replicas,
      isCommitted: () => true,
      replicaLinks: () => this.links,
      requestAcks: () => this.offset,
      persist: (_slots, phase) => () => this.onDisk[phase],
      proceedSoon: () => {},
      markImport: () => {},
      needOf: () => ({ bytes: { no: 0, yes: 0, dictionary: 0 }, tierable: 0 }),
      compression: 'no',
      replicatesSeveralDatabases: () => false,
      importRoom: () => null,
      admitImport: () => {},
      hide: (slots, hidden) => done.push(`${hidden ? 'hide' : 'show'} ${slots.join()}`),
      refuseFlushes: () => {},
      deleteKeys: (slots) => done.push(`delete ${slots.join()}`),
      finishSweeps: () => done.push('finish sweeps'),
      propagateCommand: () => done.push('propagate command'),
      propagate: (argv) => this.propagated.push([...argv]),
    };
  }
}

describe('atomic slot migration', () => {
  let mockCluster: MockCluster;
  let source: Node;
  let target: Node;
  beforeEach(() => {
    mockCluster = new MockCluster();
    source = mockCluster.node(A);
    target = mockCluster.node(B);
  });

  const order = (...args: string[]) => source.migrations.migrate(['CLUSTER', 'MIGRATESLOTS', ...args], 'me');

  /** Starts a migration and runs it up to the snapshot. */
  function begin(...slots: string[]): void {
    expect(order('SLOTSRANGE', ...slots, 'NODE', B)).toBe(null);
    source.migrations.linkEvent(7, 'connected', '');
    const establish = source.done.at(-1)!.split(' ');
    expect(target.migrations.establish(establish, 1)).toBe(null);
    source.peer = target;
    target.peer = source;
    source.migrations.linkEvent(7, 'line', '+OK');
  }

  test('moves slots from the source to the target', () => {
    begin('3', '5');
    expect(source.newest.state).toBe('snapshotting');
    expect(target.newest.state).toBe('receiving-snapshot');
    expect(target.done).toContain('hide 3,4,5');
    source.rest = 100;
    source.snapshotSent();
    expect(source.newest.state).toBe('waiting-to-pause');
    expect(target.newest.state).toBe('waiting-for-paused');
    expect(source.done).not.toContain('gate');
    source.drained();
    expect([source.newest.state, target.newest.state]).toEqual(['success', 'success']);
    expect([3, 4, 5].map((slot) => mockCluster.owners.get(slot))).toEqual([B, B, B]);
    expect(source.done.filter((what) => /^(gate|open|grant)/.test(what))).toEqual([
      'gate',
      'grant 3,4,5 b',
      'open',
    ]);
    expect(target.done.at(-1)).toBe('show 3,4,5');
    expect(target.propagated).toEqual([
      ['CLUSTER', 'SYNCSLOTS', 'CAPA', 'kvasir-taken', 'f'.repeat(40), '5'],
      ['CLUSTER', 'SYNCSLOTS', 'FINISH', 'STATE', 'SUCCESS', 'NAME', 'f'.repeat(40)],
    ]);
  });

  test('succeeds if the connection closes between the claim and its save', () => {
    target.migrations.debug.preventFailover = true;
    begin('3', '4');
    source.snapshotSent();
    source.drained();
    mockCluster.owners.set(3, B);
    expect(source.migrations.hasHandedOver).toBe(false);
    mockCluster.owners.set(4, B);
    source.migrations.clientGone(1);
    expect(source.migrations.hasHandedOver).toBe(true);
    expect(source.done).not.toContain('open');
    source.migrations.ownershipChanged();
    expect(source.newest.state).toBe('success');
  });

  describe("the target's shard", () => {
    const link = (ackOffset: number, online = true, name = C) => ({ id: name, online, ackOffset });

    test.each([
      ['a replica that lags', [{ id: C, failed: false }], [link(99)], link(100)],
      ['a replica in its first sync', [{ id: C, failed: false }], [link(0, false)], link(100)],
      ['a replica that has not connected yet', [{ id: C, failed: false }], [], link(100)],
      ['a replica that is unknown to the bus', [], [link(0, false)], link(100)],
      ['a replica that gives no ID', [{ id: C, failed: false }], [link(99, true, '')], link(100, true, '')],
    ])('delays the pause for %s', (_, replicas, links, caughtUp) => {
      Object.assign(target, { replicas, links });
      begin('3', '3');
      source.snapshotSent();
      mockCluster.pass(10_000);
      expect(source.newest.state).toBe('replicating');
      target.links = [caughtUp];
      mockCluster.pass(100);
      source.drained();
      expect([source.newest.state, target.newest.state]).toEqual(['success', 'success']);
    });

    test('does not wait for a failed replica', () => {
      Object.assign(target, { replicas: [{ id: C, failed: true }], links: [link(0)] });
      begin('3', '3');
      source.snapshotSent();
      source.drained();
      expect(source.newest.state).toBe('success');
    });

    test('fails the job if a live replica makes no progress', () => {
      target.replicas = [{ id: C, failed: false }];
      begin('3', '3');
      source.snapshotSent();
      mockCluster.pass(61_000);
      expect(target.newest.message).toBe(
        `Timed out before the handover: replica ${C} does not have the imported keys`,
      );
      expect(mockCluster.owners.get(3)).toBe(A);
    });

    test('fails the job if its disk fails', () => {
      target.onDisk.snapshot = 'failed';
      begin('3', '3');
      source.snapshotSent();
      expect([target.newest.message, mockCluster.owners.get(3)]).toEqual([
        'Failed to write the imported keys to disk',
        A,
      ]);
    });

    test.each(['replica', 'disk'])('asks for the slots only when its %s has the last writes', (slow) => {
      target.links = [link(100)];
      target.onDisk.snapshot = 'waiting';
      begin('3', '3');
      source.snapshotSent();
      expect(source.newest.state).toBe('replicating');
      target.onDisk.snapshot = 'done';
      mockCluster.pass(100);
      if (slow === 'replica') target.offset = 120;
      else target.onDisk.paused = 'waiting';
      source.drained();
      mockCluster.pass(500);
      expect(source.newest.state).toBe('failover-paused');
      target.links = [link(120)];
      target.onDisk.paused = 'done';
      mockCluster.pass(100);
      expect(source.newest.state).toBe('success');
    });
  });

  test('a password is sent first', () => {
    source.password = 'secret';
    expect(order('SLOTSRANGE', '3', '3', 'NODE', B)).toBe(null);
    source.migrations.linkEvent(7, 'connected', '');
    expect(source.done).toEqual(['AUTH secret']);
    source.migrations.linkEvent(7, 'line', '-WRONGPASS no');
    expect(source.newest).toMatchObject({
      state: 'failed',
      message: 'Failed to AUTH to target node: -WRONGPASS no',
    });
  });

  test.each(['receiving-snapshot', 'waiting-for-paused'])('the connection breaks: %s', (state) => {
    begin('3', '3');
    if (state === 'waiting-for-paused') source.snapshotSent();
    expect(target.newest.state).toBe(state);
    source.cut();
    expect(source.newest.message).toContain('Connection lost to target');
    expect(source.newest.state).toBe('failed');
    expect(target.newest.state).toBe('cleaning-up');
    expect(target.done.at(-1)).toBe('delete 3');
    target.migrations.swept();
    expect(target.newest.state).toBe('failed');
    expect(target.done.at(-1)).toBe('show 3');
    expect(target.propagated[0]!.slice(0, 5)).toEqual(['CLUSTER', 'SYNCSLOTS', 'FINISH', 'STATE', 'FAILED']);
    expect(mockCluster.owners.get(3)).toBe(A);
  });

  test('the target learns the epoch of the source before it takes the slots', () => {
    begin('3', '3');
    for (const wrong of ['-1', '1e3', '']) target.migrations.message('capa', 1, ['kvasir-epoch', wrong]);
    target.migrations.message('capa', 1, ['kvasir-epoch', '4']);
    source.snapshotSent();
    source.drained();
    expect(target.newest.state).toBe('success');
    expect(target.done.filter((what) => what.startsWith('epoch'))).toEqual(['epoch 4', 'epoch 5']);
  });

  test('writes are not paused until the target knows our epoch', () => {
    source.mayTake = false;
    begin('3', '3');
    source.snapshotSent();
    source.drained();
    source.migrations.tick();
    expect(source.newest.state).toBe('waiting-to-pause');
    source.mayTake = true;
    source.migrations.tick();
    source.drained();
    expect([source.newest.state, target.newest.state]).toEqual(['success', 'success']);
  });

  test('slots are not granted until the target knows our new epoch', () => {
    begin('3', '3');
    source.snapshotSent();
    source.mayTake = false;
    source.drained();
    source.migrations.tick();
    expect([source.newest.state, target.newest.state]).toEqual(['failover-paused', 'failover-requested']);
    source.mayTake = true;
    source.migrations.tick();
    expect([source.newest.state, target.newest.state]).toEqual(['success', 'success']);
  });

  test('if the connection breaks after the grant, slot ownership decides the outcome', () => {
    target.migrations.debug.preventFailover = true;
    begin('3', '3');
    source.snapshotSent();
    source.drained();
    expect([source.newest.state, target.newest.state]).toEqual(['failover-granted', 'failover-granted']);
    expect(source.migrations.pauseLeft).toBeGreaterThan(0);
    expect(target.migrations.pauseLeft).toBe(null);
    source.migrations.clientGone(1);
    expect(source.newest.state).toBe('failover-granted');
    mockCluster.own([3], B);
    expect(source.newest.state).toBe('success');
  });

  test('a stalled target does not take slots once the source may have resumed writes', () => {
    target.migrations.debug.preventFailover = true;
    begin('3', '3');
    source.snapshotSent();
    source.drained();
    mockCluster.clock += 9_600;
    target.migrations.debug.preventFailover = false;
    target.migrations.tick();
    expect(target.newest).toMatchObject({
      state: 'cleaning-up',
      message: 'Granted too late to take over safely',
    });
    expect(mockCluster.owners.get(3)).toBe(A);
    expect(source.newest.state).toBe('failover-granted');
    mockCluster.deliverAborts();
    expect(source.newest.message).toContain('The target reported: Granted too late');
  });

  test('a briefly stalled target takes the slots', () => {
    target.migrations.debug.preventFailover = true;
    begin('3', '3');
    source.snapshotSent();
    source.drained();
    mockCluster.pass(9_000);
    target.migrations.debug.preventFailover = false;
    mockCluster.pass(100);
    expect([source.newest.state, target.newest.state]).toEqual(['success', 'success']);
  });

  test('a replica that syncs during an import tracks it to its end', () => {
    begin('3', '5');
    const replica = mockCluster.node(C);
    replica.primary = false;
    expect(source.migrations.imports()).toEqual([]);
    const imports = target.migrations.imports();
    expect(imports).toEqual([{ name: 'f'.repeat(40), slots: [3, 5] }]);
    replica.migrations.resynchronised();
    replica.migrations.replaced();
    replica.migrations.adopt([...imports, { name: A, slots: [7, 8, 10, 10] }]);
    replica.migrations.restored();
    expect(replica.migrations.jobs.map(({ state, trackingOnly }) => [state, trackingOnly])).toEqual([
      ['occurring-on-primary', true],
      ['occurring-on-primary', true],
    ]);
    expect(replica.done).toEqual(['hide 3,4,5', 'hide 7,8,10']);
    // The imports are also passed on to its own replicas and files.
    expect(replica.migrations.imports()).toEqual([...imports, { name: A, slots: [7, 8, 10, 10] }]);
    const finish = (name: string) => ['CLUSTER', 'SYNCSLOTS', 'FINISH', 'STATE', 'SUCCESS', 'NAME', name];
    expect(replica.migrations.finish(finish(B))).toBe('No such slot migration job');
    expect(replica.migrations.finish(finish(A))).toBe(null);
    expect(replica.done.at(-1)).toBe('show 7,8,10');
    expect(replica.migrations.imports()).toEqual(imports);
  });

  test('a primary that restarts in the middle of an import gives it up', () => {
    target.loading = true;
    target.migrations.replaced();
    target.migrations.adopt([{ name: C, slots: [3, 4] }]);
    // A flush during loading does not end the import: the file records how it ended.
    target.migrations.flushed();
    expect(target.newest.state).toBe('occurring-on-primary');
    target.loading = false;
    target.migrations.restored();
    expect(target.newest).toMatchObject({ state: 'cleaning-up', message: 'Process restarted' });
    expect(target.done.at(-1)).toBe('delete 3,4');
    // A file written now must still list the import, which hides the remaining keys.
    expect(target.migrations.imports()).toEqual([{ name: C, slots: [3, 4] }]);
    target.migrations.swept();
    expect(target.newest.state).toBe('failed');
    expect(target.migrations.imports()).toEqual([]);
    expect(target.propagated).toEqual([
      ['CLUSTER', 'SYNCSLOTS', 'FINISH', 'STATE', 'FAILED', 'NAME', C, 'MESSAGE', 'Process restarted'],
    ]);
  });

  test('replacing the data fails running jobs and clears the job log', () => {
    source.migrations.debug.preventPause = true;
    begin('3', '3');
    source.snapshotSent();
    source.migrations.replaced();
    expect(source.migrations.jobs).toEqual([]);
    expect(source.log.some((line) => line.includes('Message: Data was flushed'))).toBe(true);
    // The target has noticed.
    expect(target.newest.state).toBe('cleaning-up');
    target.migrations.swept();
    begin('3', '3');
    target.done.length = 0;
    target.migrations.replaced();
    expect(target.done).toEqual(['delete 3', 'finish sweeps', 'show 3']);
    expect(target.migrations.jobs).toEqual([]);
    expect(target.propagated.at(-1)!.slice(-1)).toEqual(['A new RDB is being loaded']);
  });

  test('a tracked import fails when the primary starts another import of the slot', () => {
    target.primary = false;
    const establish = (name: string) =>
      target.migrations.establish(
        ['CLUSTER', 'SYNCSLOTS', 'ESTABLISH', 'NAME', name, 'SLOTSRANGE', '3', '3'],
        0,
      );
    expect(establish(A)).toBe(null);
    expect(establish(B)).toBe(null);
    expect(target.migrations.jobs.map(({ name, state }) => [name, state])).toEqual([
      [B, 'occurring-on-primary'],
      [A, 'failed'],
    ]);
    expect(target.done.filter((one) => /^(hide|show)/.test(one)).at(-1)).toBe('hide 3');
  });

  test('an expired pause fails the job on both sides', () => {
    target.migrations.debug.preventFailover = true;
    begin('3', '3');
    source.snapshotSent();
    source.drained();
    mockCluster.pass(11_000);
    expect(source.newest.message).toContain('Unpaused before migration completed');
    expect(source.done).toContain('revoke');
    expect(target.newest.state).toBe('cleaning-up');
  });

  describe('after the grant', () => {
    beforeEach(() => {
      target.migrations.debug.preventFailover = true;
      begin('3', '3');
      source.snapshotSent();
      source.drained();
      source.done.length = 0;
    });

    describe.each([
      ['a cancellation', () => source.migrations.cancel('me'), 'cancelled'],
      ['a flush', () => source.migrations.flushed(), 'failed'],
      ['a reload', () => source.migrations.replaced(), 'failed'],
      ['a lost connection', () => source.migrations.clientGone(1), 'failed'],
      ['a stray message', () => source.migrations.message('request-pause', 1), 'failed'],
    ])('%s keeps writers paused', (_name, interrupt, state) => {
      beforeEach(() => {
        interrupt();
        mockCluster.pass(1000);
        expect(source.done).not.toContain('open');
      });

      test('until the target confirms', () => {
        mockCluster.deliverAborts();
        expect([source.newest.state, target.newest.state]).toEqual([state, 'cleaning-up']);
        expect(source.done).not.toContain('doubt');
      });

      test('until the target has taken the slots', () => {
        target.migrations.debug.preventFailover = false;
        mockCluster.pass(100);
        mockCluster.deliverAborts();
        expect([source.newest.state, target.newest.state]).toEqual(['success', 'success']);
      });

      test('until the slots are put in doubt', () => {
        mockCluster.pass(10_000);
        expect(source.newest.state).toBe(state);
        expect(source.done.slice(-3)).toEqual(['doubt', 'revoke', 'open']);
      });
    });

    test.each([
      ['the source was replaced', () => (target.rivalEpoch = 9)],
      ['a short lease has expired', () => target.migrations.message('capa', 1, ['kvasir-lease', '2000'])],
    ])('the target takes nothing if %s', (_name, injectFault) => {
      injectFault();
      mockCluster.pass(2000);
      target.migrations.debug.preventFailover = false;
      mockCluster.pass(100);
      expect([target.newest.state, mockCluster.owners.get(3)]).toEqual(['cleaning-up', A]);
    });
  });

  test('both sides name a limit that closed the connection', () => {
    begin('3', '3');
    source.migrations.clientClosing(1, 'Output limit');
    source.cut();
    mockCluster.deliverAborts();
    expect(source.newest.message).toBe('Connection lost to target. Closed by this node: Output limit');
    expect(target.newest.message).toBe('Connection lost to source. The source reported: Output limit');
  });

  test('an offer that gets no answer fails the job', () => {
    source.mayTake = false;
    begin('3', '3');
    source.snapshotSent();
    mockCluster.pass(61_000);
    expect(source.newest.message).toBe('Timed out before the handover: no answer');
  });

  test('neither a slow snapshot nor a step of the wall clock times out', () => {
    begin('3', '3');
    mockCluster.wallStep = 3_600_000;
    mockCluster.pass(200_000);
    expect([source.newest.state, target.newest.state]).toEqual(['snapshotting', 'receiving-snapshot']);
  });

  test('a silent peer times the job out', () => {
    begin('3', '3');
    source.peer = null;
    target.peer = null;
    mockCluster.pass(62_000);
    for (const node of [source, target]) {
      expect(node.newest.message).toBe('Timed out after too long with no interaction');
    }
  });

  test('ACKs prevent the timeout', () => {
    source.migrations.debug.preventPause = true;
    begin('3', '3');
    source.snapshotSent();
    mockCluster.pass(200_000);
    expect([source.newest.state, target.newest.state]).toEqual(['waiting-to-pause', 'waiting-for-paused']);
    source.migrations.debug.preventPause = false;
    mockCluster.pass(100);
    source.drained();
    expect(target.newest.state).toBe('success');
  });

  test('an out-of-order message fails the job', () => {
    begin('3', '3');
    source.migrations.message('request-failover', 1);
    expect(source.newest).toMatchObject({ state: 'failed', message: 'Unexpected state machine transition' });
  });

  test('a Kvasir target acknowledges its position in the stream', () => {
    begin('3', '3');
    const ask = (...more: string[]) => source.deliver(syncSlots('CAPA', ...more));
    ask('kvasir-at', '4711');
    expect(source.done.at(-1)).toBe('applied 4711');
    const { length } = source.done;
    for (const words of [['kvasir-at'], ['other', '1'], []]) {
      expect(target.migrations.message('capa', 1, words)).toBe(null);
    }
    ask('kvasir-at', '-1');
    ask('kvasir-at', 'x');
    expect(source.done).toHaveLength(length);
    expect([source.newest.state, target.newest.state]).toEqual(['snapshotting', 'receiving-snapshot']);
    // From a client that belongs to no migration.
    expect(target.migrations.message('capa', 2, ['kvasir-at', '1'])).toBe(null);
  });

  test('the job fails if its slots move to a third node', () => {
    begin('3', '3');
    mockCluster.own([3], C);
    expect(source.newest.message).toBe('Slots are no longer owned by myself');
    expect(target.newest.message).toContain('Connection lost to source');
  });

  test('a replica tracks an import, and cleans up when it is promoted', () => {
    const replica = mockCluster.node(C);
    replica.primary = false;
    const establish = [
      'CLUSTER',
      'SYNCSLOTS',
      'ESTABLISH',
      'SOURCE',
      A,
      'NAME',
      id('d'),
      'SLOTSRANGE',
      '3',
      '4',
    ];
    expect(replica.migrations.establish(establish, 0)).toBe(null);
    expect(replica.newest).toMatchObject({ state: 'occurring-on-primary', trackingOnly: true });
    replica.primary = true;
    replica.migrations.promoted();
    expect(replica.newest.state).toBe('cleaning-up');
    replica.migrations.swept();
    expect(replica.newest).toMatchObject({
      state: 'failed',
      message: 'A failover occurred during slot import',
    });
    expect(
      replica.migrations.finish(['CLUSTER', 'SYNCSLOTS', 'FINISH', 'STATE', 'SUCCESS', 'NAME', id('e')]),
    ).toBe('No such slot migration job');
  });

  test('finished jobs are trimmed from the log', () => {
    for (let i = 0; i < 6; i++) {
      expect(order('SLOTSRANGE', '3', '3', 'NODE', B)).toBe(null);
      source.migrations.linkEvent(7, 'failed', 'Connection refused');
    }
    expect(source.newest.message).toBe('Unable to connect to target node: Connection refused');
    mockCluster.pass(100);
    expect(source.migrations.jobs.length).toBe(3);
  });

  test('invalid MIGRATESLOTS commands are refused', () => {
    expect(order('SLOTSRANGE', '30', '30', 'NODE', B)).toBe('Slots are not served by this node.');
    expect(order('SLOTSRANGE', '3', '4', 'NODE', B, 'SLOTSRANGE', '4', '5', 'NODE', B)).toBe(
      'Slot ranges in migrations overlap',
    );
    expect(order('SLOTSRANGE', '3', '4')).toBe('syntax error');
    expect(order('SLOTSRANGE', '3', '4', 'NODE', 'x')).toBe('Invalid node name: x');
    expect(order('SLOTSRANGE', '3', '4', 'NODE', id('z'))).toBe(`Unknown node name: ${id('z')}`);
    expect(source.migrations.jobs).toEqual([]);
    begin('3', '3');
    expect(order('SLOTSRANGE', '3', '3', 'NODE', C)).toBe('I am already migrating slot 3.');
  });
});

test('slot ranges are parsed and validated', () => {
  const owner = (slot: number) => (slot < 100 ? 'a' : slot < 200 ? 'b' : null);
  const parse = (...args: string[]) => parseRanges(args, 0, { ownerOf: owner, endOfRun: (first) => first });
  expect(parse('1', '3', '5', '5', 'NODE')).toEqual({
    ranges: [
      [1, 3],
      [5, 5],
    ],
    owner: 'a',
    next: 4,
  });
  expect(parse()).toEqual({ error: 'No slot ranges specified' });
  expect(parse('1')).toEqual({ error: 'No end slot for final slot range' });
  expect(parse('1', 'x')).toEqual({ error: 'Invalid or out of range slot' });
  expect(parse('1', '16384')).toEqual({ error: 'Invalid or out of range slot' });
  expect(parse('99', '100')).toEqual({ error: 'Requested slots span multiple shards' });
  expect(parse('200', '200')).toEqual({ error: 'Slot 200 has no node served.' });
  expect(parse('1', '5', '5', '6')).toEqual({ error: 'Slot range 5-6 overlaps with previous range 1-5.' });
});
