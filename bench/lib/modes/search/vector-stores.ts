/** A server's vector set or search index, as a contender. */
import { closeSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { serverName } from '../../report/format.js';
import { infoField } from '../../servers/resp.js';
import { BenchServer, type ServerProgram } from '../../servers/server.js';
import type { Contender, Dataset, GraphSettings } from './contest.js';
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
      for (; ; await sleep(1)) {
        const info = await client.command('INFO', 'search');
        const value = (name: string) => Number(infoField(info, `search_${name}`));
        if (value('indexes_building') === 0 && value('unlinked_vectors') === 0)
          return value('total_indexed_documents');
      }
    },
  };
}

function readVectors({ folder, dimensions }: Dataset, name: string, first: number, count: number): Buffer[] {
  const size = 4 * dimensions;
  const bytes = Buffer.allocUnsafe(size * count);
  const file = openSync(join(folder, name), 'r');
  readSync(file, bytes, 0, bytes.length, size * first);
  closeSync(file);
  return Array.from({ length: count }, (_, i) => bytes.subarray(size * i, size * (i + 1)));
}

export async function startVectorStore(
  program: ServerProgram,
  core: number,
  store: VectorStore,
  data: Dataset,
): Promise<Contender> {
  const name = `${serverName(program.id)} ${store.name}`;
  const untilItHas = async (server: BenchServer, expected: number) => {
    const count = await store.settledCount(server);
    if (count !== expected) throw new Error(`${name} has ${count} of ${expected} vectors`);
  };
  const queries = readVectors(data, 'queries.f32', 0, data.queries);
  const server = await BenchServer.start(program, core, []);
  const empty = await usedMemory(server);
  for (const command of store.setUp) await server.client.command(...command);
  return {
    name,
    moveTo: (other) => server.pinThreads(other, other),
    async add(first, count) {
      const vectors = readVectors(data, 'base.f32', first, count);
      const encoded = [...pipelines(count, (i) => store.add(`${first + i}`, vectors[i]!))];
      const start = performance.now();
      await timePipelines(server, encoded.values());
      await untilItHas(server, first + count);
      return (performance.now() - start) / 1000;
    },
    async search(effort) {
      const encoded = [...pipelines(data.queries, (i) => store.query(queries[i]!, effort))];
      const { seconds, replies } = await timePipelines(server, encoded.values());
      return { seconds, found: replies.map((reply) => reply.split('\n').slice(store.headLines).map(Number)) };
    },
    finish: async () => ({
      bytesPerVector: ((await usedMemory(server)) - empty) / data.count,
      restartSeconds: await restart(server, core, (restarted) => untilItHas(restarted, data.count)),
    }),
    close: () => server.kill(),
  };
}
