/**
 * kill -9 at a random moment: under load, or during a rewrite, a save or a manifest switch. With appendfsync always, the restarted
 * server has every acknowledged write and nothing that was not sent. With everysec the last two seconds may be missing.
 * KVASIR_CRASH_ROUNDS sets the number of rounds (default 12). KVASIR_CRASH_SEED selects what each round does; the exact timing
 * depends on the machine.
 */
import { existsSync, mkdtempSync, rmSync, watch } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { openAddon } from '../../../src/native/addon.js';
import { Random } from '../../interop/differential/random.js';
import { KvasirProcess } from '../../support/kvasir-process.js';
import type { RespClient } from '../../support/resp-client.js';
import { TEST_MS } from '../../support/timeouts.js';

const ROUNDS = Number(process.env.KVASIR_CRASH_ROUNDS ?? 12);
const SEED = Number(process.env.KVASIR_CRASH_SEED ?? Math.floor(Math.random() * 2 ** 31));
const CLIENTS = 4;
const LONGEST_ROUND_MS = 300;
const FILLERS = 20_000;
const FIELDS = 50;

let directory = '';
let server: KvasirProcess | undefined;
afterEach(async () => {
  await server?.kill();
  rmSync(directory, { recursive: true, force: true });
});

/** A client that increments its own keys in transactions until the server dies. */
class Writer {
  /** The highest number acknowledged, and the highest sent. */
  acknowledged = 0;
  sent = 0;
  /** When each number was acknowledged. */
  readonly times: { ms: number; n: number }[] = [];

  constructor(readonly name: string) {}

  async run(client: RespClient): Promise<void> {
    try {
      for (;;) {
        this.sent++;
        const n = `${this.sent}`;
        const replies = await client.pipeline([
          ['MULTI'],
          ['SET', `${this.name}:n`, n],
          ['INCRBY', `${this.name}:sum`, n],
          ['RPUSH', `${this.name}:list`, n],
          ['HSET', `${this.name}:hash`, `${this.sent % FIELDS}`, n],
          ['EXEC'],
        ]);
        if (!Array.isArray(replies.at(-1))) throw new Error(`EXEC answered ${String(replies.at(-1))}`);
        this.acknowledged = this.sent;
        this.times.push({ ms: Date.now(), n: this.sent });
      }
    } catch {
      // The server was killed.
    } finally {
      client.close();
    }
  }

  /** Checks that all writes up to at least `least` are present, and none that was never sent. */
  async check(client: RespClient, least = this.acknowledged): Promise<void> {
    const n = Number((await client.send('GET', `${this.name}:n`)) ?? 0);
    expect(n).toBeGreaterThanOrEqual(least);
    expect(n).toBeLessThanOrEqual(this.sent);
    // Transactions are atomic.
    expect(Number((await client.send('GET', `${this.name}:sum`)) ?? 0)).toBe((n * (n + 1)) / 2);
    expect(await client.send('LLEN', `${this.name}:list`)).toBe(n);
    if (n > 0) expect(await client.send('LINDEX', `${this.name}:list`, '-1')).toBe(`${n}`);
    const hash = (await client.send('HGETALL', `${this.name}:hash`)) as string[];
    expect(hash.length / 2).toBe(Math.min(n, FIELDS));
    for (let i = 0; i < hash.length; i += 2) {
      expect(Number(hash[i + 1])).toBe(n - ((((n - Number(hash[i])) % FIELDS) + FIELDS) % FIELDS));
    }
    this.acknowledged = this.sent = n;
  }
}

const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));

/** The activity in progress when the server is killed. */
const PHASES = ['load', 'rewrite', 'save', 'switch'] as const;

async function reachPhase(
  phase: (typeof PHASES)[number],
  running: KvasirProcess,
  random: Random,
): Promise<void> {
  await sleep(random.unit() * LONGEST_ROUND_MS);
  if (phase === 'load') return;
  const client = await running.connect();
  try {
    if (phase !== 'switch') {
      await client.send(phase === 'rewrite' ? 'BGREWRITEAOF' : 'BGSAVE');
      await sleep(random.unit() * LONGEST_ROUND_MS);
      return;
    }
    // The directory changes several times while the new incremental file and then the new base are installed.
    let changes = random.int(1, 8);
    const watcher = watch(join(directory, 'appendonlydir'));
    const reached = new Promise<void>((resolve) => {
      watcher.on('change', () => {
        if (--changes === 0) resolve();
      });
    });
    await client.send('BGREWRITEAOF');
    await Promise.race([reached, sleep(10 * LONGEST_ROUND_MS)]);
    watcher.close();
  } finally {
    client.close();
  }
}

async function start(random: Random, ...options: string[]): Promise<RespClient> {
  server = await KvasirProcess.start(directory, [
    ...['--appendonly', 'yes', '--aof-load-truncated', 'yes'],
    ...['--aof-use-rdb-preamble', random.chance(0.5) ? 'yes' : 'no'],
    ...['--aof-timestamp-enabled', random.chance(0.5) ? 'yes' : 'no'],
    ...['--auto-aof-rewrite-min-size', random.chance(0.5) ? '1mb' : '64mb'],
    ...['--rdb-key-save-delay', random.chance(0.5) ? '0' : '10'],
    ...options,
  ]);
  return server.connect();
}

test(`no acknowledged write is lost, seed ${SEED}`, { timeout: TEST_MS + ROUNDS * 10_000 }, async () => {
  const random = new Random(SEED);
  directory = mkdtempSync(join(tmpdir(), 'kvasir-crash-'));
  const options = ['--appendfsync', 'always'];
  const writers = Array.from({ length: CLIENTS }, (_, i) => new Writer(`writer${i}`));
  const first = await start(random, ...options);
  await first.pipeline(Array.from({ length: FILLERS }, (_, i) => ['SET', `filler:${i}`, `${i}`]));
  for (let round = 0; round < ROUNDS; round++) {
    const clients = await Promise.all(writers.map(() => server!.connect()));
    const running = writers.map((writer, i) => writer.run(clients[i]!));
    await reachPhase(PHASES[round % PHASES.length]!, server!, random);
    await server!.kill();
    await Promise.all(running);
    const dump = join(directory, 'dump.rdb');
    if (existsSync(dump)) expect(openAddon().checkRdb(dump, false)!.verdict).toBe('sound');
    const client = await start(random, ...options);
    for (const writer of writers) await writer.check(client);
    // On a busy machine some clients may not have written at all.
    const wrote = writers.filter((writer) => writer.acknowledged > 0);
    expect(await client.send('DBSIZE')).toBe(FILLERS + wrote.length * 4);
    const some = random.int(0, FILLERS - 1);
    expect(await client.send('GET', `filler:${some}`)).toBe(`${some}`);
  }
});

test(`everysec loses two seconds at most, seed ${SEED}`, { timeout: TEST_MS + ROUNDS * 10_000 }, async () => {
  const random = new Random(SEED, 1);
  directory = mkdtempSync(join(tmpdir(), 'kvasir-crash-'));
  const options = ['--appendfsync', 'everysec'];
  const writers = Array.from({ length: CLIENTS }, (_, i) => new Writer(`writer${i}`));
  await start(random, ...options);
  for (let round = 0; round < Math.ceil(ROUNDS / 6); round++) {
    const clients = await Promise.all(writers.map(() => server!.connect()));
    const running = writers.map((writer, i) => writer.run(clients[i]!));
    await sleep(2000 + random.unit() * 1000);
    await reachPhase(random.pick(PHASES), server!, random);
    const killed = Date.now();
    await server!.kill();
    await Promise.all(running);
    const client = await start(random, ...options);
    for (const writer of writers) {
      await writer.check(client, writer.times.findLast(({ ms }) => ms < killed - 2000)?.n ?? 0);
      writer.times.length = 0;
    }
  }
});
