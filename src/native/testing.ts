/** What the test kit of an embedded server needs from the core. Call these between turns, or from the `turn` event. */
import type { ClientId, Int, Setter } from './types.js';

export interface Subscription {
  client: ClientId;
  /** 0 channel, 1 pattern, 2 sharded channel. */
  kind: Int;
  name: string;
}

/** @wakesLoop */
export interface TestingBinding {
  /**
   * Sets the clock of native/core/state/server_clock.h, and deletes the keys and fields whose time has come. `unixMs` is the time if
   * `dateFixed`, and otherwise its distance from the system's. `skipMs` counts towards timeouts and idle times,
   * and so does real time unless `stopped`.
   */
  setClock(dateFixed: boolean, unixMs: number, skipMs: number, stopped: boolean): void;
  /** While on, the `turn` event precedes every turn. */
  reportTurns: Setter<boolean, 'kept.reports_turns'>;
  /** While frozen, the core runs no turn and leaves its sockets alone, like a stopped process. */
  setFrozen(frozen: boolean): void;
  /** Whether a client is connected, apart from replication links and the application's own. */
  hasClients(): boolean;
  /** A number that changes whenever a client connects or sends. */
  activity(): number;
  subscriptions(): Subscription[];
  /**
   * Replaces all subscriptions without telling the clients. One is left out if its client has disconnected or has left
   * subscriber mode.
   */
  setSubscriptions(subscriptions: readonly Subscription[]): void;
  /** Records the IDs that clients read streams up to (native/core/state/stream_followers.h). */
  trackStreamFollowers: Setter<boolean, 'core.stream_followers.enabled'>;
  /** The data has been rewound. With `keep`, automatic stream IDs continue after those that connected clients have read. */
  rewindStreamFollowers(keep: boolean): void;
  /** CLIENT UNPAUSE. */
  unpause(): void;
}
