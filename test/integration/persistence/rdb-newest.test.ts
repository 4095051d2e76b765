/**
 * The RDB versions of Valkey 9.2 and Redis 8.12, made by hand.
 *
 * The files in fixtures/rdb-81 hold the keys of `valueAt`, compressed by the reference programs:
 * `lz4 -B4 -BD`, `lz4 -9 -B4 -BX --content-size`, `zstd -3` and `zstd -19 --zstd=wlog=11`.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { openAddon } from '../../../src/native/addon.js';
import { RdbFormatError, readRdb } from '../../../src/persistence/rdb-records.js';
import { type FakeTarget, withFakeTarget } from '../../support/fake-target.js';
import { type RunningKvasir, runKvasir, startKvasir } from '../../support/kvasir.js';
import { addressOf, run, runImport, startTool } from '../../support/moving.js';
import { byte, dumpPayload, listpack, rdbFile, string } from '../../support/rdb-bytes.js';
import { infoField, linked } from '../../support/replication.js';
import type { RespClient } from '../../support/resp-client.js';

const KEYS = 300;
const valueAt = (i: number) => `${(i * i * 7919) % 10007},`.repeat(1 + (((i % 7) * i) % 200));
const FIXTURES = ['lz4-linked', 'lz4-independent', 'zstd-streamed', 'zstd-small-window'];
const pathOf = (name: string) => join(import.meta.dirname, `../../fixtures/rdb-81/${name}.rdb`);
const fixture = (name: string) => readFileSync(pathOf(name));

let server: RunningKvasir;
let client: RespClient;
let scratch: string;

beforeAll(async () => {
  scratch = mkdtempSync(join(tmpdir(), 'kvasir-rdb-'));
  server = await startKvasir(['--enable-debug-command', 'yes']);
  client = await server.connect();
});
afterAll(async () => {
  await server.kill();
  rmSync(scratch, { recursive: true });
});
beforeEach(() => run(client, 'REPLICAOF NO ONE', 'FLUSHALL', 'FUNCTION FLUSH'));

async function expectFixtureKeys(holder = client): Promise<void> {
  const numbers = Array.from({ length: KEYS }, (_, i) => i);
  expect(await holder.send('MGET', ...numbers.map((i) => `key:${i}`))).toEqual(numbers.map(valueAt));
}

async function load(file: Buffer): Promise<void> {
  writeFileSync(join(server.directory, 'dump.rdb'), file);
  await run(client, 'DEBUG RELOAD NOSAVE');
}

function check(file: Buffer) {
  const path = join(scratch, 'check.rdb');
  writeFileSync(path, file);
  return openAddon().checkRdb(path, false)!;
}

/** Feeds the file to the reader of `kvasir import`. `rest` is the input that the reader did not consume. */
async function readInPieces(file: Buffer, piece: number) {
  let at = 0;
  const read = async () => {
    const bytes = file.subarray(at, at + piece);
    at += bytes.length;
    return bytes.length === 0 ? null : bytes;
  };
  const unread = (bytes: Buffer) => {
    at -= bytes.length;
  };
  const records = [];
  for await (const some of readRdb({ read, unread }, true)) records.push(...some);
  return { records, rest: file.toString('latin1', at) };
}

/** Answers the handshake, and returns the commands that it consisted of. */
async function serveFullSync(primary: FakeTarget, payload: Buffer): Promise<string> {
  let handshake = '';
  for (let words = await primary.next(); words[0] !== 'PSYNC'; words = await primary.next()) {
    handshake += `${words.join(' ')}\n`;
    primary.answer(words[0] === 'PING' ? '+PONG' : '+OK');
  }
  const mark = 'e'.repeat(40);
  primary.answer(`+FULLRESYNC ${'a'.repeat(40)} 0\r\n$EOF:${mark}`);
  primary.sockets.at(-1)!.write(Buffer.concat([payload, Buffer.from(mark)]));
  return handshake;
}

describe('version 81', () => {
  const LIBRARY = "#!lua name=l\nredis.register_function('f',function()end)";

  test('loads, and is saved as version 80', async () => {
    await load(rdbFile('VALKEY081', `\0${string('k')}${string('v')}`));
    expect(await run(client, 'GET k', 'SAVE')).toEqual(['v', 'OK']);
    expect(readFileSync(join(server.directory, 'dump.rdb'), 'latin1')).toMatch(/^VALKEY080/);
    expect(check(rdbFile('VALKEY081', '')).unknownVersion).toBe(false);
    expect(check(rdbFile('VALKEY082', '')).unknownVersion).toBe(true);
  });

  test('in RESTORE and FUNCTION RESTORE is propagated in a version that Valkey 9.1 reads', async () => {
    const primary = await startKvasir(['--appendonly', 'yes', '--appendfsync', 'always']);
    onTestFinished(() => primary.kill());
    const value = `\0${string('v')}`;
    const library = `\xf5${string(LIBRARY)}`;
    await run(
      await primary.connect(),
      ['RESTORE', 'k', 0, dumpPayload(81, value)],
      ['FUNCTION', 'RESTORE', dumpPayload(81, library)],
    );
    const aof = readFileSync(join(primary.directory, 'appendonlydir/appendonly.aof.1.incr.aof'));
    expect(aof.includes(dumpPayload(11, value))).toBe(true);
    expect(aof.includes('register_')).toBe(true);
    expect(aof.includes(dumpPayload(81, library))).toBe(false);
    expect(await client.send('RESTORE', 'k', 0, dumpPayload(82, value))).toMatchObject({
      message: 'ERR DUMP payload version or checksum are wrong',
    });
  });

  test('with an unknown type is refused by its key, and a replica keeps its data', () =>
    withFakeTarget(async (primary, port) => {
      const file = rdbFile('VALKEY081', `${byte(40)}${string('k')}\0`);
      const reason = "Key 'k' in database 0 holds a value of RDB type 40,";
      expect(check(file)).toMatchObject({ verdict: 'bad', text: expect.stringContaining(reason) });
      await run(client, 'SET old 1', 'CONFIG SET repl-diskless-load disabled', `REPLICAOF 127.0.0.1 ${port}`);
      await serveFullSync(primary, file);
      await expect.poll(() => client.send('INFO', 'replication')).toContain(reason);
      expect(await client.send('GET', 'old')).toBe('1');
    }));

  test('with the commands of a forkless sync is refused with a remedy', async () => {
    const file = rdbFile('VALKEY081', '\xf2*2\r\n$3\r\nDEL\r\n$1\r\nk\r\n');
    expect(check(file)).toMatchObject({ verdict: 'bad', text: expect.stringContaining('run SAVE') });
    const { code, stdout } = await runKvasir(
      ['--port', '0', '--unixsocket', 's', '--dbfilename', 'check.rdb'],
      { cwd: scratch },
    );
    expect(code).toBe(1);
    expect(stdout).toContain('commands of a forkless full sync');
  });
});

test.each(['REDIS0018', 'VALKEY082'])("a full sync of %s leaves the replica's own file in place", (magic) =>
  withFakeTarget(async (primary, port) => {
    await run(client, 'SET old 1', 'SAVE', 'CONFIG SET repl-diskless-load disabled');
    const from = server.log.length;
    await run(client, `REPLICAOF 127.0.0.1 ${port}`);
    await serveFullSync(primary, rdbFile(magic, `\0${string('k')}${string('v')}`));
    await server.logged(/data cannot be loaded/, from);
    const error = await infoField(client, 'replica_sync_error');
    await run(client, 'REPLICAOF NO ONE', 'DEBUG RELOAD NOSAVE');
    expect(await client.send('KEYS', '*')).toEqual(['old']);
    expect(error).toBe(`Can't handle RDB format version ${Number(magic.slice(6))}`);
  }),
);

test('a refused full sync leaves the file of a replica that has only functions', () =>
  withFakeTarget(async (primary, port) => {
    const library = "#!lua name=l\nredis.register_function('f',function() return 7 end)";
    await run(client, ['FUNCTION', 'LOAD', library], 'SAVE', 'CONFIG SET repl-diskless-load disabled');
    const from = server.log.length;
    await run(client, `REPLICAOF 127.0.0.1 ${port}`);
    await serveFullSync(primary, rdbFile('VALKEY081', `${byte(40)}${string('k')}\0`));
    await server.logged(/data cannot be loaded/, from);
    await run(client, 'REPLICAOF NO ONE', 'DEBUG RELOAD NOSAVE');
    expect(await client.send('FCALL', 'f', 0)).toBe(7);
  }));

describe('a compressed RDB', () => {
  test.each(FIXTURES)('%s loads, passes the check, and is read in pieces up to its end', async (name) => {
    const file = fixture(name);
    await load(file);
    await expectFixtureKeys();
    expect(check(file)).toMatchObject({ verdict: 'sound', keys: KEYS, offset: file.length });
    for (const piece of [1, 1000, 100_000]) {
      const { records, rest } = await readInPieces(Buffer.concat([file, Buffer.from('next')]), piece);
      expect([records.length, rest]).toEqual([KEYS, 'next']);
    }
  });

  test.each(FIXTURES)('%s, cut or with a changed bit, is refused or has the same data', async (name) => {
    const file = fixture(name);
    const digest = async (bytes: Buffer) =>
      (await readInPieces(bytes, bytes.length)).records
        .map(({ key, data }) => key + data.toString('latin1'))
        .join();
    const intact = await digest(file);
    let state = 81;
    const random = (below: number) => {
      state = (state * 48271) % 0x7fffffff;
      return state % below;
    };
    for (let round = 0; round < 60; round++) {
      const cut = file.subarray(0, round < 10 ? file.length - 1 - round : 1 + random(file.length - 1));
      await expect(digest(cut)).rejects.toBeInstanceOf(RdbFormatError);
      const changed = Buffer.from(file);
      changed[round < 20 ? round : random(file.length)]! ^= 1 << random(8);
      const result = await digest(changed).catch((error: unknown) => error);
      expect(result instanceof RdbFormatError || result === intact).toBe(true);
    }
  });

  test.each([
    ['zstd-streamed', 4, 'Invalid or unsupported RDB stream envelope'],
    ['zstd-streamed', 12, 'Corrupt compressed RDB stream: the Zstandard window exceeds 128 MB'],
    ['zstd-streamed', -1, 'Corrupt compressed RDB stream: wrong Zstandard checksum'],
    ['lz4-linked', -1, 'Corrupt compressed RDB stream: wrong LZ4 checksum'],
  ])('%s with a change at %d: %s', (name, at, message) => {
    const file = fixture(name);
    file[(at + file.length) % file.length]! ^= 0x80;
    expect(check(file).text).toContain(message);
  });

  test("in a frame without a checksum is covered by the RDB's own", () => {
    const frame = (rdb: Buffer) =>
      Buffer.concat([
        Buffer.from(`VCS\x01\x02\0\x01\x28\xb5\x2f\xfd\0\0${byte(rdb.length * 8 + 1, 0, 0)}`, 'latin1'),
        rdb,
      ]);
    const rdb = rdbFile('VALKEY081', `\0${string('k')}${string('v')}`);
    expect(check(frame(rdb)).verdict).toBe('sound');
    expect(check(frame(Buffer.concat([rdb, Buffer.of(0)]))).text).toContain('data follows the end');
    rdb.write('w', 13);
    expect(check(frame(rdb)).text).toContain('RDB CRC error');
  });

  test('is the base of an AOF', async () => {
    const dir = mkdtempSync(join(scratch, 'aof-'));
    const directory = join(dir, 'appendonlydir');
    mkdirSync(directory);
    writeFileSync(join(directory, 'base.rdb'), fixture('zstd-streamed'));
    writeFileSync(join(directory, 'incr.aof'), '*3\r\n$3\r\nSET\r\n$4\r\nlast\r\n$1\r\n1\r\n');
    const manifest = join(directory, 'appendonly.aof.manifest');
    writeFileSync(manifest, 'file base.rdb seq 1 type b\nfile incr.aof seq 1 type i\n');
    expect(await startTool(['check-aof', manifest]).ended).toMatchObject({ code: 0 });
    const started = await startKvasir(['--dir', dir, '--appendonly', 'yes']);
    onTestFinished(() => started.kill());
    const reader = await started.connect();
    await expectFixtureKeys(reader);
    expect(await reader.send('GET', 'last')).toBe('1');
  });

  test.each([
    ['disabled', 'lz4-linked'],
    ['swapdb', 'zstd-small-window'],
  ])('arrives in a full sync with repl-diskless-load %s', (mode, name) =>
    withFakeTarget(async (primary, port) => {
      await run(client, 'SET old 1', `CONFIG SET repl-diskless-load ${mode}`, `REPLICAOF 127.0.0.1 ${port}`);
      const handshake = await serveFullSync(primary, fixture(name));
      expect(handshake).toContain('REPLCONF version 9.2.0');
      expect(handshake).not.toMatch(/lz4|zstd|inband/);
      await linked(client);
      await expectFixtureKeys();
      expect(await infoField(client, 'db0')).toMatch(`keys=${KEYS},`);
    }),
  );

  test('is imported', async () => {
    await runImport(0, pathOf('zstd-streamed'), addressOf(server));
    await expectFixtureKeys();
  });

  test('is not written', async () => {
    await run(client, 'CONFIG SET rdbcompression zstd', ['SET', 'k', 'x'.repeat(1000)], 'SAVE');
    await server.logged(/'rdbcompression zstd' acts as 'yes'/);
    const file = readFileSync(join(server.directory, 'dump.rdb'), 'latin1');
    expect([file.slice(0, 9), file.length < 500]).toEqual(['VALKEY080', true]);
  });
});

describe("Redis's versions 15 to 17", () => {
  const EARLIEST = '\0'.repeat(8);
  const NAMES = `\x02${string('a')}${string('b')}`;
  const VALUES = string('x') + string('7');
  const HASH = ['a', 'x', 'b', '7'];
  const entry = (type: number, key: string, value: string) => byte(type) + string(key) + value;

  test('hashes that share a template load as hashes', async () => {
    const entries = entry(30, 'listpack', listpack(5, 'x', 7)) + entry(32, 'strings', `\x05${VALUES}`);
    const file = rdbFile('REDIS0015', `\xf2\x04\x01${string('c')}\xf2\x05${NAMES}\xfe\0${entries}`);
    await load(file);
    expect(await run(client, 'HGETALL listpack', 'HGETALL strings')).toEqual([HASH, HASH]);
    expect((await readInPieces(file, 3)).records.map(({ key }) => key)).toEqual(['listpack', 'strings']);
    expect(check(rdbFile('REDIS0015', entries)).text).toContain('Unknown hash template id');
  });

  test.each([
    ['a listpack with a template', `\x1d\0${listpack('a', 'b')}${listpack(5, 'x', 7)}`, 'HGETALL', HASH],
    ['strings with a template', `\x1f\x01${NAMES}${VALUES}`, 'HGETALL', HASH],
    ['a listpack of members without deadlines', `\x22${EARLIEST}${listpack('a', 0)}`, 'SMEMBERS', ['a']],
    ['a table of members without deadlines', `\x23${EARLIEST}\x01\0${string('a')}`, 'SMEMBERS', ['a']],
  ])('%s is restored, and no truncation of it', async (_, value, read, expected) => {
    expect(await run(client, ['RESTORE', 'k', 0, dumpPayload(17, value)], [read, 'k'])).toEqual([
      'OK',
      expected,
    ]);
    for (let length = 1; length < value.length; length++) {
      const reply = await client.send('RESTORE', 'cut', 0, dumpPayload(17, value.slice(0, length)));
      expect(reply).toMatchObject({ message: 'ERR Bad data format' });
    }
  });

  test.each([
    ['a repeated field', `\x1f\x01\x02${string('a')}${string('a')}${VALUES}`],
    ['too few values', `\x1d\x01${NAMES}${listpack(5, 'x')}`],
    ['no fields', '\x1f\x01\0'],
    ['a reference to a file-level template', `\x20\x05${VALUES}`],
  ])('a hash with %s is refused', async (_, value) => {
    expect(await client.send('RESTORE', 'k', 0, dumpPayload(17, value))).toMatchObject({
      message: 'ERR Bad data format',
    });
  });

  test('only their payloads may lack a checksum', async () => {
    const restore = (version: number) =>
      client.send('RESTORE', 'k', 0, dumpPayload(version, `\0${string('v')}`).fill(0, 5), 'REPLACE');
    expect(await restore(15)).toBe('OK');
    for (const version of [14, 80, 81]) expect(await restore(version)).not.toBe('OK');
  });

  test.each([
    ['a Roaring bitmap', '', 33, `\x08${string('blob')}`],
    ['a set with expiring members', '', 34, EARLIEST + listpack('a', 99)],
    ['a set with expiring members', '', 35, `${EARLIEST}\x01\x01${string('a')}`],
    ['a GCRA rate limiter', '', 36, '\x09'],
    ['a value that is protected from eviction', '\xf1', 0, string('v')],
  ])('%s is refused by its key, and can be skipped', async (what, prefix, type, value) => {
    const message = expect.stringContaining(`Key 'k' in database 0 holds ${what},`);
    expect(await client.send('RESTORE', 'k', 0, dumpPayload(17, prefix + byte(type) + value))).toMatchObject({
      message,
    });
    const file = rdbFile('REDIS0017', prefix + entry(type, 'k', value) + entry(0, 'next', string('v')));
    expect(check(file)).toMatchObject({ verdict: 'bad', text: message });
    expect((await readInPieces(file, 100)).records.map(({ kind }) => kind)).toEqual([
      'unsupported-key',
      'key',
    ]);
  });

  test.each([
    [16, 33],
    [17, 37],
  ])('in version %d, the unknown type %d is refused by its key', async (version, type) => {
    const message = expect.stringContaining(`Key 'k' in database 0 holds a value of RDB type ${type},`);
    expect(await client.send('RESTORE', 'k', 0, dumpPayload(version, byte(type, 0)))).toMatchObject({
      message,
    });
    expect(check(rdbFile(`REDIS00${version}`, entry(type, 'k', '\0')))).toMatchObject({
      verdict: 'bad',
      text: message,
    });
  });
});
