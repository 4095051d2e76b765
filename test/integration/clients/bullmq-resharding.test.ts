/** A three-node cluster is resharded under a BullMQ workload while it saves, and no job is lost. */
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { Queue, Worker } from 'bullmq';
import { Cluster } from 'ioredis';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type Member, startCluster } from '../../support/cluster.js';
import { runCli } from '../../support/cluster-cli.js';
import { range } from '../../support/dataset.js';
import { infoField } from '../../support/replication.js';
import { WAIT_MS } from '../../support/timeouts.js';
import { findValkeyServer } from '../../support/valkey.js';

/** Hash tags of the slots 0 and 1. Both tools move a node's lowest slots first. */
const TAGS = ['{06S}', '{Qi}'];
const BACKLOG = 200;
const valkey = findValkeyServer();

let members: Member[];
let owner = 0;

beforeAll(async () => {
  members = await startCluster(3, 0, ['--cluster-node-timeout', '15000']);
  // These keys keep a slowed save running.
  for (const [i, tag] of ['{b}', '{c}', '{a}'].entries()) {
    expect(await members[i]!.client.send('MSET', ...range(2000).flatMap((n) => [tag + n, n]))).toBe('OK');
  }
});
afterAll(() => Promise.all(members.map(({ server }) => server.kill())));

const address = ({ server }: Member) => `127.0.0.1:${server.port}`;

/** A queue with a backlog, a producer and a worker. */
async function startWorkload(name: string) {
  // While a slot moves key by key, BullMQ's scripts get TRYAGAIN.
  const connection = new Cluster([address(members[0]!)], {
    maxRedirections: 1000,
    slotsRefreshTimeout: WAIT_MS,
  });
  const queue = new Queue(name, { connection });
  const runs: number[] = [];
  const errors: unknown[] = [];
  await queue.addBulk(range(BACKLOG).map((n) => ({ name: 'job', data: { n } })));
  const work = async ({ data }: { data: { n: number } }) => void runs.push(data.n);
  const worker = new Worker(name, work, { connection, concurrency: 2, lockDuration: 600_000 });
  worker.on('error', (error) => errors.push(error));
  let added = BACKLOG;
  let producing = true;
  const producer = (async () => {
    while (producing) {
      try {
        await queue.add('job', { n: added }, { delay: added % 5 === 0 ? 20 : 0 });
        added++;
      } catch (error) {
        // A script cannot create the job's undeclared key in a slot that is moving key by key (docs/reference/cluster-operations.md).
        if (!String(error).includes('non local key')) throw error;
      }
    }
  })().catch((error) => errors.push(error));
  onTestFinished(async () => {
    producing = false;
    await worker.close(true);
    await queue.close();
    connection.disconnect();
  });
  return {
    progress: () => expect.poll(() => runs.length).toBeGreaterThan(runs.length + 20),
    async drain() {
      producing = false;
      await producer;
      await expect.poll(async () => [errors, await queue.getCompletedCount()]).toEqual([[], added]);
      expect(runs.sort((a, b) => a - b)).toEqual(range(added));
      // Force the close, which is safe because no job is active. A graceful close can wait forever for the
      // blocking read that it has just disconnected.
      await worker.close(true);
      await queue.obliterate();
    },
  };
}

async function reshardUnderLoad(reshard: (from: Member, to: Member) => Promise<unknown>) {
  const from = members[owner]!;
  owner = (owner + 1) % members.length;
  const to = members[owner]!;
  await expect.poll(async () => (await runCli(['check', address(from)])).code).toBe(0);
  const workloads = await Promise.all(TAGS.map(startWorkload));
  for (const { client } of members) {
    await client.pipeline([['CONFIG', 'SET', 'rdb-key-save-delay', 100_000], ['BGSAVE']]);
    // The running save keeps the old delay. Slot exports that start later get none.
    await client.send('CONFIG', 'SET', 'rdb-key-save-delay', 0);
  }
  await Promise.all(workloads.map((workload) => workload.progress()));
  await reshard(from, to);
  await Promise.all(workloads.map((workload) => workload.progress()));
  for (const slot of TAGS.keys()) {
    expect(await to.client.send('CLUSTER', 'COUNTKEYSINSLOT', slot)).toBeGreaterThan(BACKLOG);
    await expect.poll(() => from.client.send('CLUSTER', 'COUNTKEYSINSLOT', slot)).toBe(0);
  }
  for (const { client } of members) {
    expect(await infoField(client, 'rdb_bgsave_in_progress')).toBe('1');
    await client.send('BGSAVE', 'CANCEL');
    await expect.poll(() => infoField(client, 'rdb_bgsave_in_progress')).toBe('0');
  }
  await Promise.all(workloads.map((workload) => workload.drain()));
}

test.skipIf(valkey === undefined)('by valkey-cli --cluster', () =>
  reshardUnderLoad((from, to) =>
    promisify(execFile)(join(dirname(valkey!), 'valkey-cli'), [
      ...['--cluster', 'reshard', address(from), '--cluster-from', from.id, '--cluster-to', to.id],
      ...['--cluster-slots', `${TAGS.length}`, '--cluster-yes'],
    ]),
  ),
);

test.each([
  ['atomically', []],
  ['key by key', ['--legacy']],
])('by kvasir cluster, %s', (_how, options) =>
  reshardUnderLoad(async (from, to) => {
    const order = ['--from', from.id, '--to', to.id, '--slots', `${TAGS.length}`, '--yes', ...options];
    expect(await runCli(['reshard', address(from), ...order])).toMatchObject({ code: 0, stderr: '' });
  }),
);
