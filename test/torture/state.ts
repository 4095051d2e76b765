/** Reads the whole logical state of servers with ordinary commands, and finds the first difference. */
import { quote } from '../interop/differential/resp.js';
import type { RespClient, RespValue } from '../support/resp-client.js';
import { DATABASES } from './dataset.js';
import { checkIndex, INDEXES, readDefinitions } from './indexes.js';
import { batchWrites } from './operation.js';
import { type Server, toRecord } from './server.js';

/** The aspects of one key ("type", "pending entries", ...), each a list in a canonical order. */
type Aspects = Record<string, readonly string[]>;
/** Indexed by `keyLabel`. */
export type State = Map<string, Aspects>;
/** Says whether two unequal items of an aspect are acceptable. */
export type Tolerance = (aspect: string, expected: string, actual: string) => boolean;

type Readable = Pick<Server, 'control' | 'call' | 'info'>;

export const keyLabel = (db: number, key: string): string => `db ${db} key ${JSON.stringify(key)}`;

/** The keys of one database, by name. */
export function keysOf(state: State, db: number): Map<string, Aspects> {
  const start = `db ${db} key `;
  const inDatabase = [...state].filter(([label]) => label.startsWith(start));
  return new Map(inDatabase.map(([label, aspects]) => [JSON.parse(label.slice(start.length)), aspects]));
}

/** A failed comparison. The report lists the commands on the keys in `labels`. */
export class Difference extends Error {
  constructor(
    message: string,
    readonly labels: readonly string[],
  ) {
    super(message);
  }
}

/** A listpack stores the score -0 as 0, and a reload may change a sorted set's encoding. */
export const withoutNegativeZero = (text: string): string => (text === '-0' ? '0' : text);

function streamAspects(reply: RespValue): Aspects {
  const stream = toRecord(reply);
  const groups = (stream.groups as RespValue[]).map(toRecord);
  const perGroup = (list: string, describe: (item: RespValue[]) => string): string[] =>
    groups.flatMap((group) =>
      (group[list] as RespValue[][]).map((item) => `${group.name}: ${describe(item)}`),
    );
  return {
    entries: (stream.entries as RespValue[]).map((entry) => JSON.stringify(entry)),
    counters: ['length', 'last-generated-id', 'max-deleted-entry-id', 'entries-added'].map(
      (name) => `${name} ${stream[name]}`,
    ),
    groups: groups.map(
      (group) => `${group.name}: at ${group['last-delivered-id']}, read ${group['entries-read']}`,
    ),
    'pending entries': perGroup(
      'pending',
      ([id, owner, , count]) => `${id} of ${owner}, deliveries ${count}`,
    ),
    'delivery times': perGroup('pending', ([id, , time]) => `${id} at ${time}`),
    consumers: perGroup('consumers', (item) => `${toRecord(item).name} with ${toRecord(item)['pel-count']}`),
  };
}

async function readValue(client: RespClient, key: string, type: string): Promise<Aspects> {
  const list = async (args: string[]): Promise<string[]> => {
    batchWrites(client);
    return (await client.pipeline([args]))[0] as string[];
  };
  switch (type) {
    case 'string':
      return { value: await list(['MGET', key]) };
    case 'list':
      return { elements: await list(['LRANGE', key, '0', '-1']) };
    case 'set':
      return { members: (await list(['SMEMBERS', key])).sort() };
    case 'zset':
      return { members: (await list(['ZRANGE', key, '0', '-1', 'WITHSCORES'])).map(withoutNegativeZero) };
    case 'hash': {
      const fields = (await list(['HKEYS', key])).sort();
      if (fields.length === 0) return { fields };
      const [values, deadlines] = await Promise.all([
        list(['HMGET', key, ...fields]),
        list(['HPEXPIRETIME', key, 'FIELDS', String(fields.length), ...fields]),
      ]);
      return { fields, values, 'field deadline': deadlines.map(String) };
    }
    case 'stream':
      return streamAspects(await client.send('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0));
    case 'pathhash': {
      const paths = (await list(['PHPATHSCAN', key, '0', 'COUNT', '1000000']))[1] as unknown as string[];
      const hashes = await Promise.all(paths.map((path) => list(['PHGETALL', key, path])));
      const pairs = (hash: string[]) => hash.flatMap((item, i) => (i % 2 ? [] : `${item}=${hash[i + 1]}`));
      return { paths, fields: hashes.map((hash) => JSON.stringify(pairs(hash).sort())) };
    }
    case 'vectorset': {
      const elements = await list(['VRANGE', key, '-', '+']);
      const each = async (...[command, ...options]: string[]) =>
        (await Promise.all(elements.map((name) => list([command!, key, name, ...options])))).map((reply) =>
          JSON.stringify(reply),
        );
      const [vectors, attributes] = await Promise.all([each('VEMB', 'RAW'), each('VGETATTR')]);
      return { elements, vectors, attributes };
    }
    case 'ReJSON-RL':
      return { text: await list(['JSON.MGET', key, '.']) };
    case 'MBbloomCF':
    case 'CMSk-TYPE':
    case 'TopK-TYPE':
    case 'TDIS-TYPE':
    case 'TSDB-TYPE':
      return { digest: await list(['DEBUG', 'DIGEST-VALUE', key]) };
    case 'bloomfltr':
    case 'MBbloom--': {
      const pieces: string[] = [];
      let cursor = '0';
      do {
        const [next, piece] = await list(['BF.SCANDUMP', key, cursor]);
        pieces.push(piece!);
        cursor = String(next);
      } while (cursor !== '0');
      return { pieces };
    }
    default:
      throw new Error(`cannot read ${quote(key)} of type ${type}`);
  }
}

/** Adds the server's search indexes to its state, and checks their answers against it. */
async function readIndexes(
  server: Readable,
  state: State,
  isWanted: (key: string) => boolean,
): Promise<void> {
  // Valkey has no such field. In a cluster, an index answers for the keys of other nodes too.
  const { search_number_of_indexes, cluster_enabled } = await server.info('search', 'cluster');
  if (!(Number(search_number_of_indexes) > 0) || cluster_enabled === '1') return;
  for (const db of DATABASES) {
    await server.call('SELECT', db);
    for (const [name, definition] of await readDefinitions((...args) => server.control.send(...args))) {
      state.set(`db ${db} index ${name}`, { type: ['index'], definition });
      if (INDEXES.includes(name))
        await checkIndex((...args) => server.call(...args), name, keysOf(state, db), isWanted);
    }
  }
}

/** The union of the servers' keys, search indexes and function libraries. No client may write meanwhile. */
export const readState = (...servers: Readable[]): Promise<State> => readKeys(servers, () => true);

/** Like `readState`, but reads only the wanted keys. Clients may write to the other keys meanwhile. */
export async function readKeys(
  servers: readonly Readable[],
  isWanted: (key: string) => boolean,
): Promise<State> {
  const state: State = new Map();
  for (const server of servers) {
    const client = server.control;
    for (const name of Object.keys(await server.info('keyspace'))) {
      const db = Number(name.slice('db'.length));
      const [, names] = await Promise.all([server.call('SELECT', db), server.call('KEYS', '*')]);
      const keys = (names as string[]).filter(isWanted).sort();
      const ask = (command: string) =>
        client.pipeline(keys.map((key) => [command, key])) as Promise<string[]>;
      const [types, deadlines] = await Promise.all([ask('TYPE'), ask('PEXPIRETIME')]);
      const values = await Promise.all(keys.map((key, i) => readValue(client, key, types[i]!)));
      for (const [i, key] of keys.entries()) {
        const label = keyLabel(db, key);
        if (state.has(label)) throw new Difference(`${label} exists twice`, [label]);
        state.set(label, { type: [types[i]!], deadline: [String(deadlines[i])], ...values[i] });
      }
    }
    await readIndexes(server, state, isWanted);
    for (const library of ((await server.call('FUNCTION', 'LIST', 'WITHCODE')) as RespValue[]).map(
      toRecord,
    )) {
      state.set(`library ${library.library_name}`, {
        type: ['library'],
        code: [String(library.library_code)],
      });
    }
  }
  return state;
}

/** Shows two unequal texts, starting shortly before their first differing byte. */
export function showDifference(expected: string | undefined, actual: string | undefined): string {
  let offset = 0;
  while (expected?.[offset] !== undefined && expected[offset] === actual?.[offset]) offset++;
  const from = offset < 60 ? 0 : offset - 20;
  const show = (text: string | undefined): string =>
    text === undefined ? 'nothing' : JSON.stringify(text.slice(from, from + 100));
  return `${from > 0 ? `from byte ${from}, ` : ''}expected ${show(expected)}, found ${show(actual)}`;
}

/** @throws the first `Difference` */
export function assertSameState(what: string, expected: State, actual: State, tolerate?: Tolerance): void {
  for (const label of new Set([...expected.keys(), ...actual.keys()])) {
    const [left, right] = [expected.get(label), actual.get(label)];
    for (const aspect of Object.keys({ ...left, ...right })) {
      const [wanted, found] = [left?.[aspect] ?? [], right?.[aspect] ?? []];
      for (let i = 0; i < Math.max(wanted.length, found.length); i++) {
        const [a, b] = [wanted[i], found[i]];
        if (a === b || (a !== undefined && b !== undefined && tolerate?.(aspect, a, b))) continue;
        throw new Difference(`${what}: ${label}, ${aspect}[${i}]: ${showDifference(a, b)}`, [label]);
      }
    }
  }
}
