/** What a noisy database does to its neighbour: the wait beside a flood of pipelines, and the keys lost to a flood of writes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { named } from '../filter.js';
import { sampleRounds } from '../load/rounds.js';
import { type ValkeyBenchmark, wholeSeconds } from '../load/valkey-benchmark.js';
import type { ModeSettings } from '../options.js';
import { markdownTable, provenance, publish, serverName, significant, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { until } from '../servers/nodes.js';
import { infoField, RespClient } from '../servers/resp.js';
import { BenchServer, type ServerProgram } from '../servers/server.js';

const NOISY_DB = 1;
const QUIET_DB = 2;
const CLIENTS = 50;
/** A pipeline then fills a read of the server. */
const DEPTH = 1000;
const QUIET_KEYS = 1000;
const PAUSE_MS = 5;
const LIMITS = ['--database-maxmemory', '* 48mb'];
const GET = ['GET', 'key:__rand_int__'];
const SET = ['SET', 'key:__rand_int__', '__data__'];

interface Flood {
  readonly name: string;
  readonly title: string;
  readonly words: readonly string[];
  readonly keys: number;
  readonly valueSize: number;
  /** The server also has an AOF and a replica. */
  readonly isCopied?: true;
}

export const FLOODS: readonly Flood[] = [
  { name: 'get', title: 'GET', words: GET, keys: 100_000, valueSize: 16 },
  { name: 'set', title: 'SET', words: SET, keys: 100_000, valueSize: 16 },
  {
    name: 'copied',
    title: 'SET, with an AOF and a replica',
    words: SET,
    keys: 100_000,
    valueSize: 16,
    isCopied: true,
  },
  {
    name: 'fill',
    title: 'SET of new keys, beyond `maxmemory`',
    words: SET,
    keys: 1_000_000_000,
    valueSize: 512,
  },
];

interface Side {
  readonly title: string;
  readonly server: BenchServer;
  readonly replica: BenchServer | null;
}

interface Round {
  readonly waitMs: number;
  /** The CPU time of the server's main thread during a wait, which other processes do not lengthen. */
  readonly cpuMs: number;
  readonly floodRate: number;
  readonly lostKeys: number;
}

async function start(
  program: ServerProgram,
  limits: readonly string[],
  flood: Flood,
  settings: ModeSettings,
): Promise<Side> {
  const server = await BenchServer.start(program, settings.serverCore, [
    ...['--maxmemory', '128mb', '--maxmemory-policy', 'allkeys-lru', ...limits],
    ...(flood.isCopied ? ['--appendonly', 'yes', '--repl-diskless-sync-delay', '0'] : []),
  ]);
  const replica = flood.isCopied
    ? await BenchServer.start(program, settings.loadCore, ['--replicaof', '127.0.0.1', `${server.port}`])
    : null;
  if (replica !== null) {
    const link = async () =>
      infoField(await replica.client.command('INFO', 'replication'), 'master_link_status');
    await until('the replica is in sync', async () => (await link()) === 'up');
  }
  return { title: serverName(program.id) + (limits.length > 0 ? ', with limits' : ''), server, replica };
}

async function measure(
  { server }: Side,
  flood: Flood,
  benchmark: ValkeyBenchmark,
  seconds: number,
): Promise<Round> {
  const quiet = await RespClient.open(server.port);
  await quiet.command('SELECT', `${QUIET_DB}`);
  await quiet.pipeline(
    Array.from({ length: QUIET_KEYS }, (_, i) => ['SET', `session:${i}`, 'x'.repeat(100)]),
  );
  const load = benchmark.invoke(
    [server],
    [
      ...['-p', server.port, '--dbnum', NOISY_DB, '-c', CLIENTS, '-P', DEPTH],
      ...['-r', flood.keys, '-d', flood.valueSize, '--duration', seconds, '--', ...flood.words],
    ],
  );
  const cpuMs = (): number => server.usage([`${server.pid}`]).cpuUs / 1000;
  const waits: { waitMs: number; cpuMs: number }[] = [];
  const probe = async (): Promise<void> => {
    // The first and last tenths of the time are for the flood's start and end.
    await sleep(seconds * 100);
    for (const end = performance.now() + seconds * 800; performance.now() < end; await sleep(PAUSE_MS)) {
      const [sent, cpuBefore] = [performance.now(), cpuMs()];
      await quiet.command('GET', 'session:0');
      waits.push({ waitMs: performance.now() - sent, cpuMs: cpuMs() - cpuBefore });
    }
  };
  const [{ throughput }] = await Promise.all([load, probe()]);
  const lostKeys = QUIET_KEYS - Number(await quiet.command('DBSIZE'));
  quiet.close();
  return {
    waitMs: median(waits.map((wait) => wait.waitMs)),
    // The kernel may update it only at its ticks, so a median would be 0 or a whole tick.
    cpuMs: waits.reduce((sum, wait) => sum + wait.cpuMs, 0) / waits.length,
    floodRate: throughput!,
    lostKeys,
  };
}

export async function tenantsBench(settings: ModeSettings, benchmark: ValkeyBenchmark): Promise<void> {
  const { programs, only, rounds, folder } = settings;
  const seconds = wholeSeconds(settings.seconds);
  const rows: Record<string, string>[] = [];
  for (const flood of named(FLOODS, only)) {
    process.stderr.write(`${flood.title}\n`);
    const sides: Side[] = [];
    for (const program of programs) {
      for (const limits of program.id === 'kvasir' ? [LIMITS, []] : [[]])
        sides.push(await start(program, limits, flood, settings));
    }
    const samples = await sampleRounds(sides, rounds, (side) => measure(side, flood, benchmark, seconds));
    for (const [i, { title, server, replica }] of sides.entries()) {
      const of = (field: keyof Round): number[] => samples[i]!.map((round) => round[field]);
      rows.push({
        Flood: flood.title,
        Server: title,
        'Quiet GET, ms': significant(median(of('waitMs'))),
        'Server CPU meanwhile, ms': significant(median(of('cpuMs'))),
        'Flood, thousands a second': significant(median(of('floodRate')) / 1000),
        'Quiet keys lost': `${Math.max(...of('lostKeys'))}`,
      });
      server.kill();
      replica?.kill();
    }
  }
  publish(folder, 'tenants.md', [
    '# A noisy neighbour',
    `${provenance(`--tenants --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. ` +
      `${CLIENTS} clients of valkey-benchmark send pipelines of ${DEPTH} commands to one database. ` +
      `A client of another, which has ${QUIET_KEYS} keys, sends a GET ${PAUSE_MS} ms after each reply. ` +
      `All servers have \`maxmemory 128mb\` and \`allkeys-lru\`; the limits are \`database-maxmemory "${LIMITS[1]}"\`. ` +
      'Times and rates are medians of alternating rounds. The lost keys are those of the worst round.',
    markdownTable(rows),
  ]);
}
