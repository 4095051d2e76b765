/** Reads the top level of a JSON document as rows of JSON text. */
import type { Connection } from '../../client/connection.js';
import { listOf } from '../replies.js';
import type { Bytes, ValueRow } from './contract.js';
import { positionRow } from './keys.js';

const kindOf = async (node: Connection, key: Bytes): Promise<string> =>
  String(await node.ask(['JSON.TYPE', key]));

export const isJsonArray = async (node: Connection, key: Bytes): Promise<boolean> =>
  (await kindOf(node, key)) === 'array';

/** Escapes only quotes and backslashes, as both dialects can. */
function pathOf(step: string | number | null): string {
  if (step === null) return '$';
  return typeof step === 'number' ? `$[${step}]` : `$["${step.replace(/["\\]/g, '\\$&')}"]`;
}

/** The JSON path of the row with this label, or of the whole document if `label` is null. */
export async function jsonPath(node: Connection, key: Bytes, label: Bytes | null): Promise<string> {
  if (label === null) return '$';
  const kind = await kindOf(node, key);
  if (kind === 'array' && /^\d{1,10}$/.test(label)) return pathOf(Number(label));
  return kind !== 'object' && kind !== 'array' && label === '$' ? '$' : pathOf(label);
}

/** The server's text of the value at a path, never parsed, so that numbers keep their digits. Null if there is none. */
export async function jsonText(node: Connection, key: Bytes, path: string): Promise<Bytes | null> {
  const matches = await node.ask(['JSON.GET', key, path]);
  return typeof matches === 'string' ? matches.slice(1, -1) || null : null;
}

/** The number of members or elements; 1 for any other value. */
export async function jsonLength(node: Connection, key: Bytes): Promise<number> {
  const kind = await kindOf(node, key);
  if (kind !== 'object' && kind !== 'array') return 1;
  return Number(await node.ask([kind === 'object' ? 'JSON.OBJLEN' : 'JSON.ARRLEN', key]));
}

export async function jsonRows(
  node: Connection,
  key: Bytes,
  start: number,
  end: number,
): Promise<ValueRow[]> {
  const kind = await kindOf(node, key);
  let steps: (string | number | null)[] = [null];
  if (kind === 'object')
    steps = listOf(await node.ask(['JSON.OBJKEYS', key]))
      .slice(start, end)
      .map(String);
  if (kind === 'array') steps = Array.from({ length: end - start }, (_, i) => start + i);
  return Promise.all(
    steps.map(async (step) => {
      const text = await jsonText(node, key, pathOf(step));
      return positionRow(step ?? '$', text ?? '');
    }),
  );
}
