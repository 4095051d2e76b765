/**
 * BullMQ, unmodified: its queues are some fifty Lua scripts over lists, sorted sets, hashes and streams, and its workers block for
 * jobs. Every job must run exactly once, in the right order, and not early.
 */

import { type ConnectionOptions, FlowProducer, type Job, Queue, QueueEvents, Worker } from 'bullmq';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { type RunningKvasir, startKvasir } from '../../support/kvasir.js';
import { figure, fill } from '../../support/tier.js';

let server: RunningKvasir;
let connection: ConnectionOptions;
const open: { close(): Promise<unknown> }[] = [];

beforeAll(async () => {
  server = await startKvasir(['--appendonly', 'yes']);
  connection = { host: '127.0.0.1', port: server.port };
});
afterEach(async () => {
  for (const part of open.splice(0).reverse()) await part.close();
});
afterAll(() => server.stop());

/** Closes `part` after the test, in reverse order of creation. Ignores its errors, because tests cut connections. */
function closing<T extends { close(): Promise<unknown>; on(event: 'error', listener: () => void): unknown }>(
  part: T,
): T {
  part.on('error', () => {});
  open.push(part);
  return part;
}

function queue(name: string): Queue {
  return closing(new Queue(name, { connection }));
}

async function events(name: string): Promise<QueueEvents> {
  const listener = closing(new QueueEvents(name, { connection }));
  await listener.waitUntilReady();
  return listener;
}

function worker(name: string, work: (job: Job) => Promise<unknown>, options = {}): Worker {
  return closing(new Worker(name, work, { connection, ...options }));
}

/** Resolves when `count` jobs of these workers have been completed. */
function completed(count: number, ...workers: Worker[]): Promise<void> {
  return new Promise((resolve) => {
    let done = 0;
    for (const one of workers) {
      one.on('completed', () => {
        if (++done === count) resolve();
      });
    }
  });
}

test('jobs and their locks in a protected database survive a cache flood', async () => {
  const cache = await server.connect();
  await cache.send('SELECT', 1);
  await cache.send(
    'CONFIG',
    'SET',
    'maxmemory',
    '8mb',
    'maxmemory-policy',
    'allkeys-lru',
    'noeviction-databases',
    0,
  );
  onTestFinished(async () => {
    await cache.pipeline([
      ['FLUSHDB'],
      ['CONFIG', 'SET', 'maxmemory', 0, 'maxmemory-policy', 'noeviction', 'noeviction-databases', ''],
    ]);
  });
  const flood = () => fill(cache, 'page', 1000, 20_000);
  const jobs = queue('beside-a-cache');
  await jobs.addBulk(Array.from({ length: 200 }, (_, n) => ({ name: 'job', data: { n } })));
  expect(await flood()).toEqual([]);
  const runs: number[] = [];
  // The first job holds its lock through another flood.
  const work = async (job: Job) => runs.push(job.data.n) === 1 && (await flood());
  await completed(200, worker('beside-a-cache', work));
  expect(runs).toEqual(Array.from({ length: 200 }, (_, n) => n));
  expect(await figure(cache, 'evicted_keys')).toBeGreaterThan(1000);
});

test("a queue that has filled its database's limit refuses new jobs, and still drains", async () => {
  const admin = await server.connect();
  await admin.send('CONFIG', 'SET', 'maxmemory', '64mb', 'database-maxmemory', '3 200kb');
  onTestFinished(
    async () => void (await admin.send('CONFIG', 'SET', 'database-maxmemory', '', 'maxmemory', 0)),
  );
  const limited = { connection: { ...connection, db: 3 } };
  const jobs = closing(new Queue('full', limited));
  const add = () => jobs.add('job', { text: 'x'.repeat(2000) }, { removeOnComplete: true });
  let added = 0;
  await expect(async () => {
    for (; added < 1000; added++) await add();
  }).rejects.toThrow(/OOM .*database-maxmemory/);
  await completed(
    added,
    worker('full', async () => {}, limited),
  );
  await add();
});

test('many jobs and workers: each job is done once and keeps its result', async () => {
  const jobs = queue('many');
  const runs = new Map<number, number>();
  const square = async (job: Job) => {
    runs.set(job.data.n, (runs.get(job.data.n) ?? 0) + 1);
    return job.data.n ** 2;
  };
  const workers = [1, 2, 3].map(() => worker('many', square, { concurrency: 10 }));
  const all = completed(500, ...workers);
  const added = await jobs.addBulk(Array.from({ length: 500 }, (_, n) => ({ name: 'square', data: { n } })));
  await all;
  expect(runs.size).toBe(500);
  expect([...runs.values()].every((times) => times === 1)).toBe(true);
  expect(await jobs.getJobCounts()).toMatchObject({ active: 0, completed: 500, failed: 0, waiting: 0 });
  expect((await jobs.getJob(added[321]!.id!))?.returnvalue).toBe(321 ** 2);
});

test('priorities decide the order, and delayed jobs wait for their time', async () => {
  const jobs = queue('order');
  const order: string[] = [];
  const early: string[] = [];
  await jobs.add('delayed', {}, { delay: 400 });
  await jobs.add('low', {}, { priority: 10 });
  await jobs.add('high', {}, { priority: 1 });
  await jobs.add('none', {});
  expect(await jobs.getJobCounts('delayed', 'prioritized', 'waiting')).toEqual({
    delayed: 1,
    prioritized: 2,
    waiting: 1,
  });
  const one = worker('order', async (job) => {
    order.push(job.name);
    if (Date.now() < job.timestamp + (job.opts.delay ?? 0)) early.push(job.name);
  });
  await completed(4, one);
  // On a slow machine the delay ends before the worker starts.
  expect(order.filter((name) => name !== 'delayed')).toEqual(['none', 'high', 'low']);
  expect(order).toContain('delayed');
  expect(early).toEqual([]);
});

test('failing jobs are tried again, and given up after their last attempt', async () => {
  const jobs = queue('retries');
  const listener = await events('retries');
  worker('retries', async (job) => {
    if (job.attemptsMade < job.data.failures) throw new Error(`attempt ${job.attemptsMade + 1}`);
    return 'at last';
  });
  const retry = { attempts: 3, backoff: { type: 'exponential', delay: 50 } };
  const saved = await jobs.add('saved', { failures: 2 }, retry);
  const lost = await jobs.add('lost', { failures: 3 }, retry);
  await expect(saved.waitUntilFinished(listener)).resolves.toBe('at last');
  await expect(lost.waitUntilFinished(listener)).rejects.toThrow('attempt 3');
  expect(await lost.getState()).toBe('failed');
  expect((await jobs.getJob(lost.id!))?.attemptsMade).toBe(3);
});

test("a flow's parent runs after its children, with their results", async () => {
  const flows = closing(new FlowProducer({ connection }));
  const listener = await events('parents');
  worker('children', async (job) => job.data.n * 2, { concurrency: 3 });
  worker('parents', async (job) => {
    const values: number[] = Object.values(await job.getChildrenValues());
    return values.reduce((sum, value) => sum + value, job.data.n);
  });
  const leaf = (n: number) => ({ name: 'leaf', queueName: 'children', data: { n } });
  const tree = await flows.add({
    name: 'root',
    queueName: 'parents',
    data: { n: 1 },
    children: [
      leaf(10),
      { name: 'branch', queueName: 'parents', data: { n: 2 }, children: [leaf(20), leaf(30)] },
    ],
  });
  await expect(tree.job.waitUntilFinished(listener)).resolves.toBe(1 + 20 + (2 + 40 + 60));
});

test('a scheduler repeats a job; a limiter holds the queue to its rate', async () => {
  const jobs = queue('rate');
  const starts: number[] = [];
  const limited = worker('rate', async () => starts.push(performance.now()), {
    limiter: { max: 2, duration: 300 },
    concurrency: 10,
  });
  const all = completed(6, limited);
  const begun = performance.now();
  await jobs.upsertJobScheduler('tick', { every: 50, limit: 6 }, { name: 'tick' });
  await all;
  // The limiter allows two jobs per window of 300 ms, so the sixth job falls into the third window.
  expect(starts).toHaveLength(6);
  expect(starts[5]! - begun).toBeGreaterThan(590);
});

test('jobs outlive the server: a restart brings back queues, and workers find their scripts again', async () => {
  const jobs = queue('restart');
  const done: number[] = [];
  const one = worker('restart', async (job) => done.push(job.data.n));
  const first = completed(1, one);
  await jobs.add('before', { n: 0 });
  await first;
  await jobs.pause();
  await jobs.addBulk([1, 2, 3].map((n) => ({ name: 'kept', data: { n } })));
  await server.restart();
  expect(await jobs.isPaused()).toBe(true);
  expect(await jobs.getJobCounts('completed', 'waiting')).toEqual({ completed: 1, waiting: 3 });
  const rest = completed(3, one);
  await jobs.resume();
  await rest;
  expect(done).toEqual([0, 1, 2, 3]);
});
