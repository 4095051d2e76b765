/** Watches an open key. Its rows stay as they were shown until the user refreshes them, so that none moves under the pointer. */
import { useState } from 'preact/hooks';
import type { InputOf, ValuePage } from '../../http/api/contract.js';
import { call } from '../api.js';
import { type Query, useQuery } from '../hooks.js';

const POLL_MS = 2000;
/** A value that is slow to read is checked less often: the pause is this many times as long as the request. */
const PAUSE_FACTOR = 20;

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
function contentOf(page: ValuePage): string {
  return JSON.stringify(page, (name, value) =>
    ['ttlMs', 'memory', 'encoding'].includes(name) ? undefined : value,
  );
}

export function useOpenValue(input: InputOf<'value'>): Query<OpenValue> {
  const [refreshes, setRefreshes] = useState(0);
  const load = async (previous: OpenValue | undefined): Promise<OpenValue> => {
    const shown = previous?.refreshes === refreshes ? previous : undefined;
    const startMs = performance.now();
    if (shown !== undefined && startMs < shown.nextCheckMs) return shown;
    const page = await call('value', input);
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
