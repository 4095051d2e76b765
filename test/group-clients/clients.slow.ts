/** Client libraries write to a group through failovers, a partition and a restart. Every acknowledged write must be there afterwards. */

import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import { expect, onTestFinished, test } from 'vitest';
import { type GroupNode, NAME, settled } from '../support/group.js';
import { freePort } from '../support/kvasir.js';
import { findValkeyServer } from '../support/valkey.js';
import { expectProgress, groupFaults } from './faults.js';
import { startNodes } from './hosts.js';
import { buildGoRedis, REDIS_PY, startHaproxy, startPrinter, startQueues } from './programs.js';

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

async function startWriters(
  nodes: readonly GroupNode[],
  relayPort: number,
  httpPort: number,
): Promise<Writers> {
  const goRedis = await buildGoRedis();
  const sentinels = nodes.map(({ host, port }) => ({ host, port }));
  const byProxy = ioredis({ host: '127.0.0.1', port: await startHaproxy(nodes, httpPort) });
  const bySentinel = ioredis({ name: NAME, sentinels });
  // The relay of a node that is down is replaced, as by a DNS name with several addresses.
  let relay = 0;
  const byPort = ioredis({ host: nodes[0]!.host, port: relayPort });
  byPort.on('reconnecting', () => {
    byPort.options.host = nodes[++relay % nodes.length]!.host;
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
      const { host } = nodes[Number(number) % nodes.length]!;
      const { stdout } = await promisify(execFile)(cli, [
        '-h',
        host,
        '-p',
        `${relayPort}`,
        'SADD',
        'valkey-cli',
        number,
      ]);
      if (stdout !== '1\n') throw new Error(stdout);
    }),
    haproxy: repeat((number) => byProxy.sadd('haproxy', number)),
    'redis-py': startPrinter(REDIS_PY, sentinels),
    'go-redis': startPrinter(goRedis, sentinels),
  };
}

test('clients lose nothing in five failovers, a partition and a restart of all nodes', async () => {
  const [relayPort, httpPort] = [await freePort(), await freePort()];
  const nodes = await startNodes('--failover-port', relayPort, '--http-port', httpPort);
  await settled(nodes);
  const writers = Object.entries(await startWriters(nodes, relayPort, httpPort));
  const queues = startQueues(nodes).map((queue) => ({ ...queue, added: repeat(queue.add), lost: 0 }));
  const clients = [...writers, ...queues.map(({ name, done }) => [name, done] as const)];
  const progress = (message: string) => expectProgress(clients, 5, message);

  await progress('at the start');
  for (const [fault, cause] of Object.entries(groupFaults(nodes, progress))) {
    const [primary, ...others] = await settled(nodes);
    await cause(primary!, others);
    await settled(nodes);
    await progress(`after ${fault}`);
    // These are the losses that lost-jobs.slow.ts shows with Valkey's Sentinel.
    const cutsOffReplies = ['crash', 'freeze', 'partition', 'restart'].includes(fault);
    for (const queue of queues) {
      await expect.poll(() => queue.added().length).toBeGreaterThan(queue.added().length);
      const added = queue.added();
      await expect.poll(queue.done).toContain(added.at(-1));
      const lost = without(added, queue.done()).length;
      expect(lost - queue.lost, `jobs of ${queue.name} lost in ${fault}`).toBeLessThanOrEqual(
        cutsOffReplies || queue.name === 'celery' ? 1 : 0,
      );
      queue.lost = lost;
    }
  }

  const [primary] = await settled(nodes);
  for (const [name, acknowledged] of writers) {
    const numbers = acknowledged();
    const missing = async () => without(numbers, (await primary!.send('SMEMBERS', name)) as string[]);
    await expect.poll(missing, { message: name }).toEqual([]);
  }
});

function without(numbers: readonly string[], found: readonly string[]): string[] {
  const set = new Set(found);
  return numbers.filter((number) => !set.has(number));
}
