/** Reads the files of a chain, and checks each against the manifest. Every function throws BackupError. */

import { promisify } from 'node:util';
import { gunzip } from 'node:zlib';
import { freeBuffer } from '../../base/free-buffer.js';
import { BackupError, inParallel, type Store } from '../store/store.js';
import {
  CHAIN_FILE,
  decodeManifest,
  isBasePart,
  MANIFEST,
  type Manifest,
  PART_BYTES,
  type Part,
  type StoredFile,
  sha256,
} from './manifest.js';
import type { Piece } from './timeline.js';

/** A quiet server writes thousands of small parts, so the store's latency matters more than its speed. */
const READ_AHEAD = 32;
const READ_AHEAD_BYTES = 4 * PART_BYTES;

/** The store works, but a file is missing or differs from what was written. */
export class DamageError extends BackupError {}

export async function readManifest(store: Store, name: string): Promise<Manifest> {
  const path = `${store.location}/${name}/${MANIFEST}`;
  const bytes = await store.read(`${name}/${MANIFEST}`);
  if (bytes === null) throw new DamageError(`${path} is missing.`);
  return decodeManifest(bytes, name, path);
}

async function readChecked(store: Store, chain: Manifest, file: StoredFile): Promise<Buffer> {
  const path = `${chain.name}/${file.name}`;
  const bytes = CHAIN_FILE.test(file.name) ? await store.read(path) : null;
  if (bytes === null) throw new DamageError(`${store.location}/${path} is missing.`);
  if (sha256(bytes) !== file.sha256)
    throw new DamageError(`${store.location}/${path} is damaged: its checksum is wrong.`);
  return bytes;
}

/** The parts of the base and then of the log. */
export async function listParts(store: Store, chain: Manifest): Promise<Part[]> {
  const indexed: Part[][] = [];
  await inParallel(chain.indexes.entries(), READ_AHEAD, async ([i, index]) => {
    indexed[i] = JSON.parse((await readChecked(store, chain, index)).toString());
  });
  return [...indexed.flat(), ...chain.parts];
}

async function readPart(store: Store, chain: Manifest, part: Part): Promise<Buffer> {
  const stored = await readChecked(store, chain, part);
  const options = { chunkSize: Math.min(part.length, PART_BYTES) + 64, maxOutputLength: PART_BYTES };
  const contents = await promisify(gunzip)(stored, options);
  freeBuffer(stored);
  return contents;
}

/** Yields the uncompressed contents in order. Each buffer is freed when the next is asked for. */
export async function* readParts(
  store: Store,
  chain: Manifest,
  parts: readonly Part[],
): AsyncGenerator<Buffer> {
  const ahead: Promise<Buffer>[] = [];
  let aheadBytes = 0;
  for (const part of parts) {
    const contents = readPart(store, chain, part);
    contents.catch(() => {}); // it throws when its turn comes
    ahead.push(contents);
    aheadBytes += part.length;
    const limit = part === parts.at(-1) ? 1 : READ_AHEAD;
    while (ahead.length >= limit || aheadBytes >= READ_AHEAD_BYTES) {
      const bytes = await ahead.shift()!;
      aheadBytes -= bytes.length;
      yield bytes;
      freeBuffer(bytes);
    }
  }
}

/** Checks that every part is there and has its size, without reading it. */
export async function auditChain(store: Store, chain: Manifest): Promise<void> {
  const sizes = await store.files(chain.name);
  for (const { name, size } of await listParts(store, chain)) {
    if (sizes.get(name) === size) continue;
    const problem = sizes.has(name) ? 'damaged: its size is wrong' : 'missing';
    throw new DamageError(`${store.location}/${chain.name}/${name} is ${problem}.`);
  }
}

/** The offset at which the piece's log ends. */
function endOfLog({ span, time, isSpanEnd }: Piece, log: readonly Part[]): number {
  if (isSpanEnd) return span.end;
  const later = log.flatMap(({ marks }) => marks).find(([second]) => second * 1000 >= time);
  return Math.min(span.end, later?.[1] ?? Infinity);
}

export function neededParts(
  piece: Piece,
  parts: readonly Part[],
): { base: Part[]; log: Part[]; logLength: number } {
  const log = parts.filter((part) => !isBasePart(part));
  const logLength = endOfLog(piece, log);
  let count = 0;
  for (let offset = 0; offset < logLength; count++) offset += log[count]!.length;
  return { base: parts.filter(isBasePart), log: log.slice(0, count), logLength };
}
