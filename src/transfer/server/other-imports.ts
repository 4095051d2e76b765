/** Keeps two imports from deleting each other's keys. */

import { type Fields, parseFields } from '../../base/info-text.js';
import { NodeError } from '../../client/errors.js';
import type { Deployment } from './deployment.js';
import type { Shard } from './shard.js';

export const ANNOUNCEMENT_CHANNEL = '__kvasir__:import';
/** The importer's connections to its target are named so, followed by a replication ID of its source. */
const NAME_PREFIX = 'kvasir-import-';

/** Lets other tools see which source is followed into this shard. A refusal is ignored. */
export async function nameImporter(shard: Shard, sourceReplicationId: string): Promise<void> {
  await shard.request(['CLIENT', 'SETNAME', NAME_PREFIX + sourceReplicationId]);
}

/**
 * Puts a message into the target's log, ahead of any deletion. An import that follows the target stops there. Release 0.8.0
 * stops only if it finds its own target among the replication IDs. A cluster does not log messages. A refusal is ignored.
 */
export async function announceImport(source: Deployment | null, target: Deployment): Promise<void> {
  const infos = (await source?.each((shard) => shard.info('replication'))) ?? [];
  const ids = infos.map(({ master_replid }) => master_replid).join(' ');
  if (!target.clustered) await target.shards[0]!.request(['PUBLISH', ANNOUNCEMENT_CHANNEL, ids]);
}

/**
 * Refuses a second import into the same target. The first to finish would end import-mode for both, and
 * either could flush the other's keys.
 * @throws NodeError
 */
export async function requireNoOtherImport(shard: Shard): Promise<void> {
  const other = (await findImporters(shard))[0];
  if (other !== undefined)
    throw new NodeError(
      shard.name,
      `another import is running, from ${other.addr}. Let it finish; if it has died, run CLIENT KILL ID ${other.id} there.`,
    );
}

/** Refuses a target whose changes another import applies to the source, because a copy would change its own source. @throws NodeError */
export async function requireNoOppositeImport(source: Deployment, target: Deployment): Promise<void> {
  const infos = await target.each((shard) => shard.info('replication'));
  // Just after a failover, the importer still has the former ID.
  const names = infos.flatMap((info) =>
    [info.master_replid, info.master_replid2].map((id) => NAME_PREFIX + id),
  );
  await source.each(async (shard) => {
    const other = (await findImporters(shard)).find(({ name = '' }) => names.includes(name));
    if (other !== undefined)
      throw new NodeError(
        shard.name,
        `another import, run from ${other.addr}, applies the target's changes here. End that import first.`,
      );
  });
}

/** The CLIENT LIST entries of the imports that follow changes into this server. None if it refuses that command. */
async function findImporters(shard: Shard): Promise<Fields[]> {
  return String(await shard.request(['CLIENT', 'LIST']))
    .split('\n')
    .map((line) => parseFields(line, ' '))
    .filter(({ flags, name }) => flags?.includes('I') || name?.startsWith(NAME_PREFIX));
}
