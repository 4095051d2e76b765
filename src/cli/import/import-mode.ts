/**
 * Keeps the target in `import-mode` while changes are followed. The target lags behind, so it must not expire a key whose
 * deadline the source has already extended. The mode has to end even if the importer is killed: Kvasir ties it to the importer's
 * connection, and for other servers a watchdog process turns it off.
 */
import { type Fields, infoRows, parseFields, parseInfo } from '../../base/info-text.js';
import { NodeError } from '../../client/errors.js';
import type { AskedServer } from '../../client/room.js';
import type { Shard } from './deployment.js';
import { TemporarySettings } from './temporary-settings.js';

const IMPORT_MODE = { name: 'import-mode', value: 'yes', usual: 'no', harm: ', or its keys will not expire' };
/** The importer's connections to its target are named so, followed by a replication ID of its source. */
const NAME_PREFIX = 'kvasir-import-';

export class ImportMode {
  readonly #shards: Shard[] = [];
  /** The Kvasir shards that have refused the mode. They apply every JSON write in their own dialect. */
  readonly #dialects = new Map<Shard, string>();
  readonly #settings: TemporarySettings;

  constructor(private readonly warn: (line: string) => void) {
    this.#settings = new TemporarySettings(warn);
  }

  /** Returns false if the shard refuses the mode. */
  async begin(shard: Shard, sourceReplicationId: string): Promise<boolean> {
    await shard.request(['CLIENT', 'SETNAME', NAME_PREFIX + sourceReplicationId]);
    const enable = ['CONFIG', 'SET', 'import-mode', 'yes'];
    const client = await shard.request(['CLIENT', 'ID']);
    const tied =
      typeof client === 'number' && !(await shard.refuses([...enable, 'import-mode-client', client]));
    if (tied) this.#settings.adopt(shard, IMPORT_MODE);
    else if (!(await this.#settings.set(shard, IMPORT_MODE))) {
      this.warn(
        `${shard.name} refuses import-mode, so a key can expire there just before the source extends its deadline.`,
      );
      if ((await shard.info('server')).kvasir_version !== undefined)
        this.#dialects.set(shard, (await shard.setting('module-dialect')) ?? 'valkey');
      return false;
    }
    this.#shards.push(shard);
    await shard.ask(['CLIENT', 'IMPORT-SOURCE', 'ON']);
    return true;
  }

  /** @throws NodeError if a shard would apply a JSON write of this dialect in the other one */
  requireDialect(dialect: 'redis' | 'valkey'): void {
    for (const [shard, own] of this.#dialects) {
      if (own !== dialect)
        throw new NodeError(
          shard.name,
          "a JSON write keeps the source's dialect only in import-mode. Allow the user to run CONFIG SET",
        );
    }
  }

  /** @throws NodeError if another client has ended the mode */
  async requireOn(): Promise<void> {
    for (const shard of this.#shards) {
      if ((await shard.setting('import-mode')) === 'no')
        throw new NodeError(shard.name, 'import-mode was turned off, so keys may have expired too early');
    }
  }

  /** Closes the shards' connections. */
  end(): Promise<void> {
    return this.#settings.end();
  }
}

/**
 * Refuses a second import into the same target. The first to finish would end import-mode for both, and
 * either could flush the other's keys.
 * @throws NodeError
 */
export async function requireNoOtherImport(shard: Shard): Promise<void> {
  if ((await shard.setting('import-mode')) !== 'yes') return;
  const other = await findImporter(shard);
  if (other !== undefined)
    throw new NodeError(
      shard.name,
      `another import is running, from ${other.addr}. Let it finish; if it has died, run CLIENT KILL ID ${other.id} there.`,
    );
}

/**
 * Refuses to go on while an import follows `from` into `to`, because it would repeat a deletion there and leave the key on
 * neither side.
 * @throws NodeError
 */
export async function requireNoImportBetween(
  from: readonly AskedServer[],
  to: readonly AskedServer[],
): Promise<void> {
  const infos = await Promise.all(
    from.map(async (server) => parseInfo(String(await server.request(['INFO', 'replication'])))),
  );
  if (!infos.some(({ connected_slaves }) => Number(connected_slaves) > 0)) return;
  for (const server of to) {
    const importer = await findImporter(server);
    if (importer === undefined) continue;
    const origin = from.find((_, i) => mayFollow(importer, infos[i]!));
    if (origin !== undefined)
      throw new NodeError(
        server.name,
        `another import, run from ${importer.addr}, seems to apply the changes of ${origin.name} here. With both running, keys would be deleted on both sides. End that import first.`,
      );
  }
}

/**
 * An importer's name also shows a source that it follows through a replica. But releases up to 0.7.0 set no name, and a
 * failover changes the ID. So any importer counts that the server lists, which it does as a replica without a valid port.
 */
const mayFollow = ({ name }: Fields, replication: Fields): boolean =>
  name === NAME_PREFIX + replication.master_replid ||
  infoRows(replication, 'slave').some(([, { port }]) => Number(port) <= 0);

/** The CLIENT LIST entry of an import that follows changes into this server. */
async function findImporter(server: AskedServer): Promise<Fields | undefined> {
  return String(await server.request(['CLIENT', 'LIST']))
    .split('\n')
    .map((line) => parseFields(line, ' '))
    .find(({ flags, name }) => flags?.includes('I') || name?.startsWith(NAME_PREFIX));
}
