/** Lists keys, in a cluster across all primaries. */

import { createHash } from 'node:crypto';
import { startOf } from '../../base/printable.js';
import type { Connection, Value } from '../../client/connection.js';
import { selectDatabase } from '../../client/select.js';
import { HttpError } from '../errors.js';
import { countOf, listOf } from '../replies.js';
import { allOf, type Session } from '../session.js';
import type { Bytes, Excerpt, KeySummary, NodeId, ValueRow } from './contract.js';
import type { Endpoint } from './input.js';
import { scanReadings } from './patterns.js';

const PAGE_KEYS = 100;
/** A request ends after this many SCAN calls even without a match, and the console asks again. */
export const MAX_SCAN_CALLS = 50;
const MAX_SCAN_COUNT = 1000;
const EXCERPT_BYTES = 16 * 1024;

export function excerpt(value: Value | undefined): Excerpt {
  const bytes = String(value);
  return { bytes: startOf(bytes, EXCERPT_BYTES), length: bytes.length };
}

export const digestOf = (bytes: Bytes): string => createHash('sha256').update(bytes, 'latin1').digest('hex');

/** A row whose label may come to name another value. Long values can have the same excerpt. */
export function positionRow(label: Value, value: Bytes): ValueRow {
  const row = { label: excerpt(label), values: [excerpt(value)] };
  return value.length > EXCERPT_BYTES ? { ...row, digest: digestOf(value) } : row;
}

export async function openDatabase(session: Session, id: NodeId, db: number): Promise<Connection> {
  const node = await session.connect(id);
  await selectDatabase(node, db);
  return node;
}

/** Opens the database on the node that owns the key. */
export async function openKey(session: Session, key: Bytes, db: number): Promise<Connection> {
  if (!session.clustered) return openDatabase(session, await session.dataNode(), db);
  // The slot depends on the database.
  const home = await openDatabase(session, '', db);
  const slot = Number(await home.ask(['CLUSTER', 'KEYSLOT', key]));
  const owner = (await session.nodes()).find(({ slots }) => slots.has(slot));
  return openDatabase(session, owner?.id ?? '', db);
}

export async function nodesWithKeys(session: Session): Promise<NodeId[]> {
  if (!session.clustered) return [await session.dataNode()];
  return (await session.nodes()).filter(({ slots }) => slots.count > 0).map(({ id }) => id);
}

export interface ScanPage {
  /** Null in a cluster without slots. */
  readonly node: Connection | null;
  readonly names: Bytes[];
  readonly next: string | null;
}

/** Finds about `wanted` keys on one node. `start` is '' or an earlier `next`, which is `node id:SCAN cursor`. */
export async function scanPage(
  session: Session,
  {
    db,
    pattern,
    type,
    start,
    wanted,
  }: { db: number; pattern: Bytes; type: string; start: string; wanted: number },
): Promise<ScanPage> {
  const ids = await nodesWithKeys(session);
  if (ids.length === 0) return { node: null, names: [], next: null };
  let [id = '', cursor = ''] = (start || `${ids[0]}:0`).split(':');
  if (!ids.includes(id)) throw new HttpError(409, 'The cursor is out of date. Search again.');
  const filters = ['MATCH', pattern || '*', ...(type === '' ? [] : ['TYPE', type])];
  const node = await openDatabase(session, id, db);
  const names = new Set<string>();
  for (let calls = 1; calls <= MAX_SCAN_CALLS && names.size < wanted; calls++) {
    const count = Math.min(calls * PAGE_KEYS, MAX_SCAN_COUNT);
    const [next, found] = listOf(await node.ask(['SCAN', cursor, 'COUNT', count, ...filters]));
    for (const name of listOf(found)) names.add(String(name));
    cursor = String(next);
    if (cursor === '0') break;
  }
  const nextId = cursor === '0' ? ids[ids.indexOf(id) + 1] : id;
  return { node, names: [...names], next: nextId === undefined ? null : `${nextId}:${cursor}` };
}

export const scanKeys: Endpoint<'keys'> = async (session, input) => {
  const filter = { db: input.number('db'), type: input.bytes('type'), wanted: PAGE_KEYS };
  const { items, next } = await scanReadings(
    input.bytes('pattern'),
    input.bytes('cursor'),
    async (pattern, start) => {
      const { node, names, next } = await scanPage(session, { ...filter, pattern, start });
      return { items: await allOf(names.map((name) => summarize(node!, name))), next };
    },
  );
  return { keys: items.filter((key) => key.type !== 'none'), next };
};

async function summarize(node: Connection, name: string): Promise<KeySummary> {
  const [type, ttl] = await Promise.all([node.request(['TYPE', name]), node.request(['PTTL', name])]);
  return { name: excerpt(name), type: typeof type === 'string' ? type : null, ttlMs: countOf(ttl) };
}
