/** The words of SHUTDOWN, shutdown-on-sigint and shutdown-on-sigterm (where `default` is none of them). */
export const SHUTDOWN_WORDS = ['save', 'nosave', 'now', 'force', 'safe', 'failover'] as const;

export type ShutdownWord = (typeof SHUTDOWN_WORDS)[number];

export type ShutdownFlags = ReadonlySet<ShutdownWord>;
