/** Lists search indexes and queries them. */
import type { Value } from '../../client/connection.js';
import { countOf, listOf, pairsOf, recordOf } from '../replies.js';
import { allOf } from '../session.js';
import type { SearchIndex } from './contract.js';
import type { Endpoint } from './input.js';
import { excerpt, openDatabase } from './keys.js';

const MAX_INDEXES = 200;
const PAGE_HITS = 20;
const MAX_FIELDS = 50;
/** Below the time that a node has to answer, so that no query outlives its request. */
const QUERY_TIMEOUT_MS = 4000;

export const listIndexes: Endpoint<'indexes'> = async (session, input) => {
  const node = await openDatabase(session, '', input.number('db'));
  const names = listOf(await node.ask(['FT._LIST'])).map(String);
  const described = names
    .slice(0, MAX_INDEXES)
    .map(async (name) => describe(name, await node.request(['FT.INFO', name])));
  return { total: names.length, indexes: (await allOf(described)).filter((index) => index !== null) };
};

/** Null if the user may not read the index, or it has just been dropped. */
function describe(name: string, reply: Value): SearchIndex | null {
  if (!Array.isArray(reply)) return null;
  const info = recordOf(reply);
  const definition = recordOf(info.index_definition);
  return {
    name,
    keyType: String(definition.key_type),
    prefixes: listOf(definition.prefixes).map(String),
    fields: listOf(info.attributes)
      .map(recordOf)
      .map(({ attribute, type }) => ({ name: String(attribute), type: String(type) })),
    documents: countOf(info.num_docs),
    failures: countOf(info.hash_indexing_failures),
    memory: Number(info.total_index_memory_sz_mb) * 2 ** 20,
    progress: Number(info.percent_indexed),
  };
}

export const searchIndex: Endpoint<'search'> = async (session, input) => {
  const query = ['FT.SEARCH', input.requiredBytes('index'), input.bytes('query') || '*'];
  const offset = Number(input.bytes('cursor'));
  const node = await openDatabase(session, '', input.number('db'));
  const [total, ...rest] = listOf(
    await node.ask([...query, 'LIMIT', offset, PAGE_HITS, 'TIMEOUT', QUERY_TIMEOUT_MS, 'DIALECT', 2]),
  );
  const hits = pairsOf(rest).map(([key, content]) => {
    const fields = pairsOf(content);
    return {
      key: excerpt(key),
      fields: fields
        .slice(0, MAX_FIELDS)
        .map(([name, value]) => ({ name: excerpt(name), value: excerpt(value) })),
      moreFields: Math.max(0, fields.length - MAX_FIELDS),
    };
  });
  const end = offset + PAGE_HITS;
  return { total: Number(total), hits, next: end < Number(total) ? String(end) : null };
};
