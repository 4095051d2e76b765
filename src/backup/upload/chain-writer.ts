/** Copies one chain to the store, on the upload thread. Its memory holds a few parts, whatever the size of the data. */

import { readSync } from 'node:fs';
import { check } from '../../base/check.js';
import { monotonicMs } from '../../base/clock.js';
import { nextIteration } from '../../base/timers.js';
import { auditChain, DamageError } from '../archive/chain-reader.js';
import {
  encodeManifest,
  type Flush,
  MANIFEST,
  type Manifest,
  PART_BYTES,
  type Part,
  type Span,
  type StoredFile,
  sha256,
} from '../archive/manifest.js';
import { BackupError, inParallel, type Store } from '../store/store.js';
import { LogScanner } from './log-scanner.js';
import { compressPart, PARALLEL_WRITES, recycle } from './part-buffers.js';
import type { Extent, PublishRequest } from './protocol.js';

const PARTS_PER_INDEX = 128;
/** A manifest lists this many of the latest flushes. */
const MAX_FLUSHES = 200;
const AUDIT_INTERVAL_MS = 3600 * 1000;

let readBuffer: Buffer | undefined;

const numbered = (stem: string, number: number): string => `${stem}-${String(number).padStart(8, '0')}`;

/** The store works, but has not replaced the manifest. It may lock objects, or limit their versions. */
export class ManifestRefusedError extends BackupError {}

export class ChainWriter {
  /** A manifest with spans may have reached the store. */
  mayBeRestorable = false;
  readonly #store: Store;
  readonly #scanner = new LogScanner();
  readonly #streams = { base: { parts: 0, length: 0 }, incr: { parts: 0, length: 0 } };
  /** A retry sends the same bytes, because the attempt that seemed to fail may still arrive after it. */
  readonly #unwritten = new Map<string, Buffer>();
  readonly #indexes: StoredFile[] = [];
  readonly #parts: Part[] = [];
  #spans: Span[] = [];
  #flushes: Flush[] = [];
  #storedBytes = 0;
  /** The file whose absence shows that the chain was deleted. Null until the first manifest is written. */
  #probe: string | null = null;
  #auditedAt = monotonicMs();

  constructor(store: Store) {
    this.#store = store;
  }

  /**
   * Writes the new parts, and then the manifest. Calls must not overlap.
   * @throws BackupError, after which it can be called again, unless that is a DamageError.
   */
  async publish(request: PublishRequest): Promise<void> {
    const store = this.#store;
    this.#spans = this.#spans.slice(0, request.keptSpans ?? 0).concat(request.coverage.spans);
    const pathOf = (file: string): string => `${request.header.name}/${file}`;
    if (this.#probe === null) {
      await store.write(pathOf(MANIFEST), encodeManifest({ ...this.#manifest(request), spans: [] }));
      this.#probe = MANIFEST;
    }
    await inParallel(this.#filesToWrite(request), PARALLEL_WRITES, async (name) => {
      const bytes = this.#unwritten.get(name)!;
      await store.write(pathOf(name), bytes);
      this.#unwritten.delete(name);
      recycle(bytes);
      if (request.storedFiles) Atomics.add(request.storedFiles, 0, 1);
      if (this.#probe === MANIFEST) this.#probe = name;
      // A directory is written synchronously, and other chains must not wait for a whole base.
      await nextIteration();
    });
    const manifest = this.#manifest(request);
    check(this.#unwritten.size === 0, 'a manifest names only stored files');
    check(
      this.#spans.at(-1)!.end <= this.#streams.incr.length,
      'the stored log has the writes of every span',
    );
    if (!(await store.has(pathOf(this.#probe))))
      throw new DamageError(`${store.location}/${pathOf(this.#probe)} is missing.`);
    if (request.audits || monotonicMs() - this.#auditedAt >= AUDIT_INTERVAL_MS) {
      await auditChain(store, manifest);
      this.#auditedAt = monotonicMs();
    }
    this.mayBeRestorable = true;
    await store.write(pathOf(MANIFEST), encodeManifest(manifest)).catch((error: unknown) => {
      throw error instanceof BackupError ? new ManifestRefusedError(error.message) : error;
    });
  }

  #manifest({ header, coverage }: PublishRequest): Manifest {
    const files = { storedBytes: this.#storedBytes, indexes: this.#indexes, parts: this.#parts };
    return { ...header, ...coverage, spans: this.#spans, flushes: this.#flushes, ...files };
  }

  /** Yields names in `#unwritten`. A part is read only when a write is free for it. */
  *#filesToWrite(request: PublishRequest): Generator<string> {
    yield* [...this.#unwritten.keys()];
    for (const extent of request.extents) {
      while (this.#streams[extent.stream].length < extent.offset + extent.length) {
        yield this.#addPart(extent, request);
        if (this.#parts.length < PARTS_PER_INDEX) continue;
        const name = `${numbered('index', this.#indexes.length + 1)}.json`;
        this.#indexes.push(this.#addFile(name, Buffer.from(JSON.stringify(this.#parts.splice(0)))));
        yield name;
      }
    }
  }

  #addPart(extent: Extent, { header, closed, firstOffset }: PublishRequest): string {
    const stream = this.#streams[extent.stream];
    const position = stream.length - extent.offset;
    readBuffer ??= Buffer.allocUnsafe(PART_BYTES);
    const length = readSync(
      extent.fd,
      readBuffer,
      0,
      Math.min(PART_BYTES, extent.length - position),
      position,
    );
    if (Atomics.load(closed, 0) !== 0) throw new DamageError('The chain was closed.');
    if (length === 0) throw new DamageError('A file of the AOF was truncated.');
    const bytes = readBuffer.subarray(0, length);
    const isLog = extent.stream === 'incr';
    const { marks, flushes } = isLog ? this.#scanner.scan(bytes) : { marks: [], flushes: [] };
    this.#flushes = this.#flushes
      .concat(flushes.filter(({ offset }) => offset >= firstOffset))
      .slice(-MAX_FLUSHES);
    stream.length += length;
    const name = `${numbered(extent.stream, ++stream.parts)}.${isLog ? 'aof' : header.baseFormat}.gz`;
    const file = this.#addFile(name, compressPart(bytes));
    this.#parts.push({
      ...file,
      length,
      marks: marks.filter(([, offset]) => offset >= firstOffset),
      ...(isLog && { boundary: this.#scanner.boundary }),
    });
    return name;
  }

  #addFile(name: string, bytes: Buffer): StoredFile {
    this.#unwritten.set(name, bytes);
    this.#storedBytes += bytes.length;
    return { name, size: bytes.length, sha256: sha256(bytes) };
  }
}
