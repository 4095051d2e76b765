import { describe, expect, test } from 'vitest';
import {
  type FailoverEffect,
  type FailoverEvent,
  type FailoverReplica,
  failoverStep,
  NO_FAILOVER,
} from '../../../src/replication/failover-core.js';

const A: FailoverReplica = { host: '10.0.0.1', port: 1, online: true, ackOffset: 100 };
const B: FailoverReplica = { host: '10.0.0.2', port: 2, online: true, ackOffset: 90 };

class Machine {
  state = NO_FAILOVER;

  feed(event: FailoverEvent): readonly FailoverEffect[] {
    const { state, effects } = failoverStep(this.state, event);
    this.state = state;
    return effects.filter(({ type }) => type !== 'log');
  }

  request(wanted: Partial<FailoverEvent & { type: 'request' }> = {}): readonly FailoverEffect[] {
    return this.feed({
      type: 'request',
      now: 0,
      timeout: null,
      target: null,
      force: false,
      following: false,
      replicas: [A, B],
      ...wanted,
    });
  }

  tick(now: number, offset: number, replicas = [A, B]): readonly FailoverEffect[] {
    return this.feed({ type: 'tick', now, offset, replicas });
  }
}

const refusal = (text: string) => [{ type: 'reply', text, error: true }];

describe('FAILOVER', () => {
  test('pauses writes until a replica has caught up, and then replicates from it', () => {
    const m = new Machine();
    expect(m.request()).toEqual([{ type: 'pause' }, { type: 'reply', text: 'OK', error: false }]);
    expect(m.tick(1, 110)).toEqual([]);
    expect(m.tick(2, 100)).toEqual([{ type: 'follow', target: { host: A.host, port: A.port } }]);
    expect(m.feed({ type: 'answered', accepted: true })).toEqual([{ type: 'unpause', disconnect: true }]);
    expect(m.state).toEqual(NO_FAILOVER);
  });

  test('waits for the replica that was asked for', () => {
    const m = new Machine();
    m.request({ target: { host: B.host, port: B.port } });
    expect(m.tick(1, 100)).toEqual([]);
    expect(m.tick(2, 90)).toEqual([{ type: 'follow', target: { host: B.host, port: B.port } }]);
  });

  test('does not promote a replica that may have refused a write', () => {
    const m = new Machine();
    const lacking = { ...A, missedWrites: true };
    expect(m.request({ replicas: [lacking] })).toEqual(
      refusal('FAILOVER would lose writes that the replica may have refused. See replica-features.'),
    );
    m.request({ replicas: [lacking, B] });
    expect([m.state.phase, m.tick(1, 100, [lacking, B])]).toEqual(['waiting', []]);
  });

  test('aborts at its timeout, or proceeds with FORCE', () => {
    const m = new Machine();
    m.request({ timeout: 500 });
    expect(m.tick(499, 110)).toEqual([]);
    expect(m.tick(500, 110)).toEqual([{ type: 'unpause', disconnect: false }]);
    m.request({ timeout: 500, force: true, target: { host: B.host, port: B.port } });
    expect(m.tick(500, 110)).toEqual([{ type: 'follow', target: { host: B.host, port: B.port } }]);
  });

  test('becomes the primary again when the target refuses or it is aborted', () => {
    const m = new Machine();
    m.request();
    m.tick(1, 100);
    expect(m.feed({ type: 'answered', accepted: false })).toEqual([
      { type: 'unfollow' },
      { type: 'unpause', disconnect: false },
    ]);
    m.request();
    expect(m.feed({ type: 'abort' })).toEqual([
      { type: 'unpause', disconnect: false },
      { type: 'reply', text: 'OK', error: false },
    ]);
    expect(m.feed({ type: 'abort' })).toEqual(refusal('No failover in progress.'));
  });

  test('refuses invalid requests', () => {
    const m = new Machine();
    expect(m.request({ following: true })).toEqual(
      refusal('FAILOVER is not valid when server is a replica.'),
    );
    expect(m.request({ replicas: [] })).toEqual(refusal('FAILOVER requires connected replicas.'));
    expect(m.request({ force: true })).toEqual(
      refusal('FAILOVER with force option requires both a timeout and target HOST and IP.'),
    );
    expect(m.request({ target: { host: 'x', port: 9 } })).toEqual(
      refusal('FAILOVER target HOST and PORT is not a replica.'),
    );
    expect(m.request({ target: A, replicas: [{ ...A, online: false }] })).toEqual(
      refusal('FAILOVER target replica is not online.'),
    );
    m.request();
    expect(m.request()).toEqual(refusal('FAILOVER already in progress.'));
  });
});
