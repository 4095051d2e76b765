/** Reads one page of a value of any type. */
import { isListedType, KEY_TYPES, type KeyTypeInfo, type ListedType } from '../../base/key-types.js';
import type { Connection, Value } from '../../client/connection.js';
import { HttpError } from '../errors.js';
import { countOf, listOf, pairsOf, recordOf } from '../replies.js';
import { type Bytes, MAX_WHOLE_BYTES, type StreamGroups, type ValuePage } from './contract.js';
import type { Endpoint } from './input.js';
import { jsonLength, jsonRows, jsonText } from './json-values.js';
import { excerpt, MAX_SCAN_CALLS, openKey, positionRow } from './keys.js';
import { type Scanned, scanReadings } from './patterns.js';
import { readSeries } from './series-values.js';
import { readEstimates } from './sketch-values.js';

const STRING_PAGE_BYTES = 16_000;
const PAGE_ROWS = 100;
/** The most pages' worth of elements that one call of a filtered scan visits. */
const MAX_SCAN_PAGES = 10;
const PATH_FIELDS = 20;
const VECTOR_NUMBERS = 8;
const MAX_GROUPS = 100;
/** A page of large elements has fewer rows, to stay near this size. */
const PAGE_BYTES = 2 ** 20;

interface PageRequest {
  readonly node: Connection;
  readonly key: Bytes;
  readonly cursor: string;
  /** '' for all elements. */
  readonly pattern: Bytes;
  readonly count: number;
  readonly length: number;
  readonly memory: number | null;
}

type Rows = Pick<ValuePage, 'rows' | 'next' | 'json' | 'groups'>;

const nextOffset = (end: number, length: number): string | null => (end < length ? String(end) : null);
const nextCursor = (cursor: unknown): string | null => (cursor === '0' ? null : String(cursor));

const ifShort = (text: Bytes | null): Bytes | null =>
  text !== null && text.length <= MAX_WHOLE_BYTES ? text : null;

function offsetOf(cursor: string): number {
  if (!/^\d{0,15}$/.test(cursor)) throw new HttpError(400, 'cursor: expected an offset.');
  return Number(cursor);
}

async function readString({ node, key, cursor, length }: PageRequest): Promise<Rows> {
  const start = offsetOf(cursor);
  const read = String(await node.ask(['GETRANGE', key, start, start + STRING_PAGE_BYTES + 2]));
  // Up to three more bytes complete a UTF-8 character.
  const bytes = read.slice(0, STRING_PAGE_BYTES) + /^[\x80-\xbf]*/.exec(read.slice(STRING_PAGE_BYTES))![0];
  const mayBeJson = start === 0 && length <= MAX_WHOLE_BYTES && /^[ \t\r\n]*[[{]/.test(bytes);
  return {
    rows: [{ label: excerpt(start), values: [excerpt(bytes)] }],
    next: nextOffset(start + bytes.length, length),
    json: mayBeJson ? ifShort(String(await node.ask(['GETRANGE', key, 0, MAX_WHOLE_BYTES]))) : null,
  };
}

async function readList({ node, key, cursor, count, length }: PageRequest): Promise<Rows> {
  const start = offsetOf(cursor);
  const items = listOf(await node.ask(['LRANGE', key, start, start + count - 1]));
  const rows = items.map((item, i) => positionRow(start + i, String(item)));
  return { rows, next: nextOffset(start + count, length) };
}

type ScanCommand = 'HSCAN' | 'SSCAN' | 'ZSCAN';

/** Scans until it has about `count` matches. A request ends after MAX_SCAN_CALLS even without one. */
async function scanMatches(
  command: ScanCommand,
  { node, key, cursor, pattern, count }: PageRequest,
): Promise<Scanned<Value>> {
  const wanted = command === 'SSCAN' ? count : 2 * count;
  const filter = pattern === '' ? [] : ['MATCH', pattern];
  const maxCalls = pattern === '' ? 1 : MAX_SCAN_CALLS;
  let items: Value[] = [];
  let next: string | null = cursor || '0';
  for (let calls = 1; calls <= maxCalls && next !== null && items.length < wanted; calls++) {
    const options = ['COUNT', count * Math.min(calls, MAX_SCAN_PAGES), ...filter];
    const [end, found] = listOf(await node.ask([command, key, next, ...options]));
    items = items.concat(listOf(found));
    next = nextCursor(end);
  }
  return { items, next };
}

const scanElements = (command: ScanCommand, request: PageRequest): Promise<Scanned<Value>> =>
  scanReadings(request.pattern, request.cursor, (pattern, cursor) =>
    scanMatches(command, { ...request, pattern, cursor }),
  );

async function readSortedSet(request: PageRequest): Promise<Rows> {
  const { node, key, cursor, pattern, count, length } = request;
  const rowsOf = (items: Value) =>
    pairsOf(items).map(([member, score]) => ({ label: excerpt(score), values: [excerpt(member)] }));
  if (pattern !== '') {
    const { items, next } = await scanElements('ZSCAN', request);
    return { rows: rowsOf(items), next };
  }
  const start = offsetOf(cursor);
  const rows = rowsOf(await node.ask(['ZRANGE', key, start, start + count - 1, 'WITHSCORES']));
  return { rows, next: nextOffset(start + count, length) };
}

async function readSet(request: PageRequest): Promise<Rows> {
  const { items, next } = await scanElements('SSCAN', request);
  return { rows: items.map((member) => ({ label: null, values: [excerpt(member)] })), next };
}

async function readHash(request: PageRequest): Promise<Rows> {
  const { node, key } = request;
  const { items, next } = await scanElements('HSCAN', request);
  const pairs = pairsOf(items);
  const fields = pairs.map(([field]) => field);
  const ttls =
    fields.length === 0 ? [] : listOf(await node.request(['HPTTL', key, 'FIELDS', fields.length, ...fields]));
  const rows = pairs.map(([field, value], i) => ({
    label: excerpt(field),
    values: [excerpt(value)],
    ttlMs: countOf(ttls[i]),
  }));
  return { rows, next };
}

async function readGroups(node: Connection, key: Bytes): Promise<StreamGroups | null> {
  const groups = await node.request(['XINFO', 'GROUPS', key]);
  if (!Array.isArray(groups)) return null;
  const shown = groups
    .slice(0, MAX_GROUPS)
    .map(recordOf)
    .map((group) => ({
      name: excerpt(group.name),
      consumers: Number(group.consumers),
      pending: Number(group.pending),
      lag: countOf(group.lag),
      lastDeliveredId: String(group['last-delivered-id']),
    }));
  return { shown, total: groups.length };
}

/** Newest entries first. */
async function readStream({ node, key, cursor, count }: PageRequest): Promise<Rows> {
  const entries = listOf(await node.ask(['XREVRANGE', key, cursor || '+', '-', 'COUNT', count + 1]));
  const rows = entries
    .map(listOf)
    .map(([id, items]) => ({ label: excerpt(id), values: listOf(items).map(excerpt) }));
  return {
    rows: rows.slice(0, count),
    next: rows[count]?.label.bytes ?? null,
    groups: await readGroups(node, key),
  };
}

async function readJson({ node, key, cursor, count, length, memory }: PageRequest): Promise<Rows> {
  const start = offsetOf(cursor);
  const end = Math.min(start + count, length);
  // The text's length is known only after reading it, so use the memory usage to skip large documents.
  const mayBeShort = start === 0 && memory !== null && memory <= 8 * MAX_WHOLE_BYTES;
  return {
    rows: await jsonRows(node, key, start, end),
    next: nextOffset(end, length),
    json: mayBeShort ? ifShort(await jsonText(node, key, '$')) : null,
  };
}

/** For a type that cannot list its items, the rows are its properties. */
async function readProperties(
  node: Connection,
  key: Bytes,
  { command, count }: NonNullable<KeyTypeInfo['summary']>,
): Promise<Rows & { length: number }> {
  const properties = pairsOf(await node.ask([command, key]));
  const rows = properties.map(([name, value]) => ({
    label: excerpt(name),
    values: [excerpt(String(value ?? 'none'))],
  }));
  return { length: Number(properties.find(([name]) => name === count)?.[1] ?? 0), rows, next: null };
}

/** A row has a path and some of its fields. */
async function readPathHash({ node, key, cursor, count }: PageRequest): Promise<Rows> {
  const [next, paths] = listOf(await node.ask(['PHPATHSCAN', key, cursor || 0, 'COUNT', count]));
  const rows = listOf(paths).map(async (path) => {
    const [, items] = listOf(await node.ask(['PHSCAN', key, String(path), 0, 'COUNT', PATH_FIELDS]));
    return {
      label: excerpt(path),
      values: listOf(items)
        .slice(0, 2 * PATH_FIELDS)
        .map(excerpt),
    };
  });
  return { rows: await Promise.all(rows), next: nextCursor(next) };
}

/** A row has an element, its attributes and the start of its vector. The cursor is a start of VRANGE. */
async function readVectorSet({ node, key, cursor, count }: PageRequest): Promise<Rows> {
  const names = listOf(await node.ask(['VRANGE', key, cursor || '-', '+', count + 1])).map(String);
  const rows = names.slice(0, count).map(async (name) => {
    const [attributes, vector] = await Promise.all([
      node.ask(['VGETATTR', key, name]),
      node.ask(['VEMB', key, name]),
    ]);
    // The element may have been removed meanwhile.
    const numbers = listOf(vector ?? []);
    const shown = numbers.slice(0, VECTOR_NUMBERS).map((number) => Number(Number(number).toPrecision(4)));
    const text = `${shown.join(', ')}${numbers.length > shown.length ? ', ...' : ''}`;
    return { label: excerpt(name), values: [excerpt(attributes ?? ''), excerpt(text)] };
  });
  return { rows: await Promise.all(rows), next: names.length > count ? `[${names[count]}` : null };
}

interface Reader {
  /** For a type without `elements` in KEY_TYPES. */
  length?(node: Connection, key: Bytes): Promise<unknown>;
  read(request: PageRequest): Promise<Rows>;
}

const READERS: Readonly<Record<ListedType, Reader>> = {
  string: { read: readString },
  list: { read: readList },
  set: { read: readSet },
  zset: { read: readSortedSet },
  hash: { read: readHash },
  stream: { read: readStream },
  pathhash: { read: readPathHash },
  vectorset: { read: readVectorSet },
  'ReJSON-RL': { length: jsonLength, read: readJson },
};

function lengthOf(type: ListedType, node: Connection, key: Bytes): Promise<unknown> | undefined {
  const command = KEY_TYPES.get(type)?.elements?.command;
  return command === undefined ? READERS[type].length?.(node, key) : node.ask([command, key]);
}

export const readValue: Endpoint<'value'> = async (session, input) => {
  const key = input.bytes('key');
  const node = await openKey(session, key, input.number('db'));
  const [, type, ttl, memory, encoding] = await Promise.all([
    // Looking at a key should not protect it from eviction.
    node.request(['CLIENT', 'NO-TOUCH', 'ON']),
    node.ask(['TYPE', key]).then(String),
    node.ask(['PTTL', key]),
    node.request(['MEMORY', 'USAGE', key]).then(countOf),
    node.request(['OBJECT', 'ENCODING', key]),
  ]);
  const summary = {
    type,
    ttlMs: countOf(ttl),
    memory,
    encoding: typeof encoding === 'string' ? encoding : null,
  };
  if (type === 'TSDB-TYPE') return { ...summary, ...(await readSeries(node, key)) };
  const properties = KEY_TYPES.get(type)?.summary;
  if (properties)
    return {
      ...summary,
      ...(await readProperties(node, key, properties)),
      ...(await readEstimates(node, key, summary)),
    };
  if (!isListedType(type)) return { ...summary, length: 0, rows: [], next: null };
  const length = Number((await lengthOf(type, node, key)) ?? 0);
  const count = Math.max(1, Math.min(PAGE_ROWS, Math.floor((PAGE_BYTES * length) / (memory || 1))));
  const cursor = input.has('cursorType') && input.bytes('cursorType') !== type ? '' : input.bytes('cursor');
  const pattern = input.bytes('pattern');
  return {
    ...summary,
    length,
    ...(await READERS[type].read({ node, key, cursor, pattern, count, length, memory })),
  };
};
