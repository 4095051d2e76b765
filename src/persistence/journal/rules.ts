/**
 * Decides when the journal takes writes, which of its segments may be deleted, and when it needs a save
 * (docs/internals/journal.md). A pure state machine, (state, event) -> (state, effects); journal.ts applies the effects.
 *
 * Invariant: the open segment continues, without a gap, the snapshot on the disk if the journal is live, and the
 * running save if it is paused.
 */
import { check } from '../../base/check.js';
import { isWastefulToSave, isWorthSaving, type Space } from './space.js';

/** Names one state of the data. */
export type Position = string;

export const positionAt = (segmentId: string, length: number): Position => `${segmentId}-${length}`;

export type PauseCause =
  | 'start'
  | 'turned-on'
  | 'write-failed'
  | 'sync-failed'
  | 'slow-write'
  | 'segment-deleted'
  | 'disk-space'
  | 'unlogged-change'
  | 'failed-reload'
  | 'full-sync'
  | 'names-changed'
  | 'snapshot-lost';

export type Mode =
  | { readonly kind: 'off' | 'live' }
  /** `savesItself`: the server starts the save that ends the pause. */
  | { readonly kind: 'paused'; readonly cause: PauseCause; readonly savesItself: boolean };

export interface Segment {
  readonly id: string;
  /** The path of the snapshot beside which it lies. */
  readonly snapshot: string;
  /** 0: it may have no file. */
  readonly length: number;
  /** The number of saves that had begun before it. -1: an earlier process wrote it. */
  readonly saves: number;
}

export interface RunningSave {
  readonly snapshot: string;
  /** The chain leads to its position, so the segments after it stay valid if it fails. */
  readonly isInChain: boolean;
}

export interface JournalState {
  readonly mode: Mode;
  /** Oldest first. */
  readonly closed: readonly Segment[];
  readonly open: (Segment & { readonly follows: Position }) | null;
  readonly save: RunningSave | null;
  /** The saves that have begun. */
  readonly saves: number;
  readonly hasLastSaveFailed: boolean;
  /**
   * The saves that the journal has started since it last worked for a while, and the earliest time of the next.
   * `isWasteful`: the last one was for a journal far smaller than the snapshot, so even its success delays the next.
   */
  readonly retry: { readonly count: number; readonly at: number; readonly isWasteful: boolean };
}

/** `renamed`: the snapshot is in place, but a power loss may undo that. */
export type SaveOutcome = 'durable' | 'renamed' | 'failed' | 'cancelled';

/** Times are monotonic seconds. `id` is random, and `snapshot` is the present path. */
export type JournalEvent =
  /** The start has replayed these segments. */
  | { readonly type: 'replayed'; readonly chain: readonly Segment[] }
  /** The data are exactly those that the files restore, at a start or after a received snapshot has been loaded. */
  | { readonly type: 'loaded'; readonly position: Position; readonly snapshot: string; readonly id: string }
  | { readonly type: 'turned-on'; readonly cause: 'start' | 'turned-on' }
  /** `discards`: the operator wants the writes since the last save off the disk. */
  | { readonly type: 'turned-off'; readonly discards: boolean }
  /** The open segment has this length. */
  | { readonly type: 'written'; readonly length: number }
  | { readonly type: 'paused'; readonly cause: PauseCause }
  /** A full sync has ended with whole data, which no file has. */
  | { readonly type: 'sync-ended' }
  /** `isPartial`: the save runs inside a transaction, whose earlier writes have not been logged yet. */
  | {
      readonly type: 'save-began';
      readonly snapshot: string;
      readonly id: string;
      readonly randomPosition: Position;
      readonly isPartial: boolean;
    }
  | { readonly type: 'save-ended'; readonly outcome: SaveOutcome; readonly now: number }
  /** A received snapshot or the base of an AOF has durably replaced this snapshot as the newest data. */
  | { readonly type: 'superseded'; readonly snapshot: string }
  /** No snapshot runs, so the journal may start a save. */
  | { readonly type: 'idle'; readonly now: number; readonly space: Space };

export type JournalEffect =
  | { readonly type: 'open'; readonly id: string; readonly follows: Position }
  | { readonly type: 'close' }
  /** The position for the header of the save that begins. */
  | { readonly type: 'position'; readonly position: Position }
  | { readonly type: 'delete'; readonly segments: readonly Segment[] }
  /** Deletes every segment file of this snapshot but those. */
  | { readonly type: 'sweep'; readonly snapshot: string; readonly kept: readonly Segment[] }
  | { readonly type: 'save' };

export interface JournalTransition {
  readonly state: JournalState;
  readonly effects: readonly JournalEffect[];
}

const NO_RETRY: JournalState['retry'] = { count: 0, at: 0, isWasteful: false };
const LONGEST_RETRY_DELAY = 300;
/** After the journal has worked for so many seconds, a new failure gets its save at once. */
const RECOVERED_AFTER = 60;

export const NO_JOURNAL: JournalState = {
  mode: { kind: 'off' },
  closed: [],
  open: null,
  save: null,
  saves: 0,
  hasLastSaveFailed: false,
  retry: NO_RETRY,
};

/** After these, a save might replace a file that the operator wants, or the only copy of the data. */
const AWAITS_OPERATOR: readonly PauseCause[] = [
  'failed-reload',
  'full-sync',
  'names-changed',
  'snapshot-lost',
];
/** These say nothing about the disk, so earlier failures do not delay their save. */
const DELIBERATE: readonly PauseCause[] = ['turned-on', 'unlogged-change', 'full-sync'];

export const segmentsOf = ({ closed, open }: JournalState): readonly Segment[] =>
  open === null ? closed : [...closed, open];

export function journalStep(before: JournalState, event: JournalEvent): JournalTransition {
  const transition = nextTransition(before, event);
  const { mode, open, save } = transition.state;
  check(mode.kind !== 'live' || open !== null, 'a live journal has an open segment');
  check(mode.kind !== 'off' || open === null, 'a journal that is off takes no writes');
  check(
    mode.kind !== 'paused' || open === null || save?.isInChain === false,
    'a paused journal takes writes only after a save with a new position',
  );
  return transition;
}

const unchanged = (state: JournalState): JournalTransition => ({ state, effects: [] });

function nextTransition(state: JournalState, event: JournalEvent): JournalTransition {
  switch (event.type) {
    case 'replayed':
      check(state.mode.kind === 'off' && state.saves === 0, 'only a start replays the journal');
      return unchanged({ ...state, closed: event.chain });
    case 'loaded':
      // A save that has begun since has other files.
      if (state.mode.kind !== 'paused' || state.save !== null) return unchanged(state);
      return openSegment({ ...state, mode: { kind: 'live' } }, event, event.position);
    case 'turned-on':
      check(state.mode.kind === 'off', 'the journal is turned on once');
      return unchanged({
        ...state,
        mode: { kind: 'paused', cause: event.cause, savesItself: true },
        retry: NO_RETRY,
      });
    case 'turned-off':
      return turnOff(state, event.discards);
    case 'written':
      return unchanged({ ...state, open: state.open && { ...state.open, length: event.length } });
    case 'paused':
      return pause(state, event.cause);
    case 'sync-ended':
      if (state.mode.kind !== 'paused' || state.mode.cause !== 'full-sync' || state.mode.savesItself)
        return unchanged(state);
      return unchanged({ ...state, mode: { ...state.mode, savesItself: true } });
    case 'save-began':
      return beginSave(state, event);
    case 'save-ended':
      return endSave(state, event.outcome, event.now);
    case 'superseded':
      check(state.open === null, 'the journal has stopped before other files replace it');
      return sweep(state, event.snapshot, Infinity);
    case 'idle':
      return saveIfNeeded(state, event.now, event.space);
  }
}

function openSegment(
  state: JournalState,
  { id, snapshot }: Pick<Segment, 'id' | 'snapshot'>,
  follows: Position,
): JournalTransition {
  const open = { id, snapshot, follows, length: 0, saves: state.saves };
  return { state: { ...state, open }, effects: [{ type: 'open', id, follows }] };
}

function closeSegment(state: JournalState, mode: Mode): JournalTransition {
  return {
    state: { ...state, mode, closed: segmentsOf(state), open: null },
    effects: state.open === null ? [] : [{ type: 'close' }],
  };
}

function then(first: JournalTransition, next: (state: JournalState) => JournalTransition): JournalTransition {
  const { state, effects } = next(first.state);
  return { state, effects: [...first.effects, ...effects] };
}

function deleteSegments(state: JournalState, isDeleted: (segment: Segment) => boolean): JournalTransition {
  const segments = state.closed.filter(isDeleted);
  return {
    state: { ...state, closed: state.closed.filter((segment) => !isDeleted(segment)) },
    effects: segments.length === 0 ? [] : [{ type: 'delete', segments }],
  };
}

/** Keeps the segments of this snapshot only if they follow the save with this number. */
function sweep(state: JournalState, snapshot: string, saves: number): JournalTransition {
  const closed = state.closed.filter((segment) => segment.snapshot !== snapshot || segment.saves >= saves);
  const next = { ...state, closed };
  return { state: next, effects: [{ type: 'sweep', snapshot, kept: segmentsOf(next) }] };
}

/**
 * The segments of an earlier process stay, because its writes were on the disk before the operator's decision. After a failed
 * save all stay, because the operator then only wants the server to take writes or to stop.
 */
function turnOff(state: JournalState, discards: boolean): JournalTransition {
  const isDiscarded = ({ saves }: Segment) => discards && !state.hasLastSaveFailed && saves >= 0;
  return then(closeSegment(state, { kind: 'off' }), (off) => deleteSegments(off, isDiscarded));
}

function pause(state: JournalState, cause: PauseCause): JournalTransition {
  const { mode } = state;
  if (mode.kind === 'off') return unchanged(state);
  const savesItself = !AWAITS_OPERATOR.includes(cause);
  const keepsCause = mode.kind === 'paused' && !mode.savesItself && savesItself;
  const retry = DELIBERATE.includes(cause) ? NO_RETRY : state.retry;
  return closeSegment({ ...state, retry }, keepsCause ? mode : { kind: 'paused', cause, savesItself });
}

function beginSave(
  before: JournalState,
  event: Extract<JournalEvent, { type: 'save-began' }>,
): JournalTransition {
  check(before.save === null, 'one save runs at a time');
  return then(event.isPartial ? pause(before, 'unlogged-change') : unchanged(before), ({ open, ...rest }) => {
    const save = { snapshot: event.snapshot, isInChain: open !== null };
    const closed = open === null || open.length === 0 ? rest.closed : [...rest.closed, open];
    const state = { ...rest, closed, open: null, save, saves: rest.saves + 1 };
    if (state.mode.kind === 'off' || event.isPartial) return unchanged(state);
    const position =
      open === null
        ? event.randomPosition
        : open.length === 0
          ? open.follows
          : positionAt(open.id, open.length);
    return then({ state, effects: [{ type: 'position', position }] }, () =>
      openSegment(state, event, position),
    );
  });
}

function endSave(before: JournalState, outcome: SaveOutcome, now: number): JournalTransition {
  const { mode, open, save, saves } = before;
  check(save !== null, 'a save ends once');
  const { count, isWasteful } = before.retry;
  const isRoutine = outcome === 'durable' && mode.kind === 'live' && !isWasteful;
  const delay = Math.min(2 ** (count - 1), LONGEST_RETRY_DELAY);
  const state = {
    ...before,
    save: null,
    hasLastSaveFailed: outcome === 'cancelled' ? before.hasLastSaveFailed : outcome !== 'durable',
    retry: isRoutine || count === 0 ? NO_RETRY : { count, at: now + delay, isWasteful },
  };
  switch (outcome) {
    case 'durable':
      return sweep(open === null ? state : { ...state, mode: { kind: 'live' } }, save.snapshot, saves);
    case 'renamed':
      // A power loss may bring either snapshot back, so the segments of both stay.
      return pause(state, 'sync-failed');
    case 'failed':
    case 'cancelled':
      if (save.isInChain) return unchanged(state);
      return then(closeSegment(state, mode), (closed) =>
        deleteSegments(closed, (segment) => segment.saves === saves),
      );
  }
}

function saveIfNeeded(state: JournalState, now: number, space: Space): JournalTransition {
  const { mode, retry } = state;
  check(state.save === null, 'no save runs while the journal is idle');
  if (now < retry.at) return unchanged(state);
  const isNeeded =
    mode.kind === 'paused'
      ? mode.savesItself && space.free > space.snapshot
      : mode.kind === 'live' && isWorthSaving(space);
  if (isNeeded) {
    const next = { ...retry, count: retry.count + 1, isWasteful: isWastefulToSave(space) };
    return { state: { ...state, retry: next }, effects: [{ type: 'save' }] };
  }
  const hasRecovered = mode.kind === 'live' && now >= retry.at + RECOVERED_AFTER;
  return unchanged(hasRecovered ? { ...state, retry: NO_RETRY } : state);
}
