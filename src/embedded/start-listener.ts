/** Lets the library's loader save its code cache at a moment when the cache covers a start. */
let listener: (() => void) | undefined;

/** Calls `callback` once, when the first server of this thread has started. */
export function onFirstStart(callback: () => void): void {
  listener = callback;
}

export function reportStart(): void {
  listener?.();
  listener = undefined;
}
