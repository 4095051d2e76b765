/** Client libraries write to a group through five failovers. Every acknowledged write must be there afterwards. */
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import { expect, onTestFinished, test } from 'vitest';
import { type GroupNode, groupNodes, groupOptions, NAME, primaryAmong, settled } from '../support/group.js';
import { freePort } from '../support/kvasir.js';
import { ToolProcess } from '../support/tool-process.js';
import { findValkeyServer } from '../support/valkey.js';

const PAUSE_MS = 20;
const ignore = () => {};

/** The numbers that each client has had acknowledged, by the name of its set. */
type Writers = Record<string, () => string[]>;

function repeat(write: (number: string) => Promise<unknown>): () => string[] {
  const acknowledged: string[] = [];
  let isRunning = true;
  onTestFinished(() => {
    isRunning = false;
  });
  void (async () => {
    for (let i = 0; isRunning; i++, await sleep(PAUSE_MS))
      await write(`${i}`).then(() => acknowledged.push(`${i}`), ignore);
  })();
  return () => [...acknowledged];
}

function ioredis(options: ConstructorParameters<typeof Redis>[0]): Redis {
  const client = new Redis({ ...options, maxRetriesPerRequest: null }).on('error', ignore);
  onTestFinished(() => client.disconnect());
  return client;
}

function program(command: string[], env: NodeJS.ProcessEnv = {}): () => string[] {
  const process = new ToolProcess(command, env);
  onTestFinished(async () => void (await process.kill('SIGKILL')));
  return () => {
    if (process.child.exitCode !== null) throw new Error(`${command[0]} has ended: ${process.stderr}`);
    return process.stdout.match(/^\d+(?=\n)/gm) ?? [];
  };
}

async function startWriters(nodes: readonly GroupNode[], primaryPorts: readonly number[]): Promise<Writers> {
  const ports = nodes.map(({ port }) => `${port}`);
  const sentinels = nodes.map(({ port }) => ({ host: '127.0.0.1', port }));
  const bySentinel = ioredis({ name: NAME, sentinels });
  // The relay of a node that is down is replaced, as by a DNS name with several addresses.
  let relay = 0;
  const byPort = ioredis({ port: primaryPorts[0] });
  byPort.on('reconnecting', () => {
    byPort.options.port = primaryPorts[++relay % primaryPorts.length];
  });
  const nodeRedis = createSentinel({ name: NAME, sentinelRootNodes: sentinels }).on('error', ignore);
  await nodeRedis.connect();
  onTestFinished(() => nodeRedis.destroy().catch(ignore));
  const queue = new Queue('jobs', { connection: ioredis({ name: NAME, sentinels }) }).on('error', ignore);
  const worker = new Worker('jobs', (job) => bySentinel.sadd('bullmq', job.data), {
    connection: ioredis({ name: NAME, sentinels }),
    lockDuration: 3000,
    stalledInterval: 1000,
    maxStalledCount: 1000,
  }).on('error', ignore);
  onTestFinished(() => worker.close(true));
  const cli = join(dirname(findValkeyServer()!), 'valkey-cli');
  return {
    ioredis: repeat((number) => bySentinel.sadd('ioredis', number)),
    'ioredis-port': repeat((number) => byPort.sadd('ioredis-port', number)),
    'node-redis': repeat((number) => nodeRedis.sAdd('node-redis', number)),
    bullmq: repeat((number) => queue.add('job', number, { jobId: `job${number}`, attempts: 1000 })),
    'valkey-cli': repeat(async (number) => {
      const port = primaryPorts[Number(number) % primaryPorts.length];
      const { stdout } = await promisify(execFile)(cli, ['-p', `${port}`, 'SADD', 'valkey-cli', number]);
      if (stdout !== '1\n') throw new Error(stdout);
    }),
    'redis-py': program(['/usr/bin/python3', join(import.meta.dirname, 'writer.py'), NAME, ...ports]),
    sidekiq: program(['sidekiq', '-c', '2', '-r', join(import.meta.dirname, 'jobs.rb')], {
      GROUP: [NAME, ...ports].join(' '),
    }),
  };
}

test('clients lose nothing in five failovers', async () => {
  const nodes = await groupNodes(3);
  const primaryPorts = [await freePort(), await freePort(), await freePort()];
  const options = ['--appendonly', 'yes', '--cluster-node-timeout', '3000', '--failover-port'];
  await Promise.all(
    nodes.map((node, i) => node.start(groupOptions(nodes, ...options, `${primaryPorts[i]}`))),
  );
  await settled(nodes);
  const writers = Object.entries(await startWriters(nodes, primaryPorts));
  const progress = async () => {
    const before = writers.map(([, acknowledged]) => acknowledged().length);
    const stuck = () =>
      writers.filter(([, acknowledged], i) => acknowledged().length < before[i]! + 5).map(([name]) => name);
    await expect.poll(stuck).toEqual([]);
  };
  const faults: ((primary: GroupNode) => Promise<unknown>)[] = [
    (primary) => primary.send('SENTINEL', 'FAILOVER', NAME),
    (primary) => primary.kill(),
    (primary) => primary.kill('SIGTERM'),
    async (primary) => primary.signal('SIGSTOP'),
    (primary) => primary.send('FAILOVER'),
  ];
  for (const fault of faults) {
    await progress();
    const [primary, ...others] = await settled(nodes);
    await fault(primary!);
    await primaryAmong(others);
    if (primary!.process === null) await progress().then(() => primary!.start());
    else primary!.signal('SIGCONT');
  }
  await progress();

  const [primary] = await settled(nodes);
  for (const [name, acknowledged] of writers) {
    const numbers = acknowledged();
    const missing = async () => {
      const stored = new Set((await primary!.send('SMEMBERS', name)) as string[]);
      return numbers.filter((number) => !stored.has(number));
    };
    if (name !== 'sidekiq') await expect.poll(missing, { message: name }).toEqual([]);
    else await expectJobsToHaveRun(primary!, numbers, missing);
  }
});

/**
 * Sidekiq takes a job with BRPOP, so it drops one whose reply a crash cuts off: at most one for each thread and failover.
 * It retries a job that has failed only much later.
 */
async function expectJobsToHaveRun(primary: GroupNode, numbers: string[], missing: () => Promise<string[]>) {
  await expect.poll(missing).not.toContain(numbers.at(-1));
  const retries = (await primary.send('ZRANGE', 'retry', 0, -1)) as string[];
  const later = retries.map((job) => `${JSON.parse(job).args[0]}`);
  expect((await missing()).filter((number) => !later.includes(number)).length).toBeLessThanOrEqual(2 * 5);
}
