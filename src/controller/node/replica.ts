/** A replica during one term and incarnation: it follows the primary, and guards its data against a full sync. */
import { holdersOf, type NodeRecord, type ShardRecord } from '../metadata/state.js';
import { copyIdOf } from './primary.js';
import type { Session } from './session.js';
import type { Store } from './store.js';
import type { ControllerWorld } from './world.js';

/** The primary may apply its election a moment after we do, so the first attempts come quickly. In ms. */
const FIRST_RETRY = 4;
/** From here on replication retries by itself. */
const LAST_RETRY = 1000;

export class Replica {
  #address = '';
  #hasPresented = false;
  #needsIncarnation = false;
  #retryDelay = FIRST_RETRY;
  #retryAt = 0;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    readonly primary: string,
  ) {}

  get isBusy(): boolean {
    return !this.#hasPresented || this.#needsIncarnation || this.world.data.link() !== 'synced';
  }

  /** `isCandidate`: an entry that promotes us may be on its way. So may one that adds us, once we have acknowledged. */
  permitFullSync(isCandidate: boolean): boolean {
    const { id, myShard } = this.store;
    this.#needsIncarnation =
      isCandidate || this.#hasPresented || myShard === undefined || holdersOf(myShard).includes(id);
    return !this.#needsIncarnation;
  }

  update({ incarnation }: NodeRecord, shard: ShardRecord): void {
    const { store, world } = this;
    const { data } = world;
    const now = world.now();
    const { ip, tcpPort, tlsPort } = store.state.nodes.get(shard.primary)!.description;
    const port = world.settings.tlsReplication ? tlsPort : tcpPort;
    const address = `${ip} ${port}`;
    if (ip === '') return;
    if (address !== this.#address) {
      this.#address = address;
      this.#retryAt = now + FIRST_RETRY;
      data.follow({ host: ip, port }, store.local.copy.shard !== shard.id);
    }
    const link = data.link();
    // A candidate cannot mark its copy complete before it joins, because it could be elected before it has caught up.
    this.#needsIncarnation ||=
      link === 'synced' && !store.local.copy.complete && shard.candidates.includes(store.id);
    if (this.#needsIncarnation) this.session.ask({ type: 'renew', incarnation, term: shard.term });
    // A replica that cannot log a write of its primary would have to exit.
    if (!data.canWriteFiles()) {
      if (link !== 'down') data.detach();
      return;
    }
    if (link === 'synced') {
      this.#retryDelay = FIRST_RETRY;
      if (!this.#hasPresented && !this.#needsIncarnation) this.#present(incarnation, shard);
    } else if (
      link === 'down' &&
      !this.#needsIncarnation &&
      now >= this.#retryAt &&
      this.#retryDelay < LAST_RETRY
    ) {
      this.#retryDelay *= 2;
      this.#retryAt = now + this.#retryDelay;
      data.reconnect();
    }
  }

  /** An election compares the terms of copies, so ours is on disk before it counts in this term. */
  #present(incarnation: number, shard: ShardRecord): void {
    const { store } = this;
    const { id, term } = shard;
    const { data } = this.world;
    const { copy } = store.local;
    if (copy.shard !== id || copy.term !== term)
      store.update({ copy: { ...copy, shard: id, term, since: data.offset() } });
    // We can become a holder only by joining with every write, and may crash before we see that entry.
    if (!copy.complete && !holdersOf(shard).includes(store.id))
      store.update({ copy: { ...store.local.copy, complete: true } });
    if (!store.save()) return;
    this.#hasPresented = data.present(copyIdOf(incarnation, term));
  }
}
