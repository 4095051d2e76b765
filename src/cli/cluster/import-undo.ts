/** The undo copies of `kvasir cluster import`: of the cluster, and of the source. */
import type { Address } from '../../client/address.js';
import type { Requester } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { hasEvictableKeys, readRoom } from '../../client/room.js';
import type { Endpoint } from '../access.js';
import { Deployment } from '../import/deployment.js';
import { OLDEST_TARGET } from '../import/preflight.js';
import { beforeAnyWrite, hasDataToLose, MayExceedLimitError, UndoCopy, warnOfNoCopy } from '../undo/copy.js';
import type { UndoOptions } from '../undo/options.js';
import type { Side } from '../undo/shard-copy.js';
import type { Context } from './context.js';
import type { Report } from './screen.js';

/** Connections, replies and the statistics of each new command take memory on Valkey and Redis. */
const LEAST_FREE_BYTES = 4 << 20;

export interface Copies {
  readonly cluster: UndoCopy | null;
  readonly source: UndoCopy | null;
}

/** @param source null if it needs no copy @throws ToolError */
export function saveCopies(
  { access, report }: Context,
  { seed, primaries }: { readonly seed: Address; readonly primaries: readonly Requester[] },
  source: Requester | null,
  options: UndoOptions,
): Promise<Copies> {
  return beforeAnyWrite(async () => {
    if (options.undo === false) return { cluster: null, source: null };
    const cluster = options.replace
      ? await saveCluster({ address: seed, access }, primaries, options, report)
      : null;
    const remove = (): void => cluster?.remove();
    process.on('exit', remove);
    try {
      return { cluster, source: source && (await saveSource(source, options, report)) };
    } catch (error) {
      remove();
      throw error;
    } finally {
      process.off('exit', remove);
    }
  });
}

/** @throws ToolError with --undo-dir */
function goOnWithoutCopy(side: Side, cause: string, { undoDir }: UndoOptions, report: Report): null {
  const reason = `Cannot save the ${side}'s data: ${cause}`;
  if (undoDir !== undefined) throw new ToolError(reason);
  return warnOfNoCopy(reason, report);
}

function saveCluster(
  seed: Endpoint,
  primaries: readonly Requester[],
  options: UndoOptions,
  report: Report,
  isRetry = false,
): Promise<UndoCopy | null> {
  let isConnected = false;
  return Deployment.use(seed, async (target) => {
    const hasData = await hasDataToLose(target, options);
    isConnected = true;
    return hasData ? UndoCopy.saveIfPossible(target, options, report) : null;
  }).catch(async (error: unknown) => {
    if (!(error instanceof NodeError)) throw error;
    // The import itself needs neither INFO nor CLUSTER SLOTS.
    if (!/NOPERM|ERR unknown/.test(error.detail)) {
      if (isConnected) throw error;
      // They still answer, but one may take no further connection.
      await Promise.all(primaries.map((primary) => primary.ask(['PING'])));
      if (!isRetry) return saveCluster(seed, primaries, options, report, true);
    }
    return goOnWithoutCopy('target', error.message, options, report);
  });
}

async function saveSource(
  source: Requester,
  options: UndoOptions,
  report: Report,
  isRetry = false,
): Promise<UndoCopy | null> {
  const goOnWithout = (cause: string): null => goOnWithoutCopy('source', cause, options, report);
  const room = await readRoom(source);
  if (hasEvictableKeys(room) && room.isRough && room.free.memory < LEAST_FREE_BYTES)
    return goOnWithout('it is so full that it would evict keys for that. Raise its maxmemory.');
  let isConnected = false;
  return Deployment.use(source, async (server) => {
    isConnected = true;
    if (server.version < OLDEST_TARGET) return goOnWithout(`an undo needs Redis ${OLDEST_TARGET} or later.`);
    if (server.info.role !== 'master') return goOnWithout('it is a replica, which takes no undo.');
    return UndoCopy.saveIfPossible(server, options, report, { side: 'source' });
  }).catch(async (error: unknown) => {
    if (error instanceof MayExceedLimitError)
      return isRetry
        ? goOnWithout('it closes the connection. A value may exceed its limit on replies.')
        : saveSource(source, options, report, true);
    if (isConnected || !(error instanceof NodeError)) throw error;
    // It still answers, but takes no further connection.
    await source.ask(['PING']);
    return goOnWithout(error.message);
  });
}
