/**
 * Finds the keys that a search index has left out. FT.INFO names only the last one of each field, even if that has been
 * corrected, so the keys under the index's prefixes are compared with its documents.
 */
import type { Value } from '../../client/connection.js';
import { countOf, listOf, recordOf } from '../replies.js';
import { type Bytes, type LeftOutKey, MAX_LEFT_OUT_KEYS } from './contract.js';
import type { Endpoint } from './input.js';
import { excerpt, openDatabase, openKey, scanPage } from './keys.js';
import { QUERY_TIMEOUT_MS } from './search.js';

const PAGE_KEYS = 500;

interface LastFailure {
  readonly field: Bytes;
  readonly key: Bytes;
  readonly reason: Bytes;
}

function lastFailureOf(statistics: Value): LastFailure[] {
  const { attribute, 'Index Errors': list } = recordOf(statistics);
  const errors = recordOf(list);
  if (!countOf(errors['indexing failures'])) return [];
  const [key, reason] = [errors['last indexing error key'], errors['last indexing error']];
  return [{ field: String(attribute), key: String(key), reason: String(reason) }];
}

function explain(key: Bytes, failures: readonly LastFailure[], newestReason: Value | undefined): LeftOutKey {
  const own = failures.filter((failure) => failure.key === key);
  const last = own.find(({ reason }) => reason === newestReason) ?? own[0];
  const fields = (last === undefined ? failures : [last]).map(({ field }) => field);
  return { key: excerpt(key), fields, reason: last?.reason ?? null };
}

export const findLeftOut: Endpoint<'left-out'> = async (session, input) => {
  const db = input.number('db');
  const index = input.requiredBytes('index');
  const node = await openDatabase(session, await session.dataNode(), db);
  const info = recordOf(await node.ask(['FT.INFO', index]));
  const definition = recordOf(info.index_definition);
  const type = definition.key_type === 'JSON' ? 'ReJSON-RL' : 'hash';
  const prefixes = listOf(definition.prefixes).map(String);
  const failures = listOf(info['field statistics']).flatMap(lastFailureOf);
  const pattern = prefixes.length === 1 ? `${prefixes[0]!.replace(/[*?[\]\\]/g, '\\$&')}*` : '*';
  const { names, next } = input.has('cursor')
    ? await scanPage(session, { db, pattern, type, start: input.bytes('cursor'), wanted: PAGE_KEYS })
    : { names: [], next: null };

  const covered = [...new Set([...failures.map(({ key }) => key), ...input.words('known'), ...names])].filter(
    (key) => prefixes.some((prefix) => key.startsWith(prefix)),
  );
  if (covered.length === 0) return { keys: [], next };
  const options = ['NOCONTENT', 'LIMIT', 0, covered.length, 'TIMEOUT', QUERY_TIMEOUT_MS];
  const found = await node.ask(['FT.SEARCH', index, '*', 'INKEYS', covered.length, ...covered, ...options]);
  const indexed = new Set(listOf(found).slice(1));
  const newestReason = recordOf(info['Index Errors'])['last indexing error'];
  const keys: LeftOutKey[] = [];
  for (const key of covered.filter((name) => !indexed.has(name))) {
    // It may have been deleted or replaced.
    if ((await (await openKey(session, key, db)).request(['TYPE', key])) !== type) continue;
    if (keys.push(explain(key, failures, newestReason)) === MAX_LEFT_OUT_KEYS) break;
  }
  return { keys, next };
};
