/** The cost of saving, full sync and loading: client tail latency meanwhile, extra memory, and duration. */
import { readdirSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { strings } from '../load/dataset.js';
import { infoField } from '../servers/resp.js';
import type { BenchServer } from '../servers/server.js';
import type { LoadScenario, PersistenceScenario, PersistenceTask } from './types.js';

const VALUE_BYTES = 64;
const CLIENTS = 50;

/** Each task is one measurement that yields several metrics. */
const TASKS: { task: PersistenceTask; name: string; title: string; section: string }[] = [
  { task: 'bgsave', name: 'bgsave', title: 'BGSAVE', section: 'A save under load' },
  { task: 'sync', name: 'full-sync', title: 'full sync', section: 'A full sync under load' },
];

export function persistenceScenarios(keys: number): PersistenceScenario[] {
  const label = `${keys / 1e6} M keys`;
  const common = (task: PersistenceTask) => ({
    kind: 'persistence' as const,
    task,
    standard: true,
    clients: CLIENTS,
    work: { send: 'mixed:50/50', keyspace: keys, valueSize: VALUE_BYTES },
    dataset: strings(keys, VALUE_BYTES),
  });
  const underLoad = TASKS.flatMap(({ task, name, title, section }): PersistenceScenario[] => [
    {
      ...common(task),
      name: `${name}-p999`,
      section,
      title: `p99.9 during ${title}`,
      metric: 'p999Us',
    },
    {
      ...common(task),
      name: `${name}-extra`,
      section,
      title: `memory beyond the data, ${title}`,
      metric: 'extraPercent',
      standard: false,
    },
    {
      ...common(task),
      name: `${name}-seconds`,
      section,
      title: `time of ${title}`,
      metric: 'taskSeconds',
    },
  ]);
  const loads = (['load-rdb', 'load-aof'] as const).map(
    (task): PersistenceScenario => ({
      ...common(task),
      name: task,
      section: 'Loading',
      title: `${task === 'load-rdb' ? 'RDB' : 'AOF'} of ${label}`,
      metric: 'taskSeconds',
    }),
  );
  return [...underLoad, ...loads];
}

/** Throughput with an append-only file. */
export function appendOnlyScenarios(keys: number, valueSize: number): LoadScenario[] {
  return (['everysec', 'always'] as const).flatMap((policy) =>
    [1, 32].map(
      (pipeline): LoadScenario => ({
        kind: 'load',
        name: `aof-${policy}-p${pipeline}`,
        section: 'SET with an append-only file',
        title: `appendfsync ${policy}, depth ${pipeline}`,
        standard: true,
        work: { send: 'set', keyspace: keys, valueSize },
        clients: CLIENTS,
        pipeline,
        dataset: strings(keys, valueSize),
        // Turn automatic rewrites off, or a rewrite triggered by filling the server would run during the
        // measurement.
        serverArgs: [
          ...['--appendonly', 'yes', '--appendfsync', policy],
          ...['--auto-aof-rewrite-percentage', '0'],
        ],
      }),
    ),
  );
}

/** Private memory of a process and its children, in bytes: what a forked child shares counts once. */
function privateBytes(pid: number): number {
  let sum = 0;
  for (const id of [pid, ...childrenOf(pid)]) {
    try {
      const text = readFileSync(`/proc/${id}/smaps_rollup`, 'utf8');
      sum += Number(/^Pss:\s+(\d+) kB$/m.exec(text)?.[1] ?? 0) * 1024;
    } catch {
      // The process has exited.
    }
  }
  return sum;
}

function childrenOf(pid: number): number[] {
  const out: number[] = [];
  for (const task of readdirSync(`/proc/${pid}/task`)) {
    const text = readFileSync(`/proc/${pid}/task/${task}/children`, 'utf8').trim();
    if (text !== '') out.push(...text.split(' ').map(Number));
  }
  return out;
}

export interface TaskStats {
  seconds: number;
  /** Peak memory growth during the task, as a percentage of the memory before it. */
  extraPercent: number;
}

/** Starts a BGSAVE or a full sync, and tracks time and memory until it ends. */
export async function watchTask(server: BenchServer, task: 'bgsave' | 'sync'): Promise<TaskStats> {
  const before = privateBytes(server.pid);
  const began = performance.now();
  let over = false;
  const done = (task === 'bgsave' ? save(server) : receive(server)).finally(() => {
    over = true;
  });
  let most = before;
  const watch = (async () => {
    while (!over) {
      most = Math.max(most, privateBytes(server.pid));
      await sleep(100);
    }
  })();
  await done;
  const seconds = (performance.now() - began) / 1000;
  await watch;
  return { seconds, extraPercent: Math.max(0.01, ((most - before) / before) * 100) };
}

async function save(server: BenchServer): Promise<void> {
  await server.client.command('BGSAVE');
  for (;;) {
    await sleep(20);
    const info = await server.client.command('INFO', 'persistence');
    if (infoField(info, 'rdb_bgsave_in_progress') !== '0') continue;
    if (infoField(info, 'rdb_last_bgsave_status') !== 'ok') throw new Error('BGSAVE failed');
    return;
  }
}

/** A fake replica that discards the RDB, so that both servers have the same receiver. */
function receive(server: BenchServer): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host: '127.0.0.1', port: server.port });
    let head = Buffer.alloc(0);
    let mark: Buffer | null = null;
    let tail = Buffer.alloc(0);
    socket.on('error', reject);
    socket.on('close', () => reject(new Error('the full sync was broken off')));
    socket.on('data', (chunk: Buffer<ArrayBuffer>) => {
      if (mark === null) {
        head = Buffer.concat([head, chunk]);
        const at = head.indexOf('$EOF:');
        if (at < 0 || head.length < at + 45) return;
        mark = head.subarray(at + 5, at + 45);
        tail = head.subarray(at + 47);
      } else {
        tail = Buffer.concat([tail.subarray(-39), chunk]);
      }
      if (tail.indexOf(mark) < 0) return;
      socket.removeAllListeners('close');
      socket.destroy();
      resolve();
    });
    // PSYNC must wait for the reply to REPLCONF.
    socket.once('data', () => socket.write('PSYNC ? -1\r\n'));
    socket.write('REPLCONF capa eof capa psync2 version 9.1.2\r\n');
  });
}

/** The load time according to the server's log, in seconds. */
export function loadSeconds(log: string): number {
  const match = /DB loaded from (?:disk|append only file): ([\d.]+) seconds/g;
  const times = [...log.matchAll(match)].map((m) => Number(m[1]));
  if (times.length === 0) throw new Error(`nothing was loaded:\n${log.slice(-2000)}`);
  return times.reduce((sum, t) => sum + t, 0);
}
