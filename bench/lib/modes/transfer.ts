/** Measures imports and restores beside a full sync between two Valkeys, and an import that follows a busy source. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type FillStep, numbered, oneCommandEach, strings } from '../load/dataset.js';
import type { ModeSettings } from '../options.js';
import { provenance, publish, significant, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { infoField } from '../servers/resp.js';
import { BenchServer } from '../servers/server.js';

const ROUND_TRIP_MS = 2;
const WRITE_RATE = 20_000;
const FOLLOW_SECONDS = 10;
const TICKS_PER_SECOND = 100;
const NO_DELAY = ['--repl-diskless-sync-delay', '0'];

const DATA: Record<string, { title: string; steps: (keys: number) => readonly FillStep[] }> = {
  strings: { title: 'Strings of 100 B', steps: (keys) => strings(keys, 100).steps },
  hashes: {
    title: 'Hashes of 10 fields',
    steps: (keys) => [
      oneCommandEach(
        keys / 2,
        ['HSET', 'h:__rand_int__', ...numbered(10, (n) => [`field${n}`, '__data__'])],
        20,
      ),
    ],
  },
  large: { title: 'Strings of 100 KB', steps: (keys) => strings(Math.ceil(keys / 150), 100_000).steps },
  zsets: {
    title: 'Sorted sets of 2,000 members',
    steps: (keys) => [
      oneCommandEach(Math.ceil(keys / 600), [
        'ZADD',
        'z:__rand_int__',
        ...numbered(2000, (n, i) => [`${i}`, `member:${n}`]),
      ]),
    ],
  },
};

const addressOf = ({ port }: { port: number }): string => `127.0.0.1:${port}`;

/** The CPU time of the children that a process has waited for. */
function childSeconds(pid: number): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]!.split(' ');
  return (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
}

const cpuSeconds = (servers: readonly BenchServer[]): number =>
  servers.reduce(
    (sum, server) => sum + server.usage().cpuUs / 1e6 + childSeconds(server.pid),
    childSeconds(process.pid),
  );

/** The CPU time is that of the servers, of their forks, and of the tool. */
async function measure(servers: readonly BenchServer[], work: () => Promise<number | undefined>) {
  const [cpu, began] = [cpuSeconds(servers), performance.now()];
  const megabytes = (await work()) ?? 0;
  const seconds = (performance.now() - began) / 1000;
  while (infoField(await servers[0]!.client.command('INFO', 'persistence'), 'rdb_bgsave_in_progress') !== '0')
    await sleep(10);
  return { seconds, cpu: cpuSeconds(servers) - cpu, megabytes };
}

function startTool({ programs, cores }: ModeSettings, args: readonly string[]): ChildProcess {
  const tool = join(dirname(programs[0]!.path), 'kvasir');
  return spawn('taskset', ['-c', cores.join(), tool, ...args], { stdio: ['ignore', 'pipe', 'inherit'] });
}

/** Returns the tool's peak resident memory in MB. */
async function runTool(settings: ModeSettings, args: readonly string[]): Promise<number> {
  const child = startTool(settings, args);
  let peakKb = 0;
  // It prints a line for each tenth of each step.
  child.stdout!.on('data', () => {
    if (child.exitCode !== null) return;
    const status = readFileSync(`/proc/${child.pid}/status`, 'utf8');
    peakKb = Number(/^VmHWM:\s+(\d+)/m.exec(status)?.[1] ?? peakKb);
  });
  const [code] = await once(child, 'close');
  if (code !== 0) throw new Error(`kvasir ${args.join(' ')} has exited with ${code}`);
  return peakKb / 1024;
}

/** Runs `work` on an empty server: Kvasir for 0, Valkey for 1. */
async function withServer<T>(
  settings: ModeSettings,
  program: 0 | 1,
  work: (server: BenchServer) => Promise<T>,
): Promise<T> {
  const args = [...NO_DELAY, '--enable-protected-configs', 'yes'];
  const server = await BenchServer.start(settings.programs[program]!, settings.cores.join(), args);
  return work(server).finally(() => server.kill());
}

function fullSync(settings: ModeSettings, source: BenchServer) {
  return withServer(settings, 1, (replica) =>
    measure([source, replica], async () => {
      await replica.client.command('REPLICAOF', '127.0.0.1', `${source.port}`);
      while (infoField(await replica.client.command('INFO', 'replication'), 'master_link_status') !== 'up')
        await sleep(20);
      return undefined;
    }),
  );
}

/** Writes the source's keys as an RDB file and as a backup. Returns the arguments of each way to copy them, but the target. */
async function prepareWays(
  settings: ModeSettings,
  source: BenchServer,
  store: string,
): Promise<Record<string, string[]>> {
  await source.client.command('SAVE');
  const file = join((await source.client.command('CONFIG', 'GET', 'dir')).split('\n')[1]!, 'dump.rdb');
  await withServer(settings, 0, async (server) => {
    await runTool(settings, ['import', file, addressOf(server)]);
    await server.client.command('CONFIG', 'SET', 'backup-to', store);
    await runTool(settings, ['backup', 'now', addressOf(server)]);
  });
  return {
    '`import`': ['import', '--no-follow', addressOf(source)],
    '`import --scan`': ['import', '--scan', addressOf(source)],
    '`import` of a file': ['import', file],
    '`backup restore`': ['backup', 'restore', store],
  };
}

async function measureData(
  settings: ModeSettings,
  title: string,
  steps: readonly FillStep[],
  rounds: number,
): Promise<string[][]> {
  const store = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
  return withServer(settings, 1, async (source) => {
    await settings.own.fill(source, steps);
    const keys = Number(await source.client.command('DBSIZE'));
    const ways = Object.entries(await prepareWays(settings, source, store));
    const runs: Awaited<ReturnType<typeof measure>>[][] = [];
    while (runs.length < rounds) {
      const round = [await fullSync(settings, source)];
      for (const [, args] of ways)
        round.push(
          await withServer(settings, 0, (target) =>
            measure([source, target], () => runTool(settings, [...args, addressOf(target)])),
          ),
        );
      runs.push(round);
    }
    const of = (way: number, field: 'seconds' | 'cpu' | 'megabytes'): number =>
      median(runs.map((round) => round[way]![field]));
    return ['Full sync of Valkey', ...ways.map(([name]) => name)].map((name, way) => [
      way === 0 ? `${title}, ${keys} keys` : '',
      name,
      significant(of(way, 'seconds')),
      `${Math.round(keys / of(way, 'seconds'))}`,
      significant(of(way, 'cpu')),
      (of(way, 'cpu') / of(0, 'cpu')).toFixed(1),
      way === 0 ? '' : `${Math.round(of(way, 'megabytes'))}`,
    ]);
  }).finally(() => rmSync(store, { recursive: true, force: true }));
}

/** A relay that holds back each reply for ROUND_TRIP_MS. */
async function startDistantPort(port: number) {
  const relay = createServer({ noDelay: true }, (near) => {
    const far = connect({ port, host: '127.0.0.1', noDelay: true });
    near.pipe(far);
    far.on('data', (chunk) => setTimeout(() => near.write(chunk), ROUND_TRIP_MS));
    for (const socket of [near, far]) socket.on('error', () => {});
    near.on('close', () => far.destroy());
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  return relay;
}

async function follow(settings: ModeSettings, source: BenchServer, target: BenchServer): Promise<string> {
  const { own, keys } = settings;
  await own.fill(source, strings(keys, 100).steps);
  const relay = await startDistantPort(target.port);
  const began = performance.now();
  const child = startTool(settings, ['import', addressOf(source), addressOf(relay.address() as AddressInfo)]);
  let readyMs = Infinity;
  let output = '';
  child.stdout!.on('data', (chunk) => {
    output += chunk;
    if (output.includes('Ready to switch')) readyMs = Math.min(readyMs, performance.now() - began);
  });
  const closed = once(child, 'close');
  const rates: number[] = [];
  const work = { send: 'set', keyspace: keys, valueSize: 100 };
  while (child.exitCode === null && performance.now() - began < readyMs + 1000 * FOLLOW_SECONDS) {
    const load = {
      work,
      clients: 20,
      pipeline: 64,
      seconds: 2,
      warmup: 0,
      seed: rates.length + 1,
      rate: WRITE_RATE,
    };
    rates.push((await own.run(source, load)).throughput!);
  }
  const stopped = performance.now();
  await source.client.command('SET', 'last', '1');
  while (child.exitCode === null && (await target.client.command('EXISTS', 'last')) === '0') await sleep(1);
  const lagMs = performance.now() - stopped;
  child.kill('SIGINT');
  const [code] = await closed;
  relay.close();
  if (code !== 0) throw new Error(`kvasir import has exited with ${code}:\n${output}`);
  return (
    `The source had ${keys} strings and took ${Math.round(median(rates))} SETs a second, and a relay delayed the target's replies by ${ROUND_TRIP_MS} ms. ` +
    `The import was ready after ${significant(readyMs / 1000)} s. After ${FOLLOW_SECONDS} s more, the last write reached the target in ${significant(lagMs)} ms.`
  );
}

export async function transferBench(settings: ModeSettings): Promise<void> {
  const { keys, rounds, only, folder, programs } = settings;
  const isChosen = (name: string): boolean => only.length === 0 || only.includes(name);
  const rows: string[][] = [];
  for (const [name, { title, steps }] of Object.entries(DATA))
    if (isChosen(name)) rows.push(...(await measureData(settings, title, steps(keys), rounds)));
  if (isChosen('tenfold'))
    rows.push(...(await measureData(settings, DATA.strings!.title, DATA.strings!.steps(10 * keys), 1)));
  const following = isChosen('follow')
    ? [
        '## Following a busy source',
        await withServer(settings, 1, (source) =>
          withServer(settings, 0, (target) => follow(settings, source, target)),
        ),
      ]
    : [];
  publish(folder, 'transfer.md', [
    '# Imports and restores',
    `${provenance(`--transfer --keys ${keys} --rounds ${rounds}`)}; ${versions(programs.slice(0, 2))}. The source is Valkey, and the target an empty Kvasir. ` +
      'Each run checks, copies and verifies every key. The CPU time is that of the tool, both servers and their forks, and the ratio compares it with the full sync. ' +
      'Figures are medians of rounds in which the ways take turns; ten times the keys are measured once.',
    [
      "| data | way | seconds | keys a second | CPU seconds | ratio | tool's peak MB |",
      '|---|---|---:|---:|---:|---:|---:|',
      ...rows.map((cells) => `| ${cells.join(' | ')} |`),
    ].join('\n'),
    ...following,
  ]);
}
