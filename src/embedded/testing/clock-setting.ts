/** The setting of a test's clock, and how it reaches a server's core. */
import { type NativeServer, openAddon } from '../../native/addon.js';

/** Plain data, so that it can be sent to a worker. */
export interface ClockSetting {
  /** `ms` is the time itself if frozen, and otherwise its distance from the system's clock or from `Date`. */
  readonly mode: 'running' | 'frozen' | 'following';
  readonly ms: number;
}

export const SYSTEM_CLOCK: ClockSetting = { mode: 'running', ms: 0 };
/** The end of the year 9999. */
export const LATEST_TIME_MS = 253_402_300_799_999;

let checked: { now: unknown; isFake: boolean } | undefined;

/** The time of a fake `Date`, or null while `Date` is real. */
function fakeDateMs(): number | null {
  const { now } = globalThis.Date;
  if (checked?.now !== now)
    checked = { now, isFake: !Function.prototype.toString.call(now).includes('[native code]') };
  return checked.isFake ? Math.floor(globalThis.Date.now()) || 0 : null;
}

/** The time of a clock that stands still, or null if it runs with the system's. */
function stoppedAt({ mode, ms }: ClockSetting): number | null {
  const base = mode === 'frozen' ? 0 : mode === 'following' ? fakeDateMs() : null;
  return base === null ? null : Math.min(Math.max(base + ms, 0), LATEST_TIME_MS);
}

export function readClock(setting: ClockSetting): number {
  return stoppedAt(setting) ?? openAddon().systemTimeMs() + setting.ms;
}

/** Keeps the clock of one core at a setting. */
export class CoreClock {
  #setting = SYSTEM_CLOCK;
  #stoppedAt: number | null = null;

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
    const time = stoppedAt(this.#setting);
    if (time === this.#stoppedAt) return;
    const before = this.#stoppedAt ?? openAddon().systemTimeMs() + this.#setting.ms;
    // The return from fake timers to the real date lets no time pass.
    this.#write(time, time === null ? 0 : Math.max(0, time - before));
  }

  #write(time: number | null, skipMs: number): void {
    this.#stoppedAt = time;
    this.native.testing.setClock(time !== null, time ?? this.#setting.ms, skipMs);
  }
}
