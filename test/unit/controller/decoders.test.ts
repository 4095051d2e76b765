/** The decoders of the controller's messages and file, on valid, torn, damaged and mistyped input. */

import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { describe, expect, test } from 'vitest';
import { decodeFrame, encodeFrame, frameKind } from '../../../src/bus/frames.js';
import { decodeSaved, encodeChange, encodeSaved } from '../../../src/controller/file-format.js';
import { integer, parseAs, tagged } from '../../../src/controller/guards.js';
import { found } from '../../../src/controller/metadata/cluster-rules.js';
import type { LogEntry, ShardRecord } from '../../../src/controller/metadata/state.js';
import { type Envelope, FORMAT, type Message } from '../../../src/controller/node/messages.js';
import { firstSaved, replay, type SavedChange } from '../../../src/controller/node/storage/saved.js';
import { storeLocal } from '../../../src/controller/stored-copy.js';
import { ControllerFile } from '../../../src/node/controller-file.js';
import { frameOf, placesIn } from '../../simulation/durable/senseless-messages.js';
import { Random } from '../../simulation/random.js';
import { temporaryDirectory } from '../../support/tool-process.js';
import { founder } from './topology.js';

const [A, B, C] = [...'abc'].map((letter) => letter.repeat(40)) as [string, string, string];
const member = (id: string) => ({ id, process: id, description: { ...founder(id).description, file: id } });
const IMAGE = found({ cluster: C, createdAt: 1, epoch: 2 }, member(A), [
  { id: A, nodes: [member(A)], epoch: 1, slots: [[0, 9]] },
  { id: B, nodes: [member(B)], epoch: 2, slots: [[10, 19]] },
]);
const SAVED = firstSaved(IMAGE, member(A), true);
const VOTER = IMAGE.voters[0]!;

function entry(index: number, term = 1): LogEntry {
  const data = { header: { ...IMAGE.header, epoch: index }, nodes: [], shards: [], moves: [] };
  return { index, term, data, voters: null };
}

function edit(fields: Partial<ShardRecord>): LogEntry {
  return { ...entry(2), data: { header: null, nodes: [], shards: [[A, fields]], moves: [] } };
}

function envelopeOf(message: Message): Envelope {
  const { cluster, generation } = IMAGE.header;
  return {
    cluster,
    generation,
    from: A,
    process: A,
    to: B,
    ip: '10.0.0.1',
    busPort: 16379,
    format: FORMAT,
    message,
  };
}

function append(prevIndex: number, ...entries: LogEntry[]): Message {
  const body = { type: 'append', prevIndex, prevTerm: 1, entries, commit: 1, matched: 1 } as const;
  return { type: 'raft', raft: { from: VOTER, to: VOTER, term: 1, body }, image: null };
}

const MESSAGES: Message[] = [
  append(1, entry(2), entry(3)),
  {
    type: 'heartbeat',
    index: 1,
    timeout: 5000,
    sentAt: 1,
    report: { stoppedIn: 0, term: 1, offset: 5, complete: true },
  },
  {
    type: 'request',
    change: { type: 'command', number: 1, command: { type: 'add-slots', slots: [[1, 2]] } },
  },
  { type: 'request', change: { type: 'confirm', shard: IMAGE.shards[0]! } },
  { type: 'update', entries: [entry(2)], image: IMAGE, offsets: [[A, 5]] },
  { type: 'meet', rank: { cluster: C, createdAt: 1, used: false } },
  { type: 'abort-migration', name: 'move', reason: 'line\nbreak \xff' },
];

/** Copies of the value, each with one field missing or of a type that no field has. */
function* mistyped<T>(value: T): Generator<T> {
  const copy = structuredClone(value);
  for (const [parent, key] of placesIn(copy)) {
    const original = parent[key];
    const tooLarge = key === 'timeout' ? 2 ** 64 : 2 ** 53;
    for (const wrong of [undefined, -1, 0.5, tooLarge, [{}], typeof original === 'boolean' ? 'true' : true]) {
      parent[key] = wrong;
      yield copy;
    }
    parent[key] = original;
  }
}

describe('a frame', () => {
  const passes = (message: unknown) => decodeFrame(frameOf(envelopeOf(message as Message))) !== null;

  test.each(MESSAGES)('with $type is read back, and refused with any field of a wrong type', (message) => {
    const envelope = envelopeOf(message);
    expect(decodeFrame(encodeFrame(envelope))).toEqual(envelope);
    for (const wrong of mistyped(envelope)) expect(decodeFrame(frameOf(wrong))).toBeNull();
  });

  test('without a format is refused, except for the answers of a node that follows no log', () => {
    const passesBare = (message: Message) =>
      decodeFrame(frameOf({ ...envelopeOf(message), format: undefined })) !== null;
    expect(MESSAGES.filter(passesBare)).toEqual([]);
    expect(passesBare({ type: 'present' })).toBe(true);
    expect(passesBare({ type: 'want-state' })).toBe(true);
    expect(passesBare({ type: 'gossip', ended: null })).toBe(true);
  });

  test('may have fields of a later release, but no unknown type', () => {
    expect(passes({ type: 'probe', later: 1 })).toBe(true);
    expect(passes(append(1, edit({ term: 2, later: 1 } as Partial<ShardRecord>)))).toBe(true);
    for (const type of ['later', 'constructor', '__proto__']) expect(passes({ type })).toBe(false);
  });

  const withShard = (fields: Partial<ShardRecord>) => ({
    type: 'state',
    image: { ...IMAGE, shards: [{ ...IMAGE.shards[0]!, ...fields }, IMAGE.shards[1]!] },
  });
  const withDescription = (fields: object) => ({
    type: 'request',
    change: { type: 'describe', description: { ...member(A).description, ...fields } },
  });

  test.each([
    ['entries with a gap', append(1, entry(2), entry(4))],
    ['entries that do not follow prevIndex', append(1, entry(3))],
    ['a voter that is named twice', append(1, { ...entry(2), voters: [VOTER, VOTER] })],
    ['a changed field of a wrong type', append(1, edit({ term: -1 }))],
    ['a changed ID', append(1, edit({ id: B }))],
    ['a reversed range', withShard({ slots: [[5, 4]] })],
    [
      'unsorted ranges',
      withShard({
        slots: [
          [5, 6],
          [1, 2],
        ],
      }),
    ],
    ['slot 16384', withShard({ slots: [[20, 16384]] })],
    ['a slot with two owners', withShard({ slots: [[0, 10]] })],
    ['a primary of another shard', withShard({ primary: B })],
    ['a primary that is not in sync', withShard({ inSync: [] })],
    ['a member that is a candidate', withShard({ candidates: [A] })],
    ['an address that would break nodes.conf', withDescription({ ip: '10.0.0.1 x' })],
    [
      'a hostname that would',
      withDescription({ announced: { ...member(A).description.announced, hostname: 'a\nb' } }),
    ],
    ['port 65536', withDescription({ busPort: 65536 })],
  ])('with %s is refused', (_, message) => {
    expect([passes(withShard({})), passes(withDescription({})), passes(message)]).toEqual([
      true,
      true,
      false,
    ]);
  });

  test('has its kind, and a part of it is no message', () => {
    const bytes = encodeFrame(envelopeOf({ type: 'probe' }), 'publisher');
    expect([frameKind(bytes), frameKind(encodeFrame(envelopeOf({ type: 'probe' })))]).toEqual([
      'publisher',
      'controller',
    ]);
    for (let length = 0; length < bytes.length; length++) {
      expect(frameKind(bytes.subarray(0, length))).toBe(length < bytes.indexOf('{"') ? null : 'publisher');
      expect(decodeFrame(bytes.subarray(0, length))).toBeNull();
    }
  });

  test('with random damage is refused, or is a message that can be sent on', () => {
    const random = new Random(1);
    for (let round = 0; round < 3000; round++) {
      const bytes = encodeFrame(envelopeOf(random.pick(MESSAGES)));
      bytes[random.below(bytes.length)] = random.pick([random.below(256), ...Buffer.from('09"[{,')]);
      const envelope = frameKind(bytes) === null ? null : decodeFrame(bytes);
      if (envelope !== null) expect(decodeFrame(encodeFrame(envelope))).toEqual(envelope);
    }
  });
});

test.each(['', 'null', '1', '"a"', '[]', '{"type":"a"}', '['.repeat(100_000)])(
  'a guard refuses text %#',
  (json) => {
    const guard = tagged<{ type: 'a'; count: number }>({ a: { count: integer() } });
    expect([parseAs(guard, '{"type":"a","count":1}'), parseAs(guard, json)]).toEqual([
      { type: 'a', count: 1 },
      null,
    ]);
  },
);

describe('the file', () => {
  const vote = { term: 2, votedFor: VOTER };
  /** The first two are synced. */
  const CHANGES: SavedChange[] = [
    { local: null, applied: [], log: { vote, entries: [entry(2), entry(3), entry(4)] } },
    { local: { ...SAVED.local, processes: [B] }, applied: [entry(2)], log: { vote, entries: [entry(3, 2)] } },
    { local: null, applied: [entry(3, 2)], log: null },
  ];
  const LINES = [encodeSaved(SAVED), ...CHANGES.map((change, i) => encodeChange(change, i < 2))];
  const FILE = Buffer.concat(LINES);
  const savedWith = (changes: number) => replay(SAVED, CHANGES.slice(0, changes));
  const lineAt = (offset: number) => FILE.subarray(0, offset).toString().split('\n').length - 1;

  test('is its first line with all changes, in which entries replace later ones', () => {
    expect(decodeSaved(FILE)).toMatchObject({
      isDamaged: false,
      saved: {
        local: { processes: [B] },
        image: { index: 3 },
        log: { vote, entries: [entry(2), entry(3, 2)] },
      },
    });
  });

  test('that is torn anywhere keeps its whole lines', () => {
    for (let length = 0; length < FILE.length; length++) {
      const lines = lineAt(length + 1);
      const expected = lines === 0 ? null : { saved: savedWith(lines - 1), isDamaged: false };
      expect(decodeSaved(FILE.subarray(0, length))).toEqual(expected);
    }
  });

  test('with any damaged byte keeps only the lines before it, and tells if a synced line follows', () => {
    const random = new Random(1);
    for (let offset = 0; offset < FILE.length; offset++) {
      if (FILE[offset] === 0x0a) continue;
      const bytes = Buffer.from(FILE);
      bytes[offset]! ^= 1 << random.below(8);
      const line = lineAt(offset);
      expect(decodeSaved(bytes)).toEqual(
        line === 0 ? null : { saved: savedWith(line - 1), isDamaged: line === 1 },
      );
    }
  });

  test('refuses fields of a wrong type, and another format, despite a valid checksum', () => {
    const decode = (format, value) => {
      const text = `${format} ${JSON.stringify(value)}`;
      return decodeSaved(
        Buffer.from(`${createHash('sha256').update(text).digest('hex').slice(0, 16)} ${text}\n`),
      );
    };
    const stored = { ...SAVED, local: storeLocal(SAVED.local) };
    expect(decode('controller-1', stored)).not.toBeNull();
    for (const saved of mistyped(stored))
      if (!isDeepStrictEqual(saved?.local, { ...stored.local, files: undefined }))
        expect(decode('controller-1', saved)).toBeNull();
    const wrong = { ...CHANGES[0]!, applied: [entry(-1)] };
    expect(decodeSaved(Buffer.concat([LINES[0]!, encodeChange(wrong, true)]))).toEqual({
      saved: SAVED,
      isDamaged: true,
    });
    expect(decode('controller-3', stored)).toBeNull();
  });

  describe('on disk', () => {
    function open() {
      const directory = temporaryDirectory();
      const place = { nodesConf: join(directory, 'nodes.conf') };
      const warnings: string[] = [];
      const file = new ControllerFile(
        () => place.nodesConf,
        (text) => warnings.push(text),
        () => {},
      );
      return { directory, place, warnings, file, path: `${place.nodesConf}.controller` };
    }

    test('gets the same bytes in the background, and none of a cancelled rewrite', async () => {
      const { file } = open();
      file.beginRewrite({ ...SAVED, local: { ...SAVED.local, processes: [] } }).cancel();
      for (const begin of [
        () => file.beginRewrite(SAVED),
        ...CHANGES.slice(0, 2).map((change) => () => file.beginAppend(change)),
      ]) {
        const write = begin();
        expect(write.outcome).toBe('pending');
        await expect.poll(() => write.outcome).toBe('saved');
      }
      for (const change of CHANGES.slice(2)) file.append(change, false);
      expect(file.read()).toEqual(FILE);
    });

    test('takes changes only after a rewrite by this process, so none follows a torn line', () => {
      const { file, path, place } = open();
      expect([file.read(), file.rewrite(SAVED)]).toEqual([null, true]);
      for (const [i, change] of CHANGES.entries()) expect(file.append(change, i < 2)).toBe(true);
      expect(
        new ControllerFile(
          () => place.nodesConf,
          () => {},
        ).append(CHANGES[0]!, true),
      ).toBe(false);
      expect(file.read()).toEqual(FILE);
      file.remove();
      expect(existsSync(path)).toBe(false);
    });

    test('must be rewritten once it is deleted, or has grown', () => {
      const { file, path } = open();
      file.rewrite(SAVED);
      rmSync(path);
      expect([file.append(CHANGES[0]!, true), existsSync(path)]).toEqual([false, false]);
      file.rewrite(SAVED);
      const appended = Array.from({ length: 300 }, () => file.append(CHANGES[0]!, false));
      expect([appended[0], appended.at(-1)]).toEqual([true, false]);
    });

    test('stays whole if a rewrite fails, which is logged once', () => {
      const { file, path, warnings } = open();
      file.rewrite(SAVED);
      mkdirSync(`${path}.tmp`);
      expect([
        file.rewrite(savedWith(1)),
        file.rewrite(savedWith(1)),
        file.append(CHANGES[0]!, true),
      ]).toEqual([false, false, false]);
      expect([readFileSync(path), warnings.length]).toEqual([LINES[0], 1]);
    });

    test('that cannot be read is an error, and does not count as missing', () => {
      const { file, path } = open();
      mkdirSync(path);
      expect(() => file.read()).toThrow(/Loading the controller's state/);
    });
  });
});
