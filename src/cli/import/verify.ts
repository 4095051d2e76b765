/** Reads every key from the source and the target, and compares them. */
import { ReplyError } from '../../base/reply-reader.js';
import { NodeError } from '../../client/errors.js';
import { type Deployment, type KeyName, parseInfo, type Reply } from './deployment.js';
import type { Findings } from './findings.js';
import type { Follower } from './follower.js';
import {
  compareStates,
  deadlineCommand,
  describeKey,
  type KeyState,
  readKey,
  toKeyState,
} from './key-state.js';
import { readRecords } from './source.js';
import type { Writer } from './writer.js';

export class Verifier {
  /** @param followers One for each shard of the source, or none. */
  constructor(
    private readonly writer: Writer,
    private readonly followers: readonly Follower[],
    private readonly differences: Findings,
    private readonly onCompared: (keys: number) => void,
  ) {}

  async compareFile(path: string): Promise<void> {
    for await (const records of readRecords(path, true)) {
      const keys = records.filter(({ kind }) => kind === 'key');
      await Promise.all(keys.map(async (key) => this.#report(key, await this.#compare(key, key))));
      this.onCompared(keys.length);
    }
  }

  async compareServer(source: Deployment): Promise<void> {
    await source.each(async (shard) => {
      for await (const batch of shard.scan()) {
        const names = batch.filter((name) => !this.writer.isSkipped(name));
        if (names.length > 0) await this.writer.requireDatabase(names[0]!.db);
        const results = await Promise.all(
          names.map(async (name) => this.#compare(name, await readKey(source, name))),
        );
        for (const [i, difference] of results.entries()) {
          if (this.followers.length === 0) this.#report(names[i]!, difference);
          else if (difference !== null) await this.#confirm(source, names[i]!);
        }
        this.onCompared(names.length);
      }
    });
  }

  /** Reports keys that only the target has. */
  async findSurplus(source: Deployment): Promise<void> {
    for (const shard of this.writer.target.shards) {
      for await (const names of shard.scan()) {
        const found = await Promise.all(names.map((name) => source.exists(name)));
        for (const name of names.filter((_, i) => !found[i])) await this.#confirm(source, name);
      }
    }
  }

  async #compare(name: KeyName, expected: KeyState): Promise<string | null> {
    return compareStates(expected, await readKey(this.writer.target, name));
  }

  /** Looks again at a key that seemed to differ. Calls for one shard must not overlap. */
  async #confirm(source: Deployment, name: KeyName): Promise<void> {
    const follower = this.followers.find(({ shard }) => shard === source.shardOf(name.key));
    if (follower === undefined)
      return this.#report(name, await this.#compare(name, await readKey(source, name)));
    // The read can expire the key on the source, and that deletion lies after the offset. So try twice.
    if ((await this.#compareAtOffset(source, follower, name)) !== null)
      this.#report(name, await this.#compareAtOffset(source, follower, name));
  }

  /** Reads the key and the replication offset atomically, and compares while the target is stopped at that offset. */
  async #compareAtOffset(source: Deployment, follower: Follower, name: KeyName): Promise<string | null> {
    const { shard } = follower;
    const transaction = [
      ['MULTI'],
      ['DUMP', name.key],
      [deadlineCommand(source), name.key],
      ['INFO', 'replication'],
      ['EXEC'],
    ];
    follower.stopAt(0);
    try {
      const replies = await Promise.all(transaction.map((args) => shard.ask(args, name.db)));
      const [dump, time, info] = replies.at(-1) as [Reply, Reply, Reply];
      if (dump instanceof ReplyError) throw new NodeError(shard.name, dump.message);
      const offset = Number(parseInfo(info).get('master_repl_offset'));
      follower.stopAt(offset);
      await follower.reach(offset);
      return await this.#compare(name, toKeyState(source, dump, time));
    } finally {
      follower.stopAt(Infinity);
    }
  }

  #report(name: KeyName, difference: string | null): void {
    if (difference !== null && !this.writer.isSkipped(name))
      this.differences.add(`Key ${describeKey(name)} ${difference}.`);
  }
}
