/**
 * A primary that restarts with outdated data, before a failover has replaced it, would overwrite its replicas' newer data
 * with a full sync. So after an unclean start it serves neither clients nor replicas until it has compared offsets, and hands
 * the shard to a replica that is ahead. Offsets count only within one replication history (own-history.ts).
 *
 * The handover is a manual failover in which this node reports the replica's offset as its own (sender.ts). If the request
 * arrives after the wait has ended, it is an ordinary manual failover and loses nothing.
 */

import { Flag, KVASIR_MODULE, KvasirEvent } from '../../../bus/wire/wire.js';
import type { ClusterNode } from '../../view/node.js';
import type { BusContext } from '../context.js';
import type { Sender } from '../sender.js';

/** The reply to a command that would give slots away. */
export const RECOVERING = 'This node has restarted and is waiting for its replicas. Try again.';

/** The minimum time in ms for the replicas to answer, and for one of them to win an election. */
const SHORTEST_INQUIRY = 2000;
const SHORTEST_HANDOVER = 10_000;
/**
 * The takeover request is repeated after one to two times this, in ms. The delay is random because shards
 * that restart together would otherwise split the votes.
 */
const REQUEST_RETRY = 2000;

export class Recovery {
  #phase: 'inquiry' | 'handover' = 'inquiry';
  #phaseBegan = 0;
  #nextRequest = 0;
  /** Replicas that were working at our start. One that fails meanwhile may be restarting too, with newer data. */
  #working: readonly ClusterNode[] = [];

  constructor(
    private readonly context: BusContext,
    private readonly sender: Sender,
  ) {}

  /** The loaded data may lack acknowledged writes. */
  begin(offset: number): void {
    const { context } = this;
    if (!context.myself.votes || this.#candidates().length === 0) return;
    context.notice(
      'The loaded data may lack writes. Not serving until the replicas have reported their offsets.',
    );
    this.#working = this.#candidates();
    context.loadedOffset = offset;
    const hasData = offset > 0 || context.hasLoadedAof || context.world.hasKeys();
    context.hasLoadedHistory = hasData && context.history.includes(offset);
    this.#phaseBegan = context.now;
    context.recovering = true;
    if (context.recoveryOffset !== null) context.pendingWork.save = context.pendingWork.fsync = true;
  }

  /** Called every 100 ms. */
  tick(): void {
    const { context } = this;
    const { myself, now, settings } = context;
    if (!context.recovering) return;
    if (!myself.votes) {
      this.#end();
      return;
    }
    // Restart the timeout while we are in a minority, which can neither elect nor serve. Ending the recovery
    // in a minority would only overwrite the replicas' data.
    if (!context.reachesMajority || !this.#majorityHasAnswered()) this.#phaseBegan = now;
    const candidates = this.#candidates();
    if (this.#phase === 'inquiry') {
      const waits = now - this.#phaseBegan < Math.max(settings.nodeTimeout, SHORTEST_INQUIRY);
      if (waits && !candidates.every(hasReported)) return;
    }
    const [best] = candidates
      .filter((node) => context.hasNewerData(node))
      .sort((a, b) => this.#compare(a, b));
    if (best !== undefined) this.#handOver(best);
    else if (this.#phase === 'inquiry' && candidates.every(hasReported)) this.#serve(null);
    else this.#serve('A replica that may have newer data does not answer');
  }

  /**
   * Whether a majority of the voting primaries has answered a ping. After a start in a minority,
   * `reachesMajority` is not enough: unreachable nodes are marked PFAIL only after the wait for the replicas
   * would have ended.
   */
  #majorityHasAnswered(): boolean {
    const { table, myself, quorum } = this.context;
    const answered = (node: ClusterNode) => node === myself || (node.link?.pongs ?? 0) > 0;
    return table.nodes.filter((node) => node.votes && answered(node)).length >= quorum;
  }

  /** Puts the best successor first. Only a replica in our history can have our writes, whatever the others' offsets are. */
  #compare(a: ClusterNode, b: ClusterNode): number {
    const { history } = this.context;
    const isInHistory = (node: ClusterNode) => !history.isUnsynced(node) && history.includes(node.offset);
    return (
      Number(hasReported(b)) - Number(hasReported(a)) ||
      Number(isInHistory(b)) - Number(isInHistory(a)) ||
      b.offset - a.offset
    );
  }

  #candidates(): ClusterNode[] {
    const { successors } = this.context;
    const isAwaited = (node: ClusterNode) => !node.failed || this.#working.includes(node);
    return successors.filter((node) => !node.is(Flag.nofailover) && isAwaited(node));
  }

  #handOver(replica: ClusterNode): void {
    const { context, sender } = this;
    const { now, settings, myself, world } = context;
    if (this.#phase === 'inquiry') {
      this.#phase = 'handover';
      this.#phaseBegan = now;
      context.warn(
        `Replica ${context.name(replica)} has newer data (offset ${replica.offset}, loaded ${context.loadedOffset}). ` +
          'Handing the shard over to it.',
      );
    }
    if (now - this.#phaseBegan > Math.max(2 * settings.nodeTimeout, SHORTEST_HANDOVER)) {
      this.#serve('The replica with newer data was not elected in time');
      return;
    }
    if (now < this.#nextRequest || !hasReported(replica)) return;
    // Valkey ignores the request. It starts an election only when its primary has failed, so we send a FAIL
    // message about ourselves.
    if (this.#nextRequest !== 0 && replica.candidacy === 0) sender.fail(myself.id);
    sender.module(replica, KVASIR_MODULE, KvasirEvent.takeOver, Buffer.alloc(0));
    this.#nextRequest = now + REQUEST_RETRY + world.random(REQUEST_RETRY);
  }

  #serve(warning: string | null): void {
    const { context } = this;
    // Keep waiting while a manual failover is pending: its replica may still win with the offset that we
    // reported.
    if (context.manual.pending) return;
    if (warning === null) context.notice('No replica has newer data.');
    else context.warn(`${warning}. Serving the loaded data, which will replace the replicas' data.`);
    this.#end();
  }

  #end(): void {
    this.#working = [];
    this.context.recovering = false;
  }
}

/**
 * Whether the node has reported the offset of its loaded data. While loading, it answers pings with offset 0
 * and opens no links, so an inbound link shows that it has finished.
 */
function hasReported({ link, inbound }: ClusterNode): boolean {
  return link !== null && link.pongs > 0 && inbound !== null;
}
