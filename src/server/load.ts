/** The load at start-up: chooses a data file, loads it, and opens the AOF or the journal. */
import { ServerError } from '../base/server-error.js';
import type { ServerContext } from '../handlers/context.js';
import type { AofSections } from '../persistence/aof-load.js';
import type { ChosenAof, ChosenFile, DataDirectory } from '../persistence/data-directory.js';
import { sizeOf } from '../persistence/file-contents.js';
import { replayJournal, replicationAfter } from '../persistence/journal/replay.js';
import type { SlotsInFiles } from '../persistence/slots-in-files.js';
import { newId } from '../replication/history.js';

interface Parts extends ServerContext {
  readonly ended: boolean;
  readonly slots: SlotsInFiles;
}

/** Locks the AOF first, so that no other server changes the files afterwards. @throws ServerError */
export function chooseFile({ aof, node }: Parts, directory: DataDirectory): ChosenFile {
  aof.start.claim();
  return directory.choose(node?.dataFiles.vouchedFile ?? null);
}

/** With `sections`, the AOF stays off after the load. @throws ServerError, or any error once the server has ended */
export async function loadFile(
  server: Parts,
  directory: DataDirectory,
  chosen: ChosenFile,
  sections: AofSections | undefined,
): Promise<void> {
  const { aof, cluster, journal, native } = server;
  if (cluster?.isNew) native.aof.beginStandaloneReplay();
  const needsSnapshot = chosen.file !== 'aof' || !(await loadAof(server, chosen, sections));
  if (needsSnapshot && !server.ended) await loadSnapshot(server, directory);
  const hasCrossedSlots = !server.ended && native.aof.endStandaloneReplay();
  if (server.node?.isControlled) directory.damage.warnIfSet();
  if (!server.ended && sections === undefined) await aof.start.open();
  if (server.ended) return;
  journal.start();
  if (hasCrossedSlots && sections === undefined) replaceReplayedCommands(server);
  if (journal.needsSave) await saveFirstSnapshot(server);
  if (server.ended) return;
  server.node?.loaded();
  // Not earlier, because a node identifies its copy by the files as they were loaded.
  journal.finishStart(() => aof.deleteIfObsolete());
}

/** For a server that starts empty without looking for files. */
export function finishLoad({ journal, node }: Parts): void {
  journal.start();
  node?.loaded();
}

/** False: the server is still empty, and the snapshot will do. */
async function loadAof(
  server: Parts,
  chosen: ChosenAof,
  sections: AofSections | undefined,
): Promise<boolean> {
  const { aof, cluster, node, rdb, replication } = server;
  const outcome = await aof.start.load(chosen, node?.host.hasOtherCopy ?? false, sections);
  if (outcome !== 'loaded' || server.ended) return outcome === 'set-aside';
  rdb.replayed();
  if (chosen.equalSnapshot?.position && !node?.isControlled) {
    cluster?.configureReplica();
    replication.restoring();
    replication.restored(chosen.equalSnapshot.position);
  }
  return true;
}

async function loadSnapshot(server: Parts, directory: DataDirectory): Promise<void> {
  const { aof, cluster, journal, log, native, rdb, replication, slots } = server;
  const path = rdb.path.toString('latin1');
  cluster?.configureReplica();
  replication.restoring();
  // A file of no bytes, as a bind mount needs it, is no damage to a server that relies on its AOF.
  const isPlaceholder = directory.use.expectsAof && sizeOf(path) === 0;
  journal.isReplaying = true;
  const replaying = replayJournal(path, {
    log,
    native,
    slots,
    loader: rdb.loader,
    clear: () => aof.start.clear(),
    checkRunning: () => {
      if (server.ended) throw new Error('The server has ended.');
    },
  });
  const replay = replaying instanceof Promise ? await replaying : replaying;
  journal.isReplaying = false;
  journal.adopt(replay, isPlaceholder || directory.hasUnretiredAof);
  const after = replay.kind === 'found' ? replicationAfter(replay.chain) : undefined;
  if (after === undefined && !isPlaceholder) await rdb.loader.restore();
  // Without its ID, the offset only ranks the data.
  replication.restored(after && { ...after, replicationId: after.replicationId || newId() });
}

/** Clients get -LOADING meanwhile, because the journal could not keep their writes yet. After a failure it stays paused. */
async function saveFirstSnapshot(server: Parts): Promise<void> {
  const { native, rdb } = server;
  if (!native.cluster.hasKeys()) {
    rdb.save();
    return;
  }
  const job = rdb.startForJournal();
  if (job === null) return;
  native.aof.extendLoading(true);
  await new Promise((resolve) => job.onEnd(resolve));
  if (!server.ended) native.aof.extendLoading(false);
}

/** Only a new node replays them as their server did, so this precedes its claim of slots. @throws ServerError */
function replaceReplayedCommands({ aof, log, rdb }: Parts): void {
  log.warning(
    'Compaction rules between two slots stop working in a cluster. Saving the samples that they have written.',
  );
  const isSaved = aof.hasBase ? !aof.foundAtStart || aof.rewriteNow() : rdb.save();
  if (!isSaved)
    throw new ServerError('ERR_KVASIR_LOAD', 'The loaded data cannot be saved. Free some disk space.');
}
