/** Creates the search indexes of a snapshot on a target. */
import { ReplyError } from '../../base/reply-reader.js';
import { decodeStrings } from '../../search/records.js';
import type { Deployment } from './deployment.js';

/** FT.CREATE, FT.ALTER and FT.ALIASADD; the others are for the source's own cluster. */
const COMMANDS = new Set(['FT.CREATE', 'FT.ALTER', 'FT.ALIASADD']);

export class IndexCopier {
  /** Every shard of a source repeats the definitions. */
  readonly #seen = new Set<string>();
  /** The indexes that were created here. The target's own keep their definitions, and get the aliases that are free. */
  readonly #created = new Set<string>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly target: Deployment,
    private readonly warn: (text: string) => void,
  ) {}

  /** `record`: the words of one command, as in native/core/persist/rdb/search_record.h. They run in order. */
  copy(db: number, record: Buffer): Promise<unknown> {
    this.#last = this.#last.then(() => this.#run(db, record.toString('latin1')));
    return this.#last;
  }

  async #run(db: number, record: string): Promise<void> {
    const words = decodeStrings(record);
    const [command = ''] = words;
    if (!COMMANDS.has(command) || this.#seen.has(`${db} ${record}`)) return;
    this.#seen.add(`${db} ${record}`);
    const name = words[command === 'FT.ALIASADD' ? 2 : 1];
    const wasSkipped = command !== 'FT.CREATE' && !this.#created.has(`${db} ${name}`);
    if (wasSkipped && command === 'FT.ALTER') return;
    // Any node of a cluster defines an index for all.
    const reply = (await this.target.hasDatabase(db))
      ? await this.target.shards[0]!.request(words, db)
      : new ReplyError('the target lacks the database');
    // The failure of FT.CREATE has been reported.
    if (wasSkipped) return;
    if (reply instanceof ReplyError)
      this.warn(
        `${command} failed for search index ${JSON.stringify(name)} of database ${db}: ${reply.message}`,
      );
    else this.#created.add(`${db} ${name}`);
  }
}
