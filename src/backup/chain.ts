/**
 * A chain that is being written, as the main thread sees it: its local files, and how much of them is committed.
 * The files stay open until they are copied, so a rewrite can delete them and a crash leaves none behind.
 */

import { close, fstatSync, type Stats } from 'node:fs';
import { check } from '../base/check.js';
import { monotonicMs } from '../base/clock.js';
import type { ChainHeader, Claim, Coverage, Span } from './archive/manifest.js';
import type { Extent, Result } from './upload/protocol.js';
import type { Uploader } from './upload/uploader.js';

const LONGEST_RETRY_DELAY_MS = 10_000;
const SLOW_UPLOAD_MS = 2000;
const MAX_REFUSALS = 3;
const FEW_SPANS = 200;
const MAX_SPAN_BYTES = 2 << 20;

/** A time in which the node has had the same claim. */
export interface Tenure {
  readonly claim: Claim;
  readonly since: number;
}

export class Chain {
  readonly startedAt = monotonicMs();
  /** No more is added. The chain closes when everything is published. */
  isSealed = false;
  publications = 0;
  /** The newest time that the store can restore from this chain. */
  publishedTo: number | null = null;
  /** Consecutive failed publications. */
  failures = 0;
  /** Consecutive publications in which only the manifest failed. */
  #refusals = 0;
  readonly #storedFiles = new Int32Array(new SharedArrayBuffer(4));
  /** The current increment's length is Infinity. */
  #files: Extent[] = [];
  #baseLength = 0;
  readonly #spans: Span[] = [];
  /** The spans that can no longer change and that the upload thread has, their size as JSON, and its sum over all uploads. */
  readonly #settled = { count: 0, bytes: 0, uploadedBytes: 0 };
  #first: { time: number; offset: number } | null = null;
  #hasNews = false;
  #publishing: Promise<Result> | null = null;
  #attemptedAt = -Infinity;
  readonly #peers = new Set<string>();
  readonly #closed = new Int32Array(new SharedArrayBuffer(4));

  constructor(
    readonly header: ChainHeader,
    private readonly uploader: Uploader,
  ) {}

  /** Takes over the descriptor of a complete file. */
  addBase(fd: number): void {
    check(this.#files.length === 0, 'a chain has one base, before its log');
    this.#baseLength = fstatSync(fd).size;
    this.#files.push({ stream: 'base', fd, offset: 0, length: this.#baseLength });
  }

  /** Takes over the descriptor. The previous increment must be complete. */
  addIncrement(fd: number): void {
    const previous = this.#files.at(-1);
    let offset = 0;
    if (previous?.stream === 'incr') {
      const length = fstatSync(previous.fd).size;
      this.#files[this.#files.length - 1] = { ...previous, length };
      offset = previous.offset + length;
    }
    this.#files.push({ stream: 'incr', fd, offset, length: Infinity });
  }

  /**
   * The span up to `time`, whose writes are within the `size` bytes that the current increment has `now`. Null if `time`
   * precedes the first call, because the base may have later writes.
   */
  spanUntil(time: number, size: number, { claim, since }: Tenure, now = time): Span | null {
    const end = (this.#files.at(-1)?.offset ?? 0) + size;
    this.#first ??= { time: now, offset: end };
    const from = Math.max(since, this.#first.time);
    return time < from ? null : { ...claim, from, to: time, end };
  }

  /** Makes a result of spanUntil() publishable. */
  commit(span: Span): void {
    const last = this.#spans.at(-1);
    check(span.from <= span.to && span.to >= (last?.to ?? 0), 'the times of a chain only advance');
    if (last?.from === span.from) this.#spans.pop();
    this.#spans.push(span);
    this.#hasNews = true;
  }

  addPeers(peers: readonly string[]): void {
    for (const peer of peers) this.#peers.add(peer);
  }

  get size(): { initialBytes: number; addedBytes: number } {
    const first = this.#first?.offset ?? 0;
    const addedBytes = (this.#spans.at(-1)?.end ?? first) - first;
    return { initialBytes: this.#baseLength + first, addedBytes };
  }

  /** Every manifest repeats all spans. A new chain is worth its base once that has cost as many bytes. */
  get hasTooManySpans(): boolean {
    const { count, bytes, uploadedBytes } = this.#settled;
    return count >= FEW_SPANS && (uploadedBytes > this.size.initialBytes || bytes > MAX_SPAN_BYTES);
  }

  get isRefused(): boolean {
    return this.#refusals >= MAX_REFUSALS;
  }

  /** Grows during a publication. */
  get storedFiles(): number {
    return Atomics.load(this.#storedFiles, 0);
  }

  /** What `publishedTo` becomes with the next publication. */
  get committedTo(): number {
    return this.#spans.at(-1)?.to ?? 0;
  }

  get isClosed(): boolean {
    return this.#closed[0] !== 0;
  }

  get isFinished(): boolean {
    return this.isSealed && !this.#hasNews && this.#publishing === null;
  }

  /** The store fails or is slow. */
  get isBehind(): boolean {
    return (
      this.failures > 0 || (this.#publishing !== null && monotonicMs() - this.#attemptedAt > SLOW_UPLOAD_MS)
    );
  }

  /** The deleted files whose disk space this chain keeps in use. */
  heldFiles(): Stats[] {
    return this.#files.map(({ fd }) => fstatSync(fd)).filter(({ nlink }) => nlink === 0);
  }

  isDue(intervalMs: number): boolean {
    const retryMs = Math.min(Math.min(intervalMs, 500) * 2 ** this.failures, LONGEST_RETRY_DELAY_MS);
    const delayMs = this.failures > 0 ? retryMs : this.isSealed ? 0 : intervalMs;
    return this.#hasNews && this.#publishing === null && monotonicMs() - this.#attemptedAt >= delayMs;
  }

  /** Copies what is committed. Precondition: isDue(). */
  async publish(settings: Coverage['settings'], audits = false): Promise<Result> {
    check(this.#publishing === null && !this.isClosed, 'an open chain has one publication at a time');
    const { to, end } = this.#spans.at(-1)!;
    const extents = this.#files
      .map((file) =>
        file.stream === 'base' ? file : { ...file, length: Math.min(file.length, end - file.offset) },
      )
      .filter(({ length }) => length > 0);
    this.#hasNews = false;
    this.#attemptedAt = monotonicMs();
    const settled = this.#settled;
    const keptSpans = settled.count;
    const spans = this.#spans.slice(keptSpans);
    for (const span of spans.slice(0, -1)) settled.bytes += JSON.stringify(span).length;
    settled.count = this.#spans.length - 1;
    this.#publishing = this.uploader.send({
      type: 'publish',
      header: this.header,
      coverage: { spans, peers: [...this.#peers], settings },
      keptSpans,
      audits,
      extents,
      firstOffset: this.#first!.offset,
      closed: this.#closed,
      storedFiles: this.#storedFiles,
    });
    const result = await this.#publishing;
    this.#publishing = null;
    this.#refusals = result.kind === 'refused' ? this.#refusals + 1 : 0;
    if (result.kind === 'done') {
      this.failures = 0;
      this.publications++;
      settled.uploadedBytes += settled.bytes;
      this.publishedTo = to;
      this.#release(({ stream, offset, length }) => stream === 'base' || offset + length <= end);
    } else {
      this.failures++;
      this.#hasNews = true;
    }
    return result;
  }

  /** Frees the files at once. What is not published by then is lost to the backup. */
  close(): void {
    if (Atomics.exchange(this.#closed, 0, 1) !== 0) return;
    this.#release(() => true);
    const { name } = this.header;
    void Promise.resolve(this.#publishing).then(() => this.uploader.send({ type: 'close', name }));
  }

  #release(isDone: (file: Extent) => boolean): void {
    // The last close of a deleted file frees its blocks, which is too slow for the event loop.
    for (const { fd } of this.#files.filter(isDone)) close(fd, () => {});
    this.#files = this.#files.filter((file) => !isDone(file));
  }
}
