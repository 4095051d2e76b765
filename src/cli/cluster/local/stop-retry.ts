/** A server refuses to shut down while it cannot save or is writing its first AOF, so SIGTERM is repeated. */
export const STOP_RETRY_MS = 2000;
