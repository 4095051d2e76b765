/** A BullMQ queue with a producer and a worker. A job may run twice, but an acknowledged addition or completion must stay. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { Cluster as ClusterClient, Redis } from 'ioredis';
import { PORT } from '../../support/namespaces.js';
import { RespError } from '../../support/resp-client.js';
import { keyLabel, type State } from '../state.js';
import { eventually, Finding } from '../walk/process.js';
import type { Cluster, Node } from './cluster.js';
import type { Witness } from './excuses.js';
import { CHECKPOINT, type Counts, type Loss } from './history.js';
import { GROUP_NAME } from './plan.js';

export const QUEUE_NAME = '{jobs}';
export const QUEUE_PREFIX = `bull:${QUEUE_NAME}:`;
const PAUSE_MS = 150;
const REOPEN_MS = 20_000;

/** An acknowledged addition of a job, or, with `result`, its completion. */
interface Claim {
  readonly id: string;
  readonly result?: string;
  witness: Witness;
}

/** Whether each claim was true on the queue's primary. */
export type Verdicts = Map<Claim, boolean>;

/** Errors are expected during faults. The library retries, and a failed addition has an unknown outcome. */
const ignore = (): void => {};

export class JobQueue {
  readonly #claims = new Set<Claim>();
  readonly #ids: string[] = [];
  #runs = 0;
  #queue!: Queue;
  #worker!: Worker;
  #connection!: ClusterClient | Redis;

  constructor(
    private readonly cluster: Cluster,
    private readonly counts: Counts,
    readonly slot: number,
  ) {}

  open(): void {
    const addresses = this.cluster.nodes.map(({ address }) => ({ host: address, port: PORT }));
    const retry = () => 200;
    const bySentinel = {
      name: GROUP_NAME,
      sentinels: addresses,
      sentinelRetryStrategy: retry,
      retryStrategy: retry,
    };
    const connection = this.cluster.isGroup
      ? new Redis({ ...bySentinel, maxRetriesPerRequest: null }).on('error', ignore)
      : new ClusterClient(addresses, { clusterRetryStrategy: retry }).on('error', ignore);
    this.#connection = connection;
    this.#queue = new Queue(QUEUE_NAME, { connection, skipVersionCheck: true }).on('error', ignore);
    this.#worker = new Worker(QUEUE_NAME, async () => `run${this.#runs++}`, {
      connection,
      skipVersionCheck: true,
      concurrency: 2,
      drainDelay: 1,
      runRetryDelay: 200,
      lockDuration: 3000,
      stalledInterval: 1000,
      maxStalledCount: 1e6,
    });
    this.#worker.on('error', ignore).on('completed', (job, result) => {
      this.counts.jobs++;
      this.#claim({ id: job.id!, result: JSON.stringify(result) }, job.processedOn ?? 0);
    });
  }

  /** Adds jobs until `stop` is aborted. An addition that is in flight at that time is still awaited. */
  async produce(stop: AbortSignal): Promise<void> {
    while (!stop.aborted) {
      const id = `job${this.#ids.length}`;
      const sentAt = Date.now();
      // The ID makes the client library's own retries harmless.
      const options = { jobId: id, attempts: 1e6, delay: this.#ids.push(id) % 5 === 0 ? 50 : 0 };
      await this.#queue.add('job', {}, options).then(() => this.#claim({ id }, sentAt), ignore);
      await sleep(PAUSE_MS);
    }
  }

  async verify(owner: Node): Promise<Verdicts> {
    const claims = [...this.#claims];
    await owner.process.call('SELECT', 0);
    const replies = await owner.process.control.pipeline(
      claims.map(({ id }) => ['HMGET', QUEUE_PREFIX + id, 'name', 'returnvalue']),
    );
    return new Map(
      claims.map((claim, i) => {
        const reply = replies[i];
        if (reply instanceof RespError) throw new Error(`${owner.name}: HMGET: ${reply.message}`);
        const [name, result] = reply as (string | null)[];
        return [claim, name !== null && (claim.result === undefined || claim.result === result)];
      }),
    );
  }

  /**
   * Returns the lost additions and completions, given the `verdicts` read after the cluster has recovered.
   */
  check(verdicts: Verdicts): Loss[] {
    const losses: Loss[] = [];
    for (const [claim, holds] of verdicts) {
      if (holds) {
        claim.witness = CHECKPOINT;
        continue;
      }
      this.#claims.delete(claim);
      const what = `BullMQ: the ${claim.result === undefined ? 'addition' : 'completion'} of ${claim.id}`;
      losses.push({ kind: 'acknowledged', what, witnesses: [[claim.witness]] });
    }
    return losses;
  }

  /**
   * Finishes the remaining jobs and disconnects. Uses new connections, since the library's own recovery is
   * not under test.
   */
  async drain(): Promise<void> {
    let openedAt = 0;
    let left: Record<string, number> | string = 'no reply';
    await eventually(
      () => `the BullMQ queue does not drain: ${JSON.stringify(left)}`,
      this.cluster.settings.patienceMs,
      async () => {
        if (Date.now() - openedAt > REOPEN_MS) {
          this.#close();
          this.open();
          openedAt = Date.now();
        }
        const counts = this.#queue.getJobCounts('wait', 'active', 'delayed').catch(String);
        left = await Promise.race([counts, sleep(REOPEN_MS, 'no reply')]);
        return typeof left !== 'string' && Object.values(left).every((count) => count === 0);
      },
    );
    this.#close();
  }

  /** @throws unless each job that exists is in exactly one of the queue's lists and sets */
  checkStructure(state: State): void {
    const valueAt = (name: string) => state.get(keyLabel(0, QUEUE_PREFIX + name));
    const places = ['wait', 'active', 'delayed', 'completed', 'failed'].flatMap((name) => {
      const { elements = [], members = [] } = valueAt(name) ?? {};
      return [...elements, ...members].map((id) => ({ name, id }));
    });
    for (const id of this.#ids) {
      const found = places.filter((place) => place.id === id).map(({ name }) => name);
      const exists = valueAt(id) !== undefined;
      if (found.length !== Number(exists))
        throw new Finding(
          `BullMQ: ${id} ${exists ? 'exists' : 'does not exist'}, and is listed in [${found}]`,
        );
    }
  }

  #claim(claim: Omit<Claim, 'witness'>, sentAt: number): void {
    this.counts.acknowledged++;
    this.#claims.add({ ...claim, witness: { node: undefined, sentAt, confirmed: false } });
  }

  #close(): void {
    this.#worker.close(true).catch(ignore);
    this.#queue.close().catch(ignore);
    this.#connection.disconnect();
  }
}
