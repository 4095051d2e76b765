/** Gets this process its start entry, and keeps the node's record equal to its description. */

import { isDeepStrictEqual } from 'node:util';
import { isLoopback } from '../../../base/announced.js';
import { asPartial } from '../../../shard/copy.js';
import { refuseDatabases } from '../../metadata/database-rules.js';
import { Draft } from '../../metadata/draft.js';
import { lastRecordOf, prospectOf } from '../../metadata/return-rules.js';
import type { Description } from '../../metadata/state.js';
import type { Session } from '../peers/session.js';
import type { DiskWatch } from '../storage/disk-watch.js';
import type { Store } from '../storage/store.js';
import type { Connection, ControllerWorld } from '../world.js';

const MAX_PROCESSES = 64;

export class Registration {
  /** The data have been loaded. Until then the node only votes. */
  isLoaded = false;
  /** Our address on a connection with another node; '' until there was one. */
  #localIp = '';
  /** The last result of describe(), and a recorded description that is known to equal it. */
  #described: { readonly from: object; readonly result: Description; equals: Description | null } | null =
    null;

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
    private readonly disk: DiskWatch,
  ) {}

  /** `isIntact` matters only to a node that began to follow the log after its start: the files had every acknowledged write. */
  loaded(isIntact: boolean): void {
    const { store } = this;
    const { copy, processes } = store.local;
    this.isLoaded = true;
    if (!store.copy.isLoaded) store.copy.loaded(store.isRegistered || isIntact ? copy : asPartial(copy));
    if (store.isRegistered) return;
    store.update({ processes: [...processes, store.process].slice(-MAX_PROCESSES) });
    store.saveNow();
  }

  /** A node on the same host may reach us at a loopback address, which other nodes cannot use. */
  learnAddress({ localIp }: Connection): void {
    const known = this.#localIp || (this.store.myself?.description.ip ?? '');
    const isWorse = isLoopback(localIp) && known !== '' && !isLoopback(known);
    const isBetter = isLoopback(this.#localIp) && !isLoopback(localIp);
    if (localIp !== '' && !isWorse && (this.#localIp === '' || isBetter)) this.#localIp = localIp;
  }

  describe(leaving: boolean): Description {
    const { description } = this.world.settings;
    const ip = description.ip || this.#localIp || (this.store.myself?.description.ip ?? '');
    const { file } = this.store.local;
    // A node that is alone has no failover to warn of, and would block on its slow disk to save the entry.
    const isSlow = this.disk.isSlow && this.store.state.nodes.size > 1;
    const isFailing = leaving && this.store.isDiskFailing;
    const last = this.#described;
    if (
      last?.from === description &&
      last.result.ip === ip &&
      last.result.file === file &&
      last.result.leaving === leaving &&
      (last.result.slowDisk ?? false) === isSlow &&
      (last.result.failingDisk ?? false) === isFailing
    )
      return last.result;
    this.#described = {
      from: description,
      result: {
        file,
        leaving,
        ...description,
        ip,
        ...(isSlow && { slowDisk: true }),
        ...(isFailing && { failingDisk: true }),
      },
      equals: null,
    };
    return this.#described.result;
  }

  /** `isTakingOver`: an operator's TAKEOVER is waiting. */
  update(leaving: boolean, isTakingOver: boolean): void {
    const { session, store } = this;
    const { myself, myShard, local } = store;
    const description = this.describe(leaving);
    if (myself === undefined || myShard === undefined) {
      if (session.isConnected) this.#return(description);
      return;
    }
    const isUnconfirmed = myShard.unconfirmed.length > 0;
    if (myShard.unconfirmed.includes(store.id)) {
      session.ask({ type: 'confirm', shard: local.inherited ?? myShard });
    } else if (store.isRegistered) {
      if (isUnconfirmed) return;
      if (local.processes.length !== 1) store.update({ processes: [store.process] });
      if (this.#described!.equals === myself.description) return;
      if (isDeepStrictEqual(description, myself.description)) this.#described!.equals = myself.description;
      else session.ask({ type: 'describe', description });
    } else if (session.isConnected && (!isUnconfirmed || isTakingOver)) {
      // A leader of an earlier release would not check this.
      if (refuseDatabases(store.state.nodes.values(), store.id, description.databases) !== null) return;
      if (!local.processes.includes(myself.process)) store.copy.apply({ type: 'superseded' });
      session.ask({ type: 'start', description, replaces: myself.incarnation, takesOver: isUnconfirmed });
    }
  }

  #return(description: Description): void {
    const { session, store, world } = this;
    const { header } = store.state;
    const shard = lastRecordOf(header, store.id, store.local.inherited);
    if (shard === null || (header.forgotten.includes(store.id) && !world.data.hasKeys())) return;
    const prospect = prospectOf(new Draft(store.state), store.id, shard);
    if (prospect === 'now') session.ask({ type: 'return', description, shard });
    // Otherwise the node could take a slot that is unassigned for a moment much later.
    else if (prospect === 'never' && store.local.inherited !== null) store.update({ inherited: null });
  }
}
