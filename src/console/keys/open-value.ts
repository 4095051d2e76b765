/** Watches an open key. Its rows stay as they were shown until the user refreshes them, so that none moves under the pointer. */
import { useRef, useState } from 'preact/hooks';
import { FILTERED_TYPES, type InputOf, type ValuePage, type ValueRow } from '../../http/api/contract.js';
import { call } from '../api.js';
import { type Query, useIsMounted, useQuery } from '../hooks.js';

const POLL_MS = 2000;
/** A value that is slow to read is checked less often: the pause is this many times as long as the request. */
const PAUSE_FACTOR = 20;
/** A filtered page is full with this many rows. After this time, it is shown as soon as it has any. */
const FILTERED_ROWS = 50;
const FILTER_PATIENCE_MS = 3000;

export interface OpenValue {
  readonly page: ValuePage;
  /** What the last check has read. */
  readonly latest: ValuePage;
  /** `latest` differs from `page`. */
  readonly hasChanged: boolean;
  readonly refreshes: number;
  readonly nextCheckMs: number;
}

/** Leaves out what changes without a write. */
function contentOf(page: ValuePage | ValueRow): string {
  return JSON.stringify(page, (name, value) =>
    ['ttlMs', 'memory', 'encoding'].includes(name) ? undefined : value,
  );
}

/** One request scans only a part of a large key, so a filtered page may take several. */
async function readPage(input: InputOf<'value'>, isWanted: () => boolean): Promise<ValuePage> {
  const untilMs = performance.now() + FILTER_PATIENCE_MS;
  let page = await call('value', input);
  const { type } = page;
  const isFull = ({ rows }: ValuePage): boolean =>
    rows.length >= (performance.now() < untilMs ? FILTERED_ROWS : 1);
  if (!input.pattern || !FILTERED_TYPES.includes(type)) return page;
  while (page.next !== null && !isFull(page) && isWanted()) {
    const more = await call('value', { ...input, cursor: page.next, cursorType: type });
    if (more.type !== type) return more;
    page = { ...more, rows: [...page.rows, ...more.rows] };
  }
  // A scan may return an element twice.
  return { ...page, rows: [...new Map(page.rows.map((row) => [contentOf(row), row])).values()] };
}

export function useOpenValue(input: InputOf<'value'>): Query<OpenValue> {
  const [refreshes, setRefreshes] = useState(0);
  const isMounted = useIsMounted();
  const request = JSON.stringify([input, refreshes]);
  const latestRequest = useRef(request);
  latestRequest.current = request;
  const load = async (previous: OpenValue | undefined): Promise<OpenValue> => {
    const shown = previous?.refreshes === refreshes ? previous : undefined;
    const startMs = performance.now();
    if (shown !== undefined && startMs < shown.nextCheckMs) return shown;
    const page = await readPage(input, () => isMounted() && latestRequest.current === request);
    const nextCheckMs = startMs + PAUSE_FACTOR * Math.min(performance.now() - startMs, POLL_MS);
    const hasChanged =
      shown !== undefined &&
      shown.page.type !== 'none' &&
      page.type !== 'none' &&
      contentOf(shown.page) !== contentOf(page);
    return {
      page: hasChanged ? { ...shown.page, ttlMs: page.ttlMs } : page,
      latest: page,
      hasChanged,
      refreshes,
      nextCheckMs,
    };
  };
  const query = useQuery(load, [input], POLL_MS);
  const refresh = (): void => {
    setRefreshes((count) => count + 1);
    query.refresh();
  };
  return { ...query, refresh };
}
