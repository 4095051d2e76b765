/** Finds V8's worker threads for native/addon/v8_workers.h. */
import { readdirSync, readFileSync } from 'node:fs';

/** Returns the thread IDs of V8's workers, or none if the threads cannot be read. */
export function findV8Workers(): number[] {
  try {
    return readdirSync('/proc/self/task')
      .filter((id) => readFileSync(`/proc/self/task/${id}/comm`, 'latin1').includes('V8Worker'))
      .map(Number);
  } catch {
    // No /proc, or a thread has just ended.
    return [];
  }
}
