import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface, type Interface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import type { LoadStats, Order } from './load.js';

/**
 * Runs the writers (load.ts) as a process pinned to a core that it shares with a server. The process gets a
 * higher priority than the server, or the measured latencies would include its own scheduling delay.
 */
export class LoadProcess {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  constructor(core: number) {
    const script = fileURLToPath(new URL('./load.js', import.meta.url));
    this.#child = spawn(
      'nice',
      ['-n', '-10', 'taskset', '-c', String(core), process.execPath, '--max-semi-space-size=64', script],
      {
        stdio: ['pipe', 'pipe', 'inherit'],
      },
    );
    const reader: Interface = createInterface({ input: this.#child.stdout! });
    this.#lines = reader[Symbol.asyncIterator]();
  }

  async order(order: Extract<Order, { order: 'stop' }>): Promise<LoadStats>;
  async order(order: Extract<Order, { order: 'verify' }>): Promise<number>;
  async order(order: Extract<Order, { order: 'fill' | 'start' }>): Promise<void>;
  async order(order: Order): Promise<unknown> {
    this.#child.stdin!.write(`${JSON.stringify(order)}\n`);
    const { value, done } = await this.#lines.next();
    if (done === true) throw new Error('the load generator has ended');
    const answer = JSON.parse(value) as { result?: unknown; error?: string };
    if (answer.error !== undefined) throw new Error(`load: ${answer.error}`);
    return answer.result;
  }

  end(): void {
    this.#child.kill('SIGKILL');
  }
}
