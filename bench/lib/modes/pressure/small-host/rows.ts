/** The data and the writes of the rows for a small host. */
import { randomBytes } from 'node:crypto';

const WRITES = ['renewals', 'edits', 'overwrites', 'deletions', 'expiry'] as const;
const TYPES = ['strings', 'hashes', 'json'] as const;
const SIZES = { '100b': 100, '2kb': 2000, '8kb': 8000, '1mb': 1_000_000 } as const;
const SNAPSHOTS = ['save', 'rewrite', 'sync', 'migration'] as const;
export const MAX_WRITES_PER_S = 10_000;
export const MAX_OVERWRITTEN_MB_PER_S = 10;
const PART_BYTES = 1000;

export type ValueType = (typeof TYPES)[number];

export interface SmallHostRow {
  readonly name: string;
  readonly writes: (typeof WRITES)[number];
  readonly type: ValueType;
  readonly size: number;
  readonly snapshot: (typeof SNAPSHOTS)[number];
}

/** Each kind of write meets each type in all sizes, and in all kinds of snapshot. */
export const SMALL_HOST_ROWS: readonly SmallHostRow[] = WRITES.flatMap((writes, w) =>
  TYPES.flatMap((type, t) =>
    Object.entries(SIZES).map(([label, size], s) => {
      const snapshot = SNAPSHOTS[(w + t + s) % SNAPSHOTS.length]!;
      return { name: `small-${writes}-${type}-${label}-${snapshot}`, writes, type, size, snapshot };
    }),
  ),
);

/** A command without its key. */
export type Template = readonly [name: string, ...rest: string[]];

export function storeCommand(type: ValueType, size: number): Template {
  const text = randomBytes(size).toString('base64').slice(0, size);
  if (type === 'strings') return ['SET', text];
  const parts = text.match(new RegExp(`.{1,${PART_BYTES}}`, 'g'))!;
  const fields = { n: 0, ...Object.fromEntries(parts.map((part, i) => [`f${i}`, part])) };
  return type === 'json'
    ? ['JSON.SET', '$', JSON.stringify(fields)]
    : ['HSET', ...Object.entries(fields).flat().map(String)];
}

const EDITS: Record<ValueType, Template> = {
  strings: ['SETRANGE', '50', 'x'],
  hashes: ['HINCRBY', 'n', '1'],
  json: ['JSON.NUMINCRBY', '$.n', '1'],
};

export function writeLoad({ writes, type, size }: SmallHostRow): { command: Template; perSecond: number } {
  if (writes === 'overwrites') {
    const perSecond = Math.min(MAX_WRITES_PER_S, (MAX_OVERWRITTEN_MB_PER_S * 1e6) / size);
    return { command: storeCommand(type, size), perSecond };
  }
  const commands = {
    renewals: ['EXPIRE', '3600'],
    edits: EDITS[type],
    deletions: ['UNLINK'],
    expiry: ['PEXPIRE', '100', 'LT'],
  } as const;
  return { command: commands[writes], perSecond: MAX_WRITES_PER_S };
}
