/** The leader's knowledge of the other processes: their heartbeats and reports, and what answers at their addresses. */
import type { Report } from '../../metadata/election.js';
import { type Health, type NodeRecord, observersOf, pulsingShardOf } from '../../metadata/state.js';
import type { MessageOf, Suspect } from '../messages.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peers } from '../peers/peers.js';
import type { Store } from '../storage/store.js';
import { failureTimeout, heartbeatInterval, LEASE_PULSES, searchInterval, TICK } from '../timing.js';
import type { Connection, ControllerWorld } from '../world.js';

/** The time that nodes get to find a new leader, in ms, however long they have been silent. */
const GRACE = 2000;
/** A node that has missed so many heartbeats is probed. */
const LATE = 1.5;
/** In node timeouts: how long a running primary may take from a merge to its first heartbeat. */
const JOIN_TIMEOUTS = 4;
const NO_SUSPECTS: readonly Suspect[] = [];

interface Process {
  heardAt: number;
  /** Null until its first heartbeat to this leader. */
  report: Report | null;
  /** The last entry that it has applied. */
  index: number;
  connection: Connection | null;
  /** Its own node timeout, from which its heartbeats and its lease derive; 0 if that is unknown. */
  timeout: number;
  suspects: readonly Suspect[];
  probeAt: number;
  probes: number;
  isDead: boolean;
  /** The state lacked it when this leader began. */
  isNew: boolean;
  /** When probe() last found it in the state. */
  recordedAt: number;
}

export class Liveness {
  /** By process ID. */
  readonly #processes = new Map<string, Process>();
  /** By the last probe(): when a node may next need a probe or change its health, unless an event comes first. */
  dueAt = 0;

  /** `silentSince`: when we last knew that the nodes had a leader. */
  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly peers: Peers,
    private readonly table: PeerTable,
    silentSince: number,
  ) {
    const timeout = failureTimeout(world.settings.nodeTimeout);
    const heardAt = Math.max(silentSince, world.now() - timeout + Math.min(timeout, GRACE));
    for (const { process } of store.state.nodes.values())
      Object.assign(this.#of(process), { heardAt, isNew: false });
  }

  /** Returns true if the heartbeat may allow a new decision. */
  heard(
    id: string,
    connection: Connection,
    { report, index, timeout, suspects = NO_SUSPECTS }: MessageOf<'heartbeat'>,
  ): boolean {
    const process = this.#of(id);
    const old = process.report;
    const wasLate = this.#isLate(process);
    const isNews =
      wasLate ||
      process.isDead ||
      old?.stoppedIn !== report.stoppedIn ||
      old.complete !== report.complete ||
      `${suspects}` !== `${process.suspects}`;
    Object.assign(process, {
      heardAt: this.world.now(),
      report,
      index,
      timeout,
      suspects,
      connection,
      isDead: false,
      probes: 0,
    });
    return isNews;
  }

  closed(id: string, connection: Connection): void {
    const process = this.#processes.get(id);
    if (process?.connection !== connection) return;
    process.connection = null;
    process.probeAt = 0;
  }

  /** The node's recorded address has refused a connection, or another process has answered there. */
  vacated(node: NodeRecord): void {
    const process = this.#of(node.process);
    if (this.#isLate(process)) process.isDead = true;
  }

  /** The node's file says that this process has stopped cleanly. Returns true if that is news. */
  stopped(id: string, processId: string): boolean {
    if (this.store.state.nodes.get(id)?.process !== processId || this.#of(processId).isDead) return false;
    this.#of(processId).isDead = true;
    return true;
  }

  /** The node runs, and its silence is excused: its cluster has no keys yet, or it has only just been merged into ours. */
  isBusyForming(node: NodeRecord): boolean {
    const process = this.#of(node.process);
    const hasJustJoined =
      process.isNew &&
      process.report === null &&
      this.world.now() - process.heardAt < JOIN_TIMEOUTS * failureTimeout(this.#timeoutOf(process));
    if (process.isDead || node.health !== 'failed' || (this.store.state.header.used && !hasJustJoined))
      return false;
    return this.table.watch(node) !== 'lost';
  }

  /** Returns false if the node needs no probe. */
  probeAgain(node: NodeRecord): boolean {
    const process = this.#of(node.process);
    if (process.isDead || !this.#isLate(process)) return false;
    process.probeAt = 0;
    return true;
  }

  excuseSilence(stall: number): void {
    for (const process of this.#processes.values())
      process.heardAt = Math.min(this.world.now(), process.heardAt + stall);
  }

  healthOf(node: NodeRecord): Health {
    if (node.process === this.store.process) return 'up';
    const process = this.#of(node.process);
    const { heardAt, report, connection, isDead } = process;
    if (this.world.now() - heardAt > failureTimeout(this.#timeoutOf(process))) return 'failed';
    const hasLeft = node.description.leaving && report !== null && connection === null;
    const isOurPredecessor = node.id === this.store.id && this.store.state.nodes.size === 1;
    if (isDead || hasLeft || isOurPredecessor) return node.health === 'failed' ? 'failed' : 'gone';
    return report === null ? node.health : 'up';
  }

  reportOf(node: NodeRecord): Report | undefined {
    return node.health === 'up' ? (this.#processes.get(node.process)?.report ?? undefined) : undefined;
  }

  isLive(node: NodeRecord): boolean {
    return this.reportOf(node) !== undefined && !this.#isLate(this.#of(node.process));
  }

  /** Whether every node runs, and has applied the whole log. */
  get areAllCurrent(): boolean {
    const { index, nodes } = this.store.state;
    return [...nodes.values()].every((node) => this.isLive(node) && this.#of(node.process).index >= index);
  }

  /** Probes the silent nodes, which also tells them who leads. */
  probe(): void {
    const { store, world } = this;
    const now = world.now();
    const { nodeTimeout } = world.settings;
    this.dueAt = Infinity;
    for (const { id, process: processId, description, health } of store.state.nodes.values()) {
      const process = this.#of(processId);
      const isLate = this.#isLate(process, now);
      process.recordedAt = now;
      if (!isLate) for (const [suspect] of process.suspects) this.#examine(suspect);
      if (processId === store.process) continue;
      if (!isLate) {
        this.#dueBy(this.#lateAt(process) + 1);
        continue;
      }
      if (health !== 'failed') this.#dueBy(process.heardAt + failureTimeout(this.#timeoutOf(process)) + 1);
      if (now >= process.probeAt && description.ip !== '') {
        process.probeAt =
          now + Math.min(searchInterval(store.state, 0) * ++process.probes, heartbeatInterval(nodeTimeout));
        this.peers.sendTo(description, id, { type: 'probe' });
      }
      if (description.ip !== '') this.#dueBy(process.probeAt);
    }
    this.dueAt = Math.max(this.dueAt, now + TICK / 2);
    if (this.#processes.size === store.state.nodes.size) return;
    for (const [id, { connection, recordedAt }] of this.#processes)
      if (connection === null && recordedAt < now) this.#processes.delete(id);
  }

  /** A node is gone if its host is lost to us and to all its partners that report, and we have not just renewed its lease. */
  #examine(id: string): void {
    const { state } = this.store;
    const node = state.nodes.get(id);
    if (node?.health !== 'up' || node.process === this.store.process) return;
    const process = this.#of(node.process);
    if (process.isDead || this.table.watch(node, process.heardAt) !== 'lost') return;
    this.#dueBy(this.world.now() + TICK);
    const shard = pulsingShardOf(state, id, this.world.settings.description.confirms === true);
    if (shard === undefined) return;
    const partners = observersOf(shard, id)
      .map((other) => state.nodes.get(other)!)
      .filter((other) => this.isLive(other));
    const hasLostIt = (other: NodeRecord) =>
      this.#of(other.process).suspects.some(([suspect, verdict]) => suspect === id && verdict === 'lost');
    const mayHaveLease = this.world.now() - process.heardAt <= LEASE_PULSES * node.description.pulse!;
    if (mayHaveLease || partners.length === 0 || !partners.every(hasLostIt)) return;
    this.world.log('warning', `The host of node ${id} accepts no connection. Marking the node as gone.`);
    process.isDead = true;
  }

  #dueBy(time: number): void {
    this.dueAt = Math.min(this.dueAt, time);
  }

  #timeoutOf({ timeout }: Process): number {
    return Math.max(timeout, this.world.settings.nodeTimeout);
  }

  #lateAt(process: Process): number {
    return process.heardAt + LATE * heartbeatInterval(this.#timeoutOf(process)) + TICK;
  }

  #isLate(process: Process, now = this.world.now()): boolean {
    return process.connection === null || now > this.#lateAt(process);
  }

  #of(id: string): Process {
    let process = this.#processes.get(id);
    if (process === undefined) {
      const heardAt = this.world.now();
      process = {
        heardAt,
        report: null,
        index: 0,
        timeout: 0,
        connection: null,
        suspects: NO_SUSPECTS,
        probeAt: 0,
        probes: 0,
        isDead: false,
        isNew: true,
        recordedAt: -Infinity,
      };
      this.#processes.set(id, process);
    }
    return process;
  }
}
