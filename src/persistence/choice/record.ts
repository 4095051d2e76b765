/** The record beside an AOF, which says whether a start loads the AOF or the snapshot (docs/internals/data-files.md). */
import type { AofMark } from '../file-marks.js';

export type Line =
  /** The AOF has everything that this snapshot has. */
  | { readonly kind: 'covers'; readonly snapshot: string }
  /**
   * This AOF takes no writes. Infinity as its length stands for any. It is older than the snapshot, unless that has the
   * mark `after`.
   */
  | { readonly kind: 'retired'; readonly aof: AofMark; readonly after?: string };

export interface OrderRecord {
  /** When it was written, in Unix seconds. */
  readonly date: number;
  /** The AOF was not asked for, so it belongs to this snapshot alone. */
  readonly isImplied: boolean;
  readonly lines: readonly Line[];
}

/** The mark of a missing snapshot. */
export const NO_SNAPSHOT = 'none';
/** The mark of an AOF that no usable manifest lists, as before its first one is committed. */
export const NO_AOF: AofMark = { id: 'none', length: 0 };

export const covers = (snapshot: string): Line => ({ kind: 'covers', snapshot });
export const retired = (aof: AofMark, after?: string): Line => ({
  kind: 'retired',
  aof,
  ...(after && { after }),
});

export const retires = (line: Line, { id, length }: AofMark): boolean =>
  line.kind === 'retired' &&
  line.aof.id === id &&
  (line.aof.length === length || line.aof.length === Infinity);

export function formatRecord({ date, isImplied, lines }: OrderRecord): string {
  const texts = lines.map((line) =>
    line.kind === 'covers'
      ? `covers ${line.snapshot}`
      : `retired ${line.aof.id} ${line.aof.length}${line.after ? ` ${line.after}` : ''}`,
  );
  return `${[`date ${date}${isImplied ? ' implied' : ''}`, ...new Set(texts)].join('\n')}\n`;
}

/** Skips the lines that it does not know. */
export function parseRecord(text: string): OrderRecord {
  const rows = text.split('\n').map((row) => row.trim().split(/\s+/));
  const lines = rows.flatMap(([kind, id = '', length, after]) => {
    if (kind === 'covers') return [covers(id)];
    return kind === 'retired' ? [retired({ id, length: Number(length) }, after)] : [];
  });
  const [, date, flag] = rows.find(([kind]) => kind === 'date') ?? [];
  return { date: Number(date), isImplied: flag === 'implied', lines };
}

/** The first of them decides. */
export function matchingLines(lines: readonly Line[], snapshot: string, aof: AofMark): Line[] {
  return lines.filter((line) => {
    if (line.kind === 'covers') return snapshot === NO_SNAPSHOT || snapshot === line.snapshot;
    return snapshot !== NO_SNAPSHOT && retires(line, aof);
  });
}
