/** A replica during one term and incarnation: it follows the primary, and guards its data against a full sync. */
import { holdersOf, type NodeRecord, type ShardRecord } from '../../metadata/state.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import type { ControllerWorld } from '../world.js';
import { copyIdOf } from './primary.js';

/** The primary may apply its election a moment after we do, so the first attempts come quickly. In ms. */
const FIRST_RETRY = 4;
/** From here on replication retries by itself. */
const LAST_RETRY = 1000;

export class Replica {
  #address = '';
  #hasAcknowledged = false;
  #needsIncarnation = false;
  #retryDelay = FIRST_RETRY;
  #retryAt = 0;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    readonly primary: string,
    readonly shard: string,
    readonly term: number,
  ) {}

  /** A replica that cannot log a write of its primary would have to exit. A pending save only delays its acknowledgements. */
  get mayReplicate(): boolean {
    return this.world.data.canWriteFiles() && (!this.store.isFailing || this.store.copy.mayAppend);
  }

  /** When to connect again. The host reports each change of the link. */
  get retryAt(): number {
    return this.world.data.link() === 'down' ? this.#retryAt : Infinity;
  }

  get isBusy(): boolean {
    return !this.#hasAcknowledged || this.#needsIncarnation || this.world.data.link() !== 'synced';
  }

  /**
   * Refuses a full sync while this node could still be elected, because the sync discards its data. That includes the time
   * in which a request to promote it, or to add it to the in-sync set, may still be accepted.
   */
  permitFullSync({ promotionRequested }: { promotionRequested: boolean }): boolean {
    const { id, myShard } = this.store;
    this.#needsIncarnation =
      promotionRequested || this.#hasAcknowledged || myShard === undefined || holdersOf(myShard).includes(id);
    return !this.#needsIncarnation;
  }

  /** The link may sit out a long retransmission timeout, so a new one is quicker. A running sync is worth the wait. */
  redial(): void {
    if (this.world.data.link() === 'synced') this.world.data.detach();
    this.#retryDelay = FIRST_RETRY;
    this.#retryAt = 0;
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
      data.follow({ host: ip, port }, store.copy.kind === 'foreign');
    }
    const link = data.link();
    // A candidate cannot mark its copy complete before it joins, because it could be elected before it has caught up.
    this.#needsIncarnation ||=
      link === 'synced' && store.copy.kind !== 'complete' && holdersOf(shard).includes(store.id);
    if (this.#needsIncarnation) this.session.ask({ type: 'renew', incarnation, term: shard.term });
    if (!this.mayReplicate) {
      if (link !== 'down') data.detach();
      return;
    }
    if (link === 'synced') {
      this.#retryDelay = FIRST_RETRY;
      if (!this.#hasAcknowledged && !this.#needsIncarnation) this.#acknowledge(incarnation, shard);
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

  /** The copy is saved as complete first, because the node may crash before it learns that it has joined. */
  #acknowledge(incarnation: number, shard: ShardRecord): void {
    const { store } = this;
    const { data } = this.world;
    const lineage = { shard: shard.id, term: shard.term, since: data.offset() };
    const saved = store.copy.apply({
      type: 'synced',
      lineage,
      isElectable: holdersOf(shard).includes(store.id),
    });
    if (saved === null) return;
    data.startAcknowledging(copyIdOf(incarnation, shard.term), saved);
    this.#hasAcknowledged = true;
  }
}
