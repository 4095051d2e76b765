/** The rules of the copy, one by one: a history of events, then a start on some files. */
import { describe, expect, test } from 'vitest';
import { restoreLocal, storeLocal } from '../../../src/controller/stored-copy.js';
import { NO_FILES, nextRecord, rankOf, rdbMark, unknownCopy } from '../../../src/shard/copy.js';
import { CopyKeeper } from '../../../src/shard/copy-keeper.js';
import { recover } from '../../../src/shard/recover.js';

const LINEAGE = { shard: 'S', term: 3, since: 10 };
const COMPLETE = { kind: 'complete', ...LINEAGE };
const AOF = { format: 'aof', id: 'base', length: 100 };
const NEW_AOF = { format: 'aof', id: 'new', length: 0 };
const POINT = { id: 'h', offset: 50, db: 2 };
const RDB = { mark: rdbMark('h'), resume: POINT };
const SNAPSHOT = { mark: rdbMark('i'), resume: { id: 'i', offset: 40, db: 0 } };

const loaded = { type: 'loaded', copy: COMPLETE, marks: [AOF, RDB.mark] };
const retains = (retention, marks = []) => ({ type: 'retention', retention, marks });
const synced = retains({ kind: 'synced' });
const written = retains({ kind: 'written', boot: 'boot' });
const stopped = retains({ kind: 'stopped', seal: 'seal', resume: { ...POINT, offset: 55 } });
const moved = { type: 'assigned', shard: 'T' };
const arriving = (shard = 'S') => ({
  type: 'snapshot-arriving',
  mark: SNAPSHOT.mark,
  lineage: { shard, term: 5, since: 40 },
});
const arrived = (wasAhead = false) => ({ type: 'snapshot-loaded', mark: SNAPSHOT.mark, wasAhead });
const acknowledges = (term = 5, isElectable = false) => ({
  type: 'synced',
  lineage: { shard: 'S', term, since: 60 },
  isElectable,
});
const promoted = (hasFlushed) => ({
  type: 'promoted',
  lineage: { shard: 'T', term: 7, since: 50 },
  hasFlushed,
});
const rewritten = { type: 'file-written', mark: NEW_AOF };
const installed = { type: 'file-installed', mark: NEW_AOF };

const after = (...events) => [loaded, ...events].reduce(nextRecord, { copy: COMPLETE, files: NO_FILES });

/** "shard kind term offset", and "resumes" if a partial sync is possible. The node is in shard U by then. */
function start(record, file, rest = {}) {
  const plain = {
    mark: AOF,
    seal: 'seal',
    offset: 50,
    resume: null,
    hasPlainTail: false,
    isSyncFile: false,
    hasKeys: true,
  };
  const stored = restoreLocal(JSON.parse(JSON.stringify(storeLocal({ ...record, processes: ['p'] }))));
  const { copy, offset, resume } = recover(stored, 'U', {
    file: file && { ...plain, ...file },
    boot: 'boot',
    verdict: 'incomplete',
    ...rest,
  });
  const rank = rankOf(copy, offset);
  return `${copy.shard} ${copy.kind} ${rank.term} ${rank.offset}${resume ? ' resumes' : ''}`;
}

test.each([
  ['a synced AOF after a reboot', [synced], {}, { boot: 'next' }, 'S complete 3 50'],
  ['a written AOF after a crash', [written], { mark: { ...AOF, length: 200 } }, {}, 'S complete 3 50'],
  ['a written AOF after a reboot', [written], {}, { boot: 'next' }, 'S partial 3 50'],
  ['a written AOF without a boot ID', [written], {}, { boot: null }, 'S partial 3 50'],
  [
    'an AOF that was switched off',
    [synced, retains({ kind: 'none' })],
    {},
    { verdict: 'complete' },
    'S partial 3 50',
  ],
  [
    'an AOF that is shorter than it was',
    [retains({ kind: 'synced' }, [{ ...AOF, length: 101 }])],
    {},
    {},
    'S partial 3 50',
  ],
  ['an AOF that ends before its term', [], { offset: 9 }, {}, 'S partial 0 9'],
  ['an AOF with another base', [synced], { mark: NEW_AOF }, {}, 'U partial 0 50'],
  [
    "an AOF with another server's writes",
    [synced],
    { hasPlainTail: true, mark: { ...AOF, length: 101 } },
    {},
    'U partial 0 50',
  ],
  ['an AOF with writes from before the record', [synced], { hasPlainTail: true }, {}, 'S complete 3 50'],
  [
    'files that a standalone server has marked',
    [synced],
    {},
    { verdict: 'used-standalone' },
    'U partial 0 50',
  ],
  ['the old base during a rewrite', [synced, rewritten], {}, {}, 'S complete 3 50'],
  ['the new base during a rewrite', [synced, rewritten], { mark: NEW_AOF }, {}, 'S complete 3 50'],
  ['the old base after a rewrite', [synced, rewritten, installed], {}, {}, 'U partial 0 50'],
  ['no file', [synced], null, {}, 'U partial 0 0'],
  ['an RDB file instead of the AOF', [synced], RDB, {}, 'S partial 3 50 resumes'],
  ["another server's RDB file", [], SNAPSHOT, {}, 'U partial 0 50'],
  ['such a file that gossip has marked', [], SNAPSHOT, { verdict: 'other-shard' }, 'U partial 0 0'],
  [
    'the last sync file of a replica that never saves',
    [],
    { ...RDB, isSyncFile: true },
    {},
    'S partial 0 0 resumes',
  ],
  ['keys without an offset', [], { offset: 0 }, {}, 'S partial 0 1'],
  ['no keys and no offset', [], { offset: 0, hasKeys: false }, {}, 'S partial 0 0'],
  ['an AOF after a clean stop', [stopped], {}, { boot: 'next' }, 'S complete 3 55 resumes'],
  ['an RDB file after a clean stop', [stopped], { ...RDB, isSyncFile: true }, {}, 'S complete 3 50 resumes'],
  ['a file that has changed since a clean stop', [stopped], { ...RDB, seal: 'other' }, {}, 'U partial 0 50'],
  [
    'an AOF to which the node has appended after its clean stop',
    [stopped],
    { mark: { ...AOF, length: 120 }, seal: 'other' },
    { verdict: 'complete' },
    'S complete 3 50',
  ],
  ['a second start after a clean stop', [stopped, loaded], {}, {}, 'S partial 3 50'],
  ['a partial copy after a clean stop', [{ type: 'superseded' }, stopped], {}, {}, 'S partial 3 55 resumes'],
  ['the old AOF during a full sync', [synced, arriving()], {}, {}, 'S partial 3 50'],
  [
    'the old AOF after a full sync',
    [arriving(), arrived(), acknowledges(), synced],
    {},
    {},
    'S partial 3 50',
  ],
  ['an old file that was ahead of the sync', [arriving(), arrived(true)], {}, {}, 'S partial 0 0'],
  ['a snapshot that was being loaded', [moved, arriving('T')], SNAPSHOT, {}, 'T partial 5 40 resumes'],
  [
    'the AOF that follows a snapshot',
    [moved, arriving('T'), arrived(), rewritten],
    { mark: NEW_AOF },
    {},
    'T partial 5 50',
  ],
  [
    'a loaded snapshot after a clean stop',
    [arriving(), arrived(), acknowledges(), stopped],
    SNAPSHOT,
    {},
    'S complete 5 40 resumes',
  ],
  ["the previous shard's AOF", [moved, arriving('T'), arrived()], {}, {}, 'S partial 0 50'],
  ['an AOF after a flush', [synced, moved, promoted(true)], {}, {}, 'T complete 7 50'],
  ['an RDB file from before a flush', [moved, promoted(true)], RDB, {}, 'S partial 0 50 resumes'],
  [
    'an RDB file from after a flush',
    [moved, promoted(true), { type: 'file-written', mark: RDB.mark }],
    RDB,
    {},
    'T partial 7 50 resumes',
  ],
  ['an RDB file of data that were kept', [moved, promoted(false)], RDB, {}, 'T partial 7 50 resumes'],
  ['an AOF after a second join in its term', [acknowledges(3)], {}, {}, 'S partial 3 50'],
  ['an AOF from before a join in a new term', [acknowledges(4)], {}, {}, 'S partial 0 50'],
])('%s', (_, events, file, rest, expected) => {
  expect(start(after(...events), file, rest)).toBe(expected);
});

describe('a record of release 0.3', () => {
  test.each([
    ['complete', {}, 'S complete 3 50'],
    ['complete', { hasPlainTail: true }, 'U partial 0 50'],
    ['complete', { hasPlainTail: true, offset: 0 }, 'S complete 3 0'],
    ['incomplete', {}, 'S partial 3 50'],
    ['incomplete', RDB, 'S partial 0 50 resumes'],
    ['other-shard', {}, 'S partial 0 0'],
  ])('with the verdict %s and %j', (verdict, file, expected) => {
    expect(start({ copy: COMPLETE, files: null }, file, { verdict })).toBe(expected);
  });

  test('is what remains after that release has run on a newer record', () => {
    const stored = storeLocal({ ...after(stopped), processes: ['p'] });
    expect(restoreLocal({ ...stored, processes: ['q'] }).files).toBeNull();
  });
});

test('a copy is foreign in another shard, and partial back in its own', () => {
  expect(after(moved).copy).toEqual({ kind: 'foreign', shard: 'S' });
  expect(rankOf(after(moved).copy, 50)).toEqual({ term: 0, offset: 0, complete: false });
  expect(after(moved, { type: 'assigned', shard: 'S' }).copy).toEqual(unknownCopy('S'));
});

test.each([loaded, acknowledges(5, true)])(
  'the event $type does not complete an electable partial copy',
  (event) => {
    expect(() => after({ type: 'superseded' }, event)).toThrow('becomes complete only');
  },
);

test('many saves do not push the AOF out of the record, or grow it', () => {
  const record = after(
    synced,
    ...Array.from({ length: 50 }, (_, i) => ({ type: 'file-written', mark: rdbMark(`${i}`) })),
  );
  expect([record.files.known.length, start(record, {})]).toEqual([9, 'S complete 3 50']);
});

test.each([
  ['a weaker retention', synced, written, false],
  ['a new term', synced, acknowledges(), false],
  ['one more file', synced, rewritten, true],
  ['anything, if the saved record vouches for nothing', loaded, acknowledges(), true],
])('whether a node may append while it cannot save %s', (_, before, event, mayAppend) => {
  const saved = after(before);
  let current = saved;
  const keeper = new CopyKeeper(
    { current: () => current, saved: () => saved, set: (next) => (current = next), save: () => false },
    null,
  );
  expect([keeper.apply(event), keeper.mayAppend]).toEqual([null, mayAppend]);
});
