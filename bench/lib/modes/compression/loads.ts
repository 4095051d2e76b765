/** The loads of --compression. kvasir-load cannot send differing values, so the SETs come from this process. */
import { once } from 'node:events';
import { connect } from 'node:net';
import type { ModeSettings } from '../../options.js';
import type { BenchServer } from '../../servers/server.js';
import { uniform } from '../misses/traces.js';

export const CLIENTS = 32;
export const READS_PER_VALUE = 4;
const BATCH = 64;
const OK_BYTES = '+OK\r\n'.length;

export interface Speed {
  readonly perSecond: number;
  readonly p99Us: number;
  /** Of the server, for each request. */
  readonly cpuUs: number;
}

const keyOf = (i: number): string => `key:${`${i}`.padStart(12, '0')}`;

export function encodeSets(values: readonly Buffer[]): Buffer[] {
  return values.map((value, i) =>
    Buffer.concat([
      Buffer.from(`*3\r\n$3\r\nSET\r\n$16\r\n${keyOf(i)}\r\n$${value.length}\r\n`),
      value,
      Buffer.from('\r\n'),
    ]),
  );
}

export async function store({ client }: BenchServer, sets: readonly Buffer[]): Promise<void> {
  for (let at = 0; at < sets.length; at += BATCH) {
    const batch = sets.slice(at, at + BATCH);
    await client.exchange(batch, batch.length);
  }
}

/** A look-aside cache with a Zipf exponent of about 0.8. Returns the percentage of reads that found their key evicted. */
export async function measureMisses(server: BenchServer, sets: readonly Buffer[]): Promise<number> {
  const [random, reads] = [uniform(2), READS_PER_VALUE * sets.length];
  const stored = new Set<number>();
  let misses = 0;
  for (let done = 0; done < reads; done += BATCH) {
    const keys = Array.from({ length: BATCH }, () => Math.floor(random() ** 5 * sets.length));
    const lengths = await server.client.pipeline(keys.map((key) => ['STRLEN', keyOf(key)]));
    const missing = [...new Set(keys.filter((_, i) => lengths[i] === '0'))];
    misses += missing.filter((key) => stored.has(key)).length;
    for (const key of missing) stored.add(key);
    await store(
      server,
      missing.map((key) => sets[key]!),
    );
  }
  return (100 * misses) / reads;
}

export async function measureGets(
  server: BenchServer,
  sets: readonly Buffer[],
  depth: number,
  { own, seconds }: ModeSettings,
): Promise<Speed> {
  const before = server.usage().cpuUs;
  const args = `--seconds ${seconds} --clients ${CLIENTS} --pipeline ${depth} --keyspace ${sets.length} -- GET key:__rand_int__`;
  const { throughput, latencyUs, requests, nulls } = await own.invoke(server, args.split(' '));
  if (nulls > 0) throw new Error(`${nulls} GETs found no value`);
  return { perSecond: throughput, p99Us: latencyUs.p99, cpuUs: (server.usage().cpuUs - before) / requests };
}

export async function measureSets(
  server: BenchServer,
  sets: readonly Buffer[],
  depth: number,
  { seconds }: ModeSettings,
): Promise<Speed> {
  const batches =
    depth === 1
      ? sets
      : Array.from({ length: Math.floor(sets.length / depth) }, (_, i) =>
          Buffer.concat(sets.slice(i * depth, (i + 1) * depth)),
        );
  const [before, began, latencies] = [server.usage().cpuUs, performance.now(), [] as number[]];
  let next = 0;
  const runClient = async (): Promise<void> => {
    let [sentAt, awaited] = [0, 0];
    const send = (now: number): void => {
      [sentAt, awaited] = [now, depth * OK_BYTES];
      socket.write(batches[next++ % batches.length]!);
    };
    const buffer = Buffer.alloc(depth * OK_BYTES);
    const callback = (bytes: number): boolean => {
      if (buffer.includes('-')) socket.destroy(new Error('a SET was refused'));
      awaited -= bytes;
      if (awaited > 0) return true;
      const now = performance.now();
      latencies.push(now - sentAt);
      now < began + 1000 * seconds ? send(now) : socket.destroy();
      return true;
    };
    const socket = connect(
      { host: '127.0.0.1', port: server.port, noDelay: true, onread: { buffer, callback } },
      () => send(performance.now()),
    );
    await once(socket, 'close');
  };
  await Promise.all(Array.from({ length: CLIENTS }, runClient));
  const requests = latencies.length * depth;
  return {
    perSecond: (1000 * requests) / (performance.now() - began),
    p99Us: 1000 * latencies.sort((a, b) => a - b)[Math.floor(0.99 * latencies.length)]!,
    cpuUs: (server.usage().cpuUs - before) / requests,
  };
}
