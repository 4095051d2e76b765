/**
 * The limits of the process's cgroup and its ancestors. In each function `root` is a folder that stands for `/`,
 * for tests, and each throws if no file descriptor is free.
 */
import { readFileSync } from 'node:fs';
import { errorCode } from './errno.js';

function readIfPresent(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (error) {
    if (['EMFILE', 'ENFILE'].includes(errorCode(error) ?? '')) throw error;
    return '';
  }
}

/** Reads one group's limit from its files. Anything but a positive number means that it has none. */
type LimitReader = (read: (file: string) => string, isV1: boolean) => number;

function lowestLimit(
  root: string,
  controller: 'memory' | 'cpu',
  limitOf: LimitReader,
): { limit: number; folder: string } {
  const groups = readIfPresent(`${root}/proc/self/cgroup`);
  const v1 = new RegExp(`^\\d+:((?:[^:\\n]*,)?${controller}(?:,[^:\\n]*)?):(.*)$`, 'm').exec(groups);
  const path = v1?.[2] ?? /^0::(.*)$/m.exec(groups)?.[1] ?? '';
  // In a container the path may be the host's, while the container's own group is at the mount point.
  const parts = path.split('/').filter((part) => part !== '');
  let lowest = { limit: Infinity, folder: '' };
  // Controllers that share a mount, such as `cpu,cpuacct`, do not always have links of their own.
  for (const mount of new Set(v1 === null ? [''] : [`/${controller}`, `/${v1[1]}`])) {
    for (let depth = 0; depth <= parts.length; depth++) {
      const folder = [`${root}/sys/fs/cgroup${mount}`, ...parts.slice(0, depth)].join('/');
      const limit = limitOf((file) => readIfPresent(`${folder}/${file}`), v1 !== null);
      if (limit > 0 && limit < lowest.limit) lowest = { limit, folder };
    }
  }
  return lowest;
}

const readMemoryLimit: LimitReader = (read, isV1) =>
  Number(read(isV1 ? 'memory.limit_in_bytes' : 'memory.max'));

/**
 * In bytes, or Infinity. process.constrainedMemory() also reports soft limits (`memory.soft_limit_in_bytes`,
 * `memory.high`), above which allocations still succeed.
 */
export function hardMemoryLimit(root = ''): number {
  return lowestLimit(root, 'memory', readMemoryLimit).limit;
}

/** The statistics of the group that sets that limit, with all its processes; '' unless the limit is below `bytes`. */
export function memoryStatPath(bytes: number, root = ''): string {
  const { limit, folder } = lowestLimit(root, 'memory', readMemoryLimit);
  return limit < bytes ? `${folder}/memory.stat` : '';
}

/** In CPUs, such as 2.5, or Infinity. */
export function cpuQuota(root = ''): number {
  return lowestLimit(root, 'cpu', (read, isV1) => {
    const [quota, period] = isV1
      ? [read('cpu.cfs_quota_us'), read('cpu.cfs_period_us')]
      : read('cpu.max').split(' ');
    return Number(quota) / Number(period);
  }).limit;
}
