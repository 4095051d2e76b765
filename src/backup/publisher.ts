/** Gets a server's chains into the store, within limits of disk space, and applies retention. */

import { statfsSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { check } from '../base/check.js';
import { monotonicMs } from '../base/clock.js';
import { Deadline } from '../base/deadline.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Log } from '../base/log.js';
import { sleep } from '../base/timers.js';
import type { Config } from '../config/config.js';
import { parameters } from '../config/parameters.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import { affectsLoading, type ChainHeader, formatTime, wholeSettings } from './archive/manifest.js';
import { tierSettings } from './archive/tier-settings.js';
import { Chain } from './chain.js';
import type { BackupShard } from './shard.js';
import type { BackupStatus } from './status.js';
import { Uploader } from './upload/uploader.js';
import { settingWarnings } from './warnings.js';

const MAX_CHAINS = 4;
const MAX_HELD_FILES = 64;
const MIN_DISK_LIMIT = 1 << 30;
const MIN_FREE_BYTES = 64 << 20;
const LONGEST_RESTART_DELAY_MS = 60_000;
const LONGEST_PRUNE_INTERVAL_MS = 3600 * 1000;
const CONFLICT_INTERVAL_MS = 60_000;
/** After the clock has jumped ahead, retention waits this long for a correction. */
const CLOCK_DOUBT_MS = 24 * 3600 * 1000;
const LOADING_PARAMETERS = parameters.map(({ name }) => name).filter(affectsLoading);

export interface PublisherDependencies {
  readonly aof: AppendOnlyFile;
  readonly boundary: ErrorBoundary;
  readonly config: Config;
  readonly log: Log;
  readonly shard: BackupShard;
}

export class Publisher {
  /** The time that BGSAVE BACKUP has last asked for. It is published without delay. */
  requestedTime = 0;
  #chains: Chain[] = [];
  #uploader: Uploader;
  /** The chains given up since the last publication, and when the next may start. */
  #setbacks = { count: 0, until: 0 };
  /** Infinity while retention runs. */
  #prunedAt = -Infinity;
  /** The last `requestedTime` whose data retention has seen in the store. */
  #checkedRequest = 0;
  #retentionWaitsUntil: number | null = null;
  /** `location` as it was configured. */
  readonly #destination: string;
  #storeDevice: number | undefined;
  /** The revision of the configuration that the warnings are about. */
  #checkedRevision = -1;

  constructor(
    private readonly location: string,
    private readonly status: BackupStatus,
    private readonly deps: PublisherDependencies,
    private readonly beforePublish: (chain: Chain) => void,
  ) {
    this.#destination = deps.config.str('backup-to');
    // A replica starts the thread too, so that it does not depend on files that an upgrade replaces before its promotion.
    this.#uploader = new Uploader(location);
  }

  get isStalled(): boolean {
    return this.#uploader.isStalled;
  }

  startChain(header: ChainHeader): Chain | null {
    if (monotonicMs() < this.#setbacks.until) return null;
    const open = this.#chains.filter(({ isClosed }) => !isClosed);
    if (open.length >= MAX_CHAINS) this.giveUp(open[0]!, 'Too many chains wait for the store.');
    if (this.#uploader.hasEnded) this.#uploader = new Uploader(this.location);
    const chain = new Chain(header, this.#uploader);
    chain.addPeers(this.deps.shard.peers());
    this.#chains.push(chain);
    check(open.length <= MAX_CHAINS, 'the open chains are limited');
    return chain;
  }

  giveUp(chain: Chain, reason: string): void {
    if (chain.isClosed) return;
    chain.close();
    const { count } = this.#setbacks;
    this.#setbacks = {
      count: count + 1,
      until: monotonicMs() + Math.min(100 * 2 ** count, LONGEST_RESTART_DELAY_MS),
    };
    const end = chain.publishedTo === null ? 'was never stored' : `ends at ${formatTime(chain.publishedTo)}`;
    this.status.gaveUp(`The backup has a gap: chain ${chain.header.name} ${end}. ${reason}`);
  }

  tick(): void {
    this.#publishDue();
    this.#limitHeldFiles();
    const { config } = this.deps;
    if (this.#checkedRevision !== config.revision)
      this.status.setWarnings(settingWarnings(config, this.#destination, this.#storeDevice));
    this.#checkedRevision = config.revision;
  }

  /** Lets the next chain start at once, although others were given up. */
  forgetSetbacks(): void {
    this.#setbacks = { count: 0, until: 0 };
  }

  /** A second jump does not prolong the wait, or a machine that is suspended every night would delete nothing. */
  postponeRetention(): void {
    this.#retentionWaitsUntil ??= monotonicMs() + this.#clockDoubtMs;
  }

  get #clockDoubtMs(): number {
    return Math.min(CLOCK_DOUBT_MS, this.deps.config.int('backup-retention') * 1000);
  }

  #publishDue(): void {
    const { boundary, config } = this.deps;
    for (const chain of this.#chains) if (chain.isFinished) chain.close();
    this.#chains = this.#chains.filter(({ isClosed }) => !isClosed);
    for (const chain of this.#chains) {
      const isRequested =
        chain.failures === 0 &&
        (chain.publishedTo ?? 0) < this.requestedTime &&
        this.requestedTime <= chain.committedTo;
      if (chain.isDue(isRequested ? 0 : config.int('backup-upload-interval-ms')))
        boundary.watch('the backup', () => chain.close(), this.#publish(chain));
    }
  }

  /** Looks for conflicts in the deployment of `id` and applies retention, if that is due. */
  prune(id: string, now: number): void {
    const { boundary, config, log } = this.deps;
    const retentionMs = config.int('backup-retention') * 1000;
    if (this.#prunedAt === Infinity || monotonicMs() < (this.#retentionWaitsUntil ?? 0)) return;
    this.#retentionWaitsUntil = null;
    const longestMs = this.status.conflict === undefined ? LONGEST_PRUNE_INTERVAL_MS : CONFLICT_INTERVAL_MS;
    if (this.#checkedRequest !== this.requestedTime && this.requestedTime <= this.status.restorable)
      this.#checkedRequest = this.requestedTime;
    else if (monotonicMs() - this.#prunedAt < Math.min(retentionMs / 4 || Infinity, longestMs)) return;
    this.#prunedAt = Infinity;
    const open = this.#chains.map(({ header }) => header.name);
    const request = { id, now, retentionMs, clockDoubtMs: this.#clockDoubtMs, open };
    const pruned = this.#uploader.send({ type: 'prune', ...request }).then((result) => {
      this.#prunedAt = monotonicMs();
      if (result.kind === 'done') this.status.setConflict(result.pruned!.conflict);
      // Without retention, the server needs no right to read the store.
      if (retentionMs === 0) return;
      const { removed, problems } =
        result.kind === 'done' ? result.pruned! : { removed: [], problems: [result.error] };
      for (const name of removed) log.notice(`Removed the expired backup chain ${name}.`);
      for (const problem of problems) this.status.noteError(`Old backups were not removed. ${problem}`);
    });
    boundary.watch('the retention of backups', 'continue', pruned);
  }

  /** Gives the sealed chains one more attempt, for up to `waitMs`. Each stored part of a snapshot renews that time. */
  async close(waitMs: number): Promise<void> {
    let deadline = new Deadline(waitMs);
    const snapshots = this.#chains.filter(({ header }) => header.snapshotIntervalMs !== null);
    const progress = (): number => snapshots.reduce((sum, { storedFiles }) => sum + storedFiles, 0);
    let stored = progress();
    for (const chain of this.#chains) chain.failures = 0;
    try {
      while (!deadline.hasPassed && this.#chains.some(({ failures }) => failures === 0)) {
        this.#publishDue();
        await sleep(5);
        const before = stored;
        stored = progress();
        if (stored > before) deadline = new Deadline(waitMs);
      }
    } finally {
      for (const chain of this.#chains.splice(0)) {
        if (chain.isFinished) chain.close();
        else this.giveUp(chain, 'The backup stopped before the store had the last writes.');
      }
      this.status.close();
      this.#uploader.close();
    }
  }

  async #publish(chain: Chain): Promise<void> {
    const { config, log, shard } = this.deps;
    if (!chain.isSealed) chain.addPeers(shard.peers());
    this.beforePublish(chain);
    const result = await chain.publish(
      {
        ...Object.fromEntries(LOADING_PARAMETERS.map((name) => [name, config.text(name)])),
        ...tierSettings((name) => config.text(name)),
        ...(config.bool('cluster-enabled') && wholeSettings(config.int('first-whole-database'))),
      },
      (chain.publishedTo ?? Infinity) < this.requestedTime,
    );
    if (chain.isClosed) return;
    switch (result.kind) {
      case 'done':
        if (chain.publications === 1)
          log.notice(`Stored the base of backup chain ${chain.header.name} in ${this.location}.`);
        this.forgetSetbacks();
        if (result.device !== this.#storeDevice) this.#checkedRevision = -1;
        this.#storeDevice = result.device;
        return this.status.published(
          chain.publishedTo!,
          this.#chains.every(({ failures }) => failures === 0),
        );
      case 'refused': {
        const isReplaced = this.#chains
          .slice(this.#chains.indexOf(chain) + 1)
          .some(({ publications }) => publications > 0);
        if (chain.isRefused && isReplaced) return this.giveUp(chain, result.error);
        return this.status.failed(
          chain.isRefused ? `${result.error}. The store must let a manifest be replaced.` : result.error,
        );
      }
      case 'failed':
        return this.status.failed(result.error);
      case 'broken':
        return this.giveUp(chain, result.error);
    }
  }

  /** Gives up the oldest chain that holds deleted files, if they exceed a limit. */
  #limitHeldFiles(): void {
    const { aof, config } = this.deps;
    const held = this.#chains.flatMap((chain) =>
      chain.heldFiles().map(({ ino, size }) => ({ chain, ino, size })),
    );
    const bytes = [...new Map(held.map(({ ino, size }) => [ino, size])).values()].reduce(
      (sum, size) => sum + size,
      0,
    );
    this.status.heldBytes = bytes;
    const oldest = held[0]?.chain;
    if (oldest === undefined) return;
    const { baseSize } = aof.stats;
    const limit = config.int('backup-disk-limit') || Math.max(MIN_DISK_LIMIT, 4 * baseSize);
    // The next rewrite or save needs about the room of the last one.
    const isSnapshot = oldest.header.snapshotIntervalMs !== null;
    const reserve = Math.max(MIN_FREE_BYTES, isSnapshot ? bytes : baseSize);
    if (bytes > limit && !isSnapshot)
      this.giveUp(oldest, 'The files that wait for the store exceed backup-disk-limit.');
    else if (held.length > MAX_HELD_FILES) this.giveUp(oldest, 'Too many files wait for the store.');
    // Every rewrite leaves a file for the next upload, which is no reason for a gap.
    else if (
      (isSnapshot ? oldest.failures > 0 : oldest.isBehind) &&
      freeBytes(config.directory.path) < reserve
    )
      this.giveUp(oldest, "The server's disk is nearly full.");
  }
}

/** Infinity if it is unknown, as for a directory that was deleted. */
function freeBytes(directory: string): number {
  try {
    const { bavail, bsize } = statfsSync(toPath(directory));
    return bavail * bsize;
  } catch {
    return Infinity;
  }
}
