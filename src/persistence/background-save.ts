/**
 * Schedules background RDB saves: BGSAVE and its options, save points, and retries after a failure. A pure state
 * machine, (state, event) -> (state, effects); rdb.ts applies the effects.
 */
import type { SavePoint } from '../config/special.js';
import { error, type LogEffect, notice, type ReplyEffect, status, warning } from './effects.js';
import { isGivenUp, type SnapshotOutcome, unknownOutcome } from './snapshot-jobs.js';

/** Seconds after a failure before a save point can trigger again. */
const RETRY_DELAY = 5;
/** So many saves given up in a row count as an error. If that stops writes, the next save can finish. */
const GIVE_UPS_PER_ERROR = 3;
/** If it does not, the delay doubles with each further one, up to these seconds. */
const LONGEST_RETRY_DELAY = 300;

/**
 * `sockets`: a diskless sync. It excludes other saves, but its outcome says nothing about the disk.
 * `journal`: a save to the disk that only the journal has asked for, so its failure is no error.
 */
export type SaveTarget = 'disk' | 'sockets' | 'journal';

export interface SaveState {
  /** When the running save began, in monotonic seconds; null: none is running. */
  readonly began: number | null;
  /** A save starts as soon as no rewrite or transaction prevents it. */
  readonly scheduled: boolean;
  /** When the last attempt began or ended. */
  readonly lastTry: number;
  readonly lastOk: boolean;
  /** How many of the last saves in a row were given up. */
  readonly givenUp: number;
  /** The duration of the last save in seconds; -1: there was none. */
  readonly lastSeconds: number;
}

export const NO_SAVE: SaveState = {
  began: null,
  scheduled: false,
  lastTry: 0,
  lastOk: true,
  givenUp: 0,
  lastSeconds: -1,
};

/** Whether stop-writes-on-bgsave-error applies. */
export const hasSaveError = ({ lastOk, givenUp }: SaveState): boolean =>
  !lastOk && (givenUp === 0 || givenUp >= GIVE_UPS_PER_ERROR);

export type SaveEvent =
  /** BGSAVE [SCHEDULE | CANCEL] */
  | {
      readonly type: 'request';
      readonly schedule: boolean;
      readonly rewriting: boolean;
      readonly inTransaction: boolean;
    }
  | { readonly type: 'cancel' }
  /** A save is needed although no save point may be due. */
  | { readonly type: 'needed' }
  /** A save that blocked the server has succeeded. */
  | { readonly type: 'saved-in-foreground' }
  | {
      readonly type: 'tick';
      readonly now: number;
      readonly rewriting: boolean;
      /** Changes since the last save, and when that was. */
      readonly changes: number;
      readonly lastSave: number;
      readonly points: readonly SavePoint[];
    }
  /** Follows the effect `start`, or a save that a full sync has started. */
  | { readonly type: 'started'; readonly now: number; readonly target: SaveTarget }
  | { readonly type: 'not-started'; readonly now: number }
  /** The only event that ends a running save. */
  | {
      readonly type: 'ended';
      readonly now: number;
      readonly target: SaveTarget;
      readonly outcome: SnapshotOutcome;
    };

export type SaveEffect =
  /** Starts a save; `started` or `not-started` follows at once. */
  | { readonly type: 'start' }
  /** Cancels the running save; `ended` follows. */
  | { readonly type: 'abort' }
  | ReplyEffect
  | LogEffect;

export interface SaveTransition {
  readonly state: SaveState;
  readonly effects: readonly SaveEffect[];
}

const START: SaveEffect = { type: 'start' };

export function saveStep(state: SaveState, event: SaveEvent): SaveTransition {
  switch (event.type) {
    case 'request':
      return request(state, event);
    case 'cancel':
      return cancel(state);
    case 'needed':
      return { state: { ...state, scheduled: true }, effects: [] };
    case 'saved-in-foreground':
      return { state: { ...state, lastOk: true, givenUp: 0 }, effects: [] };
    case 'tick':
      return tick(state, event);
    case 'started':
      if (event.target !== 'disk') return { state: { ...state, began: event.now }, effects: [] };
      return { state: { ...state, began: event.now, lastTry: event.now, scheduled: false }, effects: [] };
    case 'not-started':
      return { state: { ...state, lastTry: event.now, lastOk: false, givenUp: 0 }, effects: [] };
    case 'ended':
      return ended(state, event);
  }
}

function ended(
  state: SaveState,
  { now, target, outcome }: Extract<SaveEvent, { type: 'ended' }>,
): SaveTransition {
  const idle = { ...state, began: null, lastSeconds: now - (state.began ?? now) };
  if (target === 'sockets' || (target === 'journal' && outcome.kind !== 'done'))
    return { state: idle, effects: [] };
  switch (outcome.kind) {
    case 'done':
      return {
        state: { ...idle, lastTry: now, lastOk: true, givenUp: 0 },
        effects: [notice('Background saving terminated with success')],
      };
    case 'failed':
      if (isGivenUp(outcome.failure)) {
        return {
          state: { ...idle, lastTry: now, lastOk: false, givenUp: state.givenUp + 1, scheduled: true },
          effects: [warning('Background saving was given up, and will be tried again')],
        };
      }
      return {
        state: { ...idle, lastTry: now, lastOk: false, givenUp: 0 },
        effects: [warning('Background saving error')],
      };
    case 'cancelled':
      return { state: idle, effects: [] };
    default:
      return unknownOutcome(outcome);
  }
}

function request(state: SaveState, event: Extract<SaveEvent, { type: 'request' }>): SaveTransition {
  if (state.began !== null) return { state, effects: [error('Background save already in progress')] };
  if (!event.rewriting && !event.inTransaction) return { state, effects: [START] };
  if (!event.schedule && !event.inTransaction) {
    return {
      state,
      effects: [
        error(
          "Another child process is active (AOF?): can't BGSAVE right now. Use BGSAVE SCHEDULE in order to schedule a " +
            'BGSAVE whenever possible.',
        ),
      ],
    };
  }
  const why = event.schedule ? 'due to user request' : 'to run after transaction execution';
  return {
    state: { ...state, scheduled: true },
    effects: [notice(`Background saving scheduled ${why}`), status('Background saving scheduled')],
  };
}

function cancel(state: SaveState): SaveTransition {
  if (state.began !== null) {
    return {
      state,
      effects: [
        notice('Background saving will be aborted due to user request'),
        { type: 'abort' },
        status('Background saving cancelled'),
      ],
    };
  }
  if (!state.scheduled) {
    return { state, effects: [error('Background saving is currently not in progress or scheduled')] };
  }
  return {
    state: { ...state, scheduled: false },
    effects: [
      notice('Scheduled background saving will be cancelled due to user request'),
      status('Scheduled background saving cancelled'),
    ],
  };
}

function tick(state: SaveState, event: Extract<SaveEvent, { type: 'tick' }>): SaveTransition {
  const { now, changes, lastSave } = event;
  const delay = Math.min(
    RETRY_DELAY * 2 ** Math.max(state.givenUp - GIVE_UPS_PER_ERROR, 0),
    LONGEST_RETRY_DELAY,
  );
  const mayTry = state.lastOk || now - state.lastTry > delay;
  if (state.began !== null || event.rewriting || !mayTry) return { state, effects: [] };
  const point = event.points.find((p) => changes >= p.changes && now - lastSave > p.seconds);
  if (point !== undefined) {
    return {
      state,
      effects: [notice(`${point.changes} changes in ${point.seconds} seconds. Saving...`), START],
    };
  }
  return { state, effects: state.scheduled ? [START] : [] };
}
