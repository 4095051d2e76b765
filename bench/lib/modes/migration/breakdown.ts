/** Where the time of one of Kvasir's migrations goes. */
import { infoField } from '../../servers/resp.js';
import type { BenchServer } from '../../servers/server.js';

/** Milliseconds by column. */
export type Breakdown = Record<string, number>;

export const BREAKDOWN_METHOD =
  'The three phases come from the logs. The handover lasts until the target owns the slots, and includes its save of ' +
  '`nodes.conf` with two fsyncs, which is also timed alone. A first handover runs code that V8 has not compiled yet. ' +
  'CPU times and waits for a core are those of the main threads. The throttle is sampled at each poll.';

/** The time of the last line that has `text`. */
function loggedAt({ log }: BenchServer, text: string): number {
  const line = log.split('\n').findLast((candidate) => candidate.includes(text));
  if (line === undefined) throw new Error(`no log line has "${text}"`);
  return Date.parse(line.split(' ').slice(1, 5).join(' '));
}

function usageOf(role: string, server: BenchServer): Breakdown {
  const { cpuUs, waitedUs } = server.usage([`${server.pid}`]);
  return { [`${role}: CPU`]: cpuUs / 1000, [`${role}: wait for a core`]: waitedUs / 1000 };
}

export class BreakdownRecorder {
  #used: Breakdown = {};
  #sampledAt = 0;
  #throttledMs = 0;

  constructor(
    private readonly source: BenchServer,
    private readonly target: BenchServer,
  ) {}

  async record<T>(migrate: () => Promise<T>): Promise<T> {
    const before = this.#usage();
    this.#sampledAt = performance.now();
    const result = await migrate();
    this.#used = Object.fromEntries(
      Object.entries(this.#usage()).map(([name, ms]) => [name, ms - before[name]!]),
    );
    return result;
  }

  async sample(): Promise<void> {
    const info = await this.source.client.command('INFO', 'clients');
    const now = performance.now();
    if (Number(infoField(info, 'postponed_for_throttle')) > 0) this.#throttledMs += now - this.#sampledAt;
    this.#sampledAt = now;
  }

  /** Saves the target's nodes.conf, so the writers must have stopped. */
  async result(): Promise<Breakdown> {
    const { source, target } = this;
    const began = performance.now();
    await target.client.command('CLUSTER', 'SAVECONFIG');
    const saveMs = performance.now() - began;
    const [sent, paused] = [loggedAt(source, 'snapshot finished'), loggedAt(source, 'Pausing writes')];
    return {
      snapshot: sent - loggedAt(source, 'Beginning snapshot'),
      'catch-up': paused - sent,
      handover: loggedAt(target, 'now the owner') - paused,
      'nodes.conf': saveMs,
      throttle: this.#throttledMs,
      ...this.#used,
    };
  }

  #usage(): Breakdown {
    return { ...usageOf('source', this.source), ...usageOf('target', this.target) };
  }
}
