/**
 * The state machine of FAILOVER, in which a primary hands its role to a replica without losing a write. Writes are
 * paused until a replica has caught up. The primary then becomes its replica and promotes it with PSYNC ... FAILOVER.
 */
import { error, type LogEffect, notice, type ReplyEffect, status } from '../persistence/effects.js';

export interface Address {
  host: string;
  port: number;
}

export interface FailoverReplica extends Address {
  online: boolean;
  ackOffset: number;
  /** It was sent a write that it may have refused. */
  missedWrites?: boolean;
  /** It is promoted only by name. */
  optsOut?: boolean;
}

export interface FailoverState {
  readonly phase: 'none' | 'waiting' | 'in-progress';
  readonly target: Address | null;
  /** Monotonic ms; null: no timeout. */
  readonly deadline: number | null;
  /** Fail over at the deadline even if the target has not caught up. */
  readonly force: boolean;
}

export const NO_FAILOVER: FailoverState = { phase: 'none', target: null, deadline: null, force: false };

/** The values of master_failover_state in INFO. */
export const FAILOVER_PHASES = {
  none: 'no-failover',
  waiting: 'waiting-for-sync',
  'in-progress': 'failover-in-progress',
} as const;

export type FailoverEvent =
  | {
      type: 'request';
      now: number;
      /** In ms; null: no TIMEOUT option. */
      timeout: number | null;
      target: Address | null;
      force: boolean;
      following: boolean;
      replicas: readonly FailoverReplica[];
    }
  /** FAILOVER ABORT */
  | { type: 'abort' }
  | { type: 'tick'; now: number; offset: number; replicas: readonly FailoverReplica[] }
  /** The target's reply to PSYNC ... FAILOVER. */
  | { type: 'answered'; accepted: boolean };

export type FailoverEffect =
  | ReplyEffect
  | LogEffect
  | { type: 'pause' }
  /** `disconnect`: also reject blocked clients, because this server is now a replica. */
  | { type: 'unpause'; disconnect: boolean }
  | { type: 'follow'; target: Address }
  | { type: 'unfollow' };

export interface FailoverStep {
  state: FailoverState;
  effects: readonly FailoverEffect[];
}

export function failoverStep(state: FailoverState, event: FailoverEvent): FailoverStep {
  switch (event.type) {
    case 'request':
      return request(state, event);
    case 'abort':
      if (state.phase === 'none') return { state, effects: [error('No failover in progress.')] };
      return abort(state, 'Failover manually aborted', [status('OK')]);
    case 'tick':
      return tick(state, event);
    case 'answered':
      if (state.phase !== 'in-progress') return { state, effects: [] };
      if (!event.accepted) return abort(state, 'Failover target rejected psync request');
      return { state: NO_FAILOVER, effects: [{ type: 'unpause', disconnect: true }] };
  }
}

const isWilling = ({ optsOut }: FailoverReplica): boolean => !optsOut;

function request(state: FailoverState, event: FailoverEvent & { type: 'request' }): FailoverStep {
  const { target, timeout, force, replicas, now } = event;
  const refuse = (text: string): FailoverStep => ({ state, effects: [error(text)] });
  if (state.phase !== 'none') return refuse('FAILOVER already in progress.');
  if (event.following) return refuse('FAILOVER is not valid when server is a replica.');
  if (replicas.length === 0) return refuse('FAILOVER requires connected replicas.');
  if (force && (timeout === null || target === null)) {
    return refuse('FAILOVER with force option requires both a timeout and target HOST and IP.');
  }
  if (target !== null) {
    const replica = find(replicas, target);
    if (replica === undefined) return refuse('FAILOVER target HOST and PORT is not a replica.');
    if (!replica.online) return refuse('FAILOVER target replica is not online.');
  }
  const candidates = target === null ? replicas.filter(isWilling) : [find(replicas, target)!];
  if (candidates.length === 0)
    return refuse('FAILOVER requires a replica with a replica-priority above 0, or a target.');
  if (!force && candidates.every((r) => r.missedWrites)) {
    return refuse('FAILOVER would lose writes that the replica may have refused. See replica-features.');
  }
  const targetName = target === null ? 'any replica' : `${target.host}:${target.port}`;
  return {
    state: { phase: 'waiting', target, force, deadline: timeout === null ? null : now + timeout },
    effects: [notice(`FAILOVER requested to ${targetName}.`), { type: 'pause' }, status('OK')],
  };
}

function tick(state: FailoverState, event: FailoverEvent & { type: 'tick' }): FailoverStep {
  if (state.phase !== 'waiting') return { state, effects: [] };
  if (state.deadline !== null && state.deadline <= event.now) {
    if (!state.force || state.target === null) return abort(state, 'Replica never caught up before timeout');
    const { host, port } = state.target;
    return follow(state, state.target, `FAILOVER to ${host}:${port} time out exceeded, failing over.`);
  }
  const caughtUp = (r: FailoverReplica | undefined) =>
    r !== undefined && r.ackOffset === event.offset && (state.force || !r.missedWrites);
  const replica =
    state.target === null
      ? event.replicas.filter(isWilling).find(caughtUp)
      : find(event.replicas, state.target);
  if (replica === undefined || !caughtUp(replica)) return { state, effects: [] };
  const target = { host: replica.host, port: replica.port };
  return follow(state, target, `Failover target ${target.host}:${target.port} is synced, failing over.`);
}

function follow(state: FailoverState, target: Address, text: string): FailoverStep {
  return {
    state: { ...state, phase: 'in-progress', target },
    effects: [notice(text), { type: 'follow', target }],
  };
}

function abort(state: FailoverState, why: string, then: FailoverEffect[] = []): FailoverStep {
  const { target } = state;
  const targetName = target === null ? 'any replica' : `${target.host}:${target.port}`;
  const effects: FailoverEffect[] = [notice(`FAILOVER to ${targetName} aborted: ${why}`)];
  if (state.phase === 'in-progress') effects.push({ type: 'unfollow' });
  effects.push({ type: 'unpause', disconnect: false }, ...then);
  return { state: NO_FAILOVER, effects };
}

function find(replicas: readonly FailoverReplica[], { host, port }: Address): FailoverReplica | undefined {
  return replicas.find((r) => r.host.toLowerCase() === host.toLowerCase() && r.port === port);
}
