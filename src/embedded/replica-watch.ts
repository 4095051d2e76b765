/** Follows the state of an embedded replica, and gives it the defaults that suit a copy inside an application. */
import { findParameter } from '../config/config.js';
import type { ParameterName } from '../config/parameters.js';
import type { Server } from '../server/server.js';
import type { ReplicaState } from './types.js';

export class ReplicaWatch {
  readonly #server: Server;
  readonly #isTransient: boolean;
  readonly #onChange: (state: ReplicaState | undefined) => void;
  #state: ReplicaState | undefined;

  /** `isTransient`: the data or the address do not outlast the application. */
  constructor(server: Server, isTransient: boolean, onChange: (state: ReplicaState | undefined) => void) {
    this.#server = server;
    this.#isTransient = isTransient;
    this.#onChange = onChange;
  }

  /** To be called whenever the role or the link may have changed. */
  update(): void {
    if (this.#server.ended) return;
    const state = this.#findState();
    if (state === this.#state) return;
    this.#state = state;
    const { config } = this.#server;
    // Clusters and groups have their own rules for stale reads and promotion.
    if (!config.bool('cluster-enabled') && config.str('failover-group') === '') {
      this.#server.replication.replicaSide.needsAllKeys = true;
      // Without a copy, a read would deny a key that the primary has.
      this.#setDefault('replica-serve-stale-data', state === 'syncing' ? 'no' : 'yes');
      if (this.#isTransient && state !== undefined) this.#setDefault('replica-priority', '0');
    }
    this.#onChange(state);
  }

  #findState(): ReplicaState | undefined {
    const { native, replication } = this.#server;
    const { replicaSide } = replication;
    if (!replication.following) return undefined;
    if (replicaSide.phase === 'connected') return replicaSide.diverged ? 'stale' : 'current';
    if (replicaSide.discarded) return 'syncing';
    if (this.#state === 'current' || this.#state === 'stale') return 'stale';
    return !this.#server.loading && native.cluster.hasKeys() ? 'stale' : 'syncing';
  }

  #setDefault(name: ParameterName, value: string): void {
    const { config } = this.#server;
    if (config.wasLoaded(name) || config.wasSet(findParameter(name)!) || config.text(name) === value) return;
    config.derive(name, value);
  }
}
