/** The target's limits on the size of a request and of a value. */

import { ReplyReader } from '../../base/reply-reader.js';
import { type AskedServer, readRoom } from '../../client/room.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import type { Deployment } from './deployment.js';
import { payloadMemory } from './eviction-guard.js';
import { describeKey } from './key-state.js';
import { readSetting } from './shard.js';
import { hasModuleType, isBuiltByRestore } from './target-types.js';

const DEFAULT_BULK_BYTES = 512 << 20;
const MAX_RESTORE_BYTES = 32 << 20;
/**
 * The share of a limit on a client's memory that one value may take. Valkey and Redis count a large argument twice, as itself
 * and as the buffer for the next one, and round both up.
 */
const CLIENT_SHARE = 1 / 3;
const BULK_LIMIT = 'proto-max-bulk-len';
const QUERY_LIMIT = 'client-query-buffer-limit';
/** CLIENT NO-EVICT is no way round it, because the target would close its other clients instead. */
const CLIENTS_LIMIT = 'maxmemory-clients';
const OUTPUT_LIMIT = 'client-output-buffer-limit';
const BUFFER_LIMITS = [QUERY_LIMIT, CLIENTS_LIMIT];
const DOCUMENT_LIMIT = 'json.max-document-size';
const FILTER_LIMIT = 'bf.bloom-memory-usage-limit';
const FILTER_TYPES = ['bloomfltr', 'MBbloom--', 'MBbloomCF'];

interface Limit {
  readonly name: string;
  readonly bytes: number;
}

interface Servers {
  readonly shards: readonly AskedServer[];
}

/** The lowest of these parameters on any shard. Infinity if they are off or cannot be read. */
async function lowest({ shards }: Servers, names: readonly string[]): Promise<Limit> {
  const limits = await Promise.all(
    shards.flatMap((shard) =>
      names.map(async (name) => {
        const limit = await readSetting(shard, name);
        const bytes = limit?.endsWith('%')
          ? (Number.parseInt(limit, 10) / 100) * Number(await readSetting(shard, 'maxmemory'))
          : Number(limit);
        const isOff = bytes === 0 && name !== FILTER_LIMIT;
        return { name, bytes: isOff || Number.isNaN(bytes) ? Infinity : bytes };
      }),
    ),
  );
  return limits.reduce((a, b) => (b.bytes < a.bytes ? b : a));
}

/** A larger payload is built with ordinary commands instead of RESTORE. */
export async function readRestoreLimit(target: Deployment): Promise<number> {
  const request = await lowest(target, [BULK_LIMIT, ...BUFFER_LIMITS]);
  const client = await lowest(target, [CLIENTS_LIMIT]);
  // Half of the limit leaves room for the key and for the requests that follow.
  return Math.floor(Math.min(MAX_RESTORE_BYTES, request.bytes / 2, client.bytes * CLIENT_SHARE));
}

/** Whether the target has a maxmemory, or takes smaller requests than a server does by default. */
export async function hasLimits(target: Deployment): Promise<boolean> {
  const { bytes } = await lowest(target, [BULK_LIMIT, ...BUFFER_LIMITS]);
  return bytes < DEFAULT_BULK_BYTES || (await target.each(readRoom)).some((room) => room !== null);
}

/** Advice for a connection that a server may have closed for the size of a value: a line for each limit that is set. */
export async function readClientLimitAdvice(target: Servers): Promise<string[]> {
  const lines: string[] = [];
  for (const shard of target.shards) {
    const commands = [
      (await lowest({ shards: [shard] }, [CLIENTS_LIMIT])).bytes < Infinity && `${CLIENTS_LIMIT} 0`,
      /normal (?!0 0 0)/.test((await readSetting(shard, OUTPUT_LIMIT)) ?? '') &&
        `${OUTPUT_LIMIT} "normal 0 0 0"`,
    ];
    for (const command of commands.filter(Boolean))
      lines.push(
        `If a value exceeds a limit on clients, lift it on ${shard.name} meanwhile: CONFIG SET ${command}`,
      );
  }
  return lines;
}

/** Whether the command writes a string, or a part of one, so that Writer can split it. */
export const writesString = (args: readonly Buffer[]): boolean =>
  args.length === 3 && /^(SET|APPEND)$/.test(`${args[0]}`);

/**
 * The longest string and the longest request among the commands that build a value.
 * @param stringPiece the most bytes of a string that one request carries
 */
function largestPieces({ key, data }: DataRecord, stringPiece: number): { bulk: number; request: number } {
  const largest = { bulk: 0, request: 0 };
  new ReplyReader((reply) => {
    const args = reply as Buffer[];
    let bytes = 0;
    // The limit applies to the result of APPEND.
    if (String(args[0]) === 'APPEND') largest.bulk += args[2]!.length;
    for (const { length } of args) {
      largest.bulk = Math.max(largest.bulk, length);
      bytes += length;
    }
    if (writesString(args)) bytes -= Math.max(0, args[2]!.length - stringPiece);
    largest.request = Math.max(largest.request, bytes);
  }).push(openAddon().payloadCommands(data, key)!);
  return largest;
}

export interface SizeObstacle {
  readonly message: string;
  /** Kvasir lifts the limits of its modules in import-mode. */
  readonly isModuleLimit: boolean;
}

/** Says why the target would refuse a key for its size, or returns null. */
export type SizeChecker = (record: DataRecord) => SizeObstacle | null;

export async function sizeChecker(target: Deployment): Promise<SizeChecker> {
  const [bulk, buffer, document, filter] = await Promise.all([
    lowest(target, [BULK_LIMIT]),
    lowest(target, BUFFER_LIMITS),
    lowest(target, [DOCUMENT_LIMIT]),
    lowest(target, [FILTER_LIMIT]),
  ]);
  const maxRestore = await readRestoreLimit(target);
  return (record) => {
    const { key, data } = record;
    if (data.length <= maxRestore) return null;
    const above = (limit: Limit, bytes: number): SizeObstacle | null =>
      bytes > limit.bytes
        ? {
            message: `Key ${describeKey(record)} needs ${bytes} bytes. Raise ${limit.name} on the target: CONFIG SET ${limit.name} ${Math.ceil(bytes / CLIENT_SHARE)}`,
            isModuleLimit: limit === filter || limit === document,
          }
        : null;
    const isFilter = FILTER_TYPES.some((type) => hasModuleType(data, type));
    const largest = isBuiltByRestore(record)
      ? { bulk: data.length, request: data.length }
      : largestPieces(record, maxRestore);
    const ofModule =
      above(filter, isFilter ? payloadMemory(key, data).bytes : 0) ??
      above(document, hasModuleType(data, 'ReJSON-RL') ? largest.bulk : 0);
    const ofRequest = above(bulk, largest.bulk) ?? above(buffer, largest.request);
    if (ofModule === null || ofRequest === null) return ofModule ?? ofRequest;
    return { ...ofRequest, message: `${ofModule.message}\n${ofRequest.message}` };
  };
}
