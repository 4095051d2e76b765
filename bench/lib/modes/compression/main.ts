/** The memory that value-compression saves, and its price, beside Valkey with and without a client that compresses. */
import { execFileSync } from 'node:child_process';
import { basename } from 'node:path';
import { deflateSync } from 'node:zlib';
import { VALUE_COMPRESSIONS } from '../../../../src/config/parameters/memory.js';
import { named } from '../../filter.js';
import { sampleRounds } from '../../load/rounds.js';
import type { ModeSettings } from '../../options.js';
import { markdownTable, printRow, provenance, publish, significant, versions } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { ratioCell } from '../../report/verdict.js';
import { infoField } from '../../servers/resp.js';
import { BenchServer, killAllServers } from '../../servers/server.js';
import {
  CLIENTS,
  encodeSets,
  measureGets,
  measureMisses,
  measureSets,
  READS_PER_VALUE,
  store,
} from './loads.js';
import { type Corpus, corporaOf } from './values.js';

const MB = 2 ** 20;
const CACHE_PERCENT = 20;
const DEPTHS = [1, 16];
const TITLES = [
  ...VALUE_COMPRESSIONS.map((setting) => `\`${setting}\``),
  'Valkey',
  'Valkey, client compresses',
];

interface Side {
  readonly server: BenchServer;
  readonly sets: readonly Buffer[];
}

type Row = Record<string, string>;

/** `rounds` has a list for each of TITLES. */
function tableRow(figure: string, better: 'higher' | 'lower', rounds: readonly number[][]): Row {
  const [, yes, dictionary, valkey] = rounds;
  const row = {
    Figure: figure,
    ...Object.fromEntries(TITLES.map((title, i) => [title, significant(median(rounds[i]!))])),
    '`yes` ÷ Valkey': ratioCell(better, yes!, valkey!),
    '`dictionary` ÷ Valkey': ratioCell(better, dictionary!, valkey!),
  };
  printRow(row);
  return row;
}

const usedMemory = async ({ client }: BenchServer): Promise<number> =>
  Number(infoField(await client.command('INFO', 'memory'), 'used_memory'));

async function memoryRows(sides: readonly Side[]): Promise<Row[]> {
  const filled = await sampleRounds(sides, 1, async ({ server, sets }) => {
    const [emptyResident, emptyUsed] = [await server.settledResidentBytes(), await usedMemory(server)];
    await store(server, sets);
    const resident = await server.settledResidentBytes();
    return [
      ((await usedMemory(server)) - emptyUsed) / sets.length,
      (resident - emptyResident) / sets.length,
      resident / MB,
    ];
  });
  return [
    '`used_memory` for each key, B',
    'Resident memory for each key, B',
    'Resident memory in all, MB',
  ].map((figure, i) =>
    tableRow(
      figure,
      'lower',
      filled.map(([figures]) => [figures![i]!]),
    ),
  );
}

async function speedRows(sides: readonly Side[], settings: ModeSettings): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [command, measure] of Object.entries({ GET: measureGets, SET: measureSets })) {
    for (const depth of DEPTHS) {
      const speeds = await sampleRounds(sides, settings.rounds, ({ server, sets }) =>
        measure(server, sets, depth, settings),
      );
      const load = `${command}, pipelines of ${depth}`;
      rows.push(
        tableRow(
          `${load}: k req/s`,
          'higher',
          speeds.map((rounds) => rounds.map(({ perSecond }) => perSecond / 1000)),
        ),
        tableRow(
          `${load}: p99 in µs`,
          'lower',
          speeds.map((rounds) => rounds.map(({ p99Us }) => p99Us)),
        ),
        tableRow(
          `${load}: CPU µs`,
          'lower',
          speeds.map((rounds) => rounds.map(({ cpuUs }) => cpuUs)),
        ),
      );
    }
  }
  return rows;
}

/** With a maxmemory that the plain values fit in. */
async function roomyRows(sides: readonly Side[], settings: ModeSettings, bytes: number): Promise<Row[]> {
  for (const { server, sets } of sides) {
    await server.client.command('CONFIG', 'SET', 'maxmemory', `${2 * bytes + 64 * MB}`);
    await store(server, sets);
  }
  const rows: Row[] = [];
  for (const [command, measure] of Object.entries({ GET: measureGets, SET: measureSets })) {
    const rates = await sampleRounds(
      sides,
      settings.rounds,
      async ({ server, sets }) => (await measure(server, sets, 16, settings)).perSecond / 1000,
    );
    rows.push(tableRow(`${command}, pipelines of 16, far below \`maxmemory\`: k req/s`, 'higher', rates));
  }
  return rows;
}

async function missesRow(sides: readonly Side[], bytes: number): Promise<Row> {
  const limit = Math.max(4 * MB, Math.round((bytes * CACHE_PERCENT) / 100));
  const misses = await sampleRounds(sides, 1, async ({ server, sets }) => {
    await server.client.command('FLUSHALL', 'SYNC');
    await server.client.command('CONFIG', 'SET', 'maxmemory', `${limit}`, 'maxmemory-policy', 'allkeys-lfu');
    return measureMisses(server, sets);
  });
  return tableRow(`Misses with a \`maxmemory\` of ${significant(limit / MB)} MB, %`, 'lower', misses);
}

async function measureCorpus({ name, values }: Corpus, settings: ModeSettings): Promise<string[]> {
  const [kvasir, valkey] = settings.programs;
  const bytes = values.reduce((sum, { length }) => sum + length, 0);
  const began = performance.now();
  const deflated = values.map((value) => Buffer.from(deflateSync(value)));
  const deflateUs = (1000 * (performance.now() - began)) / values.length;
  const plain = encodeSets(values);
  const sides: Side[] = [];
  try {
    for (const setting of VALUE_COMPRESSIONS)
      sides.push({
        server: await BenchServer.start(kvasir!, settings.serverCore, ['--value-compression', setting]),
        sets: plain,
      });
    for (const sets of [plain, encodeSets(deflated)])
      sides.push({ server: await BenchServer.start(valkey!, settings.serverCore, []), sets });
    return [
      `## ${name}`,
      `${values.length} values of ${Math.round(bytes / values.length)} bytes on average. A client takes ${significant(deflateUs)} µs to compress one.`,
      markdownTable([
        ...(await memoryRows(sides)),
        ...(await speedRows(sides, settings)),
        ...(await roomyRows(sides, settings, bytes)),
        await missesRow(sides, bytes),
      ]),
    ];
  } finally {
    killAllServers();
  }
}

export async function compressionBench(settings: ModeSettings, paths: readonly string[]): Promise<void> {
  const { programs, rounds, seconds, only, folder } = settings;
  if (programs.length < 2) throw new Error('--compression needs Valkey');
  execFileSync('taskset', ['-a', '-cp', `${settings.loadCore}`, `${process.pid}`]);
  const sections: string[] = [];
  for (const corpus of named(corporaOf(paths), only))
    sections.push(...(await measureCorpus(corpus, settings)));
  const options = `--rounds ${rounds} --seconds ${seconds}${paths.map((path) => ` --values ${basename(path)}`).join('')}`;
  publish(folder, paths.length > 0 ? 'compression.md' : 'compression-generated.md', [
    `# Compressed strings${paths.length > 0 ? '' : ', on generated records'}`,
    `${provenance(`--compression ${options}`)}; ${versions(programs)}. The first three columns are Kvasir, by \`value-compression\`.`,
    ...sections,
    '## Method',
    'Each value is stored once, in random order. `mix` has all of them, with every third replaced by random bytes. Memory for each key is the growth of an empty server, with its dictionary. ' +
      `Rates are medians of alternating rounds with ${CLIENTS} connections. The SETs come from a Node.js client, which can limit the faster servers, so compare their CPU time too. ` +
      "The client that compresses uses zlib's default level, before the run, so its time is not in the rates. " +
      `Misses are reads of evicted keys under \`allkeys-lfu\`, among ${READS_PER_VALUE} reads for each value with a Zipf exponent of about 0.8. ` +
      '[The benchmark reference](../../docs/reference/benchmarks.md#values-for-compression) credits the published values.',
  ]);
}
