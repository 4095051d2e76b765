/** What the log and INFO say of the backup. */
import { fromUtf8 } from '../base/bytes.js';
import { monotonicMs } from '../base/clock.js';
import type { InfoField } from '../base/info-field.js';
import type { Log } from '../base/log.js';

/** A store that keeps failing is logged once in this time. */
const LOG_INTERVAL_MS = 60_000;
/** The backup counts as late when it is this much older than two intervals. */
const LATE_MS = 10_000;
/** A smaller step back of the clock is waited out. */
export const LONGEST_CLOCK_STEP_MS = 2000;

export interface Duty {
  readonly id: string;
  readonly mode: 'aof' | 'snapshots';
  /** When this node began to write the backup. */
  readonly since: number;
  /** The time between publications. */
  readonly intervalMs: number;
}

const seconds = (ms: number): number => Math.floor(ms / 1000);

export class BackupStatus {
  heldBytes = 0;
  #restorable = 0;
  /** The value of `#restorable` when a slot was opened; null while none is open. */
  #beforeOpenSlots: number | null = null;
  #gaps = 0;
  #conflict: string | undefined;
  #warnings: readonly string[] = [];
  #lastError = { text: '', time: 0 };
  /** When the present failure was last logged; null while the backup works. */
  #failureLoggedAt: number | null = null;
  #log: Log | null;

  constructor(
    log: Log,
    private readonly now: () => number,
  ) {
    this.#log = log;
  }

  /** `isHealthy`: no other chain is failing. */
  published(time: number, isHealthy: boolean): void {
    // A later time is from before the clock went back.
    if (time <= this.now() + LONGEST_CLOCK_STEP_MS) this.#restorable = Math.max(this.#restorable, time);
    if (!isHealthy || this.#failureLoggedAt === null) return;
    this.#failureLoggedAt = null;
    this.#log?.notice('The backup works again.');
  }

  get restorable(): number {
    return this.#restorable;
  }

  get conflict(): string | undefined {
    return this.#conflict;
  }

  setConflict(text: string | undefined): void {
    if (text !== undefined && text !== this.#conflict)
      this.noteError(`Old backups were not removed. ${text}`);
    this.#conflict = text;
  }

  clockWentBack(ms: number): void {
    this.#restorable = 0;
    this.noteError(`The clock went back by ${Math.round(ms / 1000)} s, so a new backup chain starts.`);
  }

  setWarnings(warnings: readonly string[]): void {
    for (const text of warnings) if (!this.#warnings.includes(text)) this.#log?.warning(text);
    this.#warnings = warnings;
  }

  /** Uploads leave out the open slots, so they do not lower the backup's age. */
  setSlotsOpen(areOpen: boolean): void {
    this.#beforeOpenSlots = areOpen ? (this.#beforeOpenSlots ?? this.#restorable) : null;
  }

  failed(text: string): void {
    this.#lastError = { text, time: this.now() };
    if (monotonicMs() - (this.#failureLoggedAt ?? -Infinity) < LOG_INTERVAL_MS) return;
    this.#failureLoggedAt = monotonicMs();
    this.#log?.warning(`The backup is failing, and will be retried. ${text}`);
  }

  gaveUp(text: string): void {
    this.#gaps++;
    this.#failureLoggedAt ??= -Infinity;
    this.noteError(text);
  }

  get gaps(): number {
    return this.#gaps;
  }

  /** For an error that does not keep writes from the backup. */
  noteError(text: string): void {
    if (this.#log === null) return;
    this.#lastError = { text, time: this.now() };
    this.#log.warning(text);
  }

  /** Requests that the end of the upload thread cuts short are not reported. */
  close(): void {
    this.#log = null;
  }

  /** `duty` is null on a node that writes no backup. */
  fields(duty: Duty | null): InfoField[] {
    const history: InfoField[] = [
      ['backup_held_bytes', this.heldBytes],
      ['backup_gaps', this.#gaps],
      ['backup_last_error_time', seconds(this.#lastError.time)],
      ['backup_last_error', fromUtf8(this.#lastError.text).replace(/[\r\n]/g, ' ')],
      ['backup_warning', this.#warnings.join(' ')],
    ];
    if (duty === null) return [['backup_state', 'standby'], ...history];
    const ageMs = Math.max(0, this.now() - Math.max(this.#beforeOpenSlots ?? this.#restorable, duty.since));
    const progress =
      this.#restorable < duty.since ? 'starting' : ageMs > 2 * duty.intervalMs + LATE_MS ? 'late' : 'ok';
    return [
      ['backup_state', this.#failureLoggedAt === null ? progress : 'failing'],
      ['backup_id', duty.id],
      ['backup_mode', duty.mode],
      ['backup_restorable_time', seconds(this.#restorable)],
      ['backup_age_seconds', seconds(ageMs)],
      ['backup_interval_seconds', Math.ceil(duty.intervalMs / 1000)],
      ['backup_conflict', this.#conflict ?? ''],
      ...history,
    ];
  }
}
