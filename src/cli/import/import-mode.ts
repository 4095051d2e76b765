/**
 * Keeps the target in `import-mode` while changes are followed. The target lags behind, so it must not expire a key whose
 * deadline the source has already extended. The mode has to end even if the importer is killed: Kvasir ties it to the importer's
 * connection, and for other servers a watchdog process turns it off.
 */
import { type Fields, infoRows, parseFields, parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { NodeError } from '../../client/errors.js';
import type { AskedServer } from '../../client/room.js';
import type { Shard } from './deployment.js';
import { TemporarySettings } from './temporary-settings.js';

const IMPORT_MODE = { name: 'import-mode', value: 'yes', usual: 'no', harm: ', or its keys will not expire' };
/** The importer's connections to its target are named so, followed by a replication ID of its source. */
const NAME_PREFIX = 'kvasir-import-';

/** Lets other tools see which source is followed into this shard. A refusal is ignored. */
export async function nameImporter(shard: Shard, sourceReplicationId: string): Promise<void> {
  await shard.request(['CLIENT', 'SETNAME', NAME_PREFIX + sourceReplicationId]);
}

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
    await nameImporter(shard, sourceReplicationId);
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
  const other = (await findImporters(shard))?.[0];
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
  const infos = await Promise.all(from.map(readReplication));
  if (!infos.some(({ connected_slaves }) => Number(connected_slaves) > 0)) return;
  const consequence = 'With both running, keys would be deleted on both sides. End that import first';
  const followed = from.find((_, i) => listsImporter(infos[i]!));
  for (const server of to) {
    const importers = await findImporters(server);
    for (const importer of importers ?? []) {
      const origin = followed ?? from.find((_, i) => isNamedAfter(importer, infos[i]!));
      if (origin !== undefined)
        throw new NodeError(
          server.name,
          `another import, run from ${importer.addr}, seems to apply the changes of ${origin.name} here. ${consequence}.`,
        );
    }
    if (followed === undefined) continue;
    // A replica does not show the clients of its primary.
    const isReplica = (await readReplication(server)).role === 'slave';
    if (isReplica || importers === null)
      throw new NodeError(
        server.name,
        `another import seems to follow ${followed.name}, and may apply its changes here. ${consequence}. If it has another target, ${isReplica ? "import from this replica's primary" : 'allow CLIENT LIST here'}.`,
      );
  }
}

const readReplication = async (server: AskedServer): Promise<Fields> =>
  parseInfo(String(await server.request(['INFO', 'replication'])));

/** An importer is listed as a replica without a valid port. This also shows releases up to 0.7.0, which set no name. */
const listsImporter = (replication: Fields): boolean =>
  infoRows(replication, 'slave').some(([, { port }]) => Number(port) <= 0);

export const isFollowed = async (server: AskedServer): Promise<boolean> =>
  listsImporter(await readReplication(server));

/** This also shows an importer that follows a replica. Just after a failover, it still has the former ID. */
const isNamedAfter = ({ name }: Fields, { master_replid, master_replid2 }: Fields): boolean =>
  [master_replid, master_replid2].some((id) => name === NAME_PREFIX + id);

/** The CLIENT LIST entries of the imports that follow changes into this server. Null if it refuses that command. */
async function findImporters(server: AskedServer): Promise<Fields[] | null> {
  const reply = await server.request(['CLIENT', 'LIST']);
  if (reply instanceof ReplyError) return null;
  return String(reply)
    .split('\n')
    .map((line) => parseFields(line, ' '))
    .filter(({ flags, name }) => flags?.includes('I') || name?.startsWith(NAME_PREFIX));
}
