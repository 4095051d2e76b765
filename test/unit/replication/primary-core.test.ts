import { describe, expect, test } from 'vitest';
import {
  NO_REPLICAS,
  type PrimaryEffect,
  type PrimaryEvent,
  type PrimarySettings,
  type PrimaryState,
  primaryStep,
  type SyncRequirements,
} from '../../../src/replication/primary-core.js';

const SETTINGS: PrimarySettings = {
  diskless: true,
  disklessDelay: 5000,
  disklessMaxReplicas: 0,
  rdbVersion: 80,
  hasSavePoints: false,
};

const REQUIREMENTS: SyncRequirements = {
  name: '127.0.0.1:1',
  eof: true,
  oldProtocol: false,
  rdbVersion: 80,
  withoutData: false,
  withoutFunctions: false,
  rdbChannel: false,
  rdbOnly: false,
};

const DONE = { type: 'save-ended', outcome: { kind: 'done' } } as const;
const FAILED = {
  type: 'save-ended',
  outcome: { kind: 'failed', failure: { operation: 'write', error: 'No space left on device' } },
} as const;
const CANCELLED = { type: 'save-ended', outcome: { kind: 'cancelled', reason: 'command' } } as const;

class Machine {
  state: PrimaryState = NO_REPLICAS;
  settings = { ...SETTINGS };

  /** Returns the effects of the event, without log lines. */
  feed(event: PrimaryEvent): PrimaryEffect[] {
    const { state, effects } = primaryStep(this.state, event, this.settings);
    this.state = state;
    return effects.filter(({ type }) => type !== 'log');
  }

  sync(client: number, requirements: Partial<SyncRequirements> = {}, now = 0): PrimaryEffect[] {
    return this.feed({
      type: 'sync',
      client,
      now,
      busy: false,
      requirements: { ...REQUIREMENTS, ...requirements },
    });
  }

  saves(effects: PrimaryEffect[]) {
    return effects.filter((e) => e.type === 'save').map((e) => [e.plan.target, ...e.plan.clients]);
  }
}

describe('a save for replicas', () => {
  test('to sockets waits for more replicas', () => {
    const m = new Machine();
    expect(m.sync(1)).toEqual([]);
    expect(m.sync(2, {}, 3000)).toEqual([]);
    expect(m.feed({ type: 'tick', now: 4999, busy: false })).toEqual([]);
    expect(m.saves(m.feed({ type: 'tick', now: 5000, busy: false }))).toEqual([['sockets', 1, 2]]);
  });

  test('starts at once when enough replicas wait', () => {
    const m = new Machine();
    m.settings.disklessMaxReplicas = 2;
    m.sync(1);
    m.sync(2);
    expect(m.saves(m.feed({ type: 'tick', now: 10, busy: false }))).toEqual([['sockets', 1, 2]]);
  });

  test('waits while another save runs', () => {
    const m = new Machine();
    m.settings.diskless = false;
    const requirements = REQUIREMENTS;
    expect(m.feed({ type: 'sync', client: 1, now: 0, busy: true, requirements })).toEqual([]);
    expect(m.feed({ type: 'tick', now: 1000, busy: true })).toEqual([]);
    expect(m.saves(m.feed({ type: 'tick', now: 2000, busy: false }))).toEqual([['disk', 1]]);
  });

  test('goes to disk when a replica lacks the EOF capability', () => {
    const m = new Machine();
    expect(m.saves(m.sync(1, { eof: false }))).toEqual([['disk', 1]]);
  });

  test('goes to sockets when other replicas could not use the file', () => {
    const m = new Machine();
    m.settings.diskless = false;
    expect(m.saves(m.sync(1, { rdbVersion: 11 }))).toEqual([['sockets', 1]]);
  });

  test('serves one kind of replicas at a time', () => {
    const m = new Machine();
    m.sync(1, { rdbVersion: 11 });
    m.sync(2);
    expect(m.saves(m.feed({ type: 'tick', now: 9000, busy: false }))).toEqual([['sockets', 1]]);
    m.feed(DONE);
    expect(m.saves(m.feed({ type: 'tick', now: 9001, busy: false }))).toEqual([['sockets', 2]]);
  });
});

describe('a replica', () => {
  test('joins a running save to disk for a replica with the same requirements', () => {
    const m = new Machine();
    m.settings.diskless = false;
    m.sync(1);
    expect(m.sync(2)).toContainEqual({ type: 'join', client: 2, copyFrom: 1 });
    const effects = m.feed(DONE);
    expect(effects.filter((e) => e.type === 'send-file').map((e) => e.client)).toEqual([1, 2]);
    expect(m.feed({ type: 'sent', client: 2 })).toEqual([
      { type: 'stage', client: 2, stage: 'online', held: false },
    ]);
  });

  test('does not join a save that omits data it needs', () => {
    const m = new Machine();
    m.settings.diskless = false;
    m.sync(1, { rdbOnly: true });
    expect(m.sync(2)).toEqual([]);
  });

  test('must acknowledge a diskless sync before it gets the replication stream', () => {
    const m = new Machine();
    m.settings.disklessDelay = 0;
    m.sync(1);
    expect(m.feed(DONE)).toEqual([
      { type: 'send-mark', client: 1 },
      { type: 'stage', client: 1, stage: 'online', held: true },
    ]);
    expect(m.feed({ type: 'acknowledged', client: 1 })).toEqual([
      { type: 'stage', client: 1, stage: 'online', held: false },
    ]);
  });

  test('with rdb-only is closed after the transfer', () => {
    const m = new Machine();
    m.settings.disklessDelay = 0;
    m.sync(1, { rdbOnly: true });
    expect(m.feed(DONE).map(({ type }) => type)).toEqual(['send-mark', 'stage', 'finish']);
  });

  test('is closed when the save failed, and refused when it could not begin', () => {
    const m = new Machine();
    m.settings.disklessDelay = 0;
    m.sync(1);
    expect(m.feed(FAILED)).toEqual([{ type: 'close', client: 1 }]);
    m.feed({ type: 'gone', client: 1 });
    m.sync(2);
    expect(m.feed({ type: 'save-not-started' }).map(({ type }) => type)).toEqual(['refuse']);
    expect(m.state.replicas.size).toBe(0);
  });

  test('is closed when its save is cancelled, and is not served by the next one', () => {
    const m = new Machine();
    m.settings.diskless = false;
    m.sync(1);
    expect(m.feed(CANCELLED)).toEqual([{ type: 'close', client: 1 }]);
    m.sync(2);
    expect(m.feed(DONE).filter((e) => e.type === 'send-file')).toEqual([{ type: 'send-file', client: 2 }]);
  });

  test('that disconnects as the last one waiting aborts a diskless save', () => {
    const m = new Machine();
    m.settings.disklessDelay = 0;
    m.sync(1);
    expect(m.feed({ type: 'gone', client: 1 })).toEqual([{ type: 'abort' }]);
    expect(m.feed(CANCELLED)).toEqual([]);
    expect(m.state.save).toBeNull();
    m.settings.diskless = false;
    m.settings.hasSavePoints = true;
    m.sync(2);
    expect(m.feed({ type: 'gone', client: 2 })).toEqual([]);
  });
});
