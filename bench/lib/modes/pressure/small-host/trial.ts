/** One snapshot under writes, on a server that is told of little memory and has a slow disk. */
import { randomInt } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseInfo } from '../../../../../src/base/info-text.js';
import type { ModeSettings } from '../../../options.js';
import { infoField, RespClient } from '../../../servers/resp.js';
import { type BenchServer, killAllServers, type ServerProgram } from '../../../servers/server.js';
import { DEPLOYMENTS, type Deployment, TAGS } from '../deployments.js';
import { timetable } from '../retrying-client.js';
import { type SmallHostRow, storeCommand, writeLoad } from './rows.js';

const MB = 2 ** 20;
export const HOST = { ramMb: 510, maxmemoryMb: 340, dataMb: 310, diskMbPerS: 20 } as const;
const PERIOD_MS = 10;
const POLL_MS = 200;
const LIMIT_MS = 150_000;

export interface SmallHostOutcome {
  readonly isComplete: boolean;
  readonly peakMb: number;
  readonly refusedWrites: number;
  readonly longestWaitMs: number;
  readonly seconds: number;
}

/** Of a process and its children, with shared pages counted once. */
async function anonymousMb(pid: number | string): Promise<number> {
  try {
    const own =
      Number(/^Pss_Anon:\s+(\d+)/m.exec(await readFile(`/proc/${pid}/smaps_rollup`, 'utf8'))![1]) / 1024;
    const children: string[] =
      (await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')).match(/\d+/g) ?? [];
    return (await Promise.all(children.map(anonymousMb))).reduce((sum, mb) => sum + mb, own);
  } catch {
    return 0;
  }
}

const infoOf = async ({ client }: BenchServer) => parseInfo(await client.command('INFO'));

/** Returns the number of keys. */
async function fill(server: BenchServer, { type, size }: SmallHostRow): Promise<number> {
  const [name, ...rest] = storeCommand(type, size);
  const batch = Math.ceil((2 * MB) / size);
  const script = `for i = ARGV[1] + 0, ARGV[1] + ${batch - 1} do
    redis.call('${name}', KEYS[1] .. i, unpack(ARGV, 2)) redis.call('EXPIRE', KEYS[1] .. i, 3600) end`;
  let keys = 0;
  for (; Number((await infoOf(server)).used_memory) < HOST.dataMb * MB; keys += batch)
    await server.client.command('EVAL', script, '1', TAGS.own, `${keys}`, ...rest);
  return keys;
}

/** Whether the snapshot has succeeded at its first try, or undefined while it runs. */
type Poll = () => Promise<boolean | undefined>;

async function startFile(
  server: BenchServer,
  command: string,
  running: string,
  status: string,
): Promise<Poll> {
  await server.client.command(command);
  return async () => {
    const info = await infoOf(server);
    return info[running] === '1' ? undefined : info[status] === 'ok';
  };
}

async function startSync(server: BenchServer, replica: BenchServer): Promise<Poll> {
  await server.client.command('CONFIG', 'SET', 'repl-diskless-sync', 'no');
  await replica.client.command('CONFIG', 'SET', 'repl-diskless-load', 'swapdb');
  await replica.client.command('REPLICAOF', '127.0.0.1', `${server.port}`);
  return async () => {
    if (Number((await infoOf(server)).sync_full) > 1) return false;
    return (await infoOf(replica)).master_link_status === 'up' || undefined;
  };
}

/** The target is frozen whenever it is ahead of the disk's rate. */
async function startMigration({ client }: BenchServer, target: BenchServer): Promise<Poll> {
  const slot = await client.command('CLUSTER', 'KEYSLOT', TAGS.own);
  await client.command(
    'CLUSTER',
    'MIGRATESLOTS',
    'SLOTSRANGE',
    slot,
    slot,
    'NODE',
    await target.client.command('CLUSTER', 'MYID'),
  );
  const began = performance.now();
  return async () => {
    const allowed = (performance.now() - began) * 1000 * HOST.diskMbPerS;
    const received = async (): Promise<number> =>
      Number(infoField(await target.client.command('INFO', 'stats'), 'total_net_input_bytes'));
    target.resume();
    for (const end = performance.now() + POLL_MS; performance.now() < end && (await received()) < allowed;)
      await sleep(2);
    const job = await client.command('CLUSTER', 'GETSLOTMIGRATIONS');
    if (job.includes('\nstate\nsnapshotting') && (await received()) >= allowed) target.pause();
    return /\nstate\n(failed|cancelled)/.test(job) ? false : job.includes('\nstate\nsuccess') || undefined;
  };
}

const SNAPSHOTS: Record<
  SmallHostRow['snapshot'],
  [keyof typeof DEPLOYMENTS, (d: Deployment) => Promise<Poll>]
> = {
  save: ['single', (d) => startFile(d.server, 'BGSAVE', 'rdb_bgsave_in_progress', 'rdb_last_bgsave_status')],
  rewrite: [
    'single',
    (d) => startFile(d.server, 'BGREWRITEAOF', 'aof_rewrite_in_progress', 'aof_last_bgrewrite_status'),
  ],
  sync: ['pair', (d) => startSync(d.server, d.peers![0]!)],
  migration: ['cluster', (d) => startMigration(d.server, d.peers![0]!)],
};

async function write(
  client: RespClient,
  row: SmallHostRow,
  keys: number,
  signal: AbortSignal,
): Promise<Pick<SmallHostOutcome, 'refusedWrites' | 'longestWaitMs'>> {
  const {
    command: [name, ...rest],
    perSecond,
  } = writeLoad(row);
  const batch = Math.ceil((perSecond * PERIOD_MS) / 1000);
  let [refusedWrites, longestWaitMs] = [0, 0];
  for await (const _ of timetable((1000 * batch) / perSecond, 0)) {
    if (signal.aborted) break;
    const began = performance.now();
    await client
      .pipeline(Array.from({ length: batch }, () => [name, `${TAGS.own}${randomInt(keys)}`, ...rest]))
      .catch(({ message }: Error) => {
        if (!message.includes('MOVED')) refusedWrites += batch;
      });
    longestWaitMs = Math.max(longestWaitMs, performance.now() - began);
  }
  return { refusedWrites, longestWaitMs };
}

export async function runOnSmallHost(
  given: SmallHostRow,
  program: ServerProgram,
  settings: ModeSettings,
): Promise<SmallHostOutcome> {
  const row: SmallHostRow =
    given.type === 'json' && program.id !== 'kvasir' ? { ...given, type: 'hashes' } : given;
  const [kind, start] = SNAPSHOTS[row.snapshot];
  const end = new AbortController();
  try {
    const deployment = await DEPLOYMENTS[kind](program, settings);
    const { server } = deployment;
    const keys = await fill(server, row);
    await server.client.command(
      'CONFIG',
      'SET',
      'maxmemory',
      `${HOST.maxmemoryMb}mb`,
      'rdbcompression',
      'no',
    );
    const writing = write(await RespClient.open(server.port), row, keys, end.signal);
    const [began, poll] = [performance.now(), await start(deployment)];
    let peakMb = 0;
    let isComplete: boolean | undefined;
    while (isComplete === undefined && performance.now() < began + LIMIT_MS) {
      await sleep(POLL_MS);
      peakMb = Math.max(peakMb, await anonymousMb(server.pid));
      isComplete = await poll();
    }
    end.abort();
    return {
      isComplete: isComplete ?? false,
      peakMb,
      seconds: (performance.now() - began) / 1000,
      ...(await writing),
    };
  } finally {
    end.abort();
    killAllServers();
  }
}
