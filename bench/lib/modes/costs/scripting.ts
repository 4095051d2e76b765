/** Lua: compilation, errors, the libraries, and BullMQ as a whole application. */
import { infoField } from '../../servers/resp.js';
import { BenchServer } from '../../servers/server.js';
import { checkNoErrors, cpuPerOperation, fromColdStart, repeating, type Workload } from './workload.js';

const DEPTH = 32;
const JOBS_PER_STEP = 500;
/**
 * The number of jobs that a new server runs first, while V8 optimizes the scripts on the server's one core.
 * These jobs are measured only once.
 */
const FIRST_JOBS = 40_000;
const RECORDS =
  "local records = {} for i = 1, 20 do records[i] = {id = 1000 * i, name = 'customer ' .. i, price = i + 0.25, " +
  "active = true, tags = {'new', 'priority'}} end";

const withLiterals = (i: number): string =>
  `redis.call('SET', 'key:${i % 1000}', 'value ${i}') return redis.call('INCRBY', 'total', ${i})`;

function evaluating(name: string, title: string, source: (serial: number) => string): Workload {
  return {
    name,
    rows: [{ title }],
    async start(program, core) {
      const server = await BenchServer.start(program, core, []);
      await server.client.command('RPUSH', 'list', ...Array.from({ length: 1000 }, (_, i) => `element:${i}`));
      return repeating([server], DEPTH, (serial) => ['EVAL', source(serial), '0']);
    },
  };
}

const bullmq: Workload = {
  name: 'bullmq',
  rows: [
    { title: 'BullMQ, first 40,000 jobs: one job' },
    { title: 'BullMQ, first 40,000 jobs: p99.9 inside EVALSHA' },
    { title: 'BullMQ, later: one job' },
    { title: 'BullMQ, later: p99.9 inside EVALSHA' },
  ],
  async start(program, core) {
    const { Queue, Worker } = await import('bullmq');
    const server = await BenchServer.start(program, core, []);
    // Neither server has those notifications, and the refusal would count as a failure.
    const connection = { host: '127.0.0.1', port: server.port, maintNotifications: 'disabled' as const };
    const job = { name: 'mail', data: { to: 'user@example.com' }, opts: { removeOnComplete: 1000 } };
    const measure = async (seconds: number, jobs: number): Promise<number[]> => {
      const queue = new Queue('jobs', { connection });
      const worker = new Worker('jobs', async () => 'sent', { connection, concurrency: 50 });
      const step = () =>
        new Promise<void>((resolve, reject) => {
          let completed = 0;
          worker.removeAllListeners('error').on('error', reject);
          worker.removeAllListeners('completed').on('completed', () => {
            if (++completed === JOBS_PER_STEP) resolve();
          });
          Promise.all(
            Array.from({ length: JOBS_PER_STEP }, () => queue.add(job.name, job.data, job.opts)),
          ).catch(reject);
        });
      try {
        await server.client.command('CONFIG', 'RESETSTAT');
        const [cpu] = await cpuPerOperation([server], seconds, async () => {
          for (let done = 0; done < jobs; done += JOBS_PER_STEP) await step();
          return jobs;
        });
        checkNoErrors('BullMQ', await server.client.command('INFO', 'errorstats'));
        const latency = await server.client.command('INFO', 'latencystats');
        return [cpu!, Number(infoField(latency, 'latency_percentiles_usec_evalsha')?.split('p99.9=')[1])];
      } finally {
        await worker.close(true);
        await queue.close();
      }
    };
    const first = await measure(0, FIRST_JOBS);
    return {
      servers: [server],
      measure: async (seconds) => [...first, ...(await measure(seconds, JOBS_PER_STEP))],
    };
  },
};

export const scriptingWorkloads: readonly Workload[] = [
  evaluating('eval-values', 'EVAL of a source with new literals', withLiterals),
  fromColdStart('eval-values', 'EVAL of a source with new literals', (i) => ['EVAL', withLiterals(i), '0']),
  fromColdStart('script-load', 'SCRIPT LOAD of a cached script', () => ['SCRIPT', 'LOAD', withLiterals(0)]),
  fromColdStart('script-load-new', 'SCRIPT LOAD of a new script', (i) => ['SCRIPT', 'LOAD', withLiterals(i)]),
  evaluating('eval-lists', 'EVAL of a source with a list of 1 to 200 new keys', (i) => {
    const keys = Array.from({ length: 1 + (i % 200) }, (_, j) => `'key:${i + j}'`);
    return `return redis.call('EXISTS', ${keys.join(', ')})`;
  }),
  evaluating(
    'eval-code',
    'EVAL of a source with new code',
    (i) => `local v${i} = redis.call('GET', 'key') return v${i} or redis.call('INCR', 'total')`,
  ),
  evaluating(
    'lua-error',
    'Lua: 100 errors under pcall',
    () => "for i = 1, 100 do pcall(function() error('failed') end) end",
  ),
  evaluating(
    'lua-cjson',
    'Lua: cjson, 20 records encoded and decoded 5 times',
    () => `${RECORDS} for i = 1, 5 do cjson.decode(cjson.encode(records)) end`,
  ),
  evaluating(
    'lua-cmsgpack',
    'Lua: cmsgpack, 20 records packed and unpacked 5 times',
    () => `${RECORDS} for i = 1, 5 do cmsgpack.unpack(cmsgpack.pack(records)) end`,
  ),
  evaluating(
    'lua-reply',
    'Lua: returning LRANGE of 1,000 elements',
    () => "return redis.call('LRANGE', 'list', 0, -1)",
  ),
  bullmq,
];
