/** The load at start-up: chooses a data file, loads it, and opens the AOF. */
import type { ServerContext } from '../handlers/context.js';
import type { AofSections } from '../persistence/aof-load.js';
import type { ChosenFile, DataDirectory } from '../persistence/data-directory.js';
import { sizeOf } from '../persistence/file-contents.js';

type Parts = Pick<ServerContext, 'aof' | 'cluster' | 'node' | 'rdb' | 'replication'> & {
  readonly ended: boolean;
};

/** Locks the AOF first, so that no other server changes the files afterwards. @throws ServerError */
export function chooseFile({ aof, node }: Parts, directory: DataDirectory): ChosenFile {
  aof.start.claim();
  return directory.choose(node?.dataFiles.vouchedFile ?? null);
}

/** With `sections`, the AOF stays off after the load. @throws ServerError */
export async function loadFile(
  server: Parts,
  chosen: ChosenFile,
  sections: AofSections | undefined,
): Promise<void> {
  const { aof, cluster, node, rdb, replication } = server;
  const isFromAof = chosen.file === 'aof' && (await aof.start.load(chosen, sections));
  if (server.ended) return;
  if (isFromAof) rdb.replayed();
  if (!isFromAof) {
    cluster?.configureReplica();
    replication.restoring();
    // A file of no bytes, as a bind mount needs it, is no damage to a server that relies on its AOF.
    const isPlaceholder = aof.start.isRequired && sizeOf(rdb.path.toString('latin1')) === 0;
    if (!isPlaceholder) await rdb.loader.restore();
    replication.restored();
  } else if (chosen.twin?.position && !node?.isControlled) {
    cluster?.configureReplica();
    replication.restoring();
    replication.restored(chosen.twin.position);
  }
  if (!server.ended && sections === undefined) await aof.start.open();
  if (server.ended) return;
  node?.loaded();
  // Not earlier, because a node identifies its copy by the files as they were loaded.
  if (aof.start.isUnchecked && aof.hasBase) aof.request();
}
