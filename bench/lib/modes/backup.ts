/** Measures what `backup-to` adds to a server with an AOF, and a restore beside a start from the same files. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { strings } from '../load/dataset.js';
import type { LoadRequest } from '../load/generator.js';
import type { ModeSettings } from '../options.js';
import { provenance, publishTable, significant, versions } from '../report/format.js';
import { median } from '../report/stats.js';
import { infoField } from '../servers/resp.js';
import { BenchServer } from '../servers/server.js';

const VALUE_BYTES = 100;
/** SETs a second that both servers can serve with time to spare. */
const OFFERED_RATE = 50_000;
/** Each server gets each load this many times in a round, for a second. */
const TURNS = 6;
const AOF = [
  '--appendonly',
  'yes',
  '--auto-aof-rewrite-percentage',
  '0',
  '--enable-protected-configs',
  'yes',
];

/** Starts a server whose keys are in its AOF's base. */
async function startFilled({ programs, cores, own }: ModeSettings, keys: number): Promise<BenchServer> {
  const server = await BenchServer.start(programs[0]!, cores.join(), [...AOF, '--rdbcompression', 'no']);
  await own.fill(server, strings(keys, VALUE_BYTES).steps);
  await server.client.command('BGREWRITEAOF');
  while (infoField(await server.client.command('INFO', 'persistence'), 'aof_rewrite_in_progress') !== '0')
    await sleep(50);
  return server;
}

async function awaitUpload(server: BenchServer): Promise<void> {
  for (const since = Date.now() / 1000; ; await sleep(100)) {
    const info = await server.client.command('INFO', 'backup');
    if (infoField(info, 'backup_state') === 'failing') throw new Error(info);
    if (Number(infoField(info, 'backup_restorable_time')) > since) return;
  }
}

async function longestPingMs(server: BenchServer, during: Promise<unknown>): Promise<number> {
  let isOver = false;
  void Promise.allSettled([during]).then(() => (isOver = true));
  let longest = 0;
  for (; !isOver; await sleep(1)) {
    const began = performance.now();
    await server.client.command('PING');
    longest = Math.max(longest, performance.now() - began);
  }
  await during;
  return longest;
}

async function withFolder<T>(work: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(join(tmpdir(), 'kvasir-bench-'));
  return work(folder).finally(() => rmSync(folder, { recursive: true, force: true }));
}

/** Gives one server a second of SETs. It is paused otherwise, so all its uploads fall into its own turns. */
async function runTurn({ own, keys }: ModeSettings, server: BenchServer, load: Partial<LoadRequest>) {
  const mainThreadUs = () => server.usage([`${server.pid}`]).cpuUs;
  const beforeUs = mainThreadUs();
  server.resume();
  await server.client.command('CONFIG', 'RESETSTAT');
  const work = { send: 'set', keyspace: keys, valueSize: VALUE_BYTES };
  const request = { work, clients: 50, pipeline: 4, seconds: 1, warmup: 0, seed: 1, ...load };
  const { throughput } = await own.run(server, request);
  const stats = await server.client.command('INFO', 'stats');
  server.pause();
  return {
    cpuUs: mainThreadUs() - beforeUs,
    sets: Number(infoField(stats, 'total_commands_processed')),
    iterations: Number(infoField(stats, 'eventloop_cycles')),
    rate: throughput!,
  };
}

/** The servers take turns in the order A B B A, so that a drift of the machine affects both alike. */
async function compareWrites(settings: ModeSettings, servers: BenchServer[], load: Partial<LoadRequest>) {
  type Turn = Awaited<ReturnType<typeof runTurn>>;
  const sides = servers.map((server) => ({ server, turns: [] as Turn[] }));
  for (const server of servers) server.pause();
  for (let seed = 1; seed <= TURNS; seed++)
    for (const { server, turns } of seed % 2 === 0 ? sides : sides.toReversed())
      turns.push(await runTurn(settings, server, { ...load, seed }));
  for (const server of servers) server.resume();
  return sides.map(({ turns }) => {
    const sum = (field: keyof Turn): number => turns.reduce((total, turn) => total + turn[field], 0);
    return {
      setUs: sum('cpuUs') / sum('sets'),
      batch: sum('sets') / sum('iterations'),
      rate: sum('rate') / TURNS,
    };
  });
}

/** A list has the measured value and its reference. */
async function measureRound(settings: ModeSettings, folder: string) {
  const { cores, keys } = settings;
  const program = settings.programs[0]!;
  const store = join(folder, 'store');
  const plain = await startFilled(settings, keys);
  const plainPingMs = await longestPingMs(plain, sleep(4000));
  const server = await startFilled(settings, keys);
  const configured = server.client.command('CONFIG', 'SET', 'backup-to', store);
  const pingMs = await longestPingMs(
    server,
    configured.then(() => awaitUpload(server)),
  );
  const servers = [server, plain];
  for (const each of servers) {
    each.pinThreads(...cores);
    // Polling would count as work.
    await each.client.command('CONFIG', 'SET', 'busy-poll-us', '0');
  }
  const offered = await compareWrites(settings, servers, { rate: OFFERED_RATE, sharedCore: true });
  const saturated = await compareWrites(settings, servers, {});
  plain.kill();
  await awaitUpload(server);
  const aofBytes = Number(infoField(await server.client.command('INFO', 'persistence'), 'aof_current_size'));
  const loaded = await BenchServer.start(program, cores.join(), AOF, server.keepData());
  loaded.kill();
  const began = performance.now();
  const tool = join(dirname(program.path), 'kvasir');
  execFileSync('taskset', [
    '-c',
    cores.join(),
    tool,
    'backup',
    'restore',
    store,
    '--dir',
    join(folder, 'data'),
  ]);
  const restoreMs = [performance.now() - began, loaded.firstReplyMs];
  return { offered, saturated, pingMs: [pingMs, plainPingMs], restoreMs, aofBytes };
}

async function uploadMegabytes(settings: ModeSettings, keys: number, store: string): Promise<number> {
  const server = await startFilled(settings, keys);
  const before = await server.settledResidentBytes();
  // Resets VmHWM.
  writeFileSync(`/proc/${server.pid}/clear_refs`, '5');
  await server.client.command('CONFIG', 'SET', 'backup-to', store);
  await awaitUpload(server);
  const peakKb = Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'))![1]);
  server.kill();
  return (peakKb * 1024 - before) / 2 ** 20;
}

export async function backupBench(settings: ModeSettings): Promise<void> {
  const { keys, rounds, folder } = settings;
  type Round = Awaited<ReturnType<typeof measureRound>>;
  const results: Round[] = [];
  while (results.length < rounds)
    results.push(await withFolder((scratch) => measureRound(settings, scratch)));
  const memory = (count: number) => withFolder((store) => uploadMegabytes(settings, count, store));
  const row = (name: string, measured: number, reference: number): string[] => [
    name,
    significant(measured),
    significant(reference),
    (measured / reference).toFixed(2),
  ];
  const medians = (name: string, figure: (round: Round, side: number) => number): string[] => {
    const of = (side: number): number => median(results.map((round) => figure(round, side)));
    return row(name, of(0), of(1));
  };
  const aofMegabytes = Math.round(median(results.map(({ aofBytes }) => aofBytes)) / 2 ** 20);
  const head = [
    '# Backups',
    '',
    `${provenance(`--backup --keys ${keys} --rounds ${rounds}`)}; ${versions(settings.programs.slice(0, 1))}. The servers have an AOF with \`everysec\`, and the store is a local directory. ` +
      `All values are the same ${VALUE_BYTES} B, so they compress well. Memory is measured once, and the other figures are medians of the rounds.`,
    '',
    `A server with a backup and one without take ${TURNS} turns of a second under each load, while the other is paused. Busy polling is off. ` +
      'SETs come from 50 clients at a depth of up to 4, which share a core with the upload thread. ' +
      'At the fixed rate the clients have priority on that core, so both servers get the same requests at the same pace. At saturation they compete for it. ' +
      `The restore has the base and all those SETs, ${aofMegabytes} MB of AOF.`,
    '',
    '| scenario | measured | reference | ratio |',
    '|---|---:|---:|---:|',
  ];
  publishTable(folder, 'backup.md', head, [
    medians(
      `Main-thread CPU µs per SET at ${OFFERED_RATE / 1000}k a second, beside no backup`,
      (r, side) => r.offered[side]!.setUs,
    ),
    medians(
      'Main-thread CPU µs per SET at saturation, beside no backup',
      (r, side) => r.saturated[side]!.setUs,
    ),
    medians(
      'SETs per iteration of the event loop at saturation, beside no backup',
      (r, side) => r.saturated[side]!.batch,
    ),
    medians(
      'Thousand SETs a second at saturation, beside no backup',
      (r, side) => r.saturated[side]!.rate / 1000,
    ),
    medians(
      'Longest PING in ms while a backup starts and copies its base, beside no backup',
      (r, side) => r.pingMs[side]!,
    ),
    medians('Restore in ms, beside a start from the same AOF', (r, side) => r.restoreMs[side]!),
    row(
      'Peak resident MB that an upload adds at ten times the keys, beside once',
      await memory(10 * keys),
      await memory(keys),
    ),
  ]);
}
