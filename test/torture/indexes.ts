/** Compares search indexes with a scan of the keys. Every index here has f0 as a TAG and f1 as NUMERIC, for all hashes. */
import type { RespArgument, RespValue } from '../support/resp-client.js';
import { toRecord } from './server.js';

export const SCHEMA = ['SCHEMA', 'f0', 'TAG', 'f1', 'NUMERIC'];
/** The index that a test creates for a whole cluster. */
export const CLUSTER_INDEX = 'cluster-index';
/** Those of search-grammar.ts. */
export const INDEXES = ['idx0', 'idx1'];
export const ALIASES = ['alias0', 'alias1'];

const MAX_TAGS = 8;
/** A deadline closer than this may pass between the scan and a query. */
const NEAR_MS = 600_000;

type Call = (...args: RespArgument[]) => Promise<RespValue>;
/** By key, the aspects of state.ts. */
export type Scan = ReadonlyMap<string, Record<string, readonly string[]>>;

interface Document {
  readonly tag: string | undefined;
  readonly number: number | undefined;
}

/** Null if the index must lack the key; undefined if this test cannot tell. */
function documentOf(aspects: Record<string, readonly string[]> | undefined): Document | null | undefined {
  if (aspects?.type?.[0] !== 'hash') return null;
  const { fields = [], values = [], deadline = [], 'field deadline': fieldDeadlines = [] } = aspects;
  const isNear = (time: string) => time !== '-1' && Number(time) < Date.now() + NEAR_MS;
  if (fields.length === 0 || [...deadline, ...fieldDeadlines].some(isNear)) return undefined;
  const [tag, number] = ['f0', 'f1'].map((name) => values[fields.indexOf(name)]);
  if (tag !== undefined && !/^-?[a-z0-9]*$/.test(tag)) return undefined;
  if (number === undefined || /^-?[1-9]\d{0,14}$/.test(number))
    return { tag, number: number === undefined ? undefined : Number(number) };
  return /^[v-z]+$/.test(number) ? null : undefined;
}

/** Keys that are not wanted may be missing from the scan. @throws at the first difference */
export async function checkIndex(
  call: Call,
  index: string,
  scan: Scan,
  isWanted: (key: string) => boolean,
): Promise<void> {
  const check = async (query: string, matches: (document: Document) => boolean, tag = '') => {
    const options = ['NOCONTENT', 'LIMIT', 0, 1_000_000, 'PARAMS', 2, 'tag', tag, 'DIALECT', 2];
    const [total, ...keys] = (await call('FT.SEARCH', index, query, ...options)) as [number, ...string[]];
    const found = new Set(keys);
    const what = `the query ${query.replace('$tag', tag)} on ${index}`;
    if (found.size !== total) throw new Error(`${what} counts ${total} for ${found.size} distinct keys`);
    for (const key of [...scan.keys(), ...keys].filter(isWanted)) {
      const document = documentOf(scan.get(key));
      if (document === undefined || found.has(key) === (document !== null && matches(document))) continue;
      throw new Error(`${what} ${found.has(key) ? 'finds' : 'misses'} ${JSON.stringify(key)}`);
    }
  };
  const documents = [...scan.values()].map(documentOf);
  const numbers = documents.flatMap((document) => document?.number ?? []).sort((a, b) => a - b);
  const median = numbers[numbers.length >> 1] ?? 0;
  const tags = [...new Set(documents.flatMap((document) => document?.tag || []))].slice(0, MAX_TAGS);
  await Promise.all([
    check('*', () => true),
    check(`@f1:[${median} +inf]`, ({ number }) => number !== undefined && number >= median),
    check(`-@f1:[-inf ${median}]`, ({ number }) => number === undefined || number > median),
    ...tags.map((tag) => check('@f0:{$tag}', (document) => document.tag === tag, tag)),
  ]);
}

/** Describes what each name of search-grammar.ts stands for in the selected database. `send` does not throw. */
export async function readDefinitions(send: Call): Promise<Map<string, string[]>> {
  const names = [...INDEXES, ...ALIASES];
  const replies = await Promise.all(names.map((name) => send('FT.INFO', name)));
  const definitions = new Map<string, string[]>();
  for (const [i, reply] of replies.entries()) {
    if (!Array.isArray(reply)) continue;
    const { index_name, attributes } = toRecord(reply);
    definitions.set(names[i]!, [String(index_name), ...(attributes as RespValue[]).map(String)]);
  }
  return definitions;
}
