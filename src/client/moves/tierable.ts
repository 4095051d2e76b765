/** How much of a key can move to a tier's file (native/core/keyspace/tier/cold_values.h). */
import { MAX_COLD_LENGTH, MIN_COLD_LENGTH } from '../../native/cold-limits.js';
import type { Requester } from '../connection.js';

/** What MEMORY USAGE counts for a cold key besides its name and value. */
export const COLD_ENTRY_BYTES = 24;
const RDB = { string: 0, length32: 0x80, compressed: 0xc3 };

const ifEligible = (length: number): number =>
  length >= MIN_COLD_LENGTH && length <= MAX_COLD_LENGTH ? length : 0;

/** An RDB length and its end. The forms for integers and for 64 bits count as 0. */
function readLength(payload: Buffer, at: number): [length: number, end: number] {
  const first = payload[at]!;
  if (first < 0x40) return [first, at + 1];
  if (first < RDB.length32) return [payload.readUInt16BE(at) & 0x3fff, at + 2];
  return first === RDB.length32 ? [payload.readUInt32BE(at + 1), at + 5] : [0, at];
}

/** For a valid DUMP payload. */
export function tierableOfPayload(payload: Buffer): number {
  if (payload[0] !== RDB.string) return 0;
  return ifEligible(readLength(payload, payload[1] === RDB.compressed ? readLength(payload, 2)[1] : 1)[0]);
}

/** An estimate from TYPE and MEMORY USAGE. STRLEN would count as an access. */
export const tierableOfUsage = (key: string, type: string, usage: number): number =>
  type === 'string' ? ifEligible(usage - key.length - COLD_ENTRY_BYTES) : 0;

/** The sums for keys of the selected database. A refused command counts as 0. */
export async function measureKeys(
  connection: Requester,
  keys: readonly string[],
): Promise<{ bytes: number; tierable: number }> {
  const sum = { bytes: 0, tierable: 0 };
  await Promise.all(
    keys.map(async (key) => {
      const [type, usage] = await Promise.all([
        connection.request(['TYPE', key]),
        connection.request(['MEMORY', 'USAGE', key]),
      ]);
      if (typeof usage !== 'number') return;
      sum.bytes += usage;
      sum.tierable += tierableOfUsage(key, String(type), usage);
    }),
  );
  return sum;
}
