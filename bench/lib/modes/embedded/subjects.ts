/** Sets up one side of a row: fills its store, and returns the operation to time. */
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { isCollection, type Peer, type Row } from './rows.js';

export interface SubjectSpec {
  readonly subject: 'kvasir' | Peer;
  readonly row: Row;
  /** The repository, the folder with the peers' packages, and an empty folder. */
  readonly root: string;
  readonly packages: string;
  readonly dir: string;
  /** Of Valkey, for ioredis. */
  readonly port: number;
}

type Value = string | Buffer;
export type Operation = (key: string) => unknown;
// biome-ignore lint/suspicious/noExplicitAny: the packages are loaded by path, without their types
type Untyped = any;

const ELEMENT_BYTES = 20;
const TEXTS = {
  ascii: 'The quick brown fox jumps over the lazy dog. ',
  accents: 'Voilà le cœur déçu, mais son âme est plutôt naïve, et il rêve de partir un jour. ',
  cjk: 'いろはにほへと、色は匂へど散りぬるを。',
};

/** A flat string or a Buffer of at most `bytes` bytes. */
function makeValue({ values }: Row, bytes: number): Value {
  const filled = Buffer.alloc(bytes, TEXTS[values === 'buffers' ? 'ascii' : values]);
  return values === 'buffers' ? filled : filled.toString().replace(/\uFFFD$/, '');
}

export function keysOf(row: Row): string[] {
  const count = row.size >= 1000 ? 500 : 10_000;
  // A prime stride, so that consecutive keys are not neighbours in a sorted store.
  return Array.from({ length: count }, (_, i) => `key:${(i * 7919) % count}`);
}

/** The command that fills a key, and the length of what the row then reads from it. */
export function contentOf(row: Row): { fill: [string, ...Value[]]; length: number } {
  if (!isCollection(row)) {
    const value = makeValue(row, row.size);
    return { fill: ['SET', value], length: value.length };
  }
  const elements = Array.from({ length: row.size }, (_, i) => `${i}`.padStart(ELEMENT_BYTES, 'e'));
  if (row.command === 'LRANGE') return { fill: ['RPUSH', ...elements], length: row.size };
  return {
    fill: ['HSET', ...elements.flatMap((element, i) => [`field${i}`, element])],
    length: 2 * row.size,
  };
}

/** For Kvasir and ioredis, whose `call` methods take the same arguments. */
async function throughCommands(row: Row, client: Untyped, method: string): Promise<Operation> {
  const [fill, ...content] = contentOf(row).fill;
  for (const key of keysOf(row)) await client.call(fill, key, ...content);
  const [value] = content;
  const { command } = row;
  const call = client[method].bind(client);
  if (command === 'SET') return (key) => call('SET', key, value);
  if (command === 'LRANGE') return (key) => call('LRANGE', key, 0, -1);
  return (key) => call(command, key);
}

const callMethod = ({ values }: Row): string => (values === 'buffers' ? 'callBuffer' : 'call');

const SUBJECTS: Record<SubjectSpec['subject'], (spec: SubjectSpec) => Promise<Operation>> = {
  async kvasir({ row, root, dir }) {
    const { createServer } = await import(pathToFileURL(join(root, 'dist/bundle/index.js')).href);
    const files = row.hasAof ? { dir, appendonly: true, save: '' } : {};
    const server = createServer({ worker: row.way === 'worker', ...files });
    await server.listen();
    return throughCommands(row, server, `${callMethod(row)}${row.way === 'sync' ? 'Sync' : ''}`);
  },
  async ioredis({ row, root, port }) {
    const { Redis } = createRequire(join(root, 'package.json'))('ioredis');
    const client = new Redis({ port, host: '127.0.0.1' });
    await client.flushall();
    return throughCommands(row, client, callMethod(row));
  },
  async 'lmdb-js'({ row, packages, dir }) {
    const { open } = createRequire(join(packages, 'package.json'))('lmdb');
    const db = open({ path: dir, encoding: row.values === 'buffers' ? 'binary' : 'string', noSync: true });
    const [, value] = contentOf(row).fill;
    await Promise.all(keysOf(row).map((key) => db.put(key, value)));
    return (key) => db.get(key);
  },
  async 'better-sqlite3'({ row, packages, dir }) {
    const Database = createRequire(join(packages, 'package.json'))('better-sqlite3');
    const db = new Database(row.hasAof ? join(dir, 'data.db') : ':memory:');
    if (row.hasAof) db.exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = NORMAL');
    db.exec('CREATE TABLE entries (key TEXT PRIMARY KEY, value)');
    const set = db.prepare(
      'INSERT INTO entries VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value',
    );
    // SQLite writes no page if the row stays the same, so the values alternate from one pass to the next.
    const value = contentOf(row).fill[1] as string;
    const values = [value, Buffer.from(value).reverse().toString()];
    const keys = keysOf(row);
    let calls = 0;
    const operation: Operation = (key) => set.run(key, values[Math.floor(calls++ / keys.length) % 2]);
    keys.forEach(operation);
    return operation;
  },
};

export const setUp = (spec: SubjectSpec): Promise<Operation> => SUBJECTS[spec.subject](spec);
