/** Measures what `backup-to` adds to a server with an AOF, and a restore beside a start from the same files. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { strings } from '../load/dataset.js';
import type { ModeSettings } from '../options.js';
import { provenance, publishTable, significant } from '../report/format.js';
import { median } from '../report/stats.js';
import { infoField } from '../servers/resp.js';
import { BenchServer } from '../servers/server.js';

const VALUE_BYTES = 100;
/** Long enough for two uploads. */
const MIN_SECONDS = 8;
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

/** `store` is '' for a server without a backup. */
async function measureWrites(settings: ModeSettings, server: BenchServer, store: string) {
  const { cores, own, keys, seconds } = settings;
  const configured = server.client.command('CONFIG', 'SET', 'backup-to', store);
  const pingMs = await longestPingMs(
    server,
    configured.then(() => (store === '' ? sleep(4000) : awaitUpload(server))),
  );
  server.pinThreads(...cores);
  const read = async () => ({
    commands: Number(infoField(await server.client.command('INFO', 'stats'), 'total_commands_processed')),
    ...server.usage([`${server.pid}`]),
  });
  // Polling would count as work, and grow when the upload takes time from the load generator.
  await server.client.command('CONFIG', 'SET', 'busy-poll-us', '0');
  const before = await read();
  const work = { send: 'set', keyspace: keys, valueSize: VALUE_BYTES };
  await own.run(server, {
    work,
    clients: 50,
    pipeline: 4,
    seconds: Math.max(seconds, MIN_SECONDS),
    warmup: 0,
    seed: 1,
  });
  const after = await read();
  return { pingMs, setUs: (after.cpuUs - before.cpuUs) / (after.commands - before.commands) };
}

async function measureRound(settings: ModeSettings, folder: string) {
  const { cores, keys } = settings;
  const program = settings.programs[0]!;
  const store = join(folder, 'store');
  const plain = await startFilled(settings, keys);
  const without = await measureWrites(settings, plain, '');
  plain.kill();
  const server = await startFilled(settings, keys);
  const withBackup = await measureWrites(settings, server, store);
  await awaitUpload(server);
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
  return { without, withBackup, loadMs: loaded.firstReplyMs, restoreMs: performance.now() - began };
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
  const results: Awaited<ReturnType<typeof measureRound>>[] = [];
  while (results.length < rounds)
    results.push(await withFolder((scratch) => measureRound(settings, scratch)));
  const of = (figure: (round: (typeof results)[number]) => number): number => median(results.map(figure));
  const memory = (count: number) => withFolder((store) => uploadMegabytes(settings, count, store));
  const row = (name: string, measured: number, reference: number, target: string): string[] => [
    name,
    significant(measured),
    significant(reference),
    (measured / reference).toFixed(2),
    target,
  ];
  const head = [
    '# Backups',
    '',
    `${provenance(`--backup --keys ${keys} --rounds ${rounds}`)}. Values of ${VALUE_BYTES} B, an AOF with \`everysec\` and a local directory; medians. ` +
      'SETs come from 50 clients at depth 4, which share a core with the upload thread. The restore has the base and those SETs.',
    '',
    '| scenario | measured | reference | ratio | target |',
    '|---|---:|---:|---:|---:|',
  ];
  publishTable(folder, 'backup.md', head, [
    row(
      'Main-thread CPU µs per SET, beside no backup',
      of((r) => r.withBackup.setUs),
      of((r) => r.without.setUs),
      '1.05',
    ),
    row(
      'Longest PING in ms while a backup starts and copies its base, beside no backup',
      of((r) => r.withBackup.pingMs),
      of((r) => r.without.pingMs),
      '10 ms',
    ),
    row(
      'Restore in ms, beside a start from the same AOF',
      of((r) => r.restoreMs),
      of((r) => r.loadMs),
      '2',
    ),
    row(
      'Peak resident MB that an upload adds at ten times the keys, beside once',
      await memory(10 * keys),
      await memory(keys),
      'flat',
    ),
  ]);
}
