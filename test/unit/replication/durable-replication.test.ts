/** What a server without a controller tells the core to wait for. */
import { afterEach, expect, test, vi } from 'vitest';
import { DurableReplication } from '../../../src/replication/durable-replication.js';

const TIMEOUT = 5000;
const clock = vi.hoisted(() => ({ now: 0 }));
vi.mock('../../../src/base/clock.js', () => ({ monotonicMs: () => clock.now }));
afterEach(() => {
  clock.now = 0;
});

const replica = (id: number, fields: object = {}) => ({
  ...{
    id,
    ip: '10.0.0.1',
    address: '10.0.0.1',
    port: 6379,
    stage: 'online',
    acknowledged: true,
    ackOffset: 10,
  },
  ...fields,
});

function server(isOn = true) {
  const state = {
    isControlled: false,
    following: false,
    replicas: [] as object[],
    stats: { lastWrite: 10, committed: 10 },
    offset: 10,
    enabled: false,
    announces: true,
    required: null as number[] | null,
  };
  const dependencies = {
    config: {
      bool: (name: string) => isOn && name === 'durable-replication',
      int: () => TIMEOUT,
      onChange: () => {},
    },
    log: { notice: () => {}, warning: () => {} },
    native: {
      replication: { replicas: () => state.replicas, state: () => state, offset: () => state.offset },
      parameters: { 'replica-ignore-disk-write-errors': () => {} },
      links: { primary: () => 1 },
      durable: {
        stats: () => state.stats,
        setEnabled: (enabled: boolean) => (state.enabled = enabled),
        setMaxHoldMs: () => {},
        setAlarmMs: () => {},
        setPrimaryAnnounces: (announces: boolean) => (state.announces = announces),
        require: (clients: number[]) => (state.required = clients),
      },
    },
    isControlled: () => state.isControlled,
  };
  const durable = new DurableReplication(dependencies as never, () => state.following);
  const pass = (ms: number) => {
    for (const end = clock.now + ms; clock.now < end; clock.now += 100) durable.update();
  };
  return { state, durable, pass };
}

test('under the controller, replies wait whatever the setting is, and only the controller says for whom', () => {
  const { state, durable } = server(false);
  state.isControlled = true;
  durable.configure();
  durable.roleChanged();
  expect(state).toMatchObject({ enabled: true, required: null, announces: true });
});

test('each replica behind one address is waited for', () => {
  const { state, pass } = server();
  state.replicas = [replica(1), replica(2)];
  pass(100);
  expect(state.required).toEqual([1, 2]);
});

test.each([{ stage: 'wait-save' }, { acknowledged: false }, { port: 0 }])(
  'a connection with %o is no copy',
  (fields) => {
    const { state, pass } = server();
    state.replicas = [replica(1, fields)];
    pass(100);
    expect(state.required).toEqual([]);
  },
);

test('a disconnected replica, which may have been promoted, is waited for until the node timeout', () => {
  const { state, pass } = server();
  state.replicas = [replica(1)];
  pass(100);
  state.replicas = [];
  state.stats.lastWrite = 20;
  pass(TIMEOUT - 100);
  expect(state.required).toHaveLength(1);
  pass(300);
  expect(state.required).toEqual([]);
});

test('a replica stops waiting for announcements only if the log moves on without any', () => {
  const { state, pass } = server();
  state.following = true;
  state.stats.lastWrite = 20;
  pass(TIMEOUT);
  state.offset++;
  pass(4 * TIMEOUT);
  expect(state).toMatchObject({ announces: true, required: null });
  state.offset++;
  pass(100);
  expect(state.announces).toBe(false);
});
