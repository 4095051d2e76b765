/** The load at start-up: chooses a data file, loads it, and opens the AOF or the journal. */
import { ServerError } from '../base/server-error.js';
import type { ServerContext } from '../handlers/context.js';
import type { AofSections } from '../persistence/aof-load.js';
import type { ChosenAof, DataDirectory } from '../persistence/data-directory.js';
import { sizeOf } from '../persistence/file-contents.js';
import { replayJournal, replicationAfter } from '../persistence/journal/replay.js';
import type { SlotsInFiles } from '../persistence/slots-in-files.js';
import { newId } from '../replication/history.js';
import { disownData } from './former-member.js';
import type { Step } from './steps.js';

interface Parts extends ServerContext {
  readonly signal: AbortSignal;
  readonly slots: SlotsInFiles;
}

/** With `sections`, the AOF stays off after the load. The steps throw ServerError. */
export function loadSteps(
  server: Parts,
  directory: DataDirectory,
  sections: AofSections | undefined,
): Step[] {
  const { aof, journal, native } = server;
  let hasCrossedSlots = false;
  return [
    () => loadNewerFile(server, directory, sections),
    () => {
      hasCrossedSlots = native.aof.endStandaloneReplay();
      if (server.node?.isControlled) directory.damage.warnIfSet();
    },
    () => (sections === undefined ? aof.start.open() : undefined),
    () => {
      journal.start();
      if (hasCrossedSlots && sections === undefined) replaceReplayedCommands(server);
      return journal.needsSave ? saveFirstSnapshot(server) : undefined;
    },
    () => {
      server.node?.loaded();
      // Not earlier, because a node identifies its copy by the files as they were loaded.
      journal.finishStart(() => aof.deleteIfObsolete());
    },
  ];
}

/** For a server that starts empty without looking for files. They never wait. */
export function emptyStartSteps(server: Parts): Step[] {
  return [
    () => {
      if (server.node === null) disownData(server.config, server.native, server.log);
      server.journal.start();
      server.node?.loaded();
    },
  ];
}

async function loadNewerFile(
  server: Parts,
  directory: DataDirectory,
  sections: AofSections | undefined,
): Promise<void> {
  const { aof, cluster, config, log, native, node, signal } = server;
  // The AOF is locked first, so that no other server changes the files after the choice.
  aof.start.claim();
  const chosen = directory.choose(node?.dataFiles.namedFile ?? null);
  if (node === null) disownData(config, native, log);
  if (cluster?.isNew) native.aof.beginStandaloneReplay();
  if (chosen.file === 'aof') {
    const outcome = await aof.start.load(chosen, node?.host.hasOtherCopy ?? false, sections);
    signal.throwIfAborted();
    if (outcome === 'loaded') adoptAof(server, chosen);
    if (outcome !== 'passed-over') return;
  }
  await loadSnapshot(server, directory);
}

function adoptAof({ cluster, node, rdb, replication }: Parts, { equalSnapshot }: ChosenAof): void {
  rdb.replayed();
  if (!equalSnapshot?.position || node?.isControlled) return;
  cluster?.configureReplica();
  replication.restoring();
  replication.restored(equalSnapshot.position);
}

async function loadSnapshot(server: Parts, directory: DataDirectory): Promise<void> {
  const { aof, cluster, journal, log, native, rdb, replication, signal, slots } = server;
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
    signal,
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
async function saveFirstSnapshot({ native, rdb, signal }: Parts): Promise<void> {
  if (!native.cluster.hasKeys()) {
    rdb.save();
    return;
  }
  const job = rdb.startForJournal();
  if (job === null) return;
  native.aof.extendLoading(true);
  await new Promise((resolve) => job.onEnd(resolve));
  signal.throwIfAborted();
  native.aof.extendLoading(false);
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
