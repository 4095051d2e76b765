import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import {
  type AofFacts,
  type AofUse,
  chooseDataFile,
  type Facts,
  RULES,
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
  writerKeepsRecord: true,
  isOfNeighbour: false,
  aofAtSave: null,
  began: 200,
  written: 900,
  journalWritten: 0,
};
const AOF: AofFacts = {
  ...{
    mark: MARK,
    fingerprint: 'all',
    baseFingerprint: 'base',
    isDamaged: false,
    isUnused: false,
    isLocked: false,
  },
  ...{ began: 100, baseWritten: 900, written: 900 },
};

const PLAIN: AofUse = {
  ...{ appendonly: null, writes: false, keepsFiles: true },
  ...{ expectsAof: false, isNamedAfterSnapshot: true },
};
const SERVERS = {
  'appendonly yes': { ...PLAIN, appendonly: true, writes: true, expectsAof: true },
  'appendonly no': { ...PLAIN, appendonly: false },
  group: { ...PLAIN, writes: true, expectsAof: true },
  container: { ...PLAIN, expectsAof: true },
  'backup-to': { ...PLAIN, writes: true },
  plain: PLAIN,
  reader: { ...PLAIN, keepsFiles: false },
} satisfies Record<string, AofUse>;

type Changes = Partial<Omit<Facts, 'snapshot' | 'aof' | 'use'>> & {
  server?: keyof typeof SERVERS;
  snapshot?: Partial<SnapshotFacts> | null;
  aof?: Partial<AofFacts> | null;
};

function choose({ snapshot, aof, server = 'appendonly yes', ...rest }: Changes) {
  return chooseDataFile({
    snapshot: snapshot === null ? null : { ...SNAPSHOT, ...snapshot },
    aof: aof === null ? null : { ...AOF, ...aof },
    ...{ record: null, use: SERVERS[server], fileNamedByNode: null, wasAofSaved: false, ...rest },
  });
}

function outcome(changes: Changes): string {
  const choice = choose(changes);
  return choice.kind === 'ambiguous' ? 'refusal' : `${choice.file}${choice.kind === 'guessed' ? '?' : ''}`;
}

const record = (...lines: ReturnType<typeof covers>[]) => ({
  record: { date: 500, isImplied: false, lines },
});
const OTHERS = record(covers('another'));
const saved = (wasOn: boolean, fingerprint: string, baseFingerprint = 'base') => ({
  snapshot: { writerKeepsRecord: false, aofAtSave: { wasOn, fingerprint, baseFingerprint } },
});

describe.each(Object.keys(SERVERS) as (keyof typeof SERVERS)[])('on the server %s', (server) => {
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
    ['a record against the state of a node', { fileNamedByNode: 'snapshot', ...record(covers('S')) }, 'aof'],
    ['a node that left its data in the AOF', { fileNamedByNode: 'aof' }, 'aof?'],
    ['a node that left its data in the snapshot', { fileNamedByNode: 'snapshot' }, 'snapshot?'],
  ])('%s', (_, changes, expected) => expect(outcome({ ...changes, server })).toBe(expected));
});

test.each<[string, Changes, string]>([
  ['appendonly no', { server: 'appendonly no', ...saved(true, 'shorter') }, 'snapshot?'],
  ['appendonly no, and a replaced snapshot', { server: 'appendonly no', ...OTHERS }, 'snapshot?'],
  ['a reader of a replaced snapshot', { server: 'reader', ...OTHERS }, 'snapshot?'],
  ['a reader of an earlier release', { server: 'reader', ...saved(true, 'shorter') }, 'aof?'],
  ['no snapshot', { snapshot: null }, 'aof'],
  ['a retired AOF whose snapshot is gone', { snapshot: null, ...record(retired(MARK)) }, 'aof'],
  ['an empty snapshot', { snapshot: { hasData: false }, ...OTHERS }, 'aof'],
  ['an empty snapshot that is later', { snapshot: { hasData: false, began: 950, written: 950 } }, 'aof?'],
  ["a neighbour's snapshot", { snapshot: { isOfNeighbour: true, began: 950 }, ...OTHERS }, 'aof?'],
  [
    "a neighbour's later snapshot, on a plain server",
    { server: 'plain', snapshot: { isOfNeighbour: true, began: 950, written: 950 }, ...OTHERS },
    'snapshot?',
  ],
  [
    'an empty snapshot that is later, on a plain server',
    { server: 'plain', snapshot: { hasData: false, began: 950, written: 950 } },
    'snapshot?',
  ],
  [
    'a damaged AOF that is earlier, on a plain server',
    { server: 'plain', snapshot: { began: 950, written: 950 }, aof: { mark: NO_AOF, isDamaged: true } },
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
  [
    'a replaced snapshot from before the record',
    { snapshot: { writerKeepsRecord: false }, ...OTHERS },
    'refusal',
  ],
  ['a later snapshot of another server of ours', { snapshot: { began: 950 }, ...OTHERS }, 'refusal'],
  ['a retired AOF that has grown', record(retired({ ...MARK, length: 40 })), 'refusal'],
  [
    'a later snapshot of Valkey',
    { snapshot: { writerKeepsRecord: false, began: 950, written: 950 }, ...OTHERS },
    'snapshot?',
  ],
  ['0.9.0 stopped with the AOF on', { server: 'plain', ...saved(true, 'all') }, 'aof'],
  ['0.9.0 saved with the AOF off', saved(false, 'all'), 'snapshot?'],
  ['0.9.0 wrote after its save', { server: 'plain', ...saved(true, 'shorter') }, 'aof?'],
  ['0.9.0 restored a backup', { server: 'plain', snapshot: { mark: 'base' } }, 'aof?'],
  ["a snapshot begun after the AOF's last write", { aof: { baseWritten: 100, written: 150 } }, 'snapshot?'],
  [
    "a base begun after the snapshot's end",
    { server: 'plain', snapshot: { written: 210 }, aof: { began: 300 } },
    'aof?',
  ],
  [
    'an AOF in use before and after the save',
    { server: 'plain', snapshot: { written: 210 }, aof: { baseWritten: 100, written: 300 } },
    'aof?',
  ],
  ['no evidence, with appendonly', {}, 'aof?'],
  ['no evidence, in a group', { server: 'group' }, 'aof?'],
  ['no evidence, on a plain server', { server: 'plain' }, 'snapshot?'],
])('without a matching line: %s', (_, changes, expected) => expect(outcome(changes)).toBe(expected));

const LATER_BASE = record(retired(MARK, 'S'));
const LATER = { began: 950, written: 950 };
const EXAMPLES: [rule: string, changes: Changes, outcome: string][] = [
  ['locked', { aof: { isLocked: true } }, 'snapshot'],
  ['later base', LATER_BASE, 'aof'],
  ['later base', { ...LATER_BASE, snapshot: { journalWritten: 99.9 } }, 'aof'],
  ['retired', { ...LATER_BASE, snapshot: { journalWritten: 100 } }, 'snapshot'],
  ['retired', { ...LATER_BASE, server: 'plain' }, 'snapshot'],
  ['retired', record(retired(MARK, 'former')), 'snapshot'],
  ['covers', record(covers('S')), 'aof'],
  ['deleted snapshot', { server: 'plain', snapshot: null, ...record(retired(MARK)) }, 'snapshot'],
  ['no snapshot', { server: 'plain', snapshot: null, ...record(retired({ ...MARK, length: 40 })) }, 'aof'],
  ['no snapshot', { server: 'plain', snapshot: null, fileNamedByNode: 'snapshot' }, 'aof'],
  ['node names the AOF', { server: 'appendonly no', fileNamedByNode: 'aof' }, 'aof?'],
  ['node names the snapshot', { fileNamedByNode: 'snapshot' }, 'snapshot?'],
  ['replaced file', { fileNamedByNode: 'snapshot', ...OTHERS }, 'refusal'],
  ['AOF unwanted', { server: 'appendonly no', snapshot: null }, 'snapshot?'],
  ['abandoned AOF', { server: 'plain', snapshot: LATER, aof: { isDamaged: true } }, 'snapshot?'],
  ['damaged AOF', { server: 'container', snapshot: LATER, aof: { isDamaged: true } }, 'aof?'],
  ['damaged AOF', { server: 'plain', aof: { isDamaged: true } }, 'aof?'],
  ['empty snapshot', { snapshot: { hasData: false, ...LATER }, aof: { isUnused: true } }, 'aof'],
  ['unused AOF', { aof: { isUnused: true } }, 'snapshot'],
  [
    "neighbour's snapshot",
    { snapshot: { ...saved(false, 'all').snapshot, isOfNeighbour: true }, ...OTHERS },
    'aof?',
  ],
  [
    'newer snapshot',
    { server: 'group', snapshot: { isOfNeighbour: true, ...LATER }, ...OTHERS },
    'snapshot?',
  ],
  ['replaced file', { snapshot: { writerKeepsRecord: false, began: 499 }, ...OTHERS }, 'refusal'],
  ['expected AOF', { snapshot: { writerKeepsRecord: false, began: 500 }, ...OTHERS }, 'aof?'],
  ['newer AOF', { server: 'plain', snapshot: { written: 210 }, aof: { baseWritten: 200.9 } }, 'aof?'],
  ['no evidence', { server: 'plain', snapshot: { written: 210 }, aof: { baseWritten: 201 } }, 'snapshot?'],
  ['no evidence', { server: 'plain', aof: { baseWritten: 100 } }, 'snapshot?'],
  ['no evidence', { server: 'plain', aof: { began: 900 } }, 'snapshot?'],
  ['expected AOF', { snapshot: { began: 900 } }, 'aof?'],
  ['expected AOF', { snapshot: LATER, aof: { began: 960 } }, 'aof?'],
  ['expected AOF', { server: 'container', ...saved(true, 'other', 'other') }, 'aof?'],
  ['expected AOF', { server: 'container', aof: { began: 200 } }, 'aof?'],
  ['no evidence', { server: 'container' }, 'snapshot?'],
  ['no evidence', { server: 'backup-to' }, 'snapshot?'],
];

test.each(EXAMPLES)('the rule "%s" applies to %j', (rule, changes, expected) => {
  expect([choose(changes).rule, outcome(changes)]).toEqual([rule, expected]);
});

test('each rule has an example, and a row in the manual', () => {
  const names = RULES.map(({ name }) => name);
  expect(new Set(EXAMPLES.map(([rule]) => rule))).toEqual(new Set(names));
  const manual = readFileSync(new URL('../../../docs/internals/data-files.md', import.meta.url), 'utf8');
  const rows = [...manual.matchAll(/^\| \*(.+?)\* \|/gm)].map(([, name]) => name);
  expect(rows).toEqual(names);
});

test('a record survives its text, also with other line ends', () => {
  const written = {
    date: 5,
    isImplied: true,
    lines: [retired({ ...MARK, length: Infinity }), retired(MARK), retired(MARK, 'S'), covers('S')],
  };
  expect(parseRecord(formatRecord(written))).toEqual(written);
  expect(parseRecord(formatRecord(written).replaceAll('\n', '\r\n'))).toEqual(written);
});
