/** Loads the snapshot at start-up, and replays the journal that continues it. Every server does, whatever its settings. */
import { constants } from 'node:fs';
import { toPath, toUtf8 } from '../../base/bytes.js';
import { errorCode, strerror } from '../../base/errno.js';
import type { Log } from '../../base/log.js';
import { nextIteration } from '../../base/timers.js';
import type { NativeServer } from '../../native/addon.js';
import { openForCore } from '../../native/descriptors.js';
import type { ReplicationFields } from '../../native/rdb.js';
import { sizeOf } from '../file-contents.js';
import type { RdbLoader } from '../rdb-loader.js';
import type { SlotsInFiles } from '../slots-in-files.js';
import { type Chain, findChain, type Link, positionOfSnapshot } from './chain.js';
import type { Position } from './rules.js';
import { listSegments, segmentName, segmentPath } from './segment-files.js';

export interface ReplayDependencies {
  readonly log: Log;
  readonly native: NativeServer;
  readonly loader: RdbLoader;
  readonly slots: SlotsInFiles;
  /** Deletes everything that the files restore. */
  readonly clear: () => void;
  /** Aborted when the server ends. */
  readonly signal: AbortSignal;
}

export type Replay =
  /** There is no snapshot, and so no journal. */
  | { readonly kind: 'no-snapshot' }
  /** If the chain has links, the snapshot and the chain are loaded. Otherwise the server is still empty. */
  | { readonly kind: 'found'; readonly chain: Chain }
  /** The journal cannot be replayed. The server is still empty. */
  | { readonly kind: 'rejected' };

/** How long commands are replayed before clients are served again, in microseconds. */
const SLICE_US = 2000;
/** The data may take this much of the margin below the memory limit, because the last process may have done so too. */
const MARGIN_BYTES = 12 * 2 ** 20;

class Rejection extends Error {}

/** The replication position after a chain. The ID may be empty, and the offset is -1 if there is none. */
export function replicationAfter({ links }: Chain): ReplicationFields | undefined {
  return links.at(-1)?.findings;
}

/** Does not wait if the snapshot has no segments. @throws ServerError if the snapshot cannot be loaded */
export function replayJournal(snapshot: string, deps: ReplayDependencies): Replay | Promise<Replay> {
  const position = positionOfSnapshot(snapshot);
  if (position === null) return { kind: 'no-snapshot' };
  if (listSegments(snapshot).length > 0) return replayOrReject(snapshot, position, deps);
  return { kind: 'found', chain: { links: [], position, damaged: [], time: 0 } };
}

async function replayOrReject(
  snapshot: string,
  position: Position,
  deps: ReplayDependencies,
): Promise<Replay> {
  const { log, native } = deps;
  native.aof.setLoading(true, 0);
  let replay: Replay;
  try {
    const chain = await findChain(snapshot, position);
    deps.signal.throwIfAborted();
    if (chain.links.length > 0) await replayChain(snapshot, position, chain.links, deps);
    replay = { kind: 'found', chain };
  } catch (error) {
    deps.signal.throwIfAborted();
    if (!(error instanceof Rejection) && !/^E[A-Z]+$/.test(errorCode(error) ?? '')) throw error;
    const reason =
      error instanceof Rejection ? error.message : `A segment cannot be read: ${strerror(error)}`;
    log.warning(
      toUtf8(
        `WARNING: The journal cannot be replayed, so the writes since the last save are missing. ${reason}`,
      ),
    );
    deps.clear();
    replay = { kind: 'rejected' };
  }
  native.aof.setLoading(false, 0);
  return replay;
}

async function replayChain(
  snapshot: string,
  position: Position,
  links: readonly Link[],
  deps: ReplayDependencies,
): Promise<void> {
  const { loader, log, native, slots } = deps;
  const bytes = links.reduce((sum, { findings }) => sum + findings.end, sizeOf(snapshot) ?? 0);
  native.aof.setLoading(true, bytes);
  slots.loadBegins();
  await loader.restore({ isContinued: true });
  deps.signal.throwIfAborted();
  // Only a server without save points can start beside the one that owns the files.
  if (positionOfSnapshot(snapshot) !== position) throw new Rejection('Another server has saved meanwhile.');
  const began = performance.now();
  let writes = 0;
  const memory = { atLimit: 0 };
  for (const link of links) writes += await replaySegment(snapshot, link, memory, deps);
  slots.loadEnded();
  const seconds = ((performance.now() - began) / 1000).toFixed(3);
  log.notice(`The journal has added ${writes} writes to the snapshot: ${seconds} seconds`);
}

/** Returns the number of writes. `memory.atLimit`: the used memory when the process first came near its limit. */
async function replaySegment(
  snapshot: string,
  { id, begin, findings }: Link,
  memory: { atLimit: number },
  { native, signal }: ReplayDependencies,
): Promise<number> {
  const name = segmentName(snapshot, id);
  const fd = openForCore(toPath(segmentPath(snapshot, id)), constants.O_RDONLY);
  native.aof.beginLoad(fd, { begin, end: findings.end });
  for (;;) {
    const { status, error, commandFailed, memoryAtLimit, writes } = native.aof.continueLoad(SLICE_US);
    if (commandFailed) throw new Rejection(`A command of ${name} has failed, as the line above says.`);
    if (status === 'done') return writes;
    if (status !== 'more') throw new Rejection(`In ${name}: ${error || 'the format is invalid'}`);
    memory.atLimit ||= memoryAtLimit;
    if (memoryAtLimit > memory.atLimit + MARGIN_BYTES) throw new Rejection('Its data do not fit in memory.');
    await nextIteration();
    signal.throwIfAborted();
  }
}
