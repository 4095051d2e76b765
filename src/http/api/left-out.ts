/**
 * Finds the keys that a search index has left out. FT.INFO names only the last one of each field, even if that has been
 * corrected, so the keys under the index's prefixes are compared with its documents.
 */
import type { Connection, Value } from '../../client/connection.js';
import { countOf, listOf, recordOf } from '../replies.js';
import { type Bytes, type LeftOutKey, MAX_LEFT_OUT_KEYS } from './contract.js';
import { type Attribute, checkField } from './field-check.js';
import type { Endpoint } from './input.js';
import { excerpt, openDatabase, openKey, scanPage } from './keys.js';
import { QUERY_TIMEOUT_MS } from './search.js';

const PAGE_KEYS = 500;

interface LastFailure {
  readonly field: Attribute;
  readonly key: Bytes;
  readonly reason: Bytes;
}

/** The last failure of each field that has had one, in the order of the schema. */
function lastFailures(info: Readonly<Record<string, Value>>): LastFailure[] {
  const fields = listOf(info.attributes).map(recordOf);
  return listOf(info['field statistics']).flatMap((statistics, i) => {
    const errors = recordOf(recordOf(statistics)['Index Errors']);
    if (!countOf(errors['indexing failures'])) return [];
    const [key, reason] = [errors['last indexing error key'], errors['last indexing error']];
    return [{ field: fields[i]!, key: String(key), reason: String(reason) }];
  });
}

/**
 * A field's last failure can name this key although that field has been corrected. Each write records a failure for the
 * first invalid field only, so that is the one whose record is current.
 */
async function explain(
  node: Connection,
  key: Bytes,
  isJson: boolean,
  failures: readonly LastFailure[],
): Promise<LeftOutKey> {
  const verdicts = await Promise.all(failures.map(({ field }) => checkField(node, key, isJson, field)));
  const found = verdicts.find((verdict) => typeof verdict === 'object');
  const invalid = found && failures[verdicts.indexOf(found)];
  const unknown = failures.filter((_, i) => verdicts[i] === 'unknown');
  const suspects = invalid ? [invalid] : unknown.length > 0 ? unknown : failures;
  const reason = suspects.length === 1 && suspects[0]!.key === key ? suspects[0]!.reason : null;
  return {
    key: excerpt(key),
    fields: suspects.map(({ field }) => String(field.attribute)),
    value: found ? excerpt(found.invalid) : null,
    reason: reason ?? (invalid ? `Invalid value for a ${invalid.field.type} field` : null),
  };
}

export const findLeftOut: Endpoint<'left-out'> = async (session, input) => {
  const db = input.number('db');
  const index = input.requiredBytes('index');
  const node = await openDatabase(session, await session.dataNode(), db);
  const info = recordOf(await node.ask(['FT.INFO', index]));
  const definition = recordOf(info.index_definition);
  const type = definition.key_type === 'JSON' ? 'ReJSON-RL' : 'hash';
  const prefixes = listOf(definition.prefixes).map(String);
  const failures = lastFailures(info);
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
  const keys: LeftOutKey[] = [];
  for (const key of covered.filter((name) => !indexed.has(name))) {
    const owner = await openKey(session, key, db);
    // It may have been deleted or replaced.
    if ((await owner.request(['TYPE', key])) !== type) continue;
    if (keys.push(await explain(owner, key, type !== 'hash', failures)) === MAX_LEFT_OUT_KEYS) break;
  }
  return { keys, next };
};
