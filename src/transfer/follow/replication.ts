/** A copy by replication: a follower for each shard of the source. */

import { monotonicMs } from '../../base/clock.js';
import { counted } from '../../base/counted.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { CommandTable } from '../../commands/registry.js';
import type { Policy } from '../policy.js';
import type { Report } from '../report.js';
import { Deployment } from '../server/deployment.js';
import { libraryName } from '../server/library.js';
import { sourceOffset } from '../server/scan.js';
import type { KeyName } from '../server/shard.js';
import type { Writer } from '../write/writer.js';
import { Follower } from './follower.js';
import { ImportMode } from './import-mode.js';
import { SyncRefusedError } from './psync-link.js';
import { Replayer, SLOTS_MOVED } from './replayer.js';
import { SourceGuard } from './source-guard.js';

export interface ReplicationContext {
  readonly target: Deployment;
  readonly policy: Policy;
  readonly targetWasEmpty: boolean;
  readonly report: Report;
  /** Rejects when the user interrupts the transfer. */
  readonly interrupted: Promise<never>;
}

const STATUS_INTERVAL_MS = 2000;
/** While nothing changes but the numbers, only every so many status lines are printed. */
const STATUS_REPEAT = 5;

export class Replication {
  readonly followers: Follower[] = [];
  readonly #replayers: Replayer[] = [];
  readonly #importMode: ImportMode;
  /** Rejects when the copy cannot go on. */
  #failed: Promise<never>;
  #status: NodeJS.Timeout | undefined;

  private constructor(
    private readonly source: Deployment,
    private readonly guards: readonly SourceGuard[],
    private readonly context: ReplicationContext,
  ) {
    this.#importMode = new ImportMode((line) => context.report.warning(line));
    this.#failed = firstFailure(guards.map((guard) => guard.watch()));
  }

  /** Asks every shard for a snapshot, or says why the importer cannot attach. @throws ToolError */
  static async attach(source: Deployment, context: ReplicationContext): Promise<Replication | string> {
    const { report, interrupted } = context;
    const guards = await source.each((shard) => SourceGuard.of(shard, (line) => report.warning(line)));
    for (const guard of guards) {
      const obstacle = await guard.obstacle();
      if (obstacle !== null) return obstacle;
    }
    report.step('Requesting a snapshot');
    const replication = new Replication(source, guards, context);
    const cancel = firstFailure([replication.failed, interrupted]);
    const attempts = await Promise.allSettled(
      guards.map(async (guard) => {
        replication.followers.push(new Follower(guard, await guard.openLink('full', cancel)));
      }),
    );
    const errors = attempts.flatMap((attempt) => (attempt.status === 'rejected' ? [attempt.reason] : []));
    if (errors.length === 0) return replication;
    replication.detach();
    const failure = errors.find((error) => !(error instanceof SyncRefusedError));
    if (failure === undefined) return `The source refuses PSYNC (${errors[0].message}).`;
    if (!(failure instanceof NodeError)) throw failure;
    throw new ToolError(`${failure.message}\nTry again. If the source allows no replication, add --scan.`);
  }

  get failed(): Promise<never> {
    return this.#failed;
  }

  get changes(): number {
    return this.#replayers.reduce((sum, { changes }) => sum + changes, 0);
  }

  get isSourceWritten(): boolean {
    return this.#replayers.some(({ lastWriteMs }) => monotonicMs() - lastWriteMs < STATUS_INTERVAL_MS);
  }

  hasRetimed(name: KeyName): boolean {
    return this.#replayers.some((replayer) => replayer.hasRetimed(name));
  }

  /** @param obstacles hold unless the target is in import-mode @throws ToolError */
  async beginImportMode(obstacles: readonly string[]): Promise<void> {
    const [, replicationId] = this.followers[0]!.link.reply;
    for (const shard of this.context.target.shards) {
      if (!(await this.#importMode.begin(shard, replicationId!)) && obstacles.length > 0)
        throw new ToolError([`${shard.name} refuses import-mode.`, ...obstacles].join('\n'));
    }
  }

  /** Writes the snapshots. From then on, the changes are applied until detach(). */
  async copy(writer: Writer, onCopied: (keys: number) => void): Promise<void> {
    const { source, followers } = this;
    const { target, policy, targetWasEmpty } = this.context;
    if (!targetWasEmpty) await writer.listOwnKeys();
    const libraries = await source.libraries();
    const names = new Set([...libraries].map(libraryName));
    const ownLibraries = [...(await target.libraries())].filter((library) => !libraries.has(library));
    const context = {
      source,
      writer,
      protectLibraries: policy.onConflict !== 'replace' && ownLibraries.length > 0,
      targetHasOtherLibraries: ownLibraries.some((library) => !names.has(libraryName(library))),
      commands: new CommandTable(),
      importMode: this.#importMode,
      targetWasEmpty,
    };
    this.#replayers.push(...followers.map(({ shard }) => new Replayer(context, shard)));
    this.#failed = firstFailure([
      this.#failed,
      ...followers.map((follower, i) => follower.run(this.#replayers[i]!, writer, onCopied)),
      // While the source is idle, no write would reveal that the target has restarted without its data.
      ...target.shards.map(async (shard) => Promise.reject(await shard.closed)),
    ]);
    await Promise.race([this.#failed, Promise.all(followers.map((follower) => follower.reach(0)))]);
  }

  /** Waits until the target has every change that the source has now. New connections show the current slot map. */
  async catchUp(): Promise<void> {
    const { source } = this;
    const offsets = await Deployment.use(source.endpoint, async (current) => {
      if (!current.hasSameSlots(source)) throw new ToolError(SLOTS_MOVED);
      return new Map(await current.each(async (shard) => [shard.name, await sourceOffset(shard)] as const));
    });
    for (const follower of this.followers) await follower.reach(offsets.get(follower.shard.name)!);
    await this.context.target.each((shard) => shard.ask(['PING']));
  }

  /** Until detach(), prints the lag while the source is written, and a line when it falls idle. */
  showStatus(): void {
    let wasWritten: boolean | null = null;
    let ticks = 0;
    clearInterval(this.#status);
    this.#status = setInterval(() => {
      const isWritten = this.isSourceWritten;
      if (isWritten === wasWritten && !(isWritten && ++ticks % STATUS_REPEAT === 0)) return;
      wasWritten = isWritten;
      const lag = this.followers.reduce((sum, { lagBytes }) => sum + lagBytes, 0);
      this.context.report.line(
        `The source ${isWritten ? 'is receiving writes' : 'is idle'}; ${this.changes} changes applied so far, with a lag of ${counted(lag, 'byte')}.`,
      );
    }, STATUS_INTERVAL_MS);
  }

  /** No change is applied afterwards. @throws NodeError if another client has ended import-mode */
  async finish(): Promise<void> {
    this.detach();
    await this.#importMode.requireOn();
  }

  detach(): void {
    clearInterval(this.#status);
    for (const follower of this.followers) follower.close();
    for (const guard of this.guards) guard.close();
  }

  /** Also closes the connections to the target. */
  close(): Promise<void> {
    this.detach();
    return this.#importMode.end();
  }
}

/** A rejection that need not be awaited. */
export function firstFailure(failures: readonly Promise<never>[]): Promise<never> {
  const first = Promise.race(failures);
  first.catch(() => {});
  return first;
}
