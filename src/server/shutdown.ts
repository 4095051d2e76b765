/**
 * The orderly end of a server, for SHUTDOWN, a signal and close().
 *
 *   serving --request--> [departing -->] draining --replicas in sync, or timeout--> steps --> commit
 *      ^-------------------------- abort, or a step refuses --------------------------'
 *
 * It commits only after every step has agreed or FORCE has overruled it. After a refusal or an abort the server keeps serving.
 */

import type { Log } from '../base/log.js';
import type { ShutdownFlags } from '../config/shutdown-flags.js';
import type { ShutdownControl, ShutdownOutcome } from '../handlers/context.js';
import type { ReplicaDrain } from '../replication/replication.js';
import type { Departure } from '../shard/host.js';

/** Runs synchronously. Returns null, or the reason why ending now is unsafe. `report` publishes progress. */
export type ShutdownStep = (flags: ShutdownFlags, report: (status: string) => void) => string | null;

export interface ShutdownHooks {
  log: Log;
  /** Milliseconds, monotonic. */
  now: () => number;
  /** Schedules a tick() soon, between two commands. */
  requestTick: () => void;
  isLoading: () => boolean;
  /** `shutdown-timeout` in milliseconds; 0 does not wait. */
  timeoutMs: () => number;
  departure?: () => Departure | null;
  drain: ReplicaDrain;
  steps: readonly ShutdownStep[];
  onRequested: () => void;
  onStatus: (status: string) => void;
  /** Ends the server. Cannot fail. */
  commit: (flags: ShutdownFlags) => void;
}

const LONGEST_DEPARTURE_MS = 1000;
const NO_FLAGS: ShutdownFlags = new Set();

export class Shutdown implements ShutdownControl {
  /** The flags given to schedule(), until that shutdown commits or fails. */
  #scheduled: ShutdownFlags | null = null;
  /** The end of the wait for replicas, in ms; null when not draining. */
  #deadline: number | null = null;
  /** The wait is for the departure, and that for replicas is yet to come. */
  #isDeparting = false;
  /** When `shutdown-timeout` ends. The departure and the wait for replicas share it. */
  #timeoutAt = 0;
  #flags: ShutdownFlags = NO_FLAGS;
  /** Clients blocked in SHUTDOWN, to be told if it fails. */
  #waiting: (() => void)[] = [];
  readonly #hooks: ShutdownHooks;

  constructor(hooks: ShutdownHooks) {
    this.#hooks = hooks;
  }

  get scheduled(): boolean {
    return this.#scheduled !== null;
  }

  get draining(): boolean {
    return this.#deadline !== null;
  }

  /** The longest that the current shutdown will still wait for replicas; null if none is in progress. */
  get remainingMs(): number | null {
    return this.#deadline === null ? null : Math.max(0, Math.round(this.#deadline - this.#hooks.now()));
  }

  /** Requests a shutdown in the next tick(). */
  schedule(flags: ShutdownFlags): void {
    this.#scheduled = flags;
    this.#hooks.requestTick();
  }

  /** Part of every cron round, also while data are loaded. */
  tick(): void {
    const { now, drain } = this.#hooks;
    if (this.#isDeparting) {
      const departure = this.#hooks.departure?.();
      // The brief wait follows the handover, so that the writes which it has paused get their refusals.
      if (departure?.isNeeded())
        this.#deadline = Math.max(this.#deadline!, Math.min(this.#timeoutAt, now() + LONGEST_DEPARTURE_MS));
      const deadline = Math.max(this.#deadline!, departure?.isNeeded() ? this.#timeoutAt : 0);
      if (now() >= deadline || departure?.isDone()) this.#drain();
    } else if (this.#deadline !== null) {
      if (now() >= this.#deadline || drain.inSync()) this.#finish();
    } else if (this.#scheduled !== null) {
      this.request(this.#scheduled, null);
    }
  }

  /**
   * @param client Describes the client that sent SHUTDOWN; null for a signal or close(). Only in the null
   * case does NOW also end a wait for replicas that is in progress.
   */
  request(flags: ShutdownFlags, client: string | null): ShutdownOutcome {
    const { log, onRequested, now } = this.#hooks;
    if (this.draining && !(client === null && flags.has('now'))) return 'draining';
    this.#flags = flags;
    log.notice(
      client === null
        ? 'User requested shutdown...'
        : `User requested shutdown... (user request from '${client}')`,
    );
    onRequested();
    this.#timeoutAt = now() + this.#hooks.timeoutMs();
    const departure = flags.has('now') ? null : this.#hooks.departure?.();
    departure?.begin(flags.has('failover'));
    if (departure?.isDone() !== false) return this.#drain();
    this.#isDeparting = true;
    this.#deadline = now() + LONGEST_DEPARTURE_MS;
    return 'draining';
  }

  #drain(): ShutdownOutcome {
    const { log, timeoutMs, drain } = this.#hooks;
    this.#isDeparting = false;
    if (!this.#flags.has('now') && timeoutMs() !== 0 && !drain.inSync()) {
      this.#deadline = this.#timeoutAt;
      drain.begin();
      log.notice('Waiting for replicas before shutting down.');
      return 'draining';
    }
    return this.#finish();
  }

  failure(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  /** SHUTDOWN ABORT. @returns false when there was nothing to abort. */
  abort(): boolean {
    if (this.#deadline !== null) this.#cancel();
    else if (this.#scheduled !== null) this.#scheduled = null;
    else return false;
    this.#hooks.log.notice('Shutdown manually aborted.');
    return true;
  }

  #finish(): ShutdownOutcome {
    const { log, onStatus, isLoading, drain, steps, commit } = this.#hooks;
    // Half-loaded data must never overwrite the file they come from.
    if (isLoading()) this.#flags = new Set([...this.#flags].filter((f) => f !== 'save').concat('nosave'));
    const force = this.#flags.has('force');
    drain.report();
    for (const step of steps) {
      const reason = step(this.#flags, onStatus);
      if (reason === null) continue;
      if (force) {
        log.warning(`${sentence(reason)} Exit anyway.`);
        continue;
      }
      const refusal = reason.endsWith('.') ? `${reason} Can't exit.` : `${reason}, can't exit.`;
      log.warning(refusal);
      onStatus(refusal);
      log.warning('Errors trying to shut down the server. Check the logs for more information.');
      this.#cancel();
      return 'failed';
    }
    this.#scheduled = null;
    this.#deadline = null;
    commit(this.#flags);
    return 'exited';
  }

  #cancel(): void {
    const wasDraining = this.#deadline !== null;
    this.#isDeparting = false;
    this.#hooks.departure?.()?.cancel();
    this.#scheduled = null;
    this.#flags = NO_FLAGS;
    this.#deadline = null;
    for (const tell of this.#waiting.splice(0)) tell();
    if (wasDraining) this.#hooks.drain.cancel();
  }
}

const sentence = (reason: string) => (reason.endsWith('.') ? reason : `${reason}.`);
