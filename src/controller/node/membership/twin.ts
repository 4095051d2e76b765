/**
 * Tells a copied directory from a moved one. A process is a copy if the recorded process with its ID still answers, unless it runs
 * at the address that its own directory had. The directory is then marked, because after a restart it could pass for a moved one.
 */
import { addressOf, type Description, type NodeRecord } from '../../metadata/state.js';
import type { Peers } from '../peers/peers.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import { RETRY, WATCHFUL } from '../timing.js';
import type { ControllerWorld } from '../world.js';

function isSamePlace(a: Description, b: Description | undefined): boolean {
  const { hostname } = a.announced;
  return (
    a.busPort === b?.busPort && (a.ip === b.ip || (hostname !== '' && hostname === b.announced.hostname))
  );
}

export class TwinCheck {
  /** When update() next has work. */
  dueAt = Infinity;
  /** Our record, as of the last time that it described this directory. */
  #home: Description | undefined;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    private readonly peers: Peers,
  ) {
    this.#home = store.myself?.description;
    if (store.myself !== undefined && world.file.isMarkedAsCopyOf(this.#membership))
      this.#endAsCopy(store.myself);
  }

  /** The node's ID is not enough, because a soft CLUSTER RESET keeps it. */
  get #membership(): string {
    return `${this.store.id} ${this.store.state.header.cluster}`;
  }

  update(): void {
    const { id, isRegistered, myself } = this.store;
    if (isRegistered) this.#home = myself!.description;
    if (isRegistered || this.session.isCopy || !myself?.description.ip) {
      this.dueAt = Infinity;
      return;
    }
    const now = this.world.now();
    // After an ordinary restart the start entry comes first.
    if (this.dueAt === Infinity) this.dueAt = now + RETRY;
    if (now < this.dueAt) return;
    this.dueAt = now + WATCHFUL;
    this.peers.sendTo(myself.description, id, { type: 'probe' });
  }

  /** Another process with our ID has answered us. */
  answered(own: Description): void {
    const { isRegistered, myself } = this.store;
    if (isRegistered || this.session.isCopy || myself === undefined) return;
    const isStopping = myself.description.leaving && !myself.description.failingDisk;
    if (isStopping) return;
    // A copy may have started while we were down.
    if (isSamePlace(own, this.#home) && !isSamePlace(own, myself.description)) return;
    this.markDirectory();
    this.#endAsCopy(myself);
  }

  markDirectory(): void {
    this.world.file.markAsCopyOf(this.#membership);
  }

  #endAsCopy(original: NodeRecord): void {
    this.session.endAsCopy();
    this.world.report({ type: 'twin', address: addressOf(original) });
  }
}
