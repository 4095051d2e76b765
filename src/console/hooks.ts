import { createContext } from 'preact';
import { useContext, useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { ApiError, call } from './api.js';

const RETRY_MS = 2000;
const SETTINGS_POLL_MS = 5000;

export interface Query<T> {
  /** The latest successful result. It is kept if a later load fails. */
  readonly data: T | undefined;
  readonly error: ApiError | undefined;
  readonly refresh: () => void;
}

function toApiError(error: unknown): ApiError {
  return error instanceof ApiError ? error : new ApiError(400, (error as Error).message);
}

/**
 * Loads data whenever `inputs` change, and again every `intervalMs` while the tab is visible.
 * Temporary failures are retried. Others end the polling, so that a refused command does not fill ACL LOG.
 */
export function useQuery<T>(
  load: (previous: T | undefined) => Promise<T>,
  inputs: readonly unknown[],
  intervalMs?: number,
): Query<T> {
  const key = JSON.stringify(inputs);
  const [state, setState] = useState<{ key: string; data: T | undefined; error?: ApiError }>();
  const [refreshes, setRefreshes] = useState(0);
  const current = state?.key === key ? state : undefined;
  useEffect(() => {
    let data = current?.data;
    let stopped = false;
    const run = async (): Promise<void> => {
      if (stopped) return;
      let delay = intervalMs;
      if (delay !== undefined && data !== undefined && document.hidden) return void setTimeout(run, delay);
      try {
        data = await load(data);
        if (!stopped) setState({ key, data });
      } catch (caught) {
        const error = toApiError(caught);
        if (!stopped) setState({ key, data, error });
        delay = error.temporary ? RETRY_MS : undefined;
      }
      if (delay !== undefined) setTimeout(run, delay);
    };
    void run();
    return () => {
      stopped = true;
    };
  }, [key, refreshes, intervalMs]);
  return { data: current?.data, error: current?.error, refresh: () => setRefreshes((count) => count + 1) };
}

/** Why the user cannot edit keys or run commands: null if nothing but the ACL prevents it, and '' until it is known. */
export function useReadOnlyReason(): string | null {
  const { data } = useQuery(() => call('session', {}), [], SETTINGS_POLL_MS);
  return data === undefined ? '' : data.readOnlyReason;
}

/** Returns a function that tells whether the component is still on the page. */
export function useIsMounted(): () => boolean {
  const isMounted = useRef(true);
  useLayoutEffect(
    () => () => {
      isMounted.current = false;
    },
    [],
  );
  return () => isMounted.current;
}

/** Reports the error of an action whose dialog or screen the user has left, for example with the browser's Back. */
export const LateError = createContext<(error: ApiError) => void>(() => {});

export interface Action {
  readonly run: (task: () => Promise<void>) => void;
  readonly busy: boolean;
  readonly error: ApiError | undefined;
}

/** Tracks a request that the user starts. It is never retried, and no other starts while it runs. */
export function useAction(): Action {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<ApiError>();
  // `busy` changes only with the next render.
  const isRunning = useRef(false);
  const isMounted = useIsMounted();
  const reportLate = useContext(LateError);
  const run = (task: () => Promise<void>): void => {
    if (isRunning.current) return;
    isRunning.current = true;
    setBusy(true);
    setError(undefined);
    task()
      .catch((caught) => (isMounted() ? setError : reportLate)(toApiError(caught)))
      .finally(() => {
        isRunning.current = false;
        setBusy(false);
      });
  };
  return { run, busy, error };
}

/** Renders again after each such event on `window`, and returns how many there were. */
export function useWindowEvent(type: string): number {
  const [count, setCount] = useState(0);
  useEffect(() => {
    const listener = (): void => setCount((before) => before + 1);
    addEventListener(type, listener);
    return () => removeEventListener(type, listener);
  }, [type]);
  return count;
}

/** Focuses the element that gets the ref. The `autofocus` attribute works only once for each page or dialog. */
export function useFocus<T extends HTMLElement>(): { current: T | null } {
  const ref = useRef<T>(null);
  useLayoutEffect(() => ref.current?.focus(), []);
  return ref;
}

/** Follows the width of the element that gets the ref; 0 until it is known. */
export function useWidth(): [ref: { current: HTMLDivElement | null }, width: number] {
  const ref = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useEffect(() => {
    const observer = new ResizeObserver(([entry]) => setWidth(Math.floor(entry!.contentRect.width)));
    observer.observe(ref.current!);
    return () => observer.disconnect();
  }, []);
  return [ref, width];
}
