/**
 * Damaged files: truncated anywhere, or with any bit flipped. The server refuses them or, if configured to, repairs them, and logs
 * that. It never starts silently with partial data.
 * KVASIR_CRASH_ROUNDS sets the number of cases of each kind (default 12). KVASIR_CRASH_SEED selects the positions.
 */
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Random } from '../../interop/differential/random.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import { TEST_MS } from '../../support/timeouts.js';

const ROUNDS = Number(process.env.KVASIR_CRASH_ROUNDS ?? 12);
const SEED = Number(process.env.KVASIR_CRASH_SEED ?? Math.floor(Math.random() * 2 ** 31));
const TIMEOUT_MS = TEST_MS + ROUNDS * 10_000;
const KEYS = 200;

let root: string;
/** Directories of undamaged files, by the value of aof-use-rdb-preamble. */
const sound: Record<string, string> = {};

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), 'kvasir-damage-'));
  for (const preamble of ['yes', 'no']) {
    const directory = mkdtempSync(join(root, 'sound-'));
    const options = ['--appendonly', 'yes', '--aof-use-rdb-preamble', preamble, '--appendfsync', 'always'];
    const server = await KvasirProcess.start(directory, options);
    const client = await server.connect();
    const write = (kind: string) =>
      client.pipeline(Array.from({ length: KEYS }, (_, i) => ['SET', `${kind}:${i}`, `value:${i}`]));
    await write('base');
    await client.send('BGREWRITEAOF');
    await server.logged(/Background AOF rewrite finished successfully/);
    await write('increment');
    await server.kill();
    sound[preamble] = directory;
  }
}, TIMEOUT_MS);
afterAll(() => rmSync(root, { recursive: true, force: true }));

interface Start {
  /** The number of keys, or null if the server did not start. */
  keys: number | null;
  log: string;
}

/** Starts a server on the files in a directory. */
async function startOn(directory: string, loadTruncated: string): Promise<Start> {
  const options = ['--appendonly', 'yes', '--aof-load-truncated', loadTruncated];
  const server = await KvasirProcess.launch(directory, options);
  const code = await Promise.race([
    server.exited,
    server.logged(/Ready to accept connections/).then(
      () => 'up' as const,
      () => 'down' as const,
    ),
  ]);
  if (code !== 'up') {
    expect(await server.exited).toBe(1);
    return { keys: null, log: server.log };
  }
  const client = await server.connect();
  // Counts all databases: a flipped bit in a database number moves the following keys to another one.
  const keyspace = String(await client.send('INFO', 'keyspace'));
  client.close();
  await server.kill();
  const keys = [...keyspace.matchAll(/keys=(\d+)/g)].reduce((sum, [, n]) => sum + Number(n), 0);
  return { keys, log: server.log };
}

/** Copies the undamaged files and changes one of them. */
function damaged(preamble: string, suffix: RegExp, damage: (path: string, bytes: Buffer) => void): string {
  const directory = mkdtempSync(join(root, 'damaged-'));
  cpSync(sound[preamble]!, directory, { recursive: true });
  const inside = join(directory, 'appendonlydir');
  const name = readdirSync(inside).find((file) => suffix.test(file))!;
  damage(join(inside, name), readFileSync(join(inside, name)));
  return directory;
}

/** How many whole SETs a file of commands has, and whether anything follows the last whole command. */
function commandsIn(text: string): { sets: number; torn: boolean } {
  const command = /\*(\d)\r\n((?:\$\d+\r\n[^\r]*\r\n)*)/y;
  let sets = 0;
  for (let end = 0; ; end = command.lastIndex) {
    const [, argc, args = ''] = command.exec(text) ?? [];
    if (args.split('$').length - 1 !== Number(argc)) return { sets, torn: end < text.length };
    if (args.startsWith('$3\r\nSET\r\n')) sets++;
  }
}

const BASE = /\.base\.(rdb|aof)$/;
const INCREMENT = /\.incr\.aof$/;
const REFUSED =
  /RDB ERROR DETECTED|Duplicated key|Wrong signature|Can't handle RDB format|Bad file format|Unexpected end of file|unknown command|wrong number of arguments|truncated file is not the last|error: /i;

test('undamaged files load completely', { timeout: TIMEOUT_MS }, async () => {
  for (const preamble of ['yes', 'no']) {
    const directory = damaged(preamble, BASE, () => {});
    expect((await startOn(directory, 'no')).keys).toBe(2 * KEYS);
  }
});

test(`a file that is cut, seed ${SEED}`, { timeout: TIMEOUT_MS }, async () => {
  const random = new Random(SEED, 2);
  for (let round = 0; round < ROUNDS; round++) {
    const preamble = random.chance(0.5) ? 'yes' : 'no';
    const inBase = random.chance(0.5);
    let left: Buffer = Buffer.alloc(0);
    const directory = damaged(preamble, inBase ? BASE : INCREMENT, (path, bytes) => {
      left = bytes.subarray(0, random.int(1, bytes.length - 1));
      writeFileSync(path, left);
    });
    const where = `cut to ${left.length}, ${inBase ? 'base' : 'increment'}, preamble ${preamble}`;
    const { keys, log } = await startOn(directory, inBase ? 'yes' : 'no');
    const { sets, torn } = commandsIn(left.toString('latin1'));
    if (!torn) {
      // A truncation between two commands is undetectable.
      expect(keys, where).toBe(KEYS + sets);
      continue;
    }
    expect(keys, where).toBeNull();
    expect(log, where).toMatch(REFUSED);
    if (inBase) continue;
    const repaired = await startOn(directory, 'yes');
    expect(repaired.keys, where).toBe(KEYS + sets);
    expect(repaired.log, where).toMatch(/Truncating the AOF .* at offset \d+/);
    // The repaired file is valid.
    expect((await startOn(directory, 'no')).keys, where).toBe(repaired.keys);
  }
});

test(`a bit that is turned, seed ${SEED}`, { timeout: TIMEOUT_MS }, async () => {
  const random = new Random(SEED, 3);
  for (let round = 0; round < ROUNDS; round++) {
    const preamble = random.chance(0.5) ? 'yes' : 'no';
    const inBase = random.chance(0.5);
    let at = 0;
    const directory = damaged(preamble, inBase ? BASE : INCREMENT, (path, bytes) => {
      at = random.int(0, bytes.length * 8 - 1);
      bytes[at >> 3]! ^= 1 << (at & 7);
      writeFileSync(path, bytes);
    });
    const where = `bit ${at}, ${inBase ? 'base' : 'increment'}, preamble ${preamble}`;
    const { keys, log } = await startOn(directory, 'no');
    if (keys === null) {
      expect(log, where).toMatch(REFUSED);
      continue;
    }
    // An RDB file has a checksum, but commands do not. A key name or a value may have changed, and a changed name may collide with
    // another key, but no command is lost.
    expect(inBase && preamble === 'yes', where).toBe(false);
    expect(keys, where).toBeGreaterThanOrEqual(2 * KEYS - 1);
  }
});
