import { describe, expect, test } from 'vitest';
import {
  type AofFacts,
  chooseDataFile,
  type Facts,
  type SnapshotFacts,
} from '../../../src/persistence/choice/choose.js';
import {
  covers,
  formatRecord,
  NO_AOF,
  parseRecord,
  retired,
} from '../../../src/persistence/choice/record.js';

const MARK = { id: '1-base', length: 50 };
// The times show nothing: both files were copied at 900.
const SNAPSHOT: SnapshotFacts = {
  mark: 'S',
  hasData: true,
  isSalted: true,
  isOfNeighbour: false,
  aofAtSave: null,
  began: 200,
  written: 900,
};
const AOF: AofFacts = {
  ...{ mark: MARK, seal: 'all', baseSeal: 'base', isDamaged: false, isUnused: false, isLocked: false },
  ...{ began: 100, baseWritten: 900, written: 900 },
};

type Changes = Partial<Omit<Facts, 'snapshot' | 'aof'>> & {
  snapshot?: Partial<SnapshotFacts> | null;
  aof?: Partial<AofFacts> | null;
};

function outcome({ snapshot, aof, ...rest }: Changes): string {
  const choice = chooseDataFile({
    snapshot: snapshot === null ? null : { ...SNAPSHOT, ...snapshot },
    aof: aof === null ? null : { ...AOF, ...aof },
    ...{ record: null, setting: 'yes', vouched: null, wasAofSaved: false, ...rest },
  });
  return choice.kind === 'ambiguous' ? 'refusal' : `${choice.file}${choice.kind === 'guessed' ? '?' : ''}`;
}

const record = (...lines: ReturnType<typeof covers>[]) => ({
  record: { date: 500, isImplied: false, lines },
});
const OTHERS = record(covers('another'));
const saved = (wasOn: boolean, seal: string, baseSeal = 'base') => ({
  snapshot: { isSalted: false, aofAtSave: { wasOn, seal, baseSeal } },
});

describe.each(['yes', 'implied', 'default', 'no', 'none'] as const)('with the setting %s', (setting) => {
  test.each<[string, Changes, string]>([
    ['no AOF', { aof: null, ...record(covers('S')) }, 'snapshot'],
    ["a running server's AOF", { aof: { isLocked: true }, ...record(covers('S')) }, 'snapshot'],
    ['a covered snapshot', record(covers('S')), 'aof'],
    ['a covered snapshot that is gone', { snapshot: null, ...record(covers('S')) }, 'aof'],
    ['a retired AOF', record(retired(MARK)), 'snapshot'],
    ['a retired AOF of any length', record(retired({ ...MARK, length: Infinity })), 'snapshot'],
    ['a save before its rename', record(covers('S'), retired(MARK)), 'aof'],
    ['a save after its rename', record(covers('former'), retired(MARK)), 'snapshot'],
    ['a base before its manifest', record(retired(MARK), covers('S')), 'snapshot'],
    ['a base after its manifest', record(retired({ ...MARK, id: '0-former' }), covers('S')), 'aof'],
    ['an AOF that has caught up', record(retired({ ...MARK, length: 40 }), covers('S')), 'aof'],
    [
      'a first base before its manifest',
      { aof: { mark: NO_AOF }, ...record(retired(NO_AOF), covers('S')) },
      'snapshot',
    ],
    ['a record against the state of a node', { vouched: 'snapshot', ...record(covers('S')) }, 'aof'],
    ['a node that left its data in the AOF', { vouched: 'aof' }, 'aof?'],
    ['a node that left its data in the snapshot', { vouched: 'snapshot' }, 'snapshot?'],
  ])('%s', (_, changes, expected) => expect(outcome({ ...changes, setting })).toBe(expected));
});

test.each<[string, Changes, string]>([
  ['appendonly no', { setting: 'no', ...saved(true, 'shorter') }, 'snapshot?'],
  ['appendonly no, and a replaced snapshot', { setting: 'no', ...OTHERS }, 'snapshot?'],
  ['a reader of a replaced snapshot', { setting: 'none', ...OTHERS }, 'snapshot?'],
  ['a reader of an earlier release', { setting: 'none', ...saved(true, 'shorter') }, 'aof?'],
  ['no snapshot', { snapshot: null }, 'aof'],
  ['a retired AOF whose snapshot is gone', { snapshot: null, ...record(retired(MARK)) }, 'aof'],
  ['an empty snapshot', { snapshot: { hasData: false }, ...OTHERS }, 'aof'],
  ['an empty snapshot that is later', { snapshot: { hasData: false, began: 950, written: 950 } }, 'aof?'],
  ["a neighbour's snapshot", { snapshot: { isOfNeighbour: true, began: 950 }, ...OTHERS }, 'aof?'],
  [
    "a neighbour's later snapshot, on a plain server",
    { setting: 'default', snapshot: { isOfNeighbour: true, began: 950, written: 950 }, ...OTHERS },
    'snapshot?',
  ],
  [
    'an empty snapshot that is later, on a plain server',
    { setting: 'default', snapshot: { hasData: false, began: 950, written: 950 } },
    'snapshot?',
  ],
  [
    'a damaged AOF that is earlier, on a plain server',
    { setting: 'default', snapshot: { began: 950, written: 950 }, aof: { mark: NO_AOF, isDamaged: true } },
    'snapshot?',
  ],
  ['a save that could not write the record', { ...saved(false, 'all'), ...OTHERS }, 'snapshot?'],
  [
    "a neighbour's snapshot since a clean stop",
    { wasAofSaved: true, snapshot: { isOfNeighbour: true, began: 950, written: 950 }, ...OTHERS },
    'snapshot?',
  ],
  ['an unused AOF', { aof: { isUnused: true }, ...OTHERS }, 'snapshot'],
  ['a damaged AOF, whose load reports that', { aof: { mark: NO_AOF, isDamaged: true }, ...OTHERS }, 'aof?'],
  ['a replaced snapshot', OTHERS, 'refusal'],
  ['a replaced snapshot from before the record', { snapshot: { isSalted: false }, ...OTHERS }, 'refusal'],
  ['a later snapshot of another server of ours', { snapshot: { began: 950 }, ...OTHERS }, 'refusal'],
  ['a retired AOF that has grown', record(retired({ ...MARK, length: 40 })), 'refusal'],
  [
    'a later snapshot of Valkey',
    { snapshot: { isSalted: false, began: 950, written: 950 }, ...OTHERS },
    'snapshot?',
  ],
  ['0.9.0 stopped with the AOF on', { setting: 'default', ...saved(true, 'all') }, 'aof'],
  ['0.9.0 saved with the AOF off', saved(false, 'all'), 'snapshot?'],
  ['0.9.0 wrote after its save', { setting: 'default', ...saved(true, 'shorter') }, 'aof?'],
  ['0.9.0 restored a backup', { setting: 'default', snapshot: { mark: 'base' } }, 'aof?'],
  ["a snapshot begun after the AOF's last write", { aof: { baseWritten: 100, written: 150 } }, 'snapshot?'],
  [
    "a base begun after the snapshot's end",
    { setting: 'default', snapshot: { written: 210 }, aof: { began: 300 } },
    'aof?',
  ],
  [
    'an AOF in use before and after the save',
    { setting: 'default', snapshot: { written: 210 }, aof: { baseWritten: 100, written: 300 } },
    'aof?',
  ],
  ['no evidence, with appendonly', {}, 'aof?'],
  ['no evidence, in a container', { setting: 'implied' }, 'aof?'],
  ['no evidence, on a plain server', { setting: 'default' }, 'snapshot?'],
])('without a matching line: %s', (_, changes, expected) => expect(outcome(changes)).toBe(expected));

test('a record survives its text, also with other line ends', () => {
  const written = {
    date: 5,
    isImplied: true,
    lines: [retired({ ...MARK, length: Infinity }), retired(MARK), covers('S')],
  };
  expect(parseRecord(formatRecord(written))).toEqual(written);
  expect(parseRecord(formatRecord(written).replaceAll('\n', '\r\n'))).toEqual(written);
});
