/** The steps of an import after the preflight: copy, verify, follow changes, finish. */
import { once } from 'node:events';
import { monotonicMs } from '../../base/clock.js';
import { ReplyError } from '../../base/reply-reader.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { CommandTable } from '../../commands/registry.js';
import type { Progress, Report } from '../cluster/screen.js';
import { Deployment, Shard } from './deployment.js';
import { Findings } from './findings.js';
import { Follower } from './follower.js';
import type { PreflightOptions } from './preflight.js';
import { PsyncLink } from './psync-link.js';
import { SLOTS_MOVED } from './replayer.js';
import { readRecords, type Source, sourceReplication } from './source.js';
import { Verifier } from './verify.js';
import { Writer } from './writer.js';

export interface TransferOptions extends PreflightOptions {
  readonly follow: boolean;
  readonly scan?: boolean;
}

const STATUS_INTERVAL_MS = 2000;

export class Transfer {
  readonly #followers: Follower[] = [];
  readonly #skipped = new Findings((line) => this.#print('warning', line));
  /** The target shards on which import-mode has to be turned off again. */
  readonly #importing: Shard[] = [];
  #progress: Progress | null = null;
  #targetWasEmpty = true;
  #verified = false;

  constructor(
    private readonly source: Source,
    private readonly target: Deployment,
    private readonly expectedKeys: number,
    private readonly options: TransferOptions,
    private readonly report: Report,
  ) {}

  /** `stop` finishes an import that is verified, and interrupts any other. @throws ToolError */
  async run(stop: AbortSignal): Promise<void> {
    const { source, target, options, report } = this;
    const stopped = once(stop, 'abort');
    try {
      if (options.flush) await target.each((shard) => shard.ask(['FLUSHALL']));
      this.#targetWasEmpty = (await target.keyCount()) === 0;
      const writer = typeof source === 'string' ? null : await this.#attach(source);
      if (writer === null) await Promise.race([stopped.then(interrupted), this.#copyOnce()]);
      else await this.#replicate(source as Deployment, writer, stopped);
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      const state = this.#verified
        ? 'The copy was verified, but the target may no longer equal the source.'
        : 'The import is incomplete.';
      throw new ToolError(
        `${error.message}\n${state} To repeat it, add --flush, which deletes all keys of the target, or --replace, which keeps those that the source has deleted since.`,
      );
    } finally {
      this.#progress?.end();
      for (const follower of this.#followers) follower.close();
      await Promise.all(this.#importing.map((shard) => this.#resumeExpiry(shard)));
    }
    if (this.#skipped.count > 0) report.warning(`Skipped items: ${this.#skipped.count}.`);
    report.ok('The import is complete. Clients can switch to the target now.');
  }

  /** Creates a follower for every shard and returns their writer, or says why that is impossible and returns null. */
  async #attach(source: Deployment): Promise<Writer | null> {
    const { target, options, report } = this;
    const cannotFollow = (reason: string): null => {
      report.warning(
        `${reason} Copying by SCAN, which cannot follow changes: stop all writes to the source.`,
      );
      return null;
    };
    if (options.scan) return cannotFollow('--scan is set.');
    if (!this.#targetWasEmpty && !options.replace)
      return cannotFollow("Changes could overwrite the target's own keys, which needs --replace.");
    report.step('Requesting a snapshot');
    const writer = new Writer(target, options, true, this.#skipped);
    const libraries = await source.libraries();
    const protectLibraries =
      !options.replace && [...(await target.libraries())].some((library) => !libraries.has(library));
    const context = {
      source,
      writer,
      protectLibraries,
      commands: new CommandTable(),
      targetWasEmpty: this.#targetWasEmpty,
    };
    const attempts = await Promise.allSettled(
      source.shards.map(async (shard) => {
        const link = await PsyncLink.open(shard.connection, '?', -1);
        this.#followers.push(new Follower(context, shard, link));
      }),
    );
    const refusal = attempts.find((attempt) => attempt.status === 'rejected');
    if (refusal === undefined) return writer;
    if (!(refusal.reason instanceof NodeError)) throw refusal.reason;
    for (const follower of this.#followers.splice(0)) follower.close();
    return cannotFollow(`The source refuses PSYNC (${refusal.reason.message}).`);
  }

  async #copyOnce(): Promise<void> {
    const writer = new Writer(this.target, this.options, false, this.#skipped);
    const advance = this.#startProgress('Copying');
    for await (const records of readRecords(this.source, true)) advance(await writer.write(records));
    this.#print(
      'ok',
      `Copied ${writer.copied} keys.${writer.expired > 0 ? ` ${writer.expired} more had expired.` : ''}`,
    );
    await this.#verify(writer);
  }

  async #replicate(source: Deployment, writer: Writer, stopped: Promise<unknown>): Promise<void> {
    for (const shard of this.target.shards) await this.#suspendExpiry(shard);
    const advance = this.#startProgress('Copying');
    const failed = Promise.race([
      ...this.#followers.map((follower) => follower.run(advance)),
      // While the source is idle, no write would reveal that the target has restarted without its data.
      ...this.target.shards.map(async (shard) => Promise.reject(await shard.closed)),
    ]);
    const synchronize = async (): Promise<void> => {
      await Promise.all(this.#followers.map((follower) => follower.reach(0)));
      this.#print('ok', `Copied ${writer.copied} keys.`);
      this.report.step('Applying the changes made since the snapshot');
      await this.#catchUp(source);
      await this.#verify(writer);
      await this.#catchUp(source);
    };
    await Promise.race([failed, stopped.then(interrupted), synchronize()]);
    if (this.options.follow) {
      this.report.step('Following changes');
      this.report.line(
        'Ready to switch: stop the writes to the source, press Ctrl-C, then point the clients at the target.',
      );
      await this.#printStatusUntil(Promise.race([failed, stopped]));
      await Promise.race([failed, this.#catchUp(source)]);
    }
    if (this.#sourceIsWritten)
      this.report.warning('The source had writes until a moment ago. Any further ones are not copied.');
  }

  /** Waits until the target has every change that the source has now. New connections show the current slot map. */
  async #catchUp(source: Deployment): Promise<void> {
    const offsets = await Deployment.use(source.endpoint, async (current) => {
      if (!current.hasSameSlots(source)) throw new ToolError(SLOTS_MOVED);
      return new Map(
        await current.each(
          async (shard) =>
            [shard.name, Number((await sourceReplication(shard)).get('master_repl_offset'))] as const,
        ),
      );
    });
    for (const follower of this.#followers) await follower.reach(offsets.get(follower.shard.name)!);
    await this.target.each((shard) => shard.ask(['PING']));
  }

  async #verify(writer: Writer): Promise<void> {
    const { source } = this;
    const differences = new Findings((line) => this.#print('error', line));
    const verifier = new Verifier(writer, this.#followers, differences, this.#startProgress('Verifying'));
    if (typeof source === 'string') {
      await verifier.compareFile(source);
    } else {
      await verifier.compareServer(source);
      if (this.#targetWasEmpty) await verifier.findSurplus(source);
    }
    if (differences.count > 0)
      throw new ToolError(`Verification failed. Keys that differ: ${differences.count}.`);
    this.#verified = true;
    this.#print('ok', 'Verified: values, deadlines and stream groups are equal.');
  }

  /** The target lags behind, so it must not expire a key whose deadline the source has already extended. */
  async #suspendExpiry(shard: Shard): Promise<void> {
    const reply = await shard.request(['CONFIG', 'SET', 'import-mode', 'yes']);
    if (reply instanceof ReplyError) {
      this.report.warning(
        `${shard.name} refuses import-mode, so a key can expire there just before the source extends its deadline.`,
      );
      return;
    }
    this.#importing.push(shard);
    await shard.ask(['CLIENT', 'IMPORT-SOURCE', 'ON']);
  }

  /** Uses a new connection, because the import may have failed by losing the old one. */
  async #resumeExpiry({ name, connection }: Shard): Promise<void> {
    connection.close();
    try {
      const shard = await Shard.open(connection.address, connection.access);
      await shard.ask(['CONFIG', 'SET', 'import-mode', 'no']).finally(() => shard.connection.close());
    } catch (error) {
      if (!(error instanceof NodeError)) throw error;
      this.report.warning(
        `Run CONFIG SET import-mode no on ${name}, or its keys will not expire: ${error.said}`,
      );
    }
  }

  get #sourceIsWritten(): boolean {
    return this.#followers.some(({ replayer }) => monotonicMs() - replayer.lastWriteMs < STATUS_INTERVAL_MS);
  }

  /** Prints a line whenever the writes to the source start or stop. */
  async #printStatusUntil(end: Promise<unknown>): Promise<void> {
    let written: boolean | null = null;
    const timer = setInterval(() => {
      if (written === this.#sourceIsWritten) return;
      written = this.#sourceIsWritten;
      const changes = this.#followers.reduce((sum, { replayer }) => sum + replayer.changes, 0);
      this.report.line(
        `The source ${written ? 'is receiving writes' : 'is idle'}; ${changes} changes applied so far.`,
      );
    }, STATUS_INTERVAL_MS);
    await end.finally(() => clearInterval(timer));
  }

  /** Returns the function that advances the bar. The source may have gained keys since they were counted. */
  #startProgress(title: string): (keys: number) => void {
    this.report.step(title);
    const progress = this.report.progress(this.expectedKeys, 'keys');
    this.#progress = progress;
    let left = this.expectedKeys;
    return (keys) => {
      if (left > 0) progress.advance(Math.min(keys, left));
      left -= keys;
    };
  }

  #print(level: 'ok' | 'warning' | 'error', line: string): void {
    this.#progress?.end();
    this.report[level](line);
  }
}

function interrupted(): never {
  throw new ToolError('Interrupted.');
}
