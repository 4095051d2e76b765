/** Compares Kvasir's sketches and time series with those of Redis with RedisBloom and RedisTimeSeries. */
import { resolve } from 'node:path';
import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { joinFigures, markdownTable, printRow, provenance, publish, versions } from '../../report/format.js';
import type { Sample } from '../../report/results.js';
import { medianSample, valuesOf } from '../../report/stats.js';
import { ratioCell, VERDICT_LEGEND } from '../../report/verdict.js';
import { encode, infoField } from '../../servers/resp.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';
import { ITEMS, KEYS, keyName, TYPES, type TypeWorkloads, type Workload } from './workloads.js';

const CLIENTS = 50;
const DEPTH = 32;

export const TYPE_WORKLOADS = TYPES.flatMap(({ queries, adds }) => [...queries, ...adds]);

function whileResumed<T>(server: BenchServer, action: () => Promise<T>): Promise<T> {
  server.resume();
  return action().finally(() => server.pause());
}

async function createKeys({ client }: BenchServer, type: TypeWorkloads): Promise<void> {
  await client.command('FLUSHALL', 'SYNC');
  await client.pipeline(Array.from({ length: KEYS }, (_, i) => type.create(keyName(i), i).split(' ')));
}

function encodeFill(type: TypeWorkloads): Buffer[] {
  // Park and Miller's generator gives every run the same numbers.
  let state = 1;
  const random = (): number => {
    state = (state * 48_271) % 0x7fff_ffff;
    return state / 0x7fff_ffff;
  };
  return Array.from({ length: KEYS }, (_, i) =>
    Buffer.from(encode(type.fill(keyName(i), Array.from({ length: ITEMS }, random)).split(' '))),
  );
}

/** Deletes the keys, and returns the bytes that this frees for each. */
async function freeKeys({ client }: BenchServer): Promise<number> {
  const usedMemory = async () => Number(infoField(await client.command('INFO', 'memory'), 'used_memory'));
  const before = await usedMemory();
  await client.command('FLUSHALL', 'SYNC');
  return Math.round((before - (await usedMemory())) / KEYS);
}

function rateRow(
  { title, clients = CLIENTS, depth = DEPTH }: Workload,
  samples: Sample[][],
): Record<string, string> {
  const medians = samples.map(medianSample);
  const [ours, theirs] = samples.map((rounds) => valuesOf(rounds, 'throughput'));
  const ratios = ours!.map((rate, round) => rate / theirs![round]!);
  return {
    Scenario: title,
    'clients × depth': `${clients} × ${depth}`,
    'req/s K ÷ R': ratioCell('higher', ours!, theirs!),
    'k req/s K / R': joinFigures(medians, 'throughput', 1e-3),
    'CPU µs/req': joinFigures(medians, 'cpuUs'),
    'busy %': joinFigures(medians, 'busy', 100),
    rounds: `${Math.min(...ratios).toFixed(2)}..${Math.max(...ratios).toFixed(2)}`,
  };
}

export async function typesBench(
  settings: ModeSettings,
  redis: ServerProgram,
  modules: readonly string[],
): Promise<void> {
  const { own, rounds, seconds, warmup } = settings;
  const chosen = named(TYPE_WORKLOADS, settings.only);
  const programs = [settings.programs[0]!, redis];
  const servers: BenchServer[] = [];
  for (const program of programs) {
    const args = program === redis ? modules.flatMap((path) => ['--loadmodule', resolve(path)]) : [];
    servers.push(await BenchServer.start(program, settings.serverCore, args));
  }
  const onBoth = <T>(action: (server: BenchServer) => Promise<T>): Promise<T[]> =>
    Promise.all(servers.map((server) => whileResumed(server, () => action(server))));

  const rates: Record<string, string>[] = [];
  const measure = async (
    workloads: readonly Workload[],
    prepare?: (server: BenchServer) => Promise<void>,
  ) => {
    for (const workload of workloads.filter((one) => chosen.includes(one))) {
      const { send, clients = CLIENTS, depth = DEPTH, allowsNil = false } = workload;
      const work = { send: send.split(' '), keyspace: KEYS, valueSize: 0 };
      const load = { work, clients, pipeline: depth, seconds, warmup, allowsNil };
      const samples = await sampleRounds(servers, rounds, (server, seed) =>
        whileResumed(server, async () => {
          await prepare?.(server);
          return own.run(server, { ...load, seed });
        }),
      );
      rates.push(rateRow(workload, samples));
      printRow(rates.at(-1)!);
    }
  };
  const sizes: Record<string, string>[] = [];
  for (const type of TYPES) {
    if (![...type.queries, ...type.adds].some((one) => chosen.includes(one))) continue;
    const fill = encodeFill(type);
    await onBoth((server) => createKeys(server, type).then(() => server.client.exchange(fill, KEYS)));
    await measure(type.queries);
    const bytes = await onBoth(freeKeys);
    sizes.push({
      Memory: type.title,
      'B/key K ÷ R': ratioCell('lower', [bytes[0]!], [bytes[1]!]),
      'B/key K / R': bytes.join(' / '),
    });
    await measure(type.adds, (server) => createKeys(server, type));
  }
  const options = `--types --bloom-module PATH --time-series-module PATH --rounds ${rounds} --seconds ${seconds}`;
  publish(settings.folder, 'types.md', [
    '# Sketches and time series',
    `${provenance(options)}; ${versions(programs)}. Alternating rounds of kvasir-load. ` +
      `Queries run on ${KEYS} keys of ${ITEMS} items each, and adds start on empty keys. Values are random, with two decimals.`,
    markdownTable(rates),
    markdownTable(sizes),
    `K, R: Kvasir, and Redis with RedisBloom and RedisTimeSeries. Ratios are of medians. ${VERDICT_LEGEND} ` +
      'busy: CPU time of the server over elapsed time; well below 100%, the load generator is the limit. ' +
      'rounds: the range of the ratio over single rounds. Memory is the part of `used_memory` that deleting the queried keys frees.',
  ]);
}
