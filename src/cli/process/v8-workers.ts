/** Finds V8's worker threads for native/addon/v8_workers.h. */
import { opendirSync, readFileSync } from 'node:fs';

const DEFAULT_POOL_SIZE = 4;
/** The main thread and the platform's timer thread are created before the workers. */
const FIRST_WORKER = 2;
const LAST_NODE_OF_KNOWN_ORDER = 22;

/**
 * Returns the IDs of this process's threads in order of creation. readdirSync() would not keep that order.
 */
function threadIds(): number[] {
  const directory = opendirSync('/proc/self/task');
  try {
    const ids: number[] = [];
    for (let entry = directory.readSync(); entry !== null; entry = directory.readSync())
      ids.push(Number(entry.name));
    return ids;
  } finally {
    directory.closeSync();
  }
}

/** Returns the thread IDs of V8's workers, or none if they cannot be told from other threads. */
export function findV8Workers(): number[] {
  try {
    const ids = threadIds();
    // Only newer versions of Node name them.
    const named = ids.filter((id) =>
      readFileSync(`/proc/self/task/${id}/comm`, 'latin1').includes('V8Worker'),
    );
    if (named.length > 0 || Number.parseInt(process.versions.node, 10) > LAST_NODE_OF_KNOWN_ORDER)
      return named;
    const flags = `${process.env.NODE_OPTIONS} ${process.execArgv.join(' ')}`;
    // These flags change the number of workers, or start a tracing thread before them.
    if (/--(v8[-_]pool[-_]size|trace[-_]event)/.test(flags)) return [];
    return ids.slice(FIRST_WORKER, FIRST_WORKER + DEFAULT_POOL_SIZE);
  } catch {
    // No /proc, or a thread has just ended.
    return [];
  }
}
