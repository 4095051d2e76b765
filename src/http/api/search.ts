/** Lists search indexes and queries them. */
import type { Connection, Value } from '../../client/connection.js';
import { HttpError } from '../errors.js';
import { countOf, listOf, pairsOf, recordOf } from '../replies.js';
import { allOf } from '../session.js';
import type { SearchHit, SearchIndex } from './contract.js';
import type { Endpoint } from './input.js';
import { excerpt, openDatabase } from './keys.js';
import { type ComponentType, decodeVector, encodeVector } from './vector-components.js';

const MAX_INDEXES = 200;
const PAGE_HITS = 20;
const MAX_FIELDS = 50;
const SIMILAR_HITS = 100;
const PREVIEW_COMPONENTS = 8;
const DISTANCE = '__console_distance';
/** Below the time that a node has to answer, so that no query outlives its request. */
export const QUERY_TIMEOUT_MS = 4000;

export const listIndexes: Endpoint<'indexes'> = async (session, input) => {
  const node = await openDatabase(session, await session.dataNode(), input.number('db'));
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

interface VectorField {
  readonly name: string;
  readonly source: string;
  readonly type: ComponentType;
  readonly isJson: boolean;
}

/** None if the user may not run FT.INFO. */
async function vectorFieldsOf(node: Connection, index: string): Promise<VectorField[]> {
  const reply = await node.request(['FT.INFO', index]);
  if (!Array.isArray(reply)) return [];
  const info = recordOf(reply);
  const isJson = recordOf(info.index_definition).key_type === 'JSON';
  return listOf(info.attributes)
    .map(recordOf)
    .filter(({ type }) => type === 'VECTOR')
    .slice(0, MAX_FIELDS)
    .map((field) => ({
      name: String(field.attribute),
      source: String(field.identifier),
      type: field.data_type as ComponentType,
      isJson,
    }));
}

interface StoredVector {
  readonly key: string;
  readonly field: VectorField;
  readonly components: number[];
}

/** The first vector that each key has in each field. */
async function readVectors(
  node: Connection,
  index: string,
  keys: readonly string[],
  fields: readonly VectorField[],
): Promise<StoredVector[]> {
  if (keys.length === 0 || fields.length === 0) return [];
  const returned = fields.flatMap(({ name }, i) => [name, 'AS', i]);
  const options = [
    'RETURN',
    returned.length,
    ...returned,
    'LIMIT',
    0,
    keys.length,
    'TIMEOUT',
    QUERY_TIMEOUT_MS,
  ];
  const reply = await node.ask(['FT.SEARCH', index, '*', 'INKEYS', keys.length, ...keys, ...options]);
  return pairsOf(listOf(reply).slice(1)).flatMap(([key, content]) =>
    pairsOf(content).flatMap(([position, value]) => {
      const field = fields[Number(position)]!;
      if (typeof value !== 'string') return [];
      return [
        {
          key: String(key),
          field,
          components: field.isJson ? JSON.parse(value) : decodeVector(field.type, value),
        },
      ];
    }),
  );
}

/** The query and its options. */
function nearestTo(vector: StoredVector | undefined, filter: string): (string | number)[] {
  if (vector === undefined) throw new HttpError(404, 'The document has no such vector in this index.');
  const { name, type } = vector.field;
  const knn = `KNN ${SIMILAR_HITS} @${name.replace(/\W/g, '\\$&')} $vector AS ${DISTANCE}`;
  return [`(${filter})=>[${knn}]`, 'PARAMS', 2, 'vector', encodeVector(type, vector.components)];
}

export const searchIndex: Endpoint<'search'> = async (session, input) => {
  const index = input.requiredBytes('index');
  const filter = input.bytes('query') || '*';
  const offset = Number(input.bytes('cursor'));
  const node = await openDatabase(session, await session.dataNode(), input.number('db'));
  const vectorFields = await vectorFieldsOf(node, index);
  const compared = vectorFields.filter(({ name }) => name === input.bytes('field'));
  const query = input.has('similarTo')
    ? nearestTo((await readVectors(node, index, [input.bytes('similarTo')], compared))[0], filter)
    : [filter];
  const options = ['LIMIT', offset, PAGE_HITS, 'TIMEOUT', QUERY_TIMEOUT_MS, 'DIALECT', 2];
  const [total, ...rest] = listOf(await node.ask(['FT.SEARCH', index, ...query, ...options]));
  const found = pairsOf(rest);
  const vectors = await readVectors(
    node,
    index,
    found.map(([key]) => String(key)),
    vectorFields,
  );
  const hits = found.map(([key, content]): SearchHit => {
    const fields = pairsOf(content);
    const distance = input.has('similarTo') ? Number(fields.shift()?.[1]) : null;
    return {
      key: excerpt(key),
      fields: fields.slice(0, MAX_FIELDS).map(([name, value]) => ({
        name: excerpt(name),
        value: excerpt(value),
        isVector: vectorFields.some(({ source }) => source === name),
      })),
      moreFields: Math.max(0, fields.length - MAX_FIELDS),
      vectors: vectors
        .filter((vector) => vector.key === key)
        .map(({ field, components }) => ({
          field: field.name,
          dimensions: components.length,
          start: components.slice(0, PREVIEW_COMPONENTS),
        })),
      distance,
    };
  });
  const end = offset + PAGE_HITS;
  return { total: Number(total), hits, next: end < Number(total) ? String(end) : null };
};
