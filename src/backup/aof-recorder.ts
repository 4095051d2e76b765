/** Records chains from the AOF. A chain begins with the AOF's present files, and takes in each later increment. */

import { openSync } from 'node:fs';
import { check } from '../base/check.js';
import { monotonicMs } from '../base/clock.js';
import { strerror } from '../base/errno.js';
import type { Span } from './archive/manifest.js';
import type { Chain, Tenure } from './chain.js';
import type { Recorder, RecorderContext } from './recorder.js';

/** A new chain starts when the log has grown by this factor and this size, which bounds the time of a restore. */
const MAX_GROWTH = 4;
const MIN_GROWTH_BYTES = 256 << 20;
const MAX_UNCOMMITTED = 100;

export class AofRecorder implements Recorder {
  readonly #context: RecorderContext;
  /** At most two, the older first. The older continues while the newer one's base is copied. */
  #chains: Chain[] = [];
  #uncommitted: { chain: Chain; span: Span; lastWrite: number }[] = [];
  #previous: { time: number; size: number; tenure: Tenure | null } | null = null;

  constructor(context: RecorderContext) {
    this.#context = context;
    context.aof.observe({
      incrementStarted: (path) => this.#addIncrement(path),
      interrupted: () => this.#sealAll(),
    });
  }

  sample(now: number, tenure: Tenure | null): void {
    const { native, shard } = this.#context;
    const { size, waiting, error } = native.aof.state();
    const previous = this.#previous;
    this.#previous = { time: now, size, tenure };
    this.#dropRefused();
    this.#chains = this.#chains.filter(({ isClosed }) => !isClosed);
    // A running fsync can postpone the AOF's write. If the file has grown, it still has all writes up to the previous sample.
    const hasGrown = previous !== null && previous.tenure === tenure && size > previous.size;
    const time = waiting === 0 ? now : hasGrown ? previous.time : null;
    if (tenure !== null && time !== null && error === 0) {
      if (this.#needsChain) this.#startChain();
      const lastWrite = shard.lastWrite();
      for (const chain of this.#chains) {
        const span = chain.spanUntil(time, size, tenure, now);
        if (span !== null && this.#uncommitted.length < MAX_UNCOMMITTED)
          this.#uncommitted.push({ chain, span, lastWrite });
      }
    }
    while (this.#uncommitted.length > 0 && shard.isCommitted(this.#uncommitted[0]!.lastWrite)) {
      const { chain, span } = this.#uncommitted.shift()!;
      chain.commit(span);
    }
    // The second publication has the writes that came in while the base was copied.
    if ((this.#chains[1]?.publications ?? 0) >= 2) this.#chains.shift()!.isSealed = true;
  }

  stop(): void {
    this.#context.aof.observe(null);
    this.#sealAll();
  }

  get #needsChain(): boolean {
    const [chain, successor] = this.#chains;
    if (chain === undefined) return true;
    if (successor !== undefined || chain.publications === 0) return false;
    if (chain.failures > 0) return chain.isRefused;
    const { initialBytes, addedBytes } = chain.size;
    return (
      this.#isOld(chain) ||
      chain.hasTooManySpans ||
      addedBytes > Math.max(MIN_GROWTH_BYTES, MAX_GROWTH * initialBytes)
    );
  }

  #isOld({ startedAt }: Chain): boolean {
    return monotonicMs() - startedAt >= this.#context.config.int('backup-base-interval') * 1000;
  }

  /**
   * Gives up a refused chain that cannot get a successor. One that was never stored first waits out the base interval, so that
   * a locked bucket does not fill up with bases.
   */
  #dropRefused(): void {
    const chain = this.#chains.at(-1);
    if (chain?.isRefused && (chain.publications === 0 ? this.#isOld(chain) : this.#chains.length > 1))
      this.#context.giveUp(chain, 'The store does not let its manifest be replaced.');
  }

  #startChain(): void {
    const { aof } = this.#context;
    const files = aof.hasBase ? aof.paths : null;
    if (files === null) return;
    const baseFormat = files.base?.toString().endsWith('.rdb') ? 'rdb' : 'aof';
    const chain = this.#context.startChain({ baseFormat, snapshotIntervalMs: null });
    if (chain === null) return;
    if (files.base !== null) this.#open(chain, files.base, 'addBase');
    for (const path of files.increments) this.#open(chain, path, 'addIncrement');
    if (!chain.isClosed) this.#chains.push(chain);
    check(this.#chains.length <= 2, 'a chain has at most one successor');
  }

  #addIncrement(path: Buffer): void {
    this.#previous = null;
    for (const chain of this.#chains) this.#open(chain, path, 'addIncrement');
  }

  #open(chain: Chain, path: Buffer, add: 'addBase' | 'addIncrement'): void {
    try {
      if (!chain.isClosed) chain[add](openSync(path, 'r'));
    } catch (error) {
      this.#context.giveUp(chain, `Cannot read ${path}: ${strerror(error)}`);
    }
  }

  #sealAll(): void {
    for (const chain of this.#chains.splice(0)) chain.isSealed = true;
    this.#uncommitted = [];
    this.#previous = null;
  }
}
