/**
 * The hard memory limit of the process's cgroup. process.constrainedMemory() also reports soft limits
 * (`memory.soft_limit_in_bytes`, `memory.high`), above which allocations still succeed.
 */
import { readFileSync } from 'node:fs';
import { errorCode } from '../base/errno.js';

function readIfPresent(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (['EMFILE', 'ENFILE'].includes(errorCode(error) ?? '')) throw error;
    return '';
  }
}

/**
 * The lowest limit of the cgroup and its ancestors in bytes, or Infinity.
 * @param root a folder that stands for `/`, for tests.
 * @throws if no file descriptor is free.
 */
export function hardMemoryLimit(root = ''): number {
  const groups = readIfPresent(`${root}/proc/self/cgroup`);
  const v1 = /^\d+:(?:[^:\n]*,)?memory(?:,[^:\n]*)?:(.*)$/m.exec(groups)?.[1];
  const path = v1 ?? /^0::(.*)$/m.exec(groups)?.[1] ?? '';
  const mount = `${root}/sys/fs/cgroup${v1 === undefined ? '' : '/memory'}`;
  const file = v1 === undefined ? 'memory.max' : 'memory.limit_in_bytes';
  // In a container the path may be the host's, while the container's own group is at the mount point.
  const parts = path.split('/').filter((part) => part !== '');
  let limit = Infinity;
  for (let depth = 0; depth <= parts.length; depth++) {
    const text = readIfPresent([mount, ...parts.slice(0, depth), file].join('/'));
    limit = Math.min(limit, Number(text) || Infinity);
  }
  return limit;
}
