/** A producer of numbered jobs, and workers that take them with BRPOP, as Sidekiq, Celery and RQ do. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type RespArgument, RespClient, type RespClientOptions, type RespValue } from './resp-client.js';

export const JOBS_KEY = 'popped-jobs';
const RECONNECT_MS = 20;
const JOBS_PER_PUSH = 4;

export class PopWorkers {
  /** How often a worker has got each job. */
  readonly taken = new Map<number, number>();
  readonly #acknowledged: number[] = [];
  readonly #loops: Promise<void>[] = [];
  #isStopped = false;

  /** Each client takes the next address when its connection fails. */
  produce(addresses: readonly RespClientOptions[]): void {
    let next = 0;
    this.#repeat(addresses, async (send) => {
      const jobs = Array.from({ length: JOBS_PER_PUSH }, () => next++);
      if (typeof (await send('LPUSH', JOBS_KEY, ...jobs)) !== 'number') return false;
      this.#acknowledged.push(...jobs);
      await sleep(1);
      return true;
    });
  }

  work(address: RespClientOptions, workers: number): void {
    for (let i = 0; i < workers; i++)
      this.#repeat([address], async (send) => {
        const reply = await send('BRPOP', JOBS_KEY, 0.2);
        if (!Array.isArray(reply)) return reply === null;
        const job = Number(reply[1]);
        this.taken.set(job, (this.taken.get(job) ?? 0) + 1);
        return true;
      });
  }

  /** Every client first gets its last reply. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#loops);
  }

  /** Call after stop(), with the jobs that are still in the list. */
  check(left: readonly string[]): { lost: number[]; repeated: number[] } {
    const counts = new Map(this.taken);
    for (const job of left.map(Number)) counts.set(job, (counts.get(job) ?? 0) + 1);
    return {
      lost: this.#acknowledged.filter((job) => !counts.has(job)),
      repeated: [...counts].filter(([, count]) => count > 1).map(([job]) => job),
    };
  }

  /** `step` returns false after a refusal. */
  #repeat(
    addresses: readonly RespClientOptions[],
    step: (send: (...args: RespArgument[]) => Promise<RespValue>) => Promise<boolean>,
  ): void {
    const loop = async () => {
      for (let i = 0; !this.#isStopped; i++) {
        const client = await RespClient.connect(addresses[i % addresses.length]!).catch(() => null);
        const send = (...args: RespArgument[]) => client!.send(...args);
        while (client !== null && !this.#isStopped && (await step(send).catch(() => false)));
        client?.close();
        await sleep(RECONNECT_MS);
      }
    };
    this.#loops.push(loop());
  }
}
