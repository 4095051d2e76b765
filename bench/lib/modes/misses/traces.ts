/** The sequences of keys that --misses replays. */
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';

export interface Trace {
  readonly name: string;
  /** Keys, numbered from 0 in the order of their first request. */
  readonly requests: readonly number[];
  /** By key: the recorded size, or a generated one. */
  readonly sizes: readonly number[];
  /** A key expires so many requests after it was stored. */
  readonly lifetime?: number;
}

type Request = readonly [key: string | number, size?: number];

const GENERATED = { requests: 150_000, keys: 40_000, exponent: 0.9 };
const MAX_GENERATED_SIZE = 65_536;

/** Park and Miller's generator, between 0 and 1 exclusive. */
export function uniform(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state * 48_271) % 2_147_483_647;
    return state / 2_147_483_647;
  };
}

function traceOf(name: string, requests: readonly Request[]): Trace {
  if (requests.length === 0) throw new Error(`${name} has no requests`);
  const random = uniform(20_180_409);
  const normal = () => Math.sqrt(-2 * Math.log(random())) * Math.cos(2 * Math.PI * random());
  const numbers = new Map<string | number, number>();
  const sizes: number[] = [];
  for (const [key, size] of requests) {
    if (numbers.has(key)) continue;
    numbers.set(key, sizes.length);
    sizes.push(size ?? Math.min(MAX_GENERATED_SIZE, Math.ceil(Math.exp(6 + 1.2 * normal()))));
  }
  return { name, sizes, requests: requests.map(([key]) => numbers.get(key)!) };
}

export function generatedTraces(): Trace[] {
  const random = uniform(1);
  const rest = 1 - GENERATED.exponent;
  const zipf = () => Math.floor((1 + random() * (GENERATED.keys ** rest - 1)) ** (1 / rest));
  const generate = (name: string, keyAt: (i: number) => number) =>
    traceOf(
      name,
      Array.from({ length: GENERATED.requests }, (_, i) => [keyAt(i)]),
    );
  return [
    generate('zipf', zipf),
    { ...generate('zipf-ttl', zipf), lifetime: 20_000 },
    generate('scans', (i) => (i % 25_000 < 20_000 ? zipf() : -i)),
    generate('shifting', (i) => zipf() + Math.floor(i / 30_000) * GENERATED.keys),
  ];
}

function parseLines(name: string, text: string, limit: number): Request[] {
  const lines = text
    .trim()
    .split(/\s*[\r\n]\s*/, limit + 1)
    .filter(Boolean);
  const rows = lines.map((line) =>
    line.split(/\s*[,;\t]\s*| +/).map((cell) => cell.replace(/^"(.*)"$/, '$1')),
  );
  const header = rows[0]?.map((cell) => cell.toLowerCase()) ?? [];
  const named = header.findIndex((cell) => cell === 'key' || cell === 'lbn');
  const [keyAt, sizeAt] = named < 0 ? [0, header.length > 1 ? 1 : -1] : [named, header.indexOf('size')];
  return rows
    .slice(named < 0 ? 0 : 1)
    .slice(0, limit)
    .map((cells, i) => {
      const key = cells[keyAt];
      if (
        key === undefined ||
        cells.length !== header.length ||
        (sizeAt >= 0 && !/^\d{1,8}$/.test(cells[sizeAt]!))
      )
        throw new Error(
          `${name}, request ${i + 1}: expected "key" or "key,size" on each line, or a header that names these columns`,
        );
      return sizeAt < 0 ? [key] : [key, Math.max(1, Number(cells[sizeAt]))];
    });
}

/** Reads up to `limit` requests from text, or from a binary file of 32-bit keys. */
export function readTrace(path: string, limit: number): Trace {
  const name = basename(path);
  if (/\.(xz|gz|zst|zip|bz2)$/.test(name)) throw new Error(`${name} is compressed: unpack it first`);
  const bytes = readFileSync(path);
  const isUtf16 = bytes[0] === 0xff && bytes[1] === 0xfe;
  if (isUtf16 || !bytes.includes(0))
    return traceOf(name, parseLines(name, bytes.toString(isUtf16 ? 'utf16le' : 'utf8'), limit));
  if (bytes.length % 4 !== 0) throw new Error(`${name} is neither text nor a sequence of 32-bit keys`);
  return traceOf(
    name,
    Array.from({ length: Math.min(limit, bytes.length / 4) }, (_, i) => [bytes.readInt32BE(4 * i)]),
  );
}
