/** Disturbances by other clients, and pauses. */
import { ok } from 'node:assert';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../servers/nodes.js';
import { commandStats, encode } from '../../servers/resp.js';
import { type Context, type Disturbance, inParallel } from './context.js';
import { TIMEOUT_MS, timetable } from './retrying-client.js';
import { CLIENTS } from './timeline.js';

const LAST = /\nlast\r\n$/;
const slowCommands =
  (clients: number) =>
  (c: Context, seconds: number): Promise<void> =>
    c.load(`--clients ${clients} -- DEBUG SLEEP 0.0002`, seconds);

export const CLIENT_DISTURBANCES: readonly Disturbance[] = [
  {
    name: 'pause',
    title: 'Writes pause on a busy server whose `maxclients` is three times its clients',
    variants: ['threads', 'tls', 'group'],
    background: slowCommands(16),
    causesRetries: true,
    prepare: (c) => c.call('CONFIG', 'SET', 'maxclients', 3 * CLIENTS),
    async run(c) {
      await c.call('CLIENT', 'PAUSE', c.durationMs, 'WRITE');
      await sleep(c.durationMs);
    },
  },
  {
    name: 'busy-script',
    title: 'A script runs for a second',
    causesRetries: true,
    run: (c) => c.call('EVAL', 'local stop = os.clock() + 1 while os.clock() < stop do end', 0),
  },
  {
    name: 'reconnect-storm',
    title: 'All connections are killed, and 50 more clients connect for each request',
    variants: ['tls'],
    async run(c) {
      ok(
        Number(await c.call('CLIENT', 'KILL', 'TYPE', 'normal')) > CLIENTS / 2,
        'too few clients were killed',
      );
      await inParallel(50, () => {
        const client = c.client(TIMEOUT_MS);
        return c.repeat(async () => {
          c.count(Number(await client.attempt(encode(['PING']))));
          client.close();
          // A handshake costs the load's core about as much as the server's.
          await sleep(c.endpoint.tls ? 650 : 40);
        });
      });
    },
  },
  {
    name: 'long-reads',
    title: '60 retrying clients read a list of 10,000 twice a second from a busy server',
    variants: ['threads'],
    background: slowCommands(60),
    async prepare(c) {
      await c.fill(9999, "redis.call('RPUSH', 'feed', i)");
      await c.call('RPUSH', 'feed', 'last');
    },
    async run(c) {
      const readers = 60;
      const end = performance.now() + c.durationMs;
      await inParallel(readers, async (index) => {
        const client = c.client(TIMEOUT_MS);
        for await (const _ of timetable(500, index / readers)) {
          if (performance.now() > end) return;
          c.count(Number(await client.attempt(encode(['LRANGE', 'feed', '0', '-1']), LAST)));
        }
      });
      ok(commandStats(await c.call('INFO', 'commandstats'), 'lrange').calls > 0, 'no read has run');
    },
  },
  {
    name: 'huge-pipelines',
    title: 'Four clients send pipelines of 100,000 INCRs',
    variants: ['group'],
    async run(c) {
      const depth = 100_000;
      const pipeline = Buffer.from(encode(['INCR', 'n']).repeat(depth) + encode(['ECHO', 'last']));
      await inParallel(4, () => {
        const client = c.client();
        return c.repeat(async () => {
          ok(await client.attempt(pipeline, LAST), 'a pipeline failed');
          c.count(depth);
        });
      });
      ok(Number(await c.call('GET', 'n')) === c.answered, 'not every INCR ran once');
    },
  },
  {
    name: 'stuck-subscribers',
    title: '30 subscribers stop reading and fall 16 MB behind, and PUBLISH goes on',
    async run(c) {
      const subscribers = await inParallel(30, async () => {
        const socket = await c.send('SUBSCRIBE', 'news');
        await once(socket, 'data');
        return socket.pause();
      });
      for (let i = 0; i < 80; i++) await inParallel(10, () => c.call('PUBLISH', 'news', 'x'.repeat(20_000)));
      await c.load('--clients 1 -- PUBLISH news hello');
      const behind = (await c.call('CLIENT', 'LIST', 'TYPE', 'pubsub')).match(/ omem=[1-9]/g);
      ok(behind?.length === subscribers.length, 'not every subscriber has a backlog');
      for (const socket of subscribers) socket.destroy();
    },
  },
  {
    name: 'blocked-workers',
    title: '2,000 workers block on a queue, and jobs arrive one by one',
    async run(c) {
      const workers = 2000;
      const pop = ['BLPOP', 'jobs', '0'];
      for (let i = 0; i < workers; i++) {
        const socket = await c.send(...pop);
        socket.on('data', () => socket.write(encode(pop)));
      }
      await until('the workers', async () => (await c.figure('blocked_clients')) >= workers);
      await c.load('--clients 1 -- RPUSH jobs job');
      await until('the last job', async () => (await c.call('LLEN', 'jobs')) === '0');
    },
  },
  {
    name: 'monitoring',
    title: 'Three MONITORs, and a loop of INFO, CLIENT LIST, MEMORY STATS, SLOWLOG and CONFIG GET',
    async run(c) {
      const monitors = await inParallel(3, () => c.send('MONITOR'));
      await c.load(
        '--clients 2 -- INFO everything ; CLIENT LIST ; MEMORY STATS ; SLOWLOG GET 128 ; CONFIG GET max*',
      );
      ok(
        monitors.every(({ bytesRead }) => bytesRead > 1000),
        'a monitor saw no commands',
      );
      for (const socket of monitors) socket.destroy();
    },
  },
];
