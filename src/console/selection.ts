/** The screen, the database of all screens and the selected key as the fragment of a URL: `#keys?db=2&key=user:1`. */
import type { Bytes } from '../http/api/contract.js';
import { hex } from './bytes.js';

export interface Selection {
  readonly db: number;
  readonly key: Bytes | null;
}

/** Escapes single bytes, because URLSearchParams would damage a key that is not UTF-8. */
export function formatSelection(screen: string, { db, key }: Selection): string {
  const escaped = key?.replace(/[^\w:.~/-]/g, (byte) => `%${hex(byte)}`);
  return `#${screen}?db=${db}${escaped === undefined ? '' : `&key=${escaped}`}`;
}

/** Changes the selection, and stays on the screen. */
export function select(selection: Selection): void {
  location.hash = formatSelection(location.hash.slice(1).split('?')[0]!, selection);
}

/** An invalid database selects nothing, because the key of that name in database 0 is another key. */
export function parseSelection(fragment: string): Selection {
  const db = /[?&]db=([^&]*)/.exec(fragment)?.[1] ?? '0';
  if (!/^\d{1,9}$/.test(db)) return { db: 0, key: null };
  const escaped = /[?&]key=([^&]*)/.exec(fragment)?.[1];
  const key = escaped?.replace(/%([\da-f]{2})/gi, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 16)),
  );
  return { db: Number(db), key: key ?? null };
}
