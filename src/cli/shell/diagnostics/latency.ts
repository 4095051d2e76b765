/** --latency and --latency-history: the round-trip time of PING, for each server. */
import { performance, sleep } from '../../../base/timers.js';
import type { Connection } from '../../../client/connection.js';
import type { OutputStyle } from '../format.js';
import { hasFailed, type Outcome, type Servers } from './servers.js';

export interface LatencySettings {
  readonly format: OutputStyle['format'];
  /** Reset the statistics after each interval. */
  readonly history: boolean;
  readonly intervalMs: number;
}

const PING_PAUSE_MS = 10;
const REDRAW_MS = 100;
const CLEAR_BELOW = '\r\x1b[J';
/** Turns line wrapping off and on, so that each line takes one row of the terminal. */
const [NO_WRAP, WRAP] = ['\x1b[?7l', '\x1b[?7h'];

/** In milliseconds. */
class RoundTrips {
  min = 0;
  max = 0;
  count = 0;
  #sum = 0;

  add(ms: number): void {
    this.min = this.count++ === 0 ? ms : Math.min(this.min, ms);
    this.max = Math.max(this.max, ms);
    this.#sum += ms;
  }

  /** Outside a terminal, `min` and `max` are whole numbers, as scripts for valkey-cli expect. */
  format(format: LatencySettings['format'], node?: string): string {
    const { count } = this;
    const digits = format === 'terminal' ? 2 : 0;
    const [min, max, avg] = [
      this.min.toFixed(digits),
      this.max.toFixed(digits),
      (this.#sum / (count || 1)).toFixed(2),
    ];
    const names = node === undefined ? [] : [node];
    if (format === 'terminal')
      return [...names, `min: ${min}, max: ${max}, avg: ${avg} (${count} samples)`].join(' ');
    if (format === 'raw' || format === 'csv')
      return [...names, min, max, avg, count].join(format === 'csv' ? ',' : ' ');
    const name = node === undefined ? '' : `"node": ${JSON.stringify(node)}, `;
    return `{${name}"min": ${min}, "max": ${max}, "avg": ${avg}, "count": ${count}}`;
  }
}

/**
 * On a terminal or with `history`, it runs until the process is stopped. Otherwise it measures one interval.
 * @returns false if a server failed
 * @throws ToolError if no server answers at the start
 */
export function watchLatency(servers: Servers, settings: LatencySettings): Promise<boolean> {
  const watch = new LatencyWatch(servers, settings);
  return settings.format === 'terminal' ? watch.runLive() : watch.runLines();
}

class LatencyWatch {
  /** By server name. */
  readonly #trips = new Map<string, RoundTrips>();
  /** The rows of the terminal that the next draw replaces. */
  #rows = 0;

  constructor(
    private readonly servers: Servers,
    private readonly settings: LatencySettings,
  ) {}

  async runLines(): Promise<boolean> {
    const { servers } = this;
    for (;;) {
      const outcomes = await this.#measure();
      const complete = servers.reportFailures(outcomes);
      for (const { name } of servers.all)
        if (this.#tripsOf(name).count > 0) process.stdout.write(`${this.#line(name)}\n`);
      if (!this.settings.history) return complete;
      this.#trips.clear();
      await servers.refresh();
    }
  }

  async runLive(): Promise<never> {
    const { servers } = this;
    let failures = new Map<string, string>();
    const draw = (): void => {
      if (this.#trips.size > 0)
        this.#draw(servers.all.map(({ name }) => failures.get(name) ?? this.#line(name)));
    };
    const timer = setInterval(draw, REDRAW_MS);
    try {
      for (;;) {
        const start = performance.now();
        const outcomes = await this.#measure();
        failures = new Map(outcomes.filter(hasFailed).map(({ node, message }) => [node, message]));
        if (this.settings.history) {
          draw();
          process.stdout.write(` -- ${((performance.now() - start) / 1000).toFixed(2)} seconds range\n`);
          this.#rows = 0;
          this.#trips.clear();
          failures.clear();
        }
        await servers.refresh();
      }
    } finally {
      clearInterval(timer);
      this.#draw([]);
    }
  }

  /** Samples for one interval. It lasts that long even if every server fails. */
  async #measure(): Promise<Outcome<void>[]> {
    const end = performance.now() + this.settings.intervalMs;
    for (const { name } of this.servers.all) this.#tripsOf(name);
    const outcomes = await this.servers.each((connection) => this.#sample(connection, end));
    this.servers.requireAnswer([...outcomes, ...[...this.#trips.values()].filter(({ count }) => count > 0)]);
    await sleep(Math.max(0, end - performance.now()));
    return outcomes;
  }

  async #sample(connection: Connection, end: number): Promise<void> {
    const trips = this.#tripsOf(connection.name);
    do {
      const start = performance.now();
      await connection.ask(['PING']);
      trips.add(performance.now() - start);
      await sleep(PING_PAUSE_MS);
    } while (performance.now() < end);
  }

  #tripsOf(name: string): RoundTrips {
    if (!this.#trips.has(name)) this.#trips.set(name, new RoundTrips());
    return this.#trips.get(name)!;
  }

  #line(name: string): string {
    return this.#tripsOf(name).format(this.settings.format, this.servers.clustered ? name : undefined);
  }

  #draw(lines: readonly string[]): void {
    if (this.#rows === 0 && lines.length === 0) return;
    const up = this.#rows > 1 ? `\x1b[${this.#rows - 1}A` : '';
    process.stdout.write(`${up}${CLEAR_BELOW}${NO_WRAP}${lines.join('\n')}${WRAP}`);
    this.#rows = lines.length;
  }
}
