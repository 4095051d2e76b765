/** Asks the source which keys a command writes, for commands that Kvasir lacks. */

import { ReplyError } from '../../base/reply-reader.js';
import { type Reply, type Shard, text } from '../server/shard.js';

const hasFlag = (flags: Reply | undefined, flag: string): boolean =>
  Array.isArray(flags) && flags.some((one) => text(one) === flag);

export class UnknownCommands {
  /** By command name: whether the first argument is its only key. Such a command needs no request per call. */
  readonly #hasOneKey = new Map<string, boolean>();

  constructor(private readonly shard: Shard) {}

  /** Returns null if the source does not say. */
  async writtenKeys(name: string, args: readonly Buffer[]): Promise<string[] | null> {
    if (!this.#hasOneKey.has(name)) {
      const [info] = await this.shard.list(['COMMAND', 'INFO', name]);
      const [, , flags, first, last] = Array.isArray(info) ? info : [];
      this.#hasOneKey.set(name, first === 1 && last === 1 && !hasFlag(flags, 'movablekeys'));
    }
    if (this.#hasOneKey.get(name)) return [text(args[1])];
    const flagged = await this.shard.request(['COMMAND', 'GETKEYSANDFLAGS', ...args]);
    if (Array.isArray(flagged))
      return (flagged as Reply[][]).filter(([, flags]) => !hasFlag(flags, 'RO')).map(([key]) => text(key));
    // Before version 7, Redis does not say which keys are only read.
    const keys = await this.shard.request(['COMMAND', 'GETKEYS', ...args]);
    if (Array.isArray(keys)) return keys.map(text);
    return keys instanceof ReplyError && keys.message.includes('no key arguments') ? [] : null;
  }
}
