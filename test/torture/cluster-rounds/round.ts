/**
 * A cluster round: one run of a cluster through several episodes (periods of faults under load). After each
 * episode, the data are read (a checkpoint) and compared with the replies that the clients have recorded.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { isWholeDatabase, NO_WHOLE_DATABASE } from '../../../src/base/whole-databases.js';
import { keySlot } from '../../../src/client/key-slot.js';
import { Random } from '../../interop/differential/random.js';
import { Finding } from '../walk/process.js';
import { Cluster } from './cluster.js';
import { Excuses, isPromotion, type Witness } from './excuses.js';
import { Faults, Inconclusive } from './faults.js';
import { describeCounts, type Loss, noCounts, type SlotData } from './history.js';
import { JobQueue, QUEUE_NAME, QUEUE_PREFIX, type Verdicts } from './job-queue.js';
import type { RoundResult } from './launch.js';
import { drawPlan, isDurable, type RoundSettings } from './plan.js';
import { runPlannedActions } from './planned-actions.js';
import { Searches } from './searches.js';
import { type Checkpoint, settle, type View } from './settle.js';
import { runSingleFault } from './single-fault.js';
import { Workload } from './workload.js';

/** The workloads' hash tags. Each shard initially owns two of them. */
const TAGS = ['s2', 's6', 's3', 's7', 's0', 's1'];

interface Readings {
  /** The data of each workload's slot. */
  readonly slots: SlotData[];
  readonly jobs: Verdicts;
}

export class ClusterRound {
  readonly #random: Random;
  readonly #cluster: Cluster;
  readonly #counts = noCounts();
  readonly #findings: string[] = [];
  readonly #workloads: Workload[] = [];
  #queue!: JobQueue;
  /** Valkey has none. */
  #searches: Searches | undefined;
  #checkpoint!: Checkpoint<Readings>;
  #episodes = 0;
  /** How often a checkpoint has found a whole database on another shard than the one before. */
  #databaseMoves = 0;

  constructor(private readonly settings: RoundSettings) {
    this.#random = new Random(settings.seed, settings.index);
    this.#cluster = new Cluster(settings, drawPlan(this.#random, settings.mode));
  }

  async run(): Promise<RoundResult> {
    const cluster = this.#cluster;
    const remarks: string[] = [];
    try {
      await Promise.race([this.#runEpisodes(), cluster.failed]);
    } catch (error) {
      if (error instanceof Inconclusive) remarks.push(`ended early: ${error.message}`);
      else this.#findings.push(error instanceof Finding ? error.message : String((error as Error).stack));
    }
    const progress = cluster.trace.slice(-12);
    await cluster.close();
    for (const workload of this.#workloads) workload.saveHistory();
    const statistics = [
      `${cluster.hosts.length} nodes`,
      `persistence ${cluster.plan.persistence}`,
      ...(cluster.plan.firstWhole === NO_WHOLE_DATABASE
        ? []
        : [`whole databases with ${this.#databaseMoves} moves`]),
      `${this.#episodes} episodes`,
      `${cluster.hosts.flatMap(({ processes }) => processes.slice(1)).length} restarts`,
      `${cluster.eventsSince(0).filter(isPromotion).length} failovers`,
      describeCounts(this.#counts),
      ...remarks,
    ];
    return { statistics, counts: this.#counts, findings: this.#findings, progress };
  }

  /**
   * Handles an unhandled rejection. BullMQ and ioredis cause some when a connection is lost; those are not
   * server faults.
   */
  rejected(error: unknown): void {
    if (error instanceof Error && error.stack?.includes('node_modules'))
      this.#cluster.note(`client library: ${error}`);
    else this.#cluster.fail(error);
  }

  async #runEpisodes(): Promise<void> {
    const cluster = this.#cluster;
    const { episodes, deadline = Infinity } = this.settings;
    const faultSeed = this.#random.word();
    cluster.note(JSON.stringify(cluster.plan));
    await cluster.form();
    const slotOf = (db: number, key: string) =>
      cluster.isGroup ? 0 : keySlot(cluster.plan.firstWhole, db, key);
    for (const tag of TAGS) {
      const database = this.#random.int(0, cluster.plan.databases - 1);
      this.#workloads.push(
        new Workload(cluster, this.#random, this.#counts, tag, slotOf(database, tag), database),
      );
    }
    this.#queue = new JobQueue(cluster, this.#counts, slotOf(0, QUEUE_NAME));
    if (this.settings.mode !== 'valkey') this.#searches = new Searches(cluster, this.#workloads[0]!.database);
    this.#checkpoint = await this.#settle();
    if (isDurable(this.settings.mode)) {
      await runSingleFault(cluster, this.#random, this.#random.pick(this.#checkpoint.view.primaries));
      this.#checkpoint = await this.#settle();
    }
    if (cluster.isGroup) {
      await runPlannedActions(cluster, this.#random);
      this.#checkpoint = await this.#settle();
    }
    this.#queue.open();
    do {
      await this.#runEpisode(new Random(faultSeed, this.#episodes));
    } while (++this.#episodes < episodes && Date.now() < deadline);
    cluster.note('draining the job queue');
    await this.#queue.drain();
    this.#check(await this.#settle(() => true), new Map());
    if (this.settings.mode !== 'valkey') this.#queue.checkStructure(this.#checkpoint.state);
  }

  async #runEpisode(random: Random): Promise<void> {
    const cluster = this.#cluster;
    const { view } = this.#checkpoint;
    cluster.note(`episode ${this.#episodes}: ${view}`);
    const stop = new AbortController();
    const clients = this.#workloads.map((workload) =>
      workload.run(view.ownerOf(workload.slot)!, stop.signal).catch(cluster.fail),
    );
    const searches = this.#searches
      ?.run(new Random(this.settings.seed, this.#episodes), stop.signal)
      .catch(cluster.fail);
    void this.#queue.produce(stop.signal);
    // Workloads may share a whole database, and a migration refuses a slot that is named twice.
    const slots = [...new Set([...this.#workloads, this.#queue].map(({ slot }) => slot))];
    const faults = new Faults(cluster, random, slots, view);
    await sleep(random.int(200, 600));
    await faults.run();
    cluster.note('the faults have ended');
    // Keep the clients running during the start of the recovery.
    await sleep(cluster.plan.nodeTimeoutMs);
    stop.abort();
    await Promise.all([...clients, searches]);
    this.#check(await this.#settle(), faults.migrations);
  }

  /**
   * Waits for the cluster to recover, and reads a checkpoint. By default the job queue's keys are not
   * compared between nodes, since the queue's worker keeps writing.
   */
  #settle(isWanted = (key: string) => !key.startsWith(QUEUE_PREFIX)): Promise<Checkpoint<Readings>> {
    const read = async (view: View): Promise<Readings> => {
      const slots: SlotData[] = [];
      for (const workload of this.#workloads)
        slots.push(await workload.readData(view.ownerOf(workload.slot)!));
      return { slots, jobs: await this.#queue.verify(view.ownerOf(this.#queue.slot)!) };
    };
    return settle(this.#cluster, isWanted, read, async (state, view) => {
      await this.#searches?.create(view);
      await this.#searches?.check(view, state, (key) => key.startsWith('{'));
    });
  }

  #check(next: Checkpoint<Readings>, migrations: Faults['migrations']): void {
    const { time, view } = this.#checkpoint;
    this.#checkpoint = next;
    const moved = this.#workloads.filter(
      ({ database, slot }) =>
        isWholeDatabase(this.#cluster.plan.firstWhole, database) &&
        view.ownerOf(slot)?.shard !== next.view.ownerOf(slot)!.shard,
    );
    this.#databaseMoves += new Set(moved.map(({ database }) => database)).size;
    const events = this.settings.mode === 'default' ? this.#cluster.eventsSince(time) : [];
    const excuses = new Excuses(
      events,
      view.primaries.map(({ host }) => host),
    );
    const judge = (slot: number, losses: Loss[]): void => {
      const shards = new Set(migrations.get(slot));
      // Undefined if the owner's shard has left the cluster since.
      const owner = view.ownerOf(slot);
      if (owner !== undefined) shards.add(owner.shard);
      this.#judge(losses, (witness) => excuses.find(witness, shards));
    };
    for (const [i, { slot, history }] of this.#workloads.entries())
      judge(slot, history.check(next.readings.slots[i]!));
    judge(this.#queue.slot, this.#queue.check(next.readings.jobs));
  }

  #judge(losses: readonly Loss[], excuseFor: (witness: Witness) => string | undefined): void {
    const reasons = new Set<string>();
    const unexcused = losses.filter(({ witnesses }) => {
      const found = witnesses.map((alternatives) => alternatives.map(excuseFor).find(Boolean));
      if (found.includes(undefined)) return true;
      for (const reason of found) reasons.add(reason!);
      return false;
    });
    const excused = losses.length - unexcused.length;
    this.#counts.excused += excused;
    if (excused > 0) this.#cluster.note(`${excused} losses allowed: ${[...reasons].join('; ')}`);
    if (unexcused.length === 0) return;
    const lost = unexcused.filter(({ kind }) => kind === 'acknowledged').length;
    this.#counts.lost += lost;
    this.#counts.gone += unexcused.length - lost;
    const finding = `${lost} acknowledged and ${unexcused.length - lost} seen writes are lost, first ${unexcused[0]!.what}`;
    this.#findings.push(`episode ${this.#episodes}: ${finding}`);
    this.#cluster.note(finding);
  }
}
