/** The setting of a test's clock, and how it reaches a server's core. */
import { type NativeServer, openAddon } from '../../native/addon.js';
import { fakeDateMs } from './fake-date.js';

/** Plain data, so that it can be sent to a worker. */
export interface ClockSetting {
  /** `ms` is the time itself if frozen, and otherwise its distance from the system's clock or from `Date`. */
  readonly mode: 'running' | 'frozen' | 'following';
  readonly ms: number;
  /** The fake date of a restored snapshot. It stands in for the real `Date`, until the core sees a fake one and clears it. */
  heldDateMs?: number | null;
}

export const SYSTEM_CLOCK: ClockSetting = { mode: 'running', ms: 0 };
/** The end of the year 9999. */
export const LATEST_TIME_MS = 253_402_300_799_999;

function followedDateMs(setting: ClockSetting): number | null {
  return setting.mode === 'following' ? (fakeDateMs() ?? setting.heldDateMs ?? null) : null;
}

/** The setting to keep in a snapshot. */
export function holdingDate(setting: ClockSetting): ClockSetting {
  return { ...setting, heldDateMs: followedDateMs(setting) };
}

/** The time of a clock that stands still, or null if it runs with the system's. */
function stoppedAt(setting: ClockSetting): number | null {
  const base = setting.mode === 'frozen' ? 0 : followedDateMs(setting);
  return base === null ? null : Math.min(Math.max(base + setting.ms, 0), LATEST_TIME_MS);
}

export function readClock(setting: ClockSetting): number {
  return stoppedAt(setting) ?? openAddon().systemTimeMs() + setting.ms;
}

/** Keeps the clock of one core at a setting. */
export class CoreClock {
  #setting = SYSTEM_CLOCK;
  #stoppedAt: number | null = null;
  /** The system time of the last follow(). */
  #followedMs = 0;

  constructor(private readonly native: NativeServer) {}

  /** `skipMs` counts towards timeouts and idle times. */
  set(setting: ClockSetting, skipMs: number): void {
    this.follow();
    this.#setting = setting;
    this.native.testing.reportTurns(setting.mode === 'following');
    this.#write(stoppedAt(setting), skipMs);
  }

  /** Catches up with `Date`. Fake timers announce no change, so this runs before every turn. */
  follow(): void {
    if (this.#setting.heldDateMs != null && fakeDateMs() !== null) this.#setting.heldDateMs = null;
    const systemMs = openAddon().systemTimeMs();
    const lastMs = this.#followedMs;
    this.#followedMs = systemMs;
    const time = stoppedAt(this.#setting);
    if (time === this.#stoppedAt) return;
    // The real time since the last turn has already counted towards timeouts.
    const before =
      this.#stoppedAt === null ? systemMs + this.#setting.ms : this.#stoppedAt + systemMs - lastMs;
    // The return from fake timers to the real date lets no time pass.
    this.#write(time, time === null ? 0 : Math.max(0, time - before));
  }

  #write(time: number | null, skipMs: number): void {
    this.#stoppedAt = time;
    this.native.testing.setClock(
      time !== null,
      time ?? this.#setting.ms,
      skipMs,
      this.#setting.mode === 'frozen',
    );
  }
}
