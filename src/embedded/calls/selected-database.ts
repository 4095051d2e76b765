/** Follows the database that an application's calls have selected, for the connection that replaces a killed one. */
import type { Word } from '../../native/direct.js';

const textOf = (word: unknown): string =>
  word instanceof Uint8Array ? Buffer.from(word).toString() : `${word}`;

export class SelectedDatabase {
  /** Null: none has been selected. */
  index: string | null = null;
  /** The last SELECT since MULTI. */
  #queued: string | null = null;

  /** Wraps the receiver of the reply to a command that checkCommand() has named. */
  noting<Reply>(
    name: string,
    argument: Word | undefined,
    onReply: (reply: Reply) => void,
  ): (reply: Reply) => void {
    const index = name === 'select' ? textOf(argument) : null;
    return (reply) => {
      if (index !== null && textOf(reply) === 'QUEUED') this.#queued = index;
      else if (index !== null || name === 'reset') this.index = index;
      else if (name === 'multi') this.#queued = null;
      else if (name === 'exec' && reply !== null) this.index = this.#queued ?? this.index;
      onReply(reply);
    };
  }

  noteTransaction(commands: readonly (readonly unknown[])[], replies: readonly unknown[]): void {
    const select = commands.findLast(
      ([name], i) => replies[i] === 'OK' && textOf(name).toLowerCase() === 'select',
    );
    if (select !== undefined) this.index = textOf(select[1]);
  }
}
