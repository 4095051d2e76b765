/** The time series that compaction rules join, which must move together. */
import type { Requester, Value } from '../../client/connection.js';

/** The other keys of the rules in a reply to TS.INFO. */
function linksIn(info: Value): string[] {
  if (!Array.isArray(info)) return [];
  const property = (name: string) => info[info.findIndex((field, i) => i % 2 === 0 && field === name) + 1];
  const destinations = (property('rules') as Value[][]).map(([destination]) => destination);
  return [property('sourceKey'), ...destinations].filter((key) => key !== null).map(String);
}

/** Adds the other keys of compaction rules. MIGRATE takes them along, but replaces only the keys that it names. */
export async function withLinkedSeries(source: Requester, keys: readonly string[]): Promise<string[]> {
  const all = new Set(keys);
  for (const key of all) {
    const [, info] = await Promise.all([source.request(['ASKING']), source.request(['TS.INFO', key])]);
    for (const other of linksIn(info)) all.add(other);
  }
  return [...all];
}
