/**
 * Runs the journal's rules on a model of a disk, through seeded histories. After every file step, what a crash or a power loss
 * would leave must load as data that have existed, with every write that was promised.
 *
 * Data are the list of the changes that made them. A batch holds the data after its write, so a replay can tell that it is
 * applied to other data than it was written for.
 */
import { describe, expect, test } from 'vitest';
import {
  type JournalEffect,
  type JournalEvent,
  type JournalState,
  journalStep,
  NO_JOURNAL,
  type PauseCause,
  positionAt,
  type SaveOutcome,
} from '../../../src/persistence/journal/rules.js';
import { isWorthSaving, lacksRoom, nextCheckAfter } from '../../../src/persistence/journal/space.js';
import { Random } from '../../interop/differential/random.js';

const PATH = '/data/dump.rdb';
const ROOMY = { free: 1e12, snapshot: 1, journal: 0 };

interface Snapshot {
  position: string;
  data: string;
}
interface SegmentFile {
  id: string;
  follows: string;
  batches: string[];
  synced: number;
  /** Unless it is `safe`, a power loss may undo its creation or deletion. */
  entry: 'new' | 'safe' | 'unlinked';
}

function chainOf(snapshot: Snapshot | null, segments: readonly SegmentFile[]) {
  const links: SegmentFile[] = [];
  let { position, data } = snapshot ?? { position: 'none', data: '' };
  const successor = () => segments.findLast(({ follows }) => follows === position);
  for (let next = successor(); next?.batches.length; next = successor()) {
    for (const batch of next.batches) {
      if (batch.replace(/ \d+$/, '') !== data) throw new Error(`"${batch}" is replayed on "${data}"`);
      data = batch;
    }
    links.push(next);
    position = positionAt(next.id, next.batches.length);
  }
  return { links, position, data };
}

class Model {
  readonly told: string[] = [];
  snapshot: Snapshot | null = null;
  /** The snapshots that a power loss may bring back. */
  earlier: (Snapshot | null)[] = [];
  segments: SegmentFile[] = [];
  /** What a crash must leave, and what a power loss must. */
  kept = '';
  confirmed = '';
  state: JournalState = NO_JOURNAL;
  data = '';
  /** What the start has loaded. */
  found = '';
  open: { id: string; follows: string } | null = null;
  job: Snapshot | null = null;
  #names = 0;

  constructor(readonly random: Random) {}

  get listed(): SegmentFile[] {
    return this.segments.filter(({ entry }) => entry !== 'unlinked');
  }

  get isLive(): boolean {
    return this.state.mode.kind === 'live';
  }

  name(): string {
    return `${++this.#names}`;
  }

  step(event: JournalEvent): readonly JournalEffect[] {
    const { state, effects } = journalStep(this.state, event);
    this.state = state;
    for (const effect of effects) {
      if (effect.type === 'open') this.open = effect;
      else if (effect.type === 'close') this.open = null;
      else if (effect.type === 'delete') this.unlink((id) => effect.segments.some((each) => each.id === id));
      else if (effect.type === 'sweep') this.unlink((id) => !effect.kept.some((each) => each.id === id));
    }
    return effects;
  }

  unlink(isDeleted: (id: string) => boolean): void {
    for (const segment of this.listed.filter(({ id }) => isDeleted(id))) {
      segment.entry = 'unlinked';
      this.check();
    }
  }

  syncDirectory(): void {
    this.segments = this.listed.map((segment) => Object.assign(segment, { entry: 'safe' as const }));
    this.earlier = [];
  }

  afterPowerLoss(): { snapshot: Snapshot | null; segments: SegmentFile[] } {
    const { random } = this;
    const segments = this.segments
      .filter(({ entry }) => entry === 'safe' || random.chance(0.5))
      .map((segment): SegmentFile => {
        const synced = random.int(segment.synced, segment.batches.length);
        return { ...segment, batches: segment.batches.slice(0, synced), synced, entry: 'safe' };
      });
    return { snapshot: random.pick([this.snapshot, ...this.earlier]), segments };
  }

  check(): void {
    const has = (data: string, start: string) => `${data} `.startsWith(`${start} `);
    const crashed = chainOf(this.snapshot, this.listed).data;
    if (!has(crashed, this.kept)) throw new Error(`a crash leaves "${crashed}" of "${this.kept}"`);
    const { snapshot, segments } = this.afterPowerLoss();
    const { data } = chainOf(snapshot, segments);
    if (!has(data, this.confirmed)) throw new Error(`a power loss leaves "${data}" of "${this.confirmed}"`);
  }

  write(): void {
    this.data += ` ${this.name()}`;
    if (this.open === null) return;
    const { id, follows } = this.open;
    if (!this.segments.some((segment) => segment.id === id))
      this.segments.push({ id, follows, batches: [], synced: 0, entry: 'new' });
    const { batches } = this.segments.find((segment) => segment.id === id)!;
    this.step({ type: 'written', length: batches.push(this.data) });
    if (this.isLive) this.kept = this.data;
  }

  changeUnlogged(cause: PauseCause): void {
    this.step({ type: 'paused', cause });
    this.data += ` ${this.name()}`;
  }

  beginSave(isPartial = false): void {
    const randomPosition = `random${this.name()}`;
    const effects = this.step({
      type: 'save-began',
      snapshot: PATH,
      id: this.name(),
      randomPosition,
      isPartial,
    });
    const position = effects.find((effect) => effect.type === 'position')?.position;
    this.job = { position: position ?? `fingerprint${this.name()}`, data: this.data };
  }

  endSave(outcome: SaveOutcome): void {
    const job = this.job!;
    this.job = null;
    if (outcome === 'durable' || outcome === 'renamed') {
      this.earlier.push(this.snapshot);
      this.snapshot = job;
      if (job.data.length > this.kept.length) this.kept = job.data;
      this.check();
    }
    if (outcome === 'durable') {
      this.syncDirectory();
      if (job.data.length > this.confirmed.length) this.confirmed = job.data;
      this.found = job.data;
    }
    this.step({ type: 'save-ended', outcome, now: 0 });
    if (this.isLive) this.kept = this.data;
  }

  save(isPartial = false): void {
    if (this.job !== null) this.endSave('cancelled');
    this.beginSave(isPartial);
    this.endSave('durable');
  }

  waitAof(): void {
    if (!this.isLive) return;
    for (const segment of this.listed) segment.synced = segment.batches.length;
    this.syncDirectory();
    this.confirmed = this.data;
  }

  discard(): void {
    if (this.job !== null) this.endSave('cancelled');
    this.syncDirectory();
    const spared = this.state.hasLastSaveFailed ? chainOf(this.snapshot, this.listed).data : this.found;
    const floor = [spared, this.snapshot?.data ?? ''].sort((a, b) => b.length - a.length)[0]!;
    this.kept = floor;
    if (this.confirmed.length > floor.length) this.confirmed = floor;
    this.step({ type: 'turned-off', discards: true });
    expect(chainOf(this.snapshot, this.listed).data).toBe(floor);
  }

  start(): void {
    const { links, position, data } = chainOf(this.snapshot, this.listed);
    [this.state, this.open, this.job] = [NO_JOURNAL, null, null];
    this.data = this.found = this.kept = data;
    const chain = links.map(({ id, batches }) => ({ id, snapshot: PATH, length: batches.length, saves: -1 }));
    this.step({ type: 'replayed', chain });
    this.step({ type: 'turned-on', cause: 'start' });
    if (this.snapshot === null) {
      this.beginSave();
      this.endSave(this.random.pick(['durable', 'durable', 'failed']));
      return;
    }
    for (const segment of links) segment.synced = segment.batches.length;
    this.syncDirectory();
    this.unlink((id) => !links.some((link) => link.id === id));
    this.step({ type: 'loaded', position, snapshot: PATH, id: this.name() });
  }

  readonly operations: Record<string, () => void> = {
    write: () => this.write(),
    'two writes': () => [this.write(), this.write()],
    WAITAOF: () => this.waitAof(),
    'a write fails': () => this.changeUnlogged('write-failed'),
    'DEBUG POPULATE': () => this.changeUnlogged('unlogged-change'),
    'an fsync fails': () => this.step({ type: 'paused', cause: 'sync-failed' }),
    'BGSAVE begins': () => this.job ?? this.beginSave(),
    'BGSAVE ends': () => this.job && this.endSave('durable'),
    'BGSAVE fails': () => this.job && this.endSave(this.random.pick(['failed', 'cancelled', 'renamed'])),
    SAVE: () => {
      this.save();
      expect([this.listed, this.isLive]).toEqual([[], this.state.mode.kind !== 'off']);
    },
    'a save within a transaction': () => {
      this.data += ` ${this.name()}`;
      this.save(true);
      expect(this.open).toBeNull();
    },
    'saves off': () => this.discard(),
    'saves on': () => this.state.mode.kind === 'off' && this.step({ type: 'turned-on', cause: 'turned-on' }),
    'SHUTDOWN NOSAVE': () => [this.discard(), this.start()],
    crash: () => this.start(),
    'power loss': () => {
      Object.assign(this, this.afterPowerLoss(), { earlier: [] });
      this.start();
    },
  };

  run(names: readonly string[]): void {
    this.start();
    for (const name of names) {
      this.told.push(name);
      try {
        this.operations[name]!();
        this.check();
      } catch (error) {
        throw new Error(`After: ${this.told.join('; ')}`, { cause: error });
      }
    }
  }
}

test('every history of three operations after a write keeps its writes', () => {
  const names = Object.keys(new Model(new Random(0)).operations).filter((name) => name !== 'two writes');
  const extend = (histories: string[][]) =>
    histories.flatMap((start) => names.map((name) => [...start, name]));
  const histories = extend(extend(extend([['write'], ['write', 'crash', 'write']])));
  for (const [seed, history] of histories.entries()) new Model(new Random(seed)).run(history);
  expect(histories).toHaveLength(2 * 15 ** 3);
});

test('long seeded histories keep their writes', () => {
  for (let seed = 0; seed < 300; seed++) {
    const model = new Model(new Random(seed));
    const names = [...Object.keys(model.operations), 'write', 'write', 'BGSAVE begins', 'BGSAVE ends'];
    model.run(Array.from({ length: 80 }, () => model.random.pick(names)));
    expect(model.told).toHaveLength(80);
  }
});

describe("the journal's own saves", () => {
  function live() {
    const model = new Model(new Random(0));
    model.snapshot = { position: 'first', data: '' };
    model.start();
    const savesAt = (now: number, space = ROOMY) => model.step({ type: 'idle', now, space }).length > 0;
    return { model, savesAt };
  }

  test('follow a failure at once, and then with growing delays, also if the journal pauses again', () => {
    const { model, savesAt } = live();
    const times: number[] = [];
    model.step({ type: 'paused', cause: 'write-failed' });
    for (let now = 0; now < 1200; now++) {
      if (!savesAt(now)) continue;
      model.beginSave();
      model.step({ type: 'paused', cause: 'write-failed' });
      model.step({ type: 'save-ended', outcome: times.push(now) % 2 ? 'failed' : 'durable', now });
    }
    expect(times).toEqual([0, 1, 3, 7, 15, 31, 63, 127, 255, 511, 811, 1111]);
  });

  test.each<PauseCause>(['full-sync', 'failed-reload', 'names-changed', 'snapshot-lost'])(
    'do not follow %s, whatever pauses the journal next',
    (cause) => {
      const { model, savesAt } = live();
      model.step({ type: 'paused', cause });
      model.step({ type: 'paused', cause: 'unlogged-change' });
      expect(savesAt(0)).toBe(false);
      model.step({ type: 'sync-ended' });
      expect(savesAt(0)).toBe(cause === 'full-sync');
    },
  );

  test.each([
    [20, [0, 1, 3, 7]],
    [25, [0, 1, 2, 3, 4, 5, 6, 7]],
  ])('of 100 bytes for a journal of %d that fills the disk come at %j', (journal, expected) => {
    const { model, savesAt } = live();
    const times = [0, 1, 2, 3, 4, 5, 6, 7].filter((now) => {
      if (!savesAt(now, { free: 130, snapshot: 100, journal })) return false;
      model.beginSave();
      model.step({ type: 'save-ended', outcome: 'durable', now });
      return true;
    });
    expect(times).toEqual(expected);
  });

  test('wait until the disk has room for a snapshot', () => {
    const { model, savesAt } = live();
    model.step({ type: 'paused', cause: 'disk-space' });
    expect([10, 11].map((free) => savesAt(0, { free, snapshot: 10, journal: 50 }))).toEqual([false, true]);
  });

  test.each([
    [1e12, 1e6, 2 ** 28, false],
    [1e12, 1e6, 2 ** 28 + 1, true],
    [1e12, 1e9, 1e9, false],
    [1e12, 1e9, 1e9 + 1, true],
    [300, 100, 100, false],
    [300, 100, 101, true],
  ])('with %d bytes free, a snapshot of %d and a journal of %d: %s', (free, snapshot, journal, expected) => {
    expect(isWorthSaving({ free, snapshot, journal })).toBe(expected);
  });

  test('come before the journal lacks room, however fast it grows between two checks', () => {
    let space = { free: 1e8, snapshot: 2e7, journal: 0 };
    while (!isWorthSaving(space)) {
      const growth = nextCheckAfter(space);
      space = { ...space, free: space.free - growth, journal: space.journal + growth };
    }
    expect(lacksRoom(space)).toBe(false);
  });
});
