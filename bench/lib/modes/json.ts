/** Compares Kvasir's JSON commands with those of Valkey with valkey-json. */
import { resolve } from 'node:path';
import { named } from '../filter.js';
import { oneCommandEach } from '../load/dataset.js';
import { sampleRounds } from '../load/rounds.js';
import type { ModeSettings } from '../options.js';
import { comparisonTable, LEGEND } from '../report/comparison.js';
import { provenance, publish, versions } from '../report/format.js';
import { EMPTY_SAMPLE, type Sample, type ScenarioResult } from '../report/results.js';
import { compare } from '../report/stats.js';
import { infoField } from '../servers/resp.js';
import { BenchServer } from '../servers/server.js';

const CLIENTS = 50;
const DEPTH = 32;
const MAX_KEYS = 100_000;
const KEY = 'doc:__rand_int__';

const USER = {
  id: 1234567,
  name: 'Ada Lovelace',
  email: 'ada.lovelace@example.com',
  active: true,
  age: 36,
  score: 98.25,
  createdAt: '2024-03-15T09:30:00Z',
  address: { street: '12 St James Square', city: 'London', zip: 'SW1Y 4JH', country: 'GB' },
  tags: ['admin', 'author', 'beta'],
  manager: null,
  visits: 4211,
};
const RECORD = JSON.stringify(USER);
const DOCUMENT = JSON.stringify({
  ...USER,
  orders: Array.from({ length: 8 }, (_, i) => ({
    id: 90001 + i,
    sku: `SKU-2024-000${i}`,
    title: 'Punched cards',
    quantity: i + 1,
    price: 19.95,
    paid: true,
  })),
});

const WORKLOADS = [
  { name: 'json-get', title: 'JSON.GET of the document', send: ['JSON.GET', KEY] },
  { name: 'json-set', title: 'JSON.SET of the document', send: ['JSON.SET', KEY, '$', DOCUMENT] },
  { name: 'json-get-field', title: 'JSON.GET of one field', send: ['JSON.GET', KEY, '$.address.city'] },
  {
    name: 'json-set-field',
    title: 'JSON.SET of one field',
    send: ['JSON.SET', KEY, '$.address.city', '"Paris"'],
  },
];

export async function jsonBench(settings: ModeSettings, module: string): Promise<void> {
  const { programs, own, only, rounds, seconds, warmup, folder } = settings;
  const keys = Math.min(settings.keys, MAX_KEYS);
  const result = (title: string, metric: 'throughput' | 'bytesPerKey', samples: Sample[][]) =>
    compare(
      { name: title, section: '', title, metric, load: own.name, rate: null },
      new Map(programs.map(({ id }, i) => [id, samples[i]!])),
    );
  const fill = (server: BenchServer, text: string) =>
    own.fill(server, [oneCommandEach(keys, ['JSON.SET', KEY, '$', text])]);
  const usedMemory = async ({ client }: BenchServer) =>
    Number(infoField(await client.command('INFO', 'memory'), 'used_memory'));

  const servers: BenchServer[] = [];
  const memory: Sample[][] = [];
  for (const program of programs) {
    const args = program.id === 'kvasir' ? [] : ['--loadmodule', resolve(module)];
    const server = await BenchServer.start(program, settings.serverCore, args);
    const before = await usedMemory(server);
    await fill(server, RECORD);
    memory.push([{ ...EMPTY_SAMPLE, bytesPerKey: ((await usedMemory(server)) - before) / keys }]);
    await fill(server, DOCUMENT);
    server.pause();
    servers.push(server);
  }
  const results: ScenarioResult[] = [];
  for (const { title, send } of named(WORKLOADS, only)) {
    process.stderr.write(`${title}\n`);
    const work = { send, keyspace: keys, valueSize: 0 };
    const samples = await sampleRounds(servers, rounds, (server, seed) => {
      server.resume();
      return own
        .run(server, { work, clients: CLIENTS, pipeline: DEPTH, seconds, warmup, seed })
        .finally(() => server.pause());
    });
    results.push(result(title, 'throughput', samples));
  }
  results.push(result(`Memory of a ${RECORD.length}-byte record`, 'bytesPerKey', memory));
  publish(folder, 'json.md', [
    '# JSON',
    `${provenance(`--json --json-module PATH --rounds ${rounds} --seconds ${seconds}`)}; ${versions(programs)}. ` +
      `${CLIENTS} clients of kvasir-load at depth ${DEPTH}, ${keys} documents of ${DOCUMENT.length} bytes; alternating rounds.`,
    comparisonTable(results),
    LEGEND,
  ]);
}
