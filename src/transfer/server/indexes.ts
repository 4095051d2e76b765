/** Reads the definitions of a server's search indexes, and creates those of a snapshot on a target. */

import { printable } from '../../base/printable.js';
import { ReplyError } from '../../base/reply-reader.js';
import { NO_WHOLE_DATABASE } from '../../base/whole-databases.js';
import type { DataRecord } from '../../native/import.js';
import { decodeStrings, encodeString } from '../../search/records.js';
import type { Deployment } from './deployment.js';
import { NO_DEADLINE } from './key-state.js';
import { infoFields, type Reply, type Shard, text } from './shard.js';

/** FT.CREATE, FT.ALTER and FT.ALIASADD; the others are for the source's own cluster. */
const COMMANDS = new Set(['FT.CREATE', 'FT.ALTER', 'FT.ALIASADD']);

/** The records that a snapshot would have. Null if the server has indexes and does not tell their definitions, as only Kvasir does. */
export async function readIndexes(shard: Shard): Promise<DataRecord[] | null> {
  if (shard.confinement !== null)
    return (await shard.list(['FT._LIST'])).length === 0 ? [] : readDefinitions(shard, shard.firstDb);
  const info = infoFields(await shard.request(['INFO', 'search']));
  const records: DataRecord[] = [];
  // A database may have an index and no key, so INFO does not list it.
  for (let db = 0, left = Number(info.search_number_of_indexes ?? 0); left > 0; db++) {
    const found = (await shard.hasDatabase(db)) ? await readDefinitions(shard, db) : null;
    if (found === null) return null;
    records.push(...found);
    left -= found.filter(({ data }) => decodeStrings(data.toString('latin1'))[0] === 'FT.CREATE').length;
  }
  return records;
}

/** Those of all databases. Each shard has those of its whole databases, and a copy of the others. */
export async function readAllIndexes(server: Deployment): Promise<DataRecord[]> {
  const shards = server.firstWhole === NO_WHOLE_DATABASE ? server.shards.slice(0, 1) : server.shards;
  const lists = await Promise.all(
    shards.map(async (shard) =>
      ((await readIndexes(shard)) ?? []).filter(({ db }) => server.indexingShard(db) === shard),
    ),
  );
  return lists.flat();
}

async function readDefinitions(shard: Shard, db: number): Promise<DataRecord[] | null> {
  const reply = await shard.request(['FT._SHARDREAD', 'COMMANDS'], db);
  if (!Array.isArray(reply)) return null;
  return (reply as Reply[][]).map((words) => {
    const data = Buffer.from(words.map((word) => encodeString(text(word))).join(''), 'latin1');
    return { kind: 'index', db, key: '', deadline: NO_DEADLINE, data };
  });
}

export class IndexCopier {
  /** The commands that failed for another reason than that the target has the index or alias. */
  refused = 0;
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

  /** The name of an index that the target has in a database, and that was not created here. */
  async findOwn(db: number): Promise<string | undefined> {
    const names = await this.target.indexingShard(db).request(['FT._LIST'], db);
    return Array.isArray(names)
      ? names.map(text).find((name) => !this.#created.has(`${db} ${name}`))
      : undefined;
  }

  async #run(db: number, record: string): Promise<void> {
    const words = decodeStrings(record);
    const [command = ''] = words;
    if (!COMMANDS.has(command) || this.#seen.has(`${db} ${record}`)) return;
    this.#seen.add(`${db} ${record}`);
    const name = words[command === 'FT.ALIASADD' ? 2 : 1];
    const wasSkipped = command !== 'FT.CREATE' && !this.#created.has(`${db} ${name}`);
    if (wasSkipped && command === 'FT.ALTER') return;
    const reply = (await this.target.hasDatabase(db))
      ? await this.target.indexingShard(db).request(words, db)
      : new ReplyError('the target lacks the database');
    // The failure of FT.CREATE has been reported.
    if (wasSkipped) return;
    if (!(reply instanceof ReplyError)) return void this.#created.add(`${db} ${name}`);
    if (!/already exists/i.test(reply.message)) this.refused++;
    this.warn(
      `${command} failed for search index "${printable(name ?? '')}" of database ${db}: ${reply.message}`,
    );
  }
}
