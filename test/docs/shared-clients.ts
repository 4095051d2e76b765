/**
 * A test file as a user would write it, which recipes.test.ts runs in each runner. Every library's scenario runs twice, in an
 * order shuffled by SEED, on clients that stay connected.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { GlideClient, Script } from '@valkey/valkey-glide';
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { Redis as Valkey } from 'iovalkey';
import { useServer } from 'kvasir';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { createClient } from 'redis';
import * as runner from 'vitest';

const server = useServer(runner);
const connection = { host: server.address.host, port: server.address.port };
const INCREMENT = "return redis.call('INCR', KEYS[1])";

runner.describe('shared clients', () => {
  const scripts = { increment: { lua: INCREMENT, numberOfKeys: 1 } };
  const ioredis = new Redis(server.url, { scripts });
  const iovalkey = new Valkey(server.url, { scripts });
  const client = createClient({ url: server.url });
  const subscriber = client.duplicate();
  const caching = createClient({ url: server.url, RESP: 3, clientSideCache: {} });
  const queue = new Queue('jobs', { connection });
  const events = new QueueEvents('jobs', { connection, lastEventId: '0' });
  const flows = new FlowProducer({ connection });
  const worker = new Worker('jobs', async ({ name }) => name, { connection });
  const limiter = new RateLimiterRedis({ storeClient: ioredis, points: 1, duration: 3600 });
  const bull = [queue, events, flows, worker];
  let glide: GlideClient;

  runner.beforeAll(async () => {
    await Promise.all([client, subscriber, caching].map((one) => one.connect()));
    await Promise.all(bull.map((one) => one.waitUntilReady()));
    glide = await GlideClient.createClient({
      addresses: [connection],
      requestTimeout: 60_000,
      advancedConfiguration: { connectionTimeout: 60_000 },
    });
  });
  runner.afterAll(async () => {
    await Promise.all([...bull, client, subscriber, caching, glide].map((one) => one.close()));
    for (const one of [ioredis, iovalkey]) one.disconnect();
  });

  const scenarios: Record<string, () => Promise<unknown>> = {
    async 'ioredis and iovalkey: a script in a transaction'() {
      assert.deepEqual(await ioredis.multi([['increment', 'n']]).exec(), [[null, 1]]);
      assert.deepEqual(await iovalkey.multi([['increment', 'n']]).exec(), [[null, 2]]);
    },
    async 'node-redis: a subscription'() {
      await subscriber.subscribe('news', () => {});
      assert.equal(await client.publish('news', 'hello'), 1);
    },
    async 'node-redis: a client-side cache'() {
      assert.equal(await caching.get('cached'), null);
      await caching.set('cached', 'value');
      await server.clock.settle();
      assert.equal(await caching.get('cached'), 'value');
    },
    async 'node-redis: fake timers'() {
      // biome-ignore format: recipes.test.ts replaces this text for the other runners
      runner.vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'] });
      await client.setEx('token', 60, 'value');
      runner.vi.advanceTimersByTime(61_000);
      const token = await client.get('token');
      runner.vi.useRealTimers();
      assert.equal(token, null);
    },
    async 'GLIDE: a script'() {
      assert.equal(await glide.invokeScript(new Script(INCREMENT), { keys: ['n'] }), 1);
    },
    async 'BullMQ: a flow'() {
      const { job } = await flows.add({
        name: 'parent',
        queueName: 'jobs',
        children: [{ name: 'child', queueName: 'jobs' }],
      });
      assert.equal(await job.waitUntilFinished(events), 'parent');
    },
    async 'BullMQ: events, before and after the clock has moved'() {
      for (const name of ['now', 'later']) {
        const [[event]] = await Promise.all([once(events, 'completed'), queue.add(name, {})]);
        assert.equal(event.returnvalue, name);
        await server.clock.advance(3_600_000);
      }
    },
    async 'rate-limiter-flexible'() {
      await limiter.consume('user');
      await assert.rejects(limiter.consume('user'), { consumedPoints: 2 });
    },
  };

  const left = [...Object.entries(scenarios), ...Object.entries(scenarios)];
  for (let state = Number(process.env.SEED); left.length > 0;) {
    state = (state * 48_271) % 2_147_483_647;
    runner.test(...left.splice(state % left.length, 1)[0]!);
  }
});
