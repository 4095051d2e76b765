import { describe, expect, test } from 'vitest';
import {
  INITIAL,
  type RewriteEffect,
  type RewriteEvent,
  type RewriteState,
  rewriteStep,
} from '../../../src/persistence/rewrite-schedule.js';

/** Runs events and describes their effects as strings. `start` succeeds unless `refuse` is set. */
class Harness {
  state: RewriteState;
  refuse = false;

  constructor(state: Partial<RewriteState> = {}) {
    this.state = { ...INITIAL, ...state };
  }

  send(event: RewriteEvent): string[] {
    const words: string[] = [];
    const step = (e: RewriteEvent) => {
      const { state, effects } = rewriteStep(this.state, e);
      this.state = state;
      for (const effect of effects) {
        words.push(word(effect));
        if (effect.type === 'start') step({ type: this.refuse ? 'not-started' : 'started' });
      }
    };
    step(event);
    return words;
  }

  tick(now: number, more: Partial<Extract<RewriteEvent, { type: 'tick' }>> = {}): string[] {
    return this.send({
      type: 'tick',
      saving: false,
      damaged: false,
      now,
      size: 0,
      baseSize: 0,
      percentage: 100,
      minSize: 64,
      ...more,
    });
  }
}

function word(effect: RewriteEffect): string {
  return effect.type === 'log' || effect.type === 'reply' ? `${effect.type}: ${effect.text}` : effect.type;
}

const free = { saving: false, inTransaction: false };

describe('turning appendonly on', () => {
  test('rewrites first, and is on when that is done', () => {
    const b = new Harness();
    expect(b.send({ type: 'enable', ...free })).toEqual(['start']);
    expect(b.state).toMatchObject({ mode: 'waiting', rewriting: true });
    expect(b.send({ type: 'rewritten' })).toEqual([]);
    expect(b.state).toMatchObject({ mode: 'on', rewriting: false, lastOk: true });
  });

  test('waits for a save and for the end of a transaction', () => {
    for (const obstacle of [
      { saving: true, inTransaction: false },
      { saving: false, inTransaction: true },
    ]) {
      const b = new Harness();
      expect(b.send({ type: 'enable', ...obstacle })[0]).toMatch(/AOF background was scheduled/);
      expect(b.state).toMatchObject({ mode: 'waiting', scheduled: true, rewriting: false });
      expect(b.tick(0, { saving: true })).toEqual([]);
      expect(b.tick(0)).toEqual(['start']);
      expect(b.state).toMatchObject({ scheduled: false, rewriting: true });
    }
  });

  test('a rewrite without increment is cancelled when its successor has to wait', () => {
    for (const [mode, event] of [
      ['off', { type: 'enable', saving: true, inTransaction: false }],
      ['off', { type: 'enable', saving: false, inTransaction: true }],
      ['on', { type: 'files-outdated' }],
    ] as const) {
      const b = new Harness({ mode, rewriting: true });
      expect(b.send(event)).toContain('cancel');
      expect(b.state).toMatchObject({ mode: 'waiting', scheduled: true, rewriting: false });
    }
  });

  test('a rewrite without increment is started over', () => {
    const b = new Harness({ rewriting: true });
    expect(b.send({ type: 'enable', ...free }).slice(1)).toEqual(['cancel', 'start']);
    expect(b.state).toMatchObject({ mode: 'waiting', rewriting: true });
  });

  test('a rewrite that cannot begin leaves nothing scheduled', () => {
    const b = new Harness();
    b.refuse = true;
    b.send({ type: 'enable', ...free });
    expect(b.state).toMatchObject({ rewriting: false, scheduled: false, lastOk: false });
  });

  test('a scheduled rewrite that cannot begin backs off like one that fails', () => {
    const b = new Harness({ mode: 'on', scheduled: true });
    b.refuse = true;
    const starts = (now: number) => b.tick(now).includes('start');
    expect([0, 0, 0, 0, 59, 60, 61].map(starts)).toEqual([true, true, true, false, false, true, false]);
  });

  test('failure drops the increment and tries again', () => {
    const b = new Harness();
    b.send({ type: 'enable', ...free });
    expect(b.send({ type: 'failed' })).toEqual(['drop-increment']);
    expect(b.state).toMatchObject({ mode: 'waiting', scheduled: true, failures: 1, lastOk: false });
    expect(b.tick(0)).toEqual(['start']);
  });

  test('turning it off cancels the work in progress', () => {
    const b = new Harness();
    b.send({ type: 'enable', ...free });
    expect(b.send({ type: 'disable' })).toEqual(['stop-writing', 'cancel', 'drop-increment']);
    expect(b.state).toMatchObject({ mode: 'off', rewriting: false });
    b.send({ type: 'enable', saving: true, inTransaction: false });
    expect(b.send({ type: 'disable' })[1]).toMatch(/there is a scheduled AOF background, cancel it/);
    expect(b.state).toMatchObject({ mode: 'off', scheduled: false });
  });
});

describe('BGREWRITEAOF', () => {
  test('starts, is scheduled or is refused', () => {
    const b = new Harness({ mode: 'on' });
    expect(b.send({ type: 'request', ...free })).toEqual(['start']);
    expect(b.send({ type: 'request', ...free })).toEqual([
      'reply: Background append only file rewriting already in progress',
    ]);
    b.send({ type: 'rewritten' });
    expect(b.send({ type: 'request', saving: false, inTransaction: true })).toContain(
      'reply: Background append only file rewriting scheduled',
    );
    expect(b.tick(0)).toEqual(['start']);
  });

  test('cancelling is no failure', () => {
    const b = new Harness({ mode: 'on' });
    b.send({ type: 'request', ...free });
    b.send({ type: 'cancelled' });
    expect(b.state).toMatchObject({ rewriting: false, scheduled: false, failures: 0, lastOk: true });
  });
});

describe('after a failed fsync', () => {
  test('a rewrite starts at once, and failed ones are repeated within seconds', () => {
    const b = new Harness({ mode: 'on' });
    const starts: number[] = [];
    for (let now = 0; now < 3600; now++) {
      if (!b.tick(now, { damaged: true }).includes('start')) continue;
      starts.push(now);
      b.send({ type: 'failed' });
      expect(b.tick(now, { damaged: true })).toEqual([]);
    }
    expect(starts.slice(0, 10)).toEqual([0, 1, 2, 3, 4, 6, 8, 10, 12, 15]);
    expect(starts.length).toBeLessThan(200);
  });
});

describe('growth', () => {
  test('beyond the percentage and the minimum size starts a rewrite', () => {
    const b = new Harness({ mode: 'on' });
    expect(b.tick(0, { size: 199, baseSize: 100 })).toEqual([]);
    expect(b.tick(0, { size: 200, baseSize: 100, percentage: 0 })).toEqual([]);
    expect(b.tick(0, { size: 200, baseSize: 100, minSize: 200 })).toEqual([]);
    expect(b.tick(0, { size: 200, baseSize: 100 })).toEqual([
      'log: Starting automatic rewriting of AOF on 100% growth',
      'start',
    ]);
    expect(b.tick(0, { size: 900, baseSize: 100 })).toEqual([]);
  });

  test('is ignored while appendonly is off', () => {
    expect(new Harness().tick(0, { size: 1000, baseSize: 1 })).toEqual([]);
  });

  test('after three failures retries back off, up to an hour', () => {
    const b = new Harness({ mode: 'on' });
    const grown = { size: 1000, baseSize: 1 };
    let now = 1000;
    for (let i = 0; i < 3; i++) {
      expect(b.tick(now, grown).at(-1)).toBe('start');
      b.send({ type: 'failed' });
    }
    for (const minutes of [1, 2, 4, 8, 16, 32, 60, 60]) {
      expect(b.tick(now, grown)).toEqual([
        `log: Background AOF rewrite has repeatedly failed and triggered the limit, will retry in ${minutes} minutes`,
      ]);
      expect(b.tick(now + minutes * 60 - 1, grown)).toEqual([]);
      now += minutes * 60;
      expect(b.tick(now, grown).at(-1)).toBe('start');
      b.send({ type: 'failed' });
    }
    // An explicit request is tried at once.
    expect(b.send({ type: 'request', ...free })).toEqual(['start']);
    b.send({ type: 'rewritten' });
    expect(b.tick(now, grown).at(-1)).toBe('start');
  });
});
