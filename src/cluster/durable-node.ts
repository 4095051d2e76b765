/** Connects the bus's `durable-replication` logic (bus/durable) to the core and to replication. */
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { AppendOnlyFile } from '../persistence/aof.js';
import type { DurableStatus } from '../replication/durable-replication.js';
import type { ClusterBus } from './bus/core.js';
import type { DurableWorld } from './bus/world.js';

/** The interval of updates while writers wait for one, in ms. */
const URGENT_INTERVAL = 2;

interface DurableNodeDependencies {
  boundary: ErrorBoundary;
  config: Config;
  native: NativeServer;
  aof: AppendOnlyFile;
  bus: () => ClusterBus;
  settle: () => void;
}

export class DurableNode {
  readonly world: DurableWorld;
  readonly #deps: DurableNodeDependencies;
  #timer: NodeJS.Timeout | null = null;
  #closed = false;
  /** The copy ID that the core puts in acknowledgements. */
  #presented = 0;
  /** True while the data is being discarded: the AOF still has its base file, but is about to lose it. */
  #discarding = false;

  constructor(deps: DurableNodeDependencies) {
    this.#deps = deps;
    const { durable, replication } = deps.native;
    this.world = {
      progress: () => durable.stats(),
      replicas: () =>
        replication.replicas().map(({ id, nodeId, copyId, stage, ackOffset }) => ({
          client: id,
          nodeId,
          copyId,
          online: stage === 'online',
          ackOffset,
        })),
      suspend: () => durable.suspend(),
      require: (clients, copies) => durable.require(clients, copies),
      markWritten: () => durable.markWritten(),
      abandonReplies: () => durable.setPrimaryAnnounces(false),
    };
  }

  get status(): DurableStatus {
    const { mode, reason, inSync, inSyncReplicas } = this.#deps.bus().durable.status;
    const isInSync = ({ nodeId }: { nodeId: string }) => inSyncReplicas.includes(nodeId);
    return { mode, reason, inSync, inSyncReplicas: inSyncReplicas.length, isInSync };
  }

  /** The new copy ID is on disk when this returns. */
  discardsData(): void {
    const { bus, settle } = this.#deps;
    if (bus().durable.copyId === 0) return;
    bus().durable.dataDiscarded();
    this.#discarding = true;
    settle();
    this.#discarding = false;
  }

  /** Called after each turn of the bus, when nodes.conf is saved. */
  busSettled(): void {
    const { aof, config, native } = this.#deps;
    const { durable, myself } = this.#deps.bus();
    if (durable.copyId === 0 && this.#presented === 0) return;
    // After a full sync, a replica joins the in-sync set only once its AOF has a base, so that a restart
    // would load the synced data.
    const lacksBase = config.bool('appendonly') && (this.#discarding || !aof.hasBase);
    const waitsForAof = durable.copyId !== this.#presented && lacksBase;
    this.#presented = waitsForAof ? 0 : durable.copyId;
    native.durable.setCopyId(this.#presented);
    native.durable.setPrimaryAnnounces(myself.isReplica && myself.primary?.durable !== false);
    if (durable.isUrgent) this.updateSoon();
  }

  updateSoon(): void {
    if (this.#timer !== null || this.#closed) return;
    const { boundary, bus, settle } = this.#deps;
    const update = (): void => {
      this.#timer = null;
      bus().durable.tick();
      settle();
    };
    this.#timer = setTimeout(boundary.wrap('durable replication', 'stop', update), URGENT_INTERVAL).unref();
  }

  close(): void {
    this.#closed = true;
    clearTimeout(this.#timer ?? undefined);
  }
}
