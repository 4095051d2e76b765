/** Compares vector sets with Redis's, and with hnswlib and faiss in process: queries a second at a given recall. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ModeSettings } from '../../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../../report/format.js';
import type { ServerProgram } from '../../servers/server.js';
import { type Curve, plot, rateAt } from './curve.js';
import { type Dataset, PythonPeers } from './peers.js';
import { measureVectorSet } from './vector-set.js';

const DATASETS = { 'fashion-mnist': 'Fashion-MNIST', generated: 'Generated vectors' };
const GRAPH = { links: 16, buildEffort: 200, efforts: [10, 15, 20, 30, 45, 70, 100, 150, 250, 400, 700] };
const RECALLS = [0.95, 0.99];
const LEAST_VECTORS = 100;

interface Results {
  /** Kvasir and Redis, for each quantization. */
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

function targets(data: Dataset, { servers, libraries }: Results) {
  const over = (a: number | null, b: number | null) => (a && b ? a / b : null);
  const cell = (ratio: number | null, met: (ratio: number) => boolean) =>
    ratio === null ? 'recall not reached' : `${ratio.toFixed(2)} ${met(ratio) ? 'met' : 'missed'}`;
  const row = (
    title: string,
    ratio: (ours: Curve, redis: Curve) => number | null,
    met: (ratio: number) => boolean,
  ) => ({
    Target: title,
    ...Object.fromEntries(servers.map(([ours, redis]) => [ours.name, cell(ratio(ours, redis), met)])),
  });
  const fastestLibrary = (recall: number) =>
    Math.max(...libraries.map((curve) => rateAt(curve, recall) ?? 0));
  return [
    ...RECALLS.flatMap((recall) => [
      row(
        `Queries at ${recall}: 2 × Redis`,
        (ours, redis) => over(rateAt(ours, recall), rateAt(redis, recall)),
        (r) => r >= 2,
      ),
      row(
        `Queries at ${recall}: 1 × the faster library`,
        (ours) => over(rateAt(ours, recall), fastestLibrary(recall)),
        (r) => r >= 1,
      ),
    ]),
    row(
      'Inserts: 2 × Redis',
      (ours, redis) => redis.buildSeconds / ours.buildSeconds,
      (r) => r >= 2,
    ),
    row(
      'Memory: 1.5 × the 32-bit vector',
      (ours) => ours.bytesPerVector! / (4 * data.dimensions),
      (r) => r <= 1.5,
    ),
    row(
      'Restart: 0.1 × the build',
      (ours) => ours.restartSeconds! / ours.buildSeconds,
      (r) => r <= 0.1,
    ),
  ];
}

export async function searchBench(settings: ModeSettings, redis: ServerProgram): Promise<void> {
  const { only, cores, folder, rounds } = settings;
  const unknown = only.find((name) => !Object.hasOwn(DATASETS, name));
  if (unknown)
    throw new Error(`--search has no data set ${unknown}: use ${Object.keys(DATASETS).join(', ')}`);
  if (settings.keys < LEAST_VECTORS) throw new Error(`--search needs --keys of at least ${LEAST_VECTORS}`);
  const peers = new PythonPeers(settings.root, cores[0]);
  const [kvasir, graph] = [settings.programs[0]!, { ...GRAPH, rounds }];
  const sections: string[] = [];
  for (const [name, title] of Object.entries(DATASETS)) {
    if (only.length > 0 && !only.includes(name)) continue;
    const files = mkdtempSync(join(tmpdir(), 'kvasir-vectors-'));
    try {
      const data = peers.prepare(files, name, settings.keys);
      const servers: [Curve, Curve][] = [];
      for (const quantization of ['NOQUANT', 'Q8'] as const) {
        const measure = (program: ServerProgram) =>
          measureVectorSet(program, cores[0], data, quantization, graph);
        servers.push([await measure(kvasir), await measure(redis)]);
      }
      const libraries = [peers.measure(data, 'hnswlib', graph), peers.measure(data, 'faiss', graph)];
      const curves = [...servers.map(([ours]) => ours), ...servers.map(([, theirs]) => theirs), ...libraries];
      const heading = `${title}, ${data.count.toLocaleString('en-US')} × ${data.dimensions}`;
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, `search-${name}.svg`), plot(heading, curves));
      sections.push(
        `## ${heading}`,
        `![Queries a second by recall](search-${name}.svg)`,
        markdownTable(curves.map((curve) => figures(data, curve))),
        markdownTable(targets(data, { servers, libraries })),
      );
    } finally {
      rmSync(files, { recursive: true, force: true });
    }
  }
  publish(folder, 'search.md', [
    '# Vector search',
    `${provenance('--search')}; ${versions([kvasir, redis])}. The 10 nearest by cosine, with M ${GRAPH.links} and a build EF of ${GRAPH.buildEffort}, on one core. ` +
      `Servers answer pipelines over a socket; libraries search 32-bit vectors in process. Query rates are medians of ${rounds} rounds, interpolated between values of EF.`,
    ...sections,
  ]);
}
