/** Tag, range and text queries with a fixed number of matches, on two numbers of documents. */
import type { ModeSettings } from '../../options.js';
import { markdownTable, provenance, publish, significant, versions } from '../../report/format.js';
import { median } from '../../report/stats.js';
import { BenchServer } from '../../servers/server.js';
import { type Command, pipelines, restart, timePipelines, usedMemory } from './pipelines.js';

const [FEW, MANY] = [10, 1000];
/** The larger data set has this many times the documents of the smaller. */
const GROWTH = 10;
const QUERIES = 500;
const FILLER_WORDS = 12;
const VOCABULARY = 50_000;
const CREATE = 'FT.CREATE index SCHEMA shop TAG city TAG stock TAG price NUMERIC body TEXT';

/** Document `i` of `count`. A shop and a rare word have FEW documents, a city and a common word MANY, spread over all. */
function document(i: number, count: number): Command {
  const [few, many] = [i % (count / FEW), i % (count / MANY)];
  // The frequency of a word falls with its rank, as in Zipf's law.
  const filler = Array.from({ length: FILLER_WORDS }, (_, at) => {
    const mixed = Math.imul(i * FILLER_WORDS + at, 0x9e3779b1);
    const uniform = (Math.imul(mixed ^ (mixed >>> 15), 0x85ebca6b) >>> 0) / 2 ** 32;
    return `w${Math.floor(VOCABULARY ** uniform)}`;
  });
  const price = many * MANY + Math.floor(i / (count / MANY));
  const body = `item common${many} rare${few} part${many}x${i % 7} ${filler.join(' ')}`;
  const fields = { shop: `s${few}`, city: `c${many}`, stock: 'yes', price: `${price}`, body };
  return ['HSET', `item:${i}`, ...Object.entries(fields).flat()];
}

/** `n` is the number of a shop or of a city, whichever has that many matches. */
const KINDS: readonly [title: string, matches: number, query: (n: number) => string, options?: string][] = [
  ['Tag', FEW, (n) => `@shop:{s${n}}`],
  ['Tag', MANY, (n) => `@city:{c${n}}`],
  ['Tag, and a tag that all have', FEW, (n) => `@stock:{yes} @shop:{s${n}}`],
  ['Tag, sorted by a number', MANY, (n) => `@city:{c${n}}`, 'SORTBY price DESC'],
  ['Range', FEW, (n) => `@price:[${n * FEW} (${(n + 1) * FEW}]`],
  ['Range', MANY, (n) => `@price:[${n * MANY} (${(n + 1) * MANY}]`],
  ['Tag, and a range that all are in', FEW, (n) => `@price:[0 +inf] @shop:{s${n}}`],
  ['Word', FEW, (n) => `rare${n}`],
  ['Word', MANY, (n) => `common${n}`],
  ['Prefix', MANY, (n) => `part${n}x*`],
  ['Phrase with a word that all have', MANY, (n) => `"item common${n}"`],
];

interface Collection {
  readonly server: BenchServer;
  readonly count: number;
}

async function untilComplete({ server, count }: Collection): Promise<void> {
  const total = await server.client.command('FT.SEARCH', 'index', '*', 'LIMIT', '0', '0');
  if (Number(total) !== count) throw new Error(`the index has ${total} of ${count} documents`);
}

async function fill({ server, count }: Collection) {
  const empty = await usedMemory(server);
  await server.client.command(...CREATE.split(' '));
  const writes = pipelines(count, (i) => document(i, count));
  const build = await timePipelines(server, writes);
  await untilComplete({ server, count });
  return {
    Documents: count.toLocaleString('en-US'),
    'inserts/s': significant(count / build.seconds),
    'B/document, with its key': significant(((await usedMemory(server)) - empty) / count),
  };
}

/** The server's CPU time for one query, in µs. */
async function timeQueries({ server, count }: Collection, kind: (typeof KINDS)[number], round: number) {
  const [title, matches, query, options] = kind;
  const words = `DIALECT 2 ${options ?? ''}`.trim().split(' ');
  const group = (i: number) => ((round * QUERIES + i) * 7919) % (count / matches);
  const queries = [...pipelines(QUERIES, (i) => ['FT.SEARCH', 'index', query(group(i)), ...words])];
  const before = server.usage().cpuUs;
  const { replies } = await timePipelines(server, queries.values());
  const us = (server.usage().cpuUs - before) / QUERIES;
  const wrong = replies.map((reply) => Number.parseInt(reply, 10)).find((total) => total !== matches);
  if (wrong !== undefined) throw new Error(`${title}: ${wrong} matches instead of ${matches}`);
  return us;
}

/** The rounds alternate between the sizes, so that a change in the machine's speed affects them alike. */
async function measure({ programs, cores, rounds }: ModeSettings, counts: readonly number[]) {
  const collections: Collection[] = [];
  try {
    for (const count of counts)
      collections.push({ count, server: await BenchServer.start(programs[0]!, cores[0], []) });
    const runs = [];
    for (const collection of collections)
      runs.push({ collection, figures: await fill(collection), samples: KINDS.map((): number[] => []) });
    for (const [i, kind] of KINDS.entries()) {
      for (let round = 0; round < rounds; round++)
        for (const { collection, samples } of runs)
          samples[i]!.push(await timeQueries(collection, kind, round));
    }
    const results = [];
    for (const { collection, figures, samples } of runs) {
      const seconds = await restart(collection.server, cores[0], (server) =>
        untilComplete({ ...collection, server }),
      );
      results.push({
        figures: { ...figures, 'restart, s': significant(seconds) },
        queryUs: samples.map(median),
      });
    }
    return results;
  } finally {
    for (const { server } of collections) server.kill();
  }
}

export const LEAST_DOCUMENTS = GROWTH * MANY;

export async function documentsBench(settings: ModeSettings, options: string): Promise<void> {
  const count = Math.floor(settings.keys / LEAST_DOCUMENTS) * MANY;
  const results = await measure(settings, [count, GROWTH * count]);
  const [small, large] = [results[0]!, results[1]!];
  publish(settings.folder, 'search-documents.md', [
    '# Tag, range and text queries',
    `${provenance(options)}; ${versions(settings.programs.slice(0, 1))}. Generated hashes with three tags, a number and ${FILLER_WORDS + 4} words. ` +
      `Each query counts its matches and returns the first 10 documents. Times are the server's CPU time for a pipelined query, as medians of ${settings.rounds} rounds that alternate between the sizes.`,
    markdownTable(
      KINDS.map(([title, matches], i) => ({
        Query: title,
        Matches: `${matches}`,
        [`µs in ${small.figures.Documents}`]: significant(small.queryUs[i]!),
        [`µs in ${large.figures.Documents}`]: significant(large.queryUs[i]!),
        Ratio: (large.queryUs[i]! / small.queryUs[i]!).toFixed(2),
      })),
    ),
    markdownTable([small.figures, large.figures]),
  ]);
}
