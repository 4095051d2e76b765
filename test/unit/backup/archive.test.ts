import { closeSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { readCatalog } from '../../../src/backup/archive/catalog.js';
import { listParts, readManifest, readParts } from '../../../src/backup/archive/chain-reader.js';
import { groupByDeployment } from '../../../src/backup/archive/deployments.js';
import {
  ALL_SLOTS,
  encodeManifest,
  MANIFEST,
  type Manifest,
  newChainName,
  type Span,
} from '../../../src/backup/archive/manifest.js';
import { Retention } from '../../../src/backup/archive/retention.js';
import { Timeline } from '../../../src/backup/archive/timeline.js';
import { Chain } from '../../../src/backup/chain.js';
import { RunHistory } from '../../../src/backup/run-history.js';
import { DirectoryStore } from '../../../src/backup/store/directory.js';
import { BackupError } from '../../../src/backup/store/store.js';
import { ChainWriter } from '../../../src/backup/upload/chain-writer.js';
import { LogScanner } from '../../../src/backup/upload/log-scanner.js';
import type { PublishRequest } from '../../../src/backup/upload/protocol.js';
import type { Uploader } from '../../../src/backup/upload/uploader.js';
import { writeSections } from '../../../src/cli/backup/log-sections.js';
import { MemoryStore } from '../../simulation/backup/machine.js';
import { encodeCommand } from '../../support/resp-client.js';
import { temporaryDirectory } from '../../support/tool-process.js';

/** A chain with one span. The times are seconds. */
function chain(
  from: number,
  to: number,
  claim: Partial<Span> = {},
  fields: Partial<Manifest> = {},
): Manifest {
  const name = newChainName(from * 1000);
  const span = {
    from: from * 1000,
    to: to * 1000,
    end: 0,
    term: 1,
    slots: ALL_SLOTS,
    assigned: ALL_SLOTS,
    ...claim,
  };
  return {
    ...{
      name,
      kind: 'cluster',
      id: 'a',
      run: name,
      follows: [],
      baseFormat: 'rdb',
      snapshotIntervalMs: null,
    },
    ...{ spans: [span], peers: [], settings: {}, flushes: [], storedBytes: 0, indexes: [], parts: [] },
    ...fields,
  } as Manifest;
}

const snapshot = (time: number, fields: Partial<Manifest> = {}, term = 1): Manifest =>
  chain(time, time, { term }, { snapshotIntervalMs: 100_000, ...fields });

function chosen(chains: Manifest[], second: number, now = Infinity): string {
  const plan = new Timeline(chains, now * 1000).plan(second * 1000);
  if (plan.kind !== 'covered') return plan.kind;
  return plan.pieces
    .map((piece) => `${chains.indexOf(piece.chain)}:${piece.slots}`)
    .sort()
    .join(' ');
}

describe('the timeline', () => {
  test("a deposed primary never fills its successor's gap", () => {
    const chains = [chain(0, 30), chain(10, 20, { term: 2 }), chain(99, 100, { term: 2 })];
    expect([5, 15, 25, Infinity].map((second) => chosen(chains, second))).toEqual([
      '0:0,16383',
      '1:0,16383',
      'gap',
      '2:0,16383',
    ]);
    expect(new Timeline(chains).ranges()[0]).toEqual({ first: 1000, last: 20_000 });
  });

  test("a group's newest data are those of its last term, if an earlier one is dated in the future", () => {
    const chains = [chain(100, 200, {}, { kind: 'group' }), chain(10, 20, { term: 2 }, { kind: 'group' })];
    expect(chosen(chains, Infinity, 30)).toBe('1:0,16383');
  });

  test('a replaced primary that wakes for a moment is no rival', () => {
    const stopped = [chain(0, 10, {}, { run: 'r' }), chain(20, 20, {}, { run: 'r' })];
    expect(new Timeline([...stopped, chain(13, 25, { term: 2 })]).conflicts).toEqual([]);
  });

  test.each([
    ['a drill has ended', [chain(0, 30), chain(10, 20, { term: 2 })]],
    ['a drill still runs', [chain(0, 30), chain(10, 31, { term: 2 })]],
    ['a drill outlives the original', [chain(0, 100), chain(10, 900, { term: 2 })]],
    ['a drill has had a failover', [chain(0, 30), chain(15, 20, { term: 3 }), chain(10, 15, { term: 2 })]],
    ['the original has had one', [chain(25, 30, { term: 2 }), chain(10, 20, { term: 3 }), chain(0, 25)]],
    ['older volumes have replaced the group', [chain(25, 900, { term: 2 }), chain(0, 20, { term: 5 })]],
    [
      'the backup has snapshots',
      [snapshot(25, { run: 'r' }), snapshot(10, {}, 2), snapshot(0, { run: 'r' })],
    ],
  ])('both choices are named if %s', (_, chains) => {
    const ofGroup = chains.map((one) => ({ ...one, kind: 'group' as const }));
    const ofCluster = chains.map((one) => ({ ...one, id: one.run, shard: 's' }));
    for (const written of [ofGroup, ofCluster]) {
      const timeline = new Timeline(written);
      expect(timeline.plan(Infinity)).toEqual({
        kind: 'unclear',
        chains: [chains[0]!.name, chains[1]!.name],
      });
      expect(['unclear', '0:0,16383']).toContain(chosen(written, 28));
      expect(timeline.plan(5000).kind).toBe('covered');
      expect(timeline.conflicts[0]).toContain(chains[0]!.name);
    }
  });

  test('a slot that both sides of a handover claim comes from the target', () => {
    const chains = [chain(0, 12), chain(10, 20, { term: 2, slots: [[0, 99]] })];
    expect(chosen(chains, 11)).toBe('0:100,16383 1:0,99');
    expect(new Timeline(chains).plan(15_000)).toEqual({ kind: 'gap', slots: [[100, 16383]] });
  });

  test('two processes with one term are refused, but not two chains of one process', () => {
    expect(chosen([chain(0, 20), chain(10, 30)], 15)).toBe('unclear');
    expect(chosen([chain(0, 20), chain(10, 30)], Infinity)).toBe('unclear');
    expect(chosen([chain(0, 20, {}, { run: 'r' }), chain(10, 30, {}, { run: 'r' })], 15)).toBe('1:0,16383');
  });

  test("a snapshot's coverage ends when a later chain begins", () => {
    const chains = [snapshot(100), chain(110, 120), chain(130, 140)];
    expect([105, 125].map((second) => chosen(chains, second))).toEqual(['0:0,16383', 'gap']);
    expect(new Timeline(chains).survey().gaps).toEqual([{ first: 121_000, last: 130_000 }]);
  });

  test('interleaved snapshots of two runs are refused, unless the clock went back between them', () => {
    const live = [100, 200, 300, 400].map((time) => snapshot(time, { run: 'live' }));
    const withClone = [...live, snapshot(150)];
    expect([120, 160, 220, 420].map((second) => chosen(withClone, second))).toEqual([
      '0:0,16383',
      'unclear',
      'unclear',
      '3:0,16383',
    ]);
    expect(chosen([...live, snapshot(150, { follows: ['live'] })], Infinity)).toBe('4:0,16383');
  });

  test('a promoted replica continues its primary, which never knew it and whose clock was ahead', () => {
    const chains = [
      snapshot(500),
      snapshot(100, { id: 'b', peers: ['a'], replicated: { id: 'a', until: 99_000 } }, 2),
    ];
    expect(groupByDeployment(chains)).toHaveLength(1);
    expect(chosen(chains, Infinity)).toBe('1:0,16383');
  });

  test("a shard's later primary continues one that it never knew, and whose clock was ahead", () => {
    const chains = [snapshot(500, { shard: 's' }), snapshot(100, { id: 'c', shard: 's' }, 3)];
    expect(groupByDeployment([...chains, snapshot(100, { id: 'd', shard: 't' })])).toHaveLength(2);
    expect(chosen(chains, Infinity, 110)).toBe('1:0,16383');
  });

  test("a primary's clock that was behind for a moment does not hide the earlier terms", () => {
    const earlier = chain(100_000, 200_000, {}, { kind: 'group' });
    for (const [time, follows] of [
      [10, []],
      [120_000, ['before']],
    ] as const)
      expect(chosen([earlier, chain(time, time + 5, { term: 2 }, { kind: 'group', follows })], 150_000)).toBe(
        '0:0,16383',
      );
  });

  test('a snapshot stands for the times until the next was due', () => {
    const chains = [snapshot(100), snapshot(200.5)];
    expect([50, 200, 201, 900].map((second) => chosen(chains, second))).toEqual([
      'gap',
      '0:0,16383',
      '1:0,16383',
      'gap',
    ]);
    expect(new Timeline(chains).ranges().flatMap(Object.values)).toEqual([
      101_000, 101_000, 201_000, 201_000,
    ]);
  });
});

test('a node that moves to another cluster does not join the two', () => {
  const chains = ['abc', 'bac', 'xy', 'bxy', 'xyb', 'cab'].map(([id, ...peers], i) =>
    chain(i, i, {}, { id: id!, peers }),
  );
  expect(groupByDeployment(chains).map((one) => one.map(({ id }) => id).join(''))).toEqual(['abc', 'xbx']);
});

test.each([
  { primary: 'p', otherShard: undefined },
  { primary: undefined, otherShard: 't' },
])("a node's ties to its cluster outlast a restart: %o", (ties) => {
  const directory = temporaryDirectory();
  const history = new RunHistory(directory, 'a');
  history.standby = { shard: 's', until: 5, ...ties };
  history.record('0123456789abcdef', 10);
  expect(new RunHistory(directory, 'a').standby).toEqual(history.standby);
});

describe('retention', () => {
  /** Keeps the seconds from 250 on. */
  const request = { id: 'a', now: 1_000_000, retentionMs: 750_000, open: [] };
  const put = (store: MemoryStore, ...chains: Manifest[]) =>
    Promise.all(chains.map((one) => store.write(`${one.name}/${MANIFEST}`, encodeManifest(one))));

  async function removed(chains: Manifest[], clockDoubtMs = 0): Promise<number[]> {
    const store = new MemoryStore();
    await put(store, ...chains);
    await new Retention(store).prune({ ...request, clockDoubtMs });
    const left = await store.folders();
    return chains.flatMap(({ name }, i) => (left.includes(name) ? [] : [i]));
  }

  test('keeps what the oldest kept time needs', async () => {
    expect(await removed([chain(0, 100), chain(100, 300), chain(300, 1000)])).toEqual([0]);
    expect(await removed([snapshot(100), snapshot(200), snapshot(300)])).toEqual([0]);
  });

  test("keeps each shard's last chain, however old, and one whose base is being copied", async () => {
    const chains = [
      chain(0, 10),
      chain(10, 20),
      chain(20, 1000, { slots: [[0, 9]] }),
      chain(30, 30, {}, { spans: [] }),
    ];
    expect(await removed(chains)).toEqual([0]);
  });

  test('keeps the last state before an outage, also of the shards that had none', async () => {
    expect(await removed([chain(0, 10), chain(10, 20), chain(990, 1000)])).toEqual([0]);
    const low = (from: number, to: number) => chain(from, to, { slots: [[0, 9]] }, { run: 'r' });
    const high = (from: number, to: number) => chain(from, to, { slots: [[10, 16383]] }, { run: 'r' });
    expect(await removed([low(0, 20), low(990, 1000), high(0, 50), high(50, 99), high(99, 1000)])).toEqual([
      3,
    ]);
  });

  test('waits after a gap, which may be a wrong clock, but not for ever if gaps recur', async () => {
    const old = [chain(0, 10), chain(10, 20)];
    expect(await removed(old, 200_000)).toEqual([]);
    expect(await removed([...old, chain(900, 1000)], 200_000)).toEqual([]);
    expect(await removed([...old, chain(700, 1000)], 200_000)).toEqual([0]);
    expect(await removed([...old, chain(700, 850), chain(990, 1000)], 200_000)).toEqual([0]);
  });

  test.each([1, 2])('stops for a clone with term %i, which it reports even if it is off', async (term) => {
    const store = new MemoryStore();
    await put(store, snapshot(10, { run: 'r' }), snapshot(20, {}, term), snapshot(990, { run: 'r' }));
    for (const retentionMs of [request.retentionMs, 0])
      expect(await new Retention(store).prune({ ...request, retentionMs })).toMatchObject({
        removed: [],
        conflict: expect.stringContaining('another backup-to'),
      });
  });

  test('keeps the start of a term while a misdated chain would otherwise pass for a rival', async () => {
    const later = [chain(0, 200, { term: 2 }, { run: 'r' }), chain(200, 1000, { term: 2 }, { run: 'r' })];
    expect(await removed([...later, chain(100, 300)])).toEqual([]);
    expect(await removed([...later, chain(100, 240)])).toEqual([0, 2]);
  });

  test('deletes a chain from the future with its successor', async () => {
    const chains = [
      chain(5000, 6000, {}, { run: 'r' }),
      chain(0, 10, {}, { follows: ['r'] }),
      chain(10, 1000, {}, { follows: ['r'] }),
    ];
    expect(await removed(chains)).toEqual([0, 1]);
  });

  test('skips an unreadable chain, reads old manifests once, and keeps a chain that has grown since', async () => {
    const store = new MemoryStore();
    const chains = Array.from({ length: 50 }, (_, i) => chain(300 + i, 301 + i, {}, { run: 'r' }));
    await put(store, ...chains);
    store.fails = (path) => path.startsWith(chains[20]!.name);
    const retention = new Retention(store);
    expect((await retention.prune(request)).problems).toEqual([expect.stringContaining(chains[20]!.name)]);
    await put(store, { ...chains[0]!, spans: chain(300, 900).spans });
    store.requests = 0;
    expect(await retention.prune({ ...request, now: 1_053_000 })).toEqual({
      removed: [chains[1]!.name],
      problems: [],
    });
    expect(store.requests).toBeLessThan(20);
  });

  test('deletes nothing while the newest or the oldest kept chain lacks a file', async () => {
    const parts = [{ name: 'base-00000001.rdb.gz', size: 1, sha256: '', length: 1, marks: [] }];
    await expect(removed([chain(0, 10), chain(10, 20, {}, { parts }), chain(990, 1000)])).rejects.toThrow(
      'is missing',
    );
    await expect(removed([chain(0, 10), chain(10, 1000, {}, { parts })])).rejects.toThrow(
      'rdb.gz is missing',
    );
  });
});

const command = (...words: string[]): string => encodeCommand(words).toString();

test('the scanner finds the same wherever the log is cut, and nothing inside values', () => {
  const first = `#TS:5\r\n${command('SELECT', '12')}${command('SET', 'flushall', `#TS:6\r\n${command('FLUSHALL')}`)}`;
  const second = `#TS:7\r\n${command('MULTI')}${command('SET', '', '')}${command('flushDB', 'ASYNC')}${command('EXEC')}#OTHER\r\n`;
  const log = Buffer.from(first + second + command('FLUSHALL'));
  for (let size = 1; size <= log.length; size++) {
    const scanner = new LogScanner();
    const found = Array.from({ length: Math.ceil(log.length / size) }, (_, i) =>
      scanner.scan(log.subarray(i * size, (i + 1) * size)),
    );
    expect(found.flatMap(({ marks }) => marks)).toEqual([
      [5, 0],
      [7, first.length],
    ]);
    expect(found.flatMap(({ flushes }) => flushes)).toEqual([
      { second: 7, offset: first.length + 7, db: 12 },
      { second: 7, offset: first.length + second.length, db: null },
    ]);
  }
  expect(() => new LogScanner().scan(Buffer.from('*1\r\nPING\r\n'))).toThrow('damaged at offset 4');
  for (const line of ['*1\n', '*1\r2\r\n', '*1\r\n$4\nPING\r\n', '#TS:17\n'])
    expect(() => new LogScanner().scan(Buffer.from(line)), line).toThrow('damaged');
  for (const torn of ['#TS:17', '*1', '*1\r\n$4', ''])
    expect(() => new LogScanner().scan(Buffer.from(torn + '\0'.repeat(9))), torn).toThrow('damaged');
});

test('the sections of a log keep its transactions and databases, wherever its parts end', async () => {
  const incr = command('INCR', 'k');
  const units = [
    { db: 0, text: command('SELECT', '12') },
    { db: 12, text: `${command('SET', 'k', command('SELECT', '5'))}#TS:7\r\n` },
    { db: 12, text: command('MULTI') + incr + command('SELECT', '3') + incr + command('EXEC') },
    { db: 3, text: incr },
  ];
  const log = Buffer.from(units.map(({ text }) => text).join(''));
  const path = join(temporaryDirectory(), 'section');
  writeFileSync(path, '');
  async function* parts(size: number) {
    for (let at = 0; at < log.length; at += size) yield log.subarray(at, at + size);
  }
  const counts = new Set<number>();
  for (let size = 1; size <= log.length; size++) {
    const left = [...units];
    let count = 0;
    const scanner = new LogScanner();
    const listed = [];
    for await (const bytes of parts(size))
      listed.push({ ...scanner.scan(bytes), boundary: scanner.boundary });
    for await (const _ of writeSections(listed, parts(size), path)) {
      const section = readFileSync(path, 'latin1');
      let expected = command('SELECT', `${left[0]!.db}`);
      while (expected.length < section.length) expected += left.shift()!.text;
      expect(section).toBe(expected);
      counts.add(++count);
    }
    expect(left).toEqual([]);
  }
  expect(counts).toContain(units.length);
});

test('many spans ask for a new base only once they have cost as much, and all reach the manifest', async () => {
  const store = new DirectoryStore(temporaryDirectory());
  const writer = new ChainWriter(store);
  const send = (request: PublishRequest) => writer.publish(request).then(() => ({ kind: 'done' }));
  const header = chain(0, 1);
  const written = new Chain(header, { send } as unknown as Uploader);
  const base = join(temporaryDirectory(), 'base');
  writeFileSync(base, Buffer.alloc(200_000));
  written.addBase(openSync(base, 'r'));
  const spans: Manifest['spans'][number][] = [];
  while (!written.hasTooManySpans) {
    const since = spans.length * 10;
    const tenure = { claim: header.spans[0]!, since };
    written.commit(written.spanUntil(since, 0, tenure)!);
    if (spans.length % 100 === 0) await written.publish({});
    spans.push(written.spanUntil(since + 5, 0, tenure)!);
    written.commit(spans.at(-1)!);
  }
  await written.publish({});
  expect(spans).toHaveLength(701);
  expect((await readCatalog(store)).deployments[0]![0]!.spans).toEqual(spans);
});

test('a chain of many parts is whole although the first write of every file fails', async () => {
  const files = new Map<string, Buffer>();
  const tried = new Set<string>();
  const store = Object.assign(new DirectoryStore('memory'), {
    folders: async () => [header.name],
    has: async (path: string) => files.has(path),
    read: async (path: string) => files.get(path) ?? null,
    write: async (path: string, bytes: Buffer) => {
      if (tried.size < tried.add(path).size) throw new BackupError('full');
      files.set(path, Buffer.from(bytes));
    },
  });
  const log = command('INCR', 'k').repeat(100);
  const path = join(temporaryDirectory(), 'log');
  writeFileSync(path, log);
  const fd = openSync(path, 'r');
  onTestFinished(() => closeSync(fd));
  const header = chain(0, 1);
  const writer = new ChainWriter(store);
  const publish = (length: number) =>
    writer.publish({
      header,
      coverage: header,
      extents: [{ stream: 'incr', fd, offset: 0, length }],
      firstOffset: 0,
      closed: new Int32Array(1),
    });
  for (let length = 7; length <= log.length; length += 7)
    await expect(publish(length)).rejects.toThrow('full');
  await publish(log.length);
  const stored = await readManifest(store, header.name);
  expect(stored.indexes).toHaveLength(2);
  let text = '';
  for await (const bytes of readParts(store, stored, await listParts(store, stored))) text += bytes;
  expect(text).toBe(log);
});
