/** Accessors for RESP2 replies. An error reply reads as empty, which suits commands that a user may lack. */
import type { ReplyDecoder } from '../base/reply-reader.js';
import { TEXT_REPLIES, type Value } from '../client/connection.js';

/** As TEXT_REPLIES, but an integer that a number would round stays a string. */
export const EXACT_REPLIES: ReplyDecoder<Value> = {
  ...TEXT_REPLIES,
  scalar(type, bytes) {
    const value = TEXT_REPLIES.scalar(type, bytes);
    return typeof value === 'number' && !Number.isSafeInteger(value) ? String(bytes) : value;
  },
};

export function listOf(reply: Value | undefined): Value[] {
  return Array.isArray(reply) ? reply : [];
}

export function pairsOf(reply: Value | undefined): [string, Value][] {
  const items = listOf(reply);
  const pairs: [string, Value][] = [];
  for (let i = 0; i + 1 < items.length; i += 2) pairs.push([String(items[i]), items[i + 1]!]);
  return pairs;
}

export function recordOf(reply: Value | undefined): Record<string, Value> {
  const items = listOf(reply);
  const record: Record<string, Value> = {};
  for (let i = 0; i + 1 < items.length; i += 2) record[String(items[i])] = items[i + 1]!;
  return record;
}

/** Null for anything but a count, such as the negative replies of PTTL. */
export function countOf(reply: Value | undefined): number | null {
  const count = typeof reply === 'number' || typeof reply === 'string' ? Number(reply) : -1;
  return count >= 0 ? count : null;
}

/** LATENCY HISTOGRAM: for each command, the cumulative calls by upper bound in microseconds. */
export function histogramsOf(reply: Value): [command: string, buckets: [number, number][]][] {
  return pairsOf(reply).map(([command, details]) => [
    command,
    pairsOf(recordOf(details).histogram_usec).map(([bound, calls]) => [Number(bound), Number(calls)]),
  ]);
}
