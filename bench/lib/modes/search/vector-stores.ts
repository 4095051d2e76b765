/** Measures a server's vector set or search index. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { serverName } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';
import type { Curve, Point } from './curve.js';
import type { Dataset, GraphSettings } from './peers.js';
import { type Command, pipelines, restart, timePipelines, usedMemory } from './pipelines.js';

/** The commands of one way to keep vectors, which are named by their numbers. */
export interface VectorStore {
  readonly name: string;
  readonly setUp: readonly string[][];
  add(name: string, vector: Buffer): Command;
  query(vector: Buffer, effort: number): Command;
  /** The lines of a query's reply before the names. */
  readonly headLines: number;
  /** The number of vectors, once all are in the graph. */
  settledCount(server: BenchServer): Promise<number>;
}

export function vectorSet(quantization: 'NOQUANT' | 'Q8', data: Dataset, graph: GraphSettings): VectorStore {
  const options = [quantization, 'M', `${graph.links}`, 'EF', `${graph.buildEffort}`];
  // On one core, Redis's threads would only cost it time.
  const queryOptions = ['COUNT', `${data.neighbors}`, 'NOTHREAD'];
  return {
    name: quantization,
    setUp: [],
    add: (name, vector) => ['VADD', 'set', 'FP32', vector, name, ...options],
    query: (vector, effort) => ['VSIM', 'set', 'FP32', vector, 'EF', `${effort}`, ...queryOptions],
    headLines: 0,
    settledCount: async ({ client }) => Number(await client.command('VCARD', 'set')),
  };
}

export function searchIndex(data: Dataset, graph: GraphSettings): VectorStore {
  const field = `TYPE FLOAT32 DIM ${data.dimensions} DISTANCE_METRIC COSINE M ${graph.links} EF_CONSTRUCTION ${graph.buildEffort}`;
  const options = ['NOCONTENT', 'LIMIT', '0', `${data.neighbors}`, 'DIALECT', '2', 'PARAMS', '2', 'q'];
  return {
    name: 'index',
    setUp: [`FT.CREATE index SCHEMA v VECTOR HNSW 10 ${field}`.split(' ')],
    add: (name, vector) => ['HSET', name, 'v', vector],
    query: (vector, effort) => [
      ...['FT.SEARCH', 'index', `*=>[KNN ${data.neighbors} @v $q EF_RUNTIME ${effort}]`],
      ...[...options, vector],
    ],
    headLines: 1,
    async settledCount({ client }) {
      for (; ; await sleep(10)) {
        const lines = (await client.command('FT.INFO', 'index')).split('\n');
        const value = (name: string) => Number(lines[lines.indexOf(name) + 1]);
        if (value('indexing') === 0) return value('num_docs');
      }
    },
  };
}

function vectorsOf({ folder, dimensions }: Dataset, file: string): (i: number) => Buffer {
  const bytes = readFileSync(join(folder, file));
  return (i) => bytes.subarray(4 * dimensions * i, 4 * dimensions * (i + 1));
}

async function measureQueries(
  server: BenchServer,
  store: VectorStore,
  data: Dataset,
  settings: GraphSettings,
): Promise<Point[]> {
  const query = vectorsOf(data, 'queries.f32');
  const truth = new Int32Array(new Uint8Array(readFileSync(join(data.folder, 'truth.i32'))).buffer);
  const hitsOf = (reply: string, i: number) => {
    const nearest = truth.subarray(i * data.neighbors, (i + 1) * data.neighbors);
    const names = reply.split('\n').slice(store.headLines);
    return names.filter((name) => nearest.includes(Number(name))).length;
  };
  const points = [];
  for (const effort of settings.efforts) {
    const encoded = [...pipelines(data.queries, (i) => store.query(query(i), effort))];
    const rounds = [];
    while (rounds.length < settings.rounds) rounds.push(await timePipelines(server, encoded.values()));
    const recall = rounds[0]!.replies.reduce((sum, reply, i) => sum + hitsOf(reply, i), 0) / truth.length;
    points.push({ recall, rate: data.queries / median(rounds.map(({ seconds }) => seconds)) });
    if (recall >= settings.lastRecall) break;
  }
  return points;
}

export async function measureVectorStore(
  program: ServerProgram,
  core: number,
  store: VectorStore,
  data: Dataset,
  settings: GraphSettings,
): Promise<Curve> {
  const name = `${serverName(program.id)} ${store.name}`;
  const untilComplete = async (server: BenchServer) => {
    const count = await store.settledCount(server);
    if (count !== data.count) throw new Error(`${name} has ${count} of ${data.count} vectors`);
  };
  const server = await BenchServer.start(program, core, []);
  try {
    const empty = await usedMemory(server);
    const vector = vectorsOf(data, 'base.f32');
    const adds = pipelines(data.count, (i) => store.add(`${i}`, vector(i)));
    for (const command of store.setUp) await server.client.command(...command);
    const build = await timePipelines(server, adds);
    await untilComplete(server);
    const bytesPerVector = ((await usedMemory(server)) - empty) / data.count;
    const points = await measureQueries(server, store, data, settings);
    const restartSeconds = await restart(server, core, untilComplete);
    return { name, buildSeconds: build.seconds, points, bytesPerVector, restartSeconds };
  } finally {
    server.kill();
  }
}
