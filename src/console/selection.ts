/** What the user has chosen, as the fragment of a URL: `#keys?db=2&pattern=user:*&key=user:1`. */
import type { Bytes } from '../http/api/contract.js';
import { hex } from './bytes.js';

/** `pattern` and `query` are the typed text in UTF-8. */
const SEARCH_PARTS = ['pattern', 'type', 'index', 'query'] as const;

export interface Selection
  extends Partial<Readonly<Record<(typeof SEARCH_PARTS)[number], Bytes | undefined>>> {
  /** The database of all screens. */
  readonly db: number;
  readonly key: Bytes | null;
}

/** Escapes single bytes, because URLSearchParams would damage a key that is not UTF-8. */
export function formatSelection(screen: string, selection: Selection): string {
  const parts = [...SEARCH_PARTS, 'key' as const].map((name) => {
    const escaped = selection[name]?.replace(/[^\w:.~/*-]/g, (byte) => `%${hex(byte)}`);
    return escaped === undefined ? '' : `&${name}=${escaped}`;
  });
  return `#${screen}?db=${selection.db}${parts.join('')}`;
}

/** Changes the selection, and stays on the screen. */
export function select(selection: Selection): void {
  location.hash = formatSelection(location.hash.slice(1).split('?')[0]!, selection);
}

/** An invalid database selects nothing, because the key of that name in database 0 is another key. */
export function parseSelection(fragment: string): Selection {
  const read = (name: string): Bytes | undefined =>
    new RegExp(`[?&]${name}=([^&]*)`)
      .exec(fragment)?.[1]
      ?.replace(/%([\da-f]{2})/gi, (_, digits: string) => String.fromCharCode(Number.parseInt(digits, 16)));
  const db = read('db') ?? '0';
  if (!/^\d{1,9}$/.test(db)) return { db: 0, key: null };
  const search = Object.fromEntries(SEARCH_PARTS.map((name) => [name, read(name)]));
  return { ...search, db: Number(db), key: read('key') ?? null };
}
