/** The Clock of one server, or of all nodes of a cluster. It lives on the application's thread. */
import { isDate } from 'node:util/types';
import { invalidArgument } from '../options.js';
import { type ClockSetting, LATEST_TIME_MS, readClock, SYSTEM_CLOCK } from './clock-setting.js';
import { afterSentCommands, type Control } from './control.js';
import type { Clock } from './types.js';

/** settle() gives up on a client that never pauses after this many looks. */
const MAX_SETTLE_ROUNDS = 200;

export class SharedClock implements Clock {
  /** A server that starts takes this over. */
  setting = SYSTEM_CLOCK;

  constructor(private readonly servers: readonly Pick<Control, 'inWorker' | 'isRunning' | 'ask'>[]) {}

  now(): number {
    return readClock(this.setting);
  }

  async advance(ms: number): Promise<void> {
    if (typeof ms !== 'number' || !(ms >= 0))
      throw invalidArgument('advance(): expected 0 or more milliseconds. set() moves the date back.');
    const skipMs = Math.ceil(ms);
    await this.#change(() => this.#movedTo(this.now() + skipMs, skipMs), skipMs);
  }

  async set(time: number | Date): Promise<void> {
    const ms = isDate(time) ? time.getTime() : time;
    if (typeof ms !== 'number') throw invalidArgument('set(): expected a Date or Unix time in milliseconds.');
    await this.#change(() => this.#movedTo(Math.floor(ms), Math.floor(ms) - this.now()));
  }

  freeze(): Promise<void> {
    return this.#change(() => ({ mode: 'frozen', ms: this.now() }));
  }

  resume(): Promise<void> {
    return this.#change(() =>
      this.setting.mode === 'running'
        ? this.setting
        : { mode: 'running', ms: this.now() - readClock(SYSTEM_CLOCK) },
    );
  }

  async followDate(): Promise<void> {
    if (this.servers.some(({ inWorker }) => inWorker))
      throw invalidArgument(
        'followDate(): a worker thread cannot see fake timers. Use advance(), or worker: false.',
      );
    await this.#change(() => ({ mode: 'following', ms: 0 }));
  }

  async settle(): Promise<void> {
    // A server that is not running has no activity.
    const look = async (): Promise<string> =>
      String(await Promise.all(this.servers.map((server) => server.ask('activity').catch(() => 0))));
    let before = await look();
    for (let round = 0; round < MAX_SETTLE_ROUNDS; round++) {
      await afterSentCommands();
      const after = await look();
      if (after === before) return;
      before = after;
    }
  }

  /** `byMs` is the distance of `time` from now. */
  #movedTo(time: number, byMs: number): ClockSetting {
    if (!(time >= 0 && time <= LATEST_TIME_MS))
      throw invalidArgument('The clock must stay between the years 1970 and 9999.');
    return { ...this.setting, ms: this.setting.ms + byMs };
  }

  async #change(next: () => ClockSetting, skipMs = 0): Promise<void> {
    await this.settle();
    const setting = next();
    this.setting = setting;
    await Promise.all(
      this.servers.map((server) => server.isRunning && server.ask('setClock', setting, skipMs)),
    );
    await this.settle();
  }
}

/** Gives the servers one clock. Call it before any of their clocks is changed. */
export function shareClock(servers: readonly Control[]): Clock {
  const clock = new SharedClock(servers);
  for (const server of servers) server.setClock(clock);
  return clock;
}
