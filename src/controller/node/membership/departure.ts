/** What a node that stops still waits for. It has announced that it is leaving, and the primary and the leader do the rest. */

import type { Departure } from '../../../shard/host.js';
import { type NodeRecord, nodeOfVoter } from '../../metadata/state.js';
import { isVoteMovable } from '../../metadata/voters.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Session } from '../peers/session.js';
import type { Role } from '../roles/role.js';
import type { Store } from '../storage/store.js';
import { electionTimeout, TICK } from '../timing.js';
import type { ControllerWorld } from '../world.js';

/** `brief`: waiting would spare the others a short delay. `needed`: it would keep a shard served, or a majority. */
type Duties = 'none' | 'brief' | 'needed';

const isFit = (node: NodeRecord | undefined): boolean => node?.health === 'up' && !node.description.leaving;

export class NodeDeparture implements Departure {
  /** The server is about to stop. */
  isStopping = false;
  #since = 0;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    private readonly role: Role,
    private readonly table: PeerTable,
  ) {}

  begin(failover: boolean): void {
    const { leading } = this.role;
    const [member] = leading?.inSyncReplicas ?? [];
    this.isStopping = true;
    this.#since = this.world.now();
    // A replica that may not be promoted rules out only a failover that no operator has asked for.
    if (failover && member !== undefined && leading!.switchover.successor === undefined)
      leading!.switchover.begin(member);
  }

  cancel(): void {
    const switchover = this.role.leading?.switchover;
    if (this.isStopping && (switchover?.since ?? -Infinity) >= this.#since) switchover!.abort();
    this.isStopping = false;
  }

  isDone(): boolean {
    return this.#duties === 'none';
  }

  isNeeded(): boolean {
    return this.#duties === 'needed';
  }

  get #duties(): Duties {
    const { session, store, world } = this;
    const { id, myself, myShard, state } = store;
    if (!store.isRegistered || state.nodes.size === 1) return 'none';
    // The leadership may be on its way to another voter.
    const awaitsSwitch =
      this.role.leading?.switchover.isPending === true &&
      Math.min(session.silence, world.now() - this.#since) <= electionTimeout(world.settings.nodeTimeout);
    if (!session.isConnected && session.silence > 5 * TICK && !awaitsSwitch) return 'none';
    const voters = state.voters.map((key) => state.nodes.get(nodeOfVoter(key)));
    const isMajority = (counts: (node: NodeRecord | undefined) => boolean) =>
      2 * voters.filter(counts).length > voters.length;
    const endsMajority =
      voters.includes(myself) && !isMajority((node) => isFit(node) && this.#answers(node!));
    const isAwaited =
      this.role.stance.kind === 'replica' &&
      myShard!.inSync.includes(id) &&
      isFit(state.nodes.get(myShard!.primary));
    const blocksWrites = endsMajority && (isAwaited || this.#hasCandidatesToDrop);
    if (this.#hasRoleToHandOver || this.#hasVoteToHandOver || blocksWrites)
      return isMajority((node) => node?.health === 'up') ? 'needed' : 'brief';
    if (!myself!.description.leaving || this.role.leading?.expectsReplica('connecting')) return 'brief';
    // Its primary is about to remove a silent member.
    const isSilentMember = (node: NodeRecord | undefined) =>
      isFit(node) && !this.#answers(node!) && state.shardOf(node!.id)!.inSync.includes(node!.id);
    if (endsMajority && voters.some(isSilentMember)) return 'brief';
    if (store.raft.isLeader && state.nodes.size > 2 && voters.some(isFit)) return 'brief';
    return this.role.stance.kind === 'replica' && myShard!.inSync.includes(id) ? 'brief' : 'none';
  }

  /** The state calls a node up until the node timeout, so we send pulses of our own. */
  #answers(node: NodeRecord): boolean {
    const { table } = this;
    return table.of(node).heardAt >= this.#since && !table.isUnresponsive(node);
  }

  /** A primary that stays commits nothing until it has dropped its candidates, and that needs a majority. */
  get #hasCandidatesToDrop(): boolean {
    const { nodes, shards } = this.store.state;
    return [...shards.values()].some(
      ({ led, primary, inSync, candidates }) =>
        led &&
        candidates.length > 0 &&
        inSync.length > this.world.settings.minReplicas &&
        isFit(nodes.get(primary)),
    );
  }

  get #hasRoleToHandOver(): boolean {
    const { leading } = this.role;
    return (
      leading !== null &&
      (leading.switchover.isPending ||
        leading.switchover.successor !== undefined ||
        leading.expectsReplica('online'))
    );
  }

  get #hasVoteToHandOver(): boolean {
    const { myself, myShard, raft, state } = this.store;
    if (!state.voters.includes(raft.key)) return false;
    if (state.nodes.size > 2) return isVoteMovable(state, myself!, isFit);
    return this.role.stance.kind === 'replica' && isFit(state.nodes.get(myShard!.primary));
  }
}
