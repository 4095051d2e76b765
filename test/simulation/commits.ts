/**
 * Models the core's commit offset for `durable-replication` (native/core/engine/committer.h) on a simulated
 * primary.
 */
import type { DurableWorld } from '../../src/cluster/bus/world.js';
import type { Keyspace } from './keyspace.js';
import type { ReplicaStream } from './replica-stream.js';

export class Commits implements DurableWorld {
  #committed = -1;
  /** The client IDs of the replicas that must acknowledge a write; null while commits are suspended. */
  #required: readonly number[] | null = null;

  constructor(
    private readonly keyspace: Keyspace,
    private readonly stream: ReplicaStream,
  ) {}

  get committed(): number {
    if (this.#required !== null && this.stream.source === null) {
      const links = this.stream.connections;
      const acks = this.#required.map((id) => links.find(({ client }) => client === id)?.ackOffset ?? -1);
      this.#committed = Math.max(this.#committed, Math.min(this.keyspace.offset, ...acks));
    }
    return this.#committed;
  }

  progress() {
    return { lastWrite: this.keyspace.offset, committed: this.committed };
  }

  replicas() {
    return this.stream.connections;
  }

  suspend(): void {
    this.#required = null;
    this.#committed = Math.min(this.#committed, this.keyspace.offset - 1);
  }

  require(clients: readonly number[]): void {
    this.#required = clients;
  }

  markWritten(): number {
    return this.keyspace.offset;
  }

  /** Nothing to do: no client reads from simulated replicas. */
  abandonReplies(): void {}
}

function unused(): never {
  throw new Error('durable-replication needs a simulation with keys');
}

export const NO_COMMITS: DurableWorld = {
  progress: unused,
  replicas: unused,
  suspend: unused,
  require: unused,
  markWritten: unused,
  abandonReplies: unused,
};
