/** The target's limits on the size of a request and of a value. */
import type { DataRecord } from '../../native/import.js';
import type { Deployment } from './deployment.js';
import { decodedBytes } from './eviction-guard.js';
import { describeKey } from './key-state.js';
import { hasModuleType, isBuiltByRestore } from './target-types.js';

const MAX_RESTORE_BYTES = 32 << 20;
const REQUEST_LIMITS = ['proto-max-bulk-len', 'client-query-buffer-limit', 'maxmemory-clients'];
const FILTER_LIMIT = 'bf.bloom-memory-usage-limit';
const FILTER_TYPES = ['bloomfltr', 'MBbloom--', 'MBbloomCF'];

interface Limit {
  readonly name: string;
  readonly bytes: number;
}

/** The lowest of these parameters on any shard. Infinity if they are 0 or cannot be read. */
async function lowest(target: Deployment, names: readonly string[]): Promise<Limit> {
  const limits = await target.each((shard) =>
    Promise.all(
      names.map(async (name) => {
        const limit = await shard.setting(name);
        const bytes = limit?.endsWith('%')
          ? (Number.parseInt(limit, 10) / 100) * Number(await shard.setting('maxmemory'))
          : Number(limit);
        return { name, bytes: bytes || Infinity };
      }),
    ),
  );
  return limits.flat().reduce((a, b) => (b.bytes < a.bytes ? b : a));
}

/** Half of the limit leaves room for the key and for the requests that follow. */
const restoreLimit = ({ bytes }: Limit): number => Math.min(MAX_RESTORE_BYTES, Math.floor(bytes / 2));

/** A larger payload is built with ordinary commands instead of RESTORE. */
export const readRestoreLimit = async (target: Deployment): Promise<number> =>
  restoreLimit(await lowest(target, REQUEST_LIMITS));

/** Returns a function that says why the target would refuse a key for its size, or returns null. */
export async function sizeChecker(target: Deployment): Promise<(record: DataRecord) => string | null> {
  const [request, filter] = await Promise.all([
    lowest(target, REQUEST_LIMITS),
    lowest(target, [FILTER_LIMIT]),
  ]);
  return (record) => {
    const { key, data } = record;
    if (data.length <= restoreLimit(request)) return null;
    const above = (limit: Limit, bytes: number): string | null =>
      bytes > limit.bytes
        ? `Key ${describeKey(record)} takes ${bytes} bytes. Raise ${limit.name} on the target.`
        : null;
    if (isBuiltByRestore(record)) return above(request, data.length);
    return FILTER_TYPES.some((type) => hasModuleType(data, type))
      ? above(filter, decodedBytes(key, data))
      : null;
  };
}
