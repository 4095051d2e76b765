/** One run of a small test suite against one server, in a fresh process. It prints SuiteTimes as JSON. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Redis } from 'ioredis';

export interface SuiteSpec {
  readonly server: 'kvasir' | 'kvasir-snapshot' | 'mock' | 'valkey';
  readonly tests: number;
  /** The keys in the snapshot of `kvasir-snapshot`. */
  readonly fixtureKeys: number;
  readonly root: string;
  /** The folder in which ioredis-mock is installed. */
  readonly mockFolder: string;
  readonly valkey: string;
  readonly port: number;
}

/** In milliseconds. */
export interface SuiteTimes {
  readonly firstReply: number;
  readonly tests: number;
  readonly reset: number;
}

interface Subject {
  readonly client: Redis;
  /** Runs after the first reply, and is not timed. */
  prepare?(): Promise<void>;
  reset(): Promise<unknown>;
  stop(): unknown;
}

const spec = JSON.parse(process.argv[2]!) as SuiteSpec;
const load = (name: string, folder = spec.root) => createRequire(join(folder, 'package.json'))(name);
const connect = (address: string | number): Redis => new (load('ioredis').Redis)(address);

async function startKvasir(): Promise<Subject> {
  const server = load('kvasir').createServer();
  await server.listen();
  const client = connect(server.url);
  let snapshot: unknown;
  return {
    client,
    async prepare() {
      if (spec.server !== 'kvasir-snapshot') return;
      for (let i = 0; i < spec.fixtureKeys; i++)
        await client.hset(`user:${i}`, 'name', `user ${i}`, 'visits', i);
      snapshot = await server.snapshot();
    },
    reset: () => server.reset(snapshot),
    stop: () => server.close(),
  };
}

function startMock(): Subject {
  const client: Redis = new (load('ioredis-mock', spec.mockFolder))();
  return { client, reset: () => client.flushall(), stop() {} };
}

async function startValkey(): Promise<Subject> {
  const args = ['--port', String(spec.port), '--bind', '127.0.0.1', '--save', ''];
  const child = spawn(spec.valkey, args, { cwd: spec.mockFolder, stdio: ['ignore', 'pipe', 'inherit'] });
  process.once('exit', () => child.kill('SIGKILL'));
  load('ioredis');
  for await (const line of createInterface(child.stdout)) {
    if (!line.includes('Ready to accept connections')) continue;
    const client = connect(spec.port);
    return { client, reset: () => client.flushall(), stop: () => child.kill('SIGKILL') };
  }
  throw new Error('Valkey did not start');
}

/** Its first assertion fails if the last test was not undone. */
async function runTest(client: Redis): Promise<void> {
  assert.equal(await client.incr('visits'), 1);
  await client.set('token', 'abc', 'EX', 60);
  assert.equal(await client.get('token'), 'abc');
  await client.hset('cart', 'book', 2);
  assert.equal((await client.hgetall('cart')).book, '2');
}

const began = performance.now();
const subject = await (spec.server === 'mock'
  ? startMock
  : spec.server === 'valkey'
    ? startValkey
    : startKvasir)();
await subject.client.ping();
const firstReply = performance.now() - began;
await subject.prepare?.();

const testsBegan = performance.now();
let resetting = 0;
for (let i = 0; i < spec.tests; i++) {
  await runTest(subject.client);
  const resetBegan = performance.now();
  await subject.reset();
  resetting += performance.now() - resetBegan;
}
const times: SuiteTimes = {
  firstReply,
  tests: performance.now() - testsBegan,
  reset: resetting / spec.tests,
};
subject.client.disconnect();
await subject.stop();
console.log(JSON.stringify(times));
