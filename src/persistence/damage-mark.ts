/**
 * A file which says that this node of a durable shard has set a damaged AOF aside, and started empty. While it exists, the
 * node takes no part in an election, so its shard waits for another node's complete copy. A full sync or CLUSTER RESET removes it.
 */
import { rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { toPath, toUtf8 } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { syncDirectory } from '../base/sync-directory.js';
import { NEW_FILE_MODE } from '../base/text-file.js';
import { sizeOf } from './file-contents.js';
import { UNLOADED } from './unloaded-files.js';

const ADVICE =
  `This node's AOF was damaged, and is kept in ${UNLOADED}/. The node waits for a complete copy from its shard. If no ` +
  'other node has one, stop this node, repair and restore its files, and delete this file. Then start it, and send it ' +
  'GROUP FAILOVER TAKEOVER, or in a cluster CLUSTER FAILOVER TAKEOVER';

export class DamageMark {
  #isSet: boolean;
  readonly #path: string;

  constructor(
    snapshot: string,
    private readonly log: Log,
  ) {
    this.#path = `${snapshot}.damaged`;
    this.#isSet = sizeOf(this.#path) !== undefined;
  }

  get isSet(): boolean {
    return this.#isSet;
  }

  /** Returns false if the file cannot be written. */
  set(): boolean {
    try {
      writeFileSync(toPath(this.#path), `${ADVICE}.\n`, { mode: NEW_FILE_MODE, flush: true });
      syncDirectory(toPath(dirname(this.#path)));
      this.#isSet = true;
    } catch (error) {
      this.log.warning(`Can't write ${toUtf8(this.#path)}: ${strerror(error)}`);
    }
    return this.#isSet;
  }

  warnIfSet(): void {
    if (this.#isSet) this.log.warning(`WARNING: ${toUtf8(this.#path)}: ${ADVICE}.`);
  }

  clear(): void {
    if (!this.#isSet) return;
    this.#isSet = false;
    try {
      rmSync(toPath(this.#path), { force: true });
      syncDirectory(toPath(dirname(this.#path)));
    } catch (error) {
      this.log.warning(`Can't remove ${toUtf8(this.#path)}: ${strerror(error)}`);
    }
  }
}
