import { expect, test } from 'vitest';
import {
  hasSaveError,
  NO_SAVE,
  type SaveEffect,
  type SaveEvent,
  type SaveState,
  saveStep,
} from '../../../src/persistence/background-save.js';
import type { SnapshotOutcome } from '../../../src/persistence/snapshot-jobs.js';

const DONE = { kind: 'done' } as const;
const FAILED = { kind: 'failed', failure: { operation: 'write', error: 'No space left on device' } } as const;
const CANCELLED = { kind: 'cancelled', reason: 'replaced' } as const;
const ended = (now: number, outcome: SnapshotOutcome) =>
  ({ type: 'ended', now, target: 'disk', outcome }) as const;

const texts = (effects: readonly SaveEffect[]): string[] =>
  effects.map((e) =>
    e.type === 'reply' ? `${e.error ? '-' : '+'}${e.text}` : e.type === 'log' ? e.text : e.type,
  );

/** Applies events in turn; `start` succeeds at once. Returns the effects as text, and the final state. */
function run(events: SaveEvent[], from: SaveState = NO_SAVE): { said: string[]; state: SaveState } {
  const said: string[] = [];
  let state = from;
  for (const event of events) {
    const step = saveStep(state, event);
    state = step.state;
    said.push(...texts(step.effects));
    if (step.effects.some(({ type }) => type === 'start')) {
      state = saveStep(state, {
        type: 'started',
        now: 'now' in event ? event.now : 100,
        target: 'disk',
      }).state;
    }
    if (step.effects.some(({ type }) => type === 'abort'))
      state = saveStep(state, ended(105, CANCELLED)).state;
  }
  return { said, state };
}

const request = { type: 'request', schedule: false, rewriting: false, inTransaction: false } as const;
const tick = {
  type: 'tick',
  now: 1000,
  rewriting: false,
  changes: 0,
  lastSave: 900,
  points: [
    { seconds: 3600, changes: 1 },
    { seconds: 60, changes: 100 },
  ],
} as const;

test('BGSAVE begins at once, and only one at a time', () => {
  const { said, state } = run([request, request, ended(103, DONE)]);
  expect(said).toEqual([
    'start',
    '-Background save already in progress',
    'Background saving terminated with success',
  ]);
  expect(state).toEqual({ ...NO_SAVE, lastTry: 103, lastSeconds: 3 });
});

test('during an AOF rewrite BGSAVE is refused, or deferred with SCHEDULE', () => {
  const refused = run([{ ...request, rewriting: true }]);
  expect(refused.said[0]).toMatch(/^-Another child process is active \(AOF\?\): can't BGSAVE right now\./);
  const { said } = run([
    { ...request, rewriting: true, schedule: true },
    { ...tick, rewriting: true },
    tick,
    { ...tick, now: 1001 },
  ]);
  expect(said).toEqual([
    'Background saving scheduled due to user request',
    '+Background saving scheduled',
    'start',
  ]);
});

test('in a transaction BGSAVE is deferred until the transaction ends', () => {
  const { said } = run([{ ...request, inTransaction: true }, tick]);
  expect(said).toEqual([
    'Background saving scheduled to run after transaction execution',
    '+Background saving scheduled',
    'start',
  ]);
});

test('CANCEL stops a running or scheduled save, and fails if there is none', () => {
  const cancel = { type: 'cancel' } as const;
  const { said, state } = run([
    request,
    cancel,
    { ...request, rewriting: true, schedule: true },
    cancel,
    cancel,
  ]);
  expect(said.filter((line) => /^[-+]|^abort$/.test(line))).toEqual([
    'abort',
    '+Background saving cancelled',
    '+Background saving scheduled',
    '+Scheduled background saving cancelled',
    '-Background saving is currently not in progress or scheduled',
  ]);
  expect(state).toMatchObject({ began: null, scheduled: false, lastOk: true, lastSeconds: 5 });
});

test('a save point needs both its changes and its time', () => {
  expect(run([{ ...tick, changes: 99 }]).said).toEqual([]);
  expect(run([{ ...tick, changes: 100 }]).said).toEqual(['100 changes in 60 seconds. Saving...', 'start']);
  expect(run([{ ...tick, changes: 100, lastSave: 940 }]).said).toEqual([]);
  expect(run([{ ...tick, changes: 1, now: 4501 }]).said).toEqual([
    '1 changes in 3600 seconds. Saving...',
    'start',
  ]);
});

test('after a failure the next try waits a little', () => {
  const failed = run([{ ...tick, changes: 100 }, ended(1002, FAILED)]);
  expect(failed.state).toMatchObject({ lastOk: false, lastTry: 1002 });
  expect(run([{ ...tick, changes: 100, now: 1007 }], failed.state).said).toEqual([]);
  expect(run([{ ...tick, changes: 100, now: 1008 }], failed.state).said).toContain('start');
});

test.each([true, false])('a cancelled save leaves the last status (%s) as it was', (lastOk) => {
  const { state } = run([request, ended(107, CANCELLED)], { ...NO_SAVE, lastOk });
  expect(state).toMatchObject({ began: null, lastOk, lastSeconds: 7 });
});

test('a diskless sync excludes BGSAVE, and its failure is no disk error', () => {
  const { said, state } = run(
    [{ type: 'started', now: 100, target: 'sockets' }, request, { ...ended(101, FAILED), target: 'sockets' }],
    { ...NO_SAVE, scheduled: true },
  );
  expect(said).toEqual(['-Background save already in progress']);
  expect(state).toMatchObject({ began: null, lastOk: true, scheduled: true });
});

test('a save that cannot start counts as failed', () => {
  expect(saveStep(NO_SAVE, { type: 'not-started', now: 7 }).state).toMatchObject({
    lastOk: false,
    lastTry: 7,
  });
});

test('a save that is given up is tried again without a save point, and is an error from the third in a row', () => {
  const givenUp = ended(1000, { kind: 'failed', failure: { operation: 'given-up', error: '' } });
  const after = (count: number) => run(Array(count).fill([request, givenUp]).flat()).state;
  expect([1, 2, 3].map(after).map(hasSaveError)).toEqual([false, false, true]);
  expect(run([tick], after(1)).said).toEqual([]);
  expect(run([{ ...tick, now: 1006 }], after(3)).said).toEqual(['start']);
  expect(run([{ ...tick, now: 1006 }], after(4)).said).toEqual([]);
  expect(hasSaveError(run([request, ended(1010, FAILED)], after(1)).state)).toBe(true);
  expect(hasSaveError(run([request, ended(1010, DONE), request, givenUp], after(3)).state)).toBe(false);
});
