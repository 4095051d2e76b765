/** Measures servers and libraries in turns, so that a change in the machine's speed affects all of them alike. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { median } from '../../report/stats.js';
import type { Curve, Point } from './curve.js';

export interface Dataset {
  /** Holds base.f32, queries.f32 and truth.i32. */
  readonly folder: string;
  readonly count: number;
  readonly dimensions: number;
  readonly queries: number;
  /** The true nearest vectors that truth.i32 has for each query. */
  readonly neighbors: number;
}

/** What every server and library is measured with. */
export interface GraphSettings {
  readonly links: number;
  readonly buildEffort: number;
  readonly efforts: readonly number[];
  /** A curve ends at this recall. */
  readonly lastRecall: number;
  readonly rounds: number;
}

/** A running server or library. Vectors are named by their positions in base.f32. */
export interface Contender {
  readonly name: string;
  moveTo(core: number): void;
  /** Returns the seconds until these vectors were in the graph. */
  add(first: number, count: number): Promise<number>;
  /** Runs all queries. */
  search(effort: number): Promise<{ seconds: number; found: number[][] }>;
  /** Measures what only a server has. Only close() may follow. */
  finish(): Promise<Pick<Curve, 'bytesPerVector' | 'restartSeconds'>>;
  close(): void;
}

const BUILD_TURNS = 50;

/** Each core takes one contender at a time, the slowest first. All end on the first core. */
async function build(
  contenders: readonly Contender[],
  { count }: Dataset,
  cores: readonly number[],
): Promise<number[]> {
  const builds = contenders.map((contender) => ({ contender, seconds: 0 }));
  const batch = Math.ceil(count / BUILD_TURNS);
  for (let first = 0; first < count; first += batch) {
    const end = Math.min(first + batch, count);
    const waiting = [...builds].sort((a, b) => b.seconds - a.seconds).values();
    const work = async (core: number) => {
      for (const next of waiting) {
        next.contender.moveTo(core);
        next.seconds += await next.contender.add(first, end - first);
      }
    };
    await Promise.all(cores.map(work));
    const times = builds.map(({ seconds }) => Math.round(seconds));
    process.stderr.write(`${end} of ${count} vectors: ${times.join(', ')} s\n`);
  }
  for (const contender of contenders) contender.moveTo(cores[0]!);
  return builds.map(({ seconds }) => seconds);
}

async function query(
  contenders: readonly Contender[],
  data: Dataset,
  graph: GraphSettings,
): Promise<Point[][]> {
  const truth = new Int32Array(new Uint8Array(readFileSync(join(data.folder, 'truth.i32'))).buffer);
  const hitsOf = (found: readonly number[], i: number) =>
    truth.subarray(i * data.neighbors, (i + 1) * data.neighbors).filter((id) => found.includes(id)).length;
  const curves = contenders.map((contender) => ({ contender, points: [] as Point[] }));
  for (const effort of graph.efforts) {
    const samples = curves
      .filter(({ points }) => points.every(({ recall }) => recall < graph.lastRecall))
      .map((curve) => ({ ...curve, times: [] as number[], hits: 0 }));
    for (let round = 0; round < graph.rounds; round++) {
      for (const sample of samples) {
        const { seconds, found } = await sample.contender.search(effort);
        sample.times.push(seconds);
        sample.hits = found.reduce((sum, ids, i) => sum + hitsOf(ids, i), 0);
      }
    }
    for (const { points, times, hits } of samples)
      points.push({ recall: hits / truth.length, rate: data.queries / median(times) });
  }
  return curves.map(({ points }) => points);
}

/** Returns a curve for each contender, in their order. */
export async function measureInTurns(
  contenders: readonly Contender[],
  data: Dataset,
  graph: GraphSettings,
  buildCores: readonly number[],
): Promise<Curve[]> {
  const buildSeconds = await build(contenders, data, buildCores);
  const points = await query(contenders, data, graph);
  const curves: Curve[] = [];
  for (const [i, contender] of contenders.entries()) {
    curves.push({
      name: contender.name,
      buildSeconds: buildSeconds[i]!,
      points: points[i]!,
      ...(await contender.finish()),
    });
    process.stderr.write(`${JSON.stringify(curves[i])}\n`);
  }
  return curves;
}
