/** The number of threads that `io-threads auto` stands for. */
import { availableParallelism } from 'node:os';
import { cpuQuota } from '../base/cgroup.js';

/** One thread executes all commands, so it can keep only a few I/O threads busy. */
const MAX_THREADS = 8;

/**
 * Includes the main thread, and leaves one CPU to background threads and the kernel's network stack.
 * @param allowed the CPUs in the calling thread's affinity mask, which I/O threads inherit
 * @throws if no file descriptor is free.
 */
export function autoIoThreads(allowed = availableParallelism(), quota = cpuQuota()): number {
  return Math.max(1, Math.min(MAX_THREADS, allowed - 1, Math.floor(quota) - 1));
}
