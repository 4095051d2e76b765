/** Compares vector sets and indexes with Redis's vector sets, and with hnswlib and faiss in process: queries a second at a given recall. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ModeSettings } from '../../options.js';
import {
  MAY_BE_OLDER,
  markdownTable,
  provenance,
  publish,
  significant,
  versions,
} from '../../report/format.js';
import type { ServerProgram } from '../../servers/server.js';
import { type Contender, type Dataset, measureInTurns } from './contest.js';
import { type Curve, plot, rateAt } from './curve.js';
import { PythonPeers } from './peers.js';
import { searchIndex, startVectorStore, vectorSet } from './vector-stores.js';

export const DATASETS: Readonly<Record<string, string>> = {
  'fashion-mnist': 'Fashion-MNIST',
  generated: 'Generated vectors',
};
const GRAPH = {
  links: 16,
  buildEffort: 200,
  efforts: [10, 15, 20, 30, 45, 70, 100, 150, 250, 400, 700],
  lastRecall: 0.998,
};
/** Seven graphs of a larger data set take many hours, so they are built two at a time and with a lower EF. */
const LARGE = { minCount: 100_001, buildEffort: 100 };
const RECALLS = [0.95, 0.99];
const LIBRARIES = ['hnswlib', 'faiss'] as const;

interface Results {
  /** Each of Kvasir's curves, and the one of Redis that it is compared with. */
  readonly servers: readonly (readonly [Curve, Curve])[];
  readonly libraries: readonly Curve[];
}

function figures(data: Dataset, curve: Curve) {
  return {
    '': curve.name,
    ...Object.fromEntries(
      RECALLS.map((recall) => [`queries/s at ${recall}`, significant(rateAt(curve, recall))]),
    ),
    'inserts/s': significant(data.count / curve.buildSeconds),
    'B/vector': significant(curve.bytesPerVector ?? null),
    'restart, s': significant(curve.restartSeconds ?? null),
  };
}

function ratios(data: Dataset, { servers, libraries }: Results) {
  const over = (a: number | null, b: number | null) => (a && b ? a / b : null);
  const row = (title: string, ratio: (ours: Curve, redis: Curve) => number | null) => ({
    Ratio: title,
    ...Object.fromEntries(
      servers.map(([ours, redis]) => [ours.name, ratio(ours, redis)?.toFixed(2) ?? 'recall not reached']),
    ),
  });
  const fastestLibrary = (recall: number) =>
    Math.max(...libraries.map((curve) => rateAt(curve, recall) ?? 0));
  return [
    ...RECALLS.flatMap((recall) => [
      row(`Queries at ${recall} ÷ Redis`, (ours, redis) => over(rateAt(ours, recall), rateAt(redis, recall))),
      row(`Queries at ${recall} ÷ the faster library`, (ours) =>
        over(rateAt(ours, recall), fastestLibrary(recall)),
      ),
    ]),
    row('Inserts ÷ Redis', (ours, redis) => redis.buildSeconds / ours.buildSeconds),
    row('Memory ÷ the 32-bit vector', (ours) => ours.bytesPerVector! / (4 * data.dimensions)),
    row('Restart ÷ the build', (ours) => ours.restartSeconds! / ours.buildSeconds),
  ];
}

export async function vectorsBench(
  settings: ModeSettings,
  options: string,
  name: string,
  redis: ServerProgram | null,
): Promise<void> {
  if (redis === null) throw new Error('--search needs a Redis server');
  const { cores, folder, rounds } = settings;
  const peers = new PythonPeers(settings.root, cores[0]);
  const kvasir = settings.programs[0]!;
  const files = mkdtempSync(join(tmpdir(), 'kvasir-vectors-'));
  const contenders: Contender[] = [];
  try {
    const data = peers.prepare(files, name, settings.keys);
    const isLarge = data.count >= LARGE.minCount;
    const graph = { ...GRAPH, rounds, buildEffort: (isLarge ? LARGE : GRAPH).buildEffort };
    const sets = [vectorSet('NOQUANT', data, graph), vectorSet('Q8', data, graph)];
    for (const store of [...sets, searchIndex(data, graph)])
      contenders.push(await startVectorStore(kvasir, cores[0], store, data));
    for (const store of sets) contenders.push(await startVectorStore(redis, cores[0], store, data));
    for (const library of LIBRARIES) contenders.push(await peers.start(data, library, graph));
    const curves = await measureInTurns(contenders, data, graph, isLarge ? cores : [cores[0]]);
    const [noquant, q8, index, redisNoquant, redisQ8, ...libraries] = curves;
    const servers = [
      [noquant!, redisNoquant!],
      [q8!, redisQ8!],
      [index!, redisNoquant!],
    ] as const;
    const heading = `${DATASETS[name]}, ${data.count.toLocaleString('en-US')} × ${data.dimensions}`;
    publish(folder, `search-${name}.md`, [
      `# Vector search: ${heading}`,
      MAY_BE_OLDER,
      `${provenance(options)}; ${versions([kvasir, redis])}. The 10 nearest by cosine, with M ${GRAPH.links} and a build EF of ${graph.buildEffort}, on one core. ` +
        `Servers answer pipelines over a socket; libraries search 32-bit vectors in process. All take turns, in inserts and in queries. ` +
        (isLarge ? 'Two insert at a time, each on its own core; queries and restarts run alone. ' : '') +
        `Query rates are medians of ${rounds} rounds, interpolated between values of EF. ` +
        "NOQUANT and Q8 are vector sets. The index has a hash with a FLOAT32 field for each vector, and is compared with Redis's NOQUANT. " +
        'A restart lasts from the start of the process until the graph is whole.',
      `![Queries a second by recall](search-${name}.svg)`,
      markdownTable(curves.map((curve) => figures(data, curve))),
      markdownTable(ratios(data, { servers, libraries })),
    ]);
    writeFileSync(join(folder, `search-${name}.svg`), plot(heading, curves));
  } finally {
    for (const contender of contenders) contender.close();
    rmSync(files, { recursive: true, force: true });
  }
}
