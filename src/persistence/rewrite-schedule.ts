/**
 * Decides when the append-only file is rewritten, and tracks its mode. A pure state machine, (state, event) -> (state, effects),
 * without files, clocks or processes.
 *
 *            enable                     rewritten
 *   off ---------------> waiting ----------------------> on
 *    ^                     |  ^ \                         |
 *    |        not possible |  |  `- failed: once more     |
 *    +---------------------+--+------------ disable ------+
 *
 * In `waiting`, writes go to a temporary increment while a rewrite creates its base; before the first rewrite has begun, nothing
 * is written. A rewrite may also run with the AOF off (BGREWRITEAOF): it then replaces the files on disk.
 */

import { error, type LogEffect, notice, type ReplyEffect, status, warning } from './effects.js';

export type AofMode = 'off' | 'waiting' | 'on';

export interface RewriteState {
  readonly mode: AofMode;
  readonly rewriting: boolean;
  /** A rewrite starts as soon as no save or transaction prevents it. */
  readonly scheduled: boolean;
  readonly lastOk: boolean;
  /** Failures since the last success. */
  readonly failures: number;
  /** The back-off after three failures: its length in minutes, and its end in monotonic seconds (0: not set yet). */
  readonly delayMinutes: number;
  readonly notBefore: number;
  /** The earliest time for the next rewrite of a damaged AOF. */
  readonly repairNotBefore: number;
}

export const INITIAL: RewriteState = {
  mode: 'off',
  rewriting: false,
  scheduled: false,
  lastOk: true,
  failures: 0,
  delayMinutes: 0,
  notBefore: 0,
  repairNotBefore: 0,
};

/** The conditions that delay a rewrite. */
export interface Obstacles {
  /** Another snapshot is being saved. */
  readonly saving: boolean;
  /** The running command is part of a transaction, and no file may hold half a transaction. */
  readonly inTransaction: boolean;
}

export type RewriteEvent =
  | ({ readonly type: 'enable' } & Obstacles)
  /** `enable` could neither start nor schedule a rewrite. */
  | { readonly type: 'not-enabled' }
  /** The files already hold the data: they were opened at the start, or a full sync's file has become the base. */
  | { readonly type: 'base-adopted' }
  | { readonly type: 'disable' }
  /** The files in `dir` no longer hold the data, as after a change of `dir`. */
  | { readonly type: 'files-outdated' }
  /** BGREWRITEAOF */
  | ({ readonly type: 'request' } & Obstacles)
  | {
      readonly type: 'tick';
      readonly saving: boolean;
      /** An fsync has failed, and writes are refused until a rewrite succeeds. */
      readonly damaged: boolean;
      /** While writes to the AOF fail: the memory that the data take. */
      readonly blockedDataSize?: number | undefined;
      /** Monotonic seconds. */
      readonly now: number;
      /** The size of all files in bytes: now, and after the last rewrite. */
      readonly size: number;
      readonly baseSize: number;
      readonly percentage: number;
      readonly minSize: number;
    }
  /** The result of the effect `start`. */
  | { readonly type: 'started' }
  | { readonly type: 'not-started' }
  /** How a rewrite ended. */
  | { readonly type: 'rewritten' }
  | { readonly type: 'failed' }
  | { readonly type: 'cancelled' };

export type RewriteEffect =
  /** Opens an increment and starts writing the base; `started` or `not-started` follows at once. */
  | { readonly type: 'start' }
  | { readonly type: 'cancel' }
  /** Flushes and closes the increment. */
  | { readonly type: 'stop-writing' }
  /** Closes and removes the temporary increment. */
  | { readonly type: 'drop-increment' }
  | ReplyEffect
  | LogEffect;

export interface Transition {
  readonly state: RewriteState;
  readonly effects: readonly RewriteEffect[];
}

const FAILURES_BEFORE_DELAY = 3;
/** A smaller AOF is not what has filled the disk. */
const LEAST_WASTE = 2 ** 20;
const LONGEST_DELAY_MINUTES = 60;
const LONGEST_REPAIR_DELAY_SECONDS = 60;

const START: RewriteEffect = { type: 'start' };

export function rewriteStep(state: RewriteState, event: RewriteEvent): Transition {
  switch (event.type) {
    case 'enable':
      return enable(state, event);
    case 'not-enabled':
      return { state: { ...state, mode: 'off' }, effects: [] };
    case 'base-adopted':
      return { state: { ...state, mode: 'on', lastOk: true, failures: 0 }, effects: [] };
    case 'disable':
      return disable(state);
    case 'files-outdated':
      return filesOutdated(state);
    case 'request':
      return request(state, event);
    case 'tick':
      return tick(state, event);
    case 'started':
      return { state: { ...state, rewriting: true, scheduled: false }, effects: [] };
    case 'not-started':
      return { state: { ...state, lastOk: false, failures: state.failures + 1 }, effects: [] };
    case 'rewritten':
      return {
        state: {
          ...state,
          rewriting: false,
          lastOk: true,
          failures: 0,
          mode: state.mode === 'waiting' ? 'on' : state.mode,
        },
        effects: [],
      };
    case 'failed':
      return ended({ ...state, lastOk: false, failures: state.failures + 1 });
    case 'cancelled':
      return ended(state);
  }
}

function enable(state: RewriteState, { saving, inTransaction }: Obstacles): Transition {
  const { state: waiting, effects } = awaitBase(state);
  if (saving || inTransaction) {
    const why = saving ? 'but there is already another background operation' : 'during a transaction';
    return {
      state: { ...waiting, scheduled: true },
      effects: [
        notice(`AOF was enabled ${why}. An AOF background was scheduled to start when possible.`),
        ...effects,
      ],
    };
  }
  if (!state.rewriting) return { state: waiting, effects: [START] };
  return {
    state: waiting,
    effects: [
      notice(
        'AOF was enabled but there is already an AOF rewriting in background. Stopping background AOF and starting ' +
          'a rewrite now.',
      ),
      ...effects,
      START,
    ],
  };
}

function filesOutdated(state: RewriteState): Transition {
  const { state: waiting, effects } = awaitBase(state);
  return { state: { ...waiting, scheduled: true }, effects: [{ type: 'stop-writing' }, ...effects] };
}

/**
 * Enters `waiting` and cancels any running rewrite. That rewrite began without a temporary increment, so the
 * writes since its start would be in no file.
 */
function awaitBase(state: RewriteState): Transition {
  return {
    state: { ...state, mode: 'waiting', rewriting: false },
    effects: state.rewriting ? [{ type: 'cancel' }] : [],
  };
}

function disable(state: RewriteState): Transition {
  const effects: RewriteEffect[] = [{ type: 'stop-writing' }];
  if (state.scheduled)
    effects.push(notice('AOF was disabled but there is a scheduled AOF background, cancel it.'));
  if (state.rewriting) effects.push({ type: 'cancel' });
  if (state.rewriting && state.mode === 'waiting') effects.push({ type: 'drop-increment' });
  return { state: { ...state, mode: 'off', scheduled: false, rewriting: false }, effects };
}

function request(state: RewriteState, { saving, inTransaction }: Obstacles): Transition {
  if (state.rewriting)
    return { state, effects: [error('Background append only file rewriting already in progress')] };
  if (saving || inTransaction) {
    return {
      state: { ...state, scheduled: true, failures: 0 },
      effects: [
        notice('Background append only file rewriting scheduled.'),
        status('Background append only file rewriting scheduled'),
      ],
    };
  }
  return { state, effects: [START] };
}

function tick(state: RewriteState, event: Extract<RewriteEvent, { type: 'tick' }>): Transition {
  if (state.rewriting || event.saving) return { state, effects: [] };
  if (event.damaged) return repair(state, event.now);
  const { size, baseSize, percentage, minSize } = event;
  const growth = Math.floor((size * 100) / (baseSize || 1)) - 100;
  // On a full disk the AOF cannot reach the minimum size, although deleted keys may take most of it.
  const isMostlyWaste = size > 2 * Math.max(event.blockedDataSize ?? size, baseSize, LEAST_WASTE);
  const grown =
    state.mode === 'on' && percentage > 0 && ((size > minSize && growth >= percentage) || isMostlyWaste);
  if (!state.scheduled && !grown) return { state, effects: [] };
  const { allowed, ...limited } = limit(state, event.now);
  if (!allowed) return limited;
  const effects: RewriteEffect[] = [];
  if (!state.scheduled) effects.push(notice(`Starting automatic rewriting of AOF on ${growth}% growth`));
  return { state: limited.state, effects: [...effects, START] };
}

/**
 * Schedules a rewrite of a damaged AOF. Writes are refused until the rewrite succeeds, so the delay between
 * attempts grows much more slowly than in limit().
 */
function repair(state: RewriteState, now: number): Transition {
  if (now < state.repairNotBefore) return { state, effects: [] };
  const delay = Math.min(1 + Math.floor(state.failures / 4), LONGEST_REPAIR_DELAY_SECONDS);
  return {
    state: { ...state, repairNotBefore: now + delay },
    effects: [warning('Rewriting the AOF, because a failed fsync may have lost some of it'), START],
  };
}

/** Backs off after repeated failures, because each attempt leaves an increment file behind. */
function limit(state: RewriteState, now: number): Transition & { allowed: boolean } {
  if (state.failures < FAILURES_BEFORE_DELAY)
    return { allowed: true, state: { ...state, delayMinutes: 0, notBefore: 0 }, effects: [] };
  if (state.notBefore !== 0) {
    if (now < state.notBefore) return { allowed: false, state, effects: [] };
    return { allowed: true, state: { ...state, notBefore: 0 }, effects: [] };
  }
  const delayMinutes = state.delayMinutes === 0 ? 1 : Math.min(state.delayMinutes * 2, LONGEST_DELAY_MINUTES);
  return {
    allowed: false,
    state: { ...state, delayMinutes, notBefore: now + delayMinutes * 60 },
    effects: [
      warning(
        `Background AOF rewrite has repeatedly failed and triggered the limit, will retry in ${delayMinutes} minutes`,
      ),
    ],
  };
}

/** A rewrite ended without a base. */
function ended(state: RewriteState): Transition {
  if (state.mode !== 'waiting') return { state: { ...state, rewriting: false }, effects: [] };
  return {
    state: { ...state, rewriting: false, scheduled: true },
    effects: [{ type: 'drop-increment' }],
  };
}
