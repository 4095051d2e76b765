/** Keeps two imports from deleting each other's keys. */
import { type Fields, infoRows, parseFields, parseInfo } from '../../base/info-text.js';
import { ReplyError } from '../../base/reply-reader.js';
import { NodeError, ToolError } from '../../client/errors.js';
import type { AskedServer } from '../../client/room.js';
import type { Deployment, Shard } from './deployment.js';

const CHANNEL = '__kvasir__:import';
/** The importer's connections to its target are named so, followed by a replication ID of its source. */
const NAME_PREFIX = 'kvasir-import-';

/** Lets other tools see which source is followed into this shard. A refusal is ignored. */
export async function nameImporter(shard: Shard, sourceReplicationId: string): Promise<void> {
  await shard.request(['CLIENT', 'SETNAME', NAME_PREFIX + sourceReplicationId]);
}

/**
 * Puts the source's replication IDs into the target's log, ahead of any deletion. That reaches an import in the opposite
 * direction even if it reads a replica, where no check sees it. A cluster does not log messages, and is read only at its
 * primaries. A refusal is ignored.
 */
export async function announceImport(source: Deployment, target: Deployment): Promise<void> {
  if (target.clustered) return;
  const ids = (await source.each(readReplication)).map(({ master_replid }) => master_replid);
  await target.shards[0]!.request(['PUBLISH', CHANNEL, ids.join(' ')]);
}

/** For a PUBLISH in the source's log. @throws ToolError if it announces an import from `target` */
export async function requireNoOppositeImport(
  [, channel, message = '']: readonly string[],
  target: Deployment,
): Promise<void> {
  if (channel !== CHANNEL) return;
  const ids = (await target.each(readReplication)).flatMap((info) => [
    info.master_replid,
    info.master_replid2,
  ]);
  if (message.split(' ').some((id) => ids.includes(id)))
    throw new ToolError(
      "Another import has begun to copy the target into the source. Following its deletions would remove the target's keys.",
    );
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
