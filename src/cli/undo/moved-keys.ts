/**
 * Saves the source of `kvasir cluster import` before its keys move into a cluster with replicas. MIGRATE deletes a key once the
 * primary has it, so a failover could leave it on neither side.
 */
import { randomBytes } from 'node:crypto';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { syncDirectory } from '../../base/sync-directory.js';
import { type Address, formatAddress } from '../../client/address.js';
import { ConnectionLostError, ToolError } from '../../client/errors.js';
import type { Endpoint } from '../access.js';
import type { Report } from '../cluster/screen.js';
import { Deployment } from '../import/deployment.js';
import { readReplyLimit } from '../import/size-limits.js';
import { announce } from './announce.js';
import { isSaveFailure, shellWord } from './copy.js';
import { Gaps } from './gaps.js';
import type { UndoOptions } from './options.js';
import { saveShard } from './shard-copy.js';

export class MovedKeys {
  private constructor(
    private readonly directory: string,
    private readonly cluster: Address,
  ) {}

  /** Without --undo-dir, it warns and returns null if no copy can be saved. @throws ToolError */
  static async saveIfPossible(
    source: Endpoint,
    cluster: Address,
    { undo, undoDir }: UndoOptions,
    report: Report,
  ): Promise<MovedKeys | null> {
    if (undo === false) return null;
    report.step("Saving the source's data");
    const parent = resolve(undoDir ?? tmpdir());
    let copy: MovedKeys | undefined;
    let limitsReplies = false;
    const removePart = (): void => copy?.remove();
    process.on('exit', removePart);
    try {
      mkdirSync(parent, { recursive: true, mode: 0o700 });
      const saved = new MovedKeys(mkdtempSync(join(parent, 'kvasir-source-')), cluster);
      copy = saved;
      await Deployment.use(source, async (server) => {
        limitsReplies = (await readReplyLimit(server)) < Infinity;
        await saved.#write(server, report);
      });
      await announce(report, saved.advice, undoDir !== undefined);
      return saved;
    } catch (error) {
      removePart();
      if (!isSaveFailure(error)) throw error;
      const reason = `Cannot save the source's data: ${error.message}`;
      const willPass = error instanceof ConnectionLostError && !limitsReplies;
      if (willPass || undoDir !== undefined) throw new ToolError(reason);
      report.warning(
        `${reason}\nGoing on without that copy, so a failover can lose the keys that have moved.`,
      );
      return null;
    } finally {
      process.off('exit', removePart);
    }
  }

  async #write(source: Deployment, report: Report): Promise<void> {
    const { directory } = this;
    const gaps = new Gaps(report);
    await saveShard(source.shards[0]!, {
      target: source,
      directory,
      id: randomBytes(20).toString('hex'),
      now: source.now(),
      gaps,
      check: null,
      signal: new AbortController().signal,
    });
    await gaps.finish(source);
    syncDirectory(Buffer.from(dirname(directory)));
  }

  /** Ends with the command. */
  get advice(): string {
    const words = [this.directory, formatAddress(this.cluster)].map(shellWord).join(' ');
    return (
      "If the cluster fails over, add the keys that it has lost by running this with the cluster's connection options:\n" +
      `  kvasir backup restore ${words} --keep-existing --match '*'`
    );
  }

  /** Ends a run that has succeeded. @param isNeeded a replica may lack keys */
  release(isNeeded: boolean, report: Report): void {
    if (isNeeded) report.warning(`The copy of the source is kept. ${this.advice}`);
    else this.remove();
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
