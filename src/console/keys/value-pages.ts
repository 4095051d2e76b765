/** The page of an open key, and the filter of its elements. It follows a key that has shrunk or changed its type. */
import { useLayoutEffect, useState } from 'preact/hooks';
import type { Bytes, ValuePage } from '../../http/api/contract.js';
import { parsePattern } from '../bytes.js';
import type { Query } from '../hooks.js';
import { type OpenValue, useOpenValue } from './open-value.js';

/** Without a filter, their cursors are offsets. */
const OFFSET_TYPES = ['string', 'list', 'zset', 'ReJSON-RL'];

interface Position {
  /** The cursors of the pages up to the current one. */
  readonly trail: readonly string[];
  /** The pattern as it was typed. */
  readonly filter: string;
  /** The type that the cursors and the filter are for. */
  readonly type: string;
}

const START: Position = { trail: [''], filter: '', type: '' };

/** Where to go instead of showing this page, or null. */
function redirect(position: Position, { type, length }: ValuePage): Position | null {
  const { trail, filter } = position;
  if (type === 'none' || position === START) return null;
  if (type !== position.type) return trail.length > 1 || filter !== '' ? START : null;
  if (filter !== '') return null;
  if (!OFFSET_TYPES.includes(type) || trail.length === 1 || Number(trail.at(-1)) < length) return null;
  return { ...position, trail: trail.filter((cursor) => cursor === '' || Number(cursor) < length) };
}

export interface ValuePages extends Position {
  readonly query: Query<OpenValue>;
  readonly move: (to: Partial<Pick<Position, 'trail' | 'filter'>>) => void;
}

export function useValuePages(db: number, key: Bytes): ValuePages {
  const [position, setPosition] = useState(START);
  const { trail, filter, type } = position;
  const cursor = trail.at(-1)!;
  const query = useOpenValue({
    db,
    key,
    cursor,
    pattern: parsePattern(filter),
    ...(cursor !== '' && { cursorType: type }),
  });
  const page = query.data?.page;
  const instead = page === undefined ? null : redirect(position, page);
  useLayoutEffect(() => {
    if (instead !== null) setPosition(instead);
  }, [page]);
  return {
    ...position,
    query: instead === null ? query : { ...query, data: undefined },
    move: (to) => setPosition({ ...position, type: page?.type ?? type, ...to }),
  };
}
