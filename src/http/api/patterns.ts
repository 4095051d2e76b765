/** A typed pattern such as `cart[1]` may mean a class of characters, or a name with brackets. A search finds both. */
import type { Bytes } from './contract.js';

export interface Scanned<Item> {
  readonly items: Item[];
  readonly next: string | null;
}

/** Marks the cursors of the second scan, in which brackets are a class. */
const AS_CLASS = '+';

/** @param scan takes a pattern of SCAN, and '' or an earlier `next` */
export async function scanReadings<Item>(
  pattern: Bytes,
  cursor: string,
  scan: (pattern: Bytes, cursor: string) => Promise<Scanned<Item>>,
): Promise<Scanned<Item>> {
  const literal = pattern.replace(/\\.|\[/gs, (match) => (match === '[' ? '\\[' : match));
  if (literal === pattern) return scan(pattern, cursor);
  const isSecond = cursor.startsWith(AS_CLASS);
  const first = isSecond ? { items: [], next: null } : await scan(literal, cursor);
  if (first.next !== null) return first;
  const { items, next } = await scan(pattern, isSecond ? cursor.slice(AS_CLASS.length) : '');
  return { items: [...first.items, ...items], next: next === null ? null : AS_CLASS + next };
}
