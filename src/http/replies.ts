/** Accessors for RESP2 replies. An error reply reads as empty, which suits commands that a user may lack. */
import type { Value } from '../client/connection.js';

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
  return typeof reply === 'number' && reply >= 0 ? reply : null;
}

/** LATENCY HISTOGRAM: for each command, the cumulative calls by upper bound in microseconds. */
export function histogramsOf(reply: Value): [command: string, buckets: [number, number][]][] {
  return pairsOf(reply).map(([command, details]) => [
    command,
    pairsOf(recordOf(details).histogram_usec).map(([bound, calls]) => [Number(bound), Number(calls)]),
  ]);
}
