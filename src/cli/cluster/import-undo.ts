/** The undo copies of `kvasir cluster import`: of the cluster, and of the source. */
import type { Address } from '../../client/address.js';
import type { Requester } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { hasEvictableKeys, readRoom } from '../../client/room.js';
import { Deployment } from '../import/deployment.js';
import { OLDEST_TARGET } from '../import/preflight.js';
import { beforeAnyWrite, hasDataToLose, MayExceedLimitError, UndoCopy, warnOfNoCopy } from '../undo/copy.js';
import type { UndoOptions } from '../undo/options.js';
import type { Context } from './context.js';

/** Connections, replies and the statistics of each new command take memory on Valkey and Redis. */
const LEAST_FREE_BYTES = 4 << 20;

export interface Copies {
  readonly cluster: UndoCopy | null;
  readonly source: UndoCopy | null;
}

/** @param source null if it needs no copy @throws ToolError */
export function saveCopies(
  { access, report }: Context,
  seed: Address,
  source: Requester | null,
  options: UndoOptions,
): Promise<Copies> {
  return beforeAnyWrite(async () => {
    if (options.undo === false) return { cluster: null, source: null };
    const saveCluster = async (target: Deployment): Promise<UndoCopy | null> =>
      (await hasDataToLose(target, options)) ? UndoCopy.saveIfPossible(target, options, report) : null;
    const cluster = options.replace ? await Deployment.use({ address: seed, access }, saveCluster) : null;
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

async function saveSource(
  source: Requester,
  options: UndoOptions,
  report: Context['report'],
  isRetry = false,
): Promise<UndoCopy | null> {
  const goOnWithout = (cause: string): null => {
    const reason = `Cannot save the source's data: ${cause}`;
    if (options.undoDir !== undefined) throw new ToolError(reason);
    return warnOfNoCopy(reason, report);
  };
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
