/** The part of the test kit that runs on the server's thread, between turns. */
import type { Server } from '../../server/server.js';
import { type ClockSetting, CoreClock } from './clock-setting.js';
import { type Restoration, type ServerState, StateKeeper } from './state.js';

/** Arguments and results are plain data, so that they can cross to a worker. */
export type KitRequests = Pick<
  Kit,
  | 'setClock'
  | 'capture'
  | 'restore'
  | 'awaitsAofBase'
  | 'setFrozen'
  | 'dropRelayedClients'
  | 'crash'
  | 'hasClients'
  | 'activity'
  | 'trackStreamFollowers'
>;

export class Kit {
  readonly clock: CoreClock;
  readonly state: StateKeeper;

  constructor(private readonly server: Server) {
    this.clock = new CoreClock(server.native);
    this.state = new StateKeeper(server);
  }

  setClock(setting: ClockSetting, skipMs: number): void {
    this.clock.set(setting, skipMs);
  }

  capture(): ServerState {
    return this.state.capture();
  }

  /** `state` null: no data, and everything else as at the start. */
  restore(state: ServerState | null, clock: ClockSetting, how: Restoration): void {
    this.state.restore(state, how, () => this.clock.set(clock, 0));
  }

  /** After restore(), the AOF on disk has the old data and takes no writes until it has a new base. */
  awaitsAofBase(): boolean {
    return this.server.aof.awaitingFirstBase;
  }

  trackStreamFollowers(): void {
    this.server.native.testing.trackStreamFollowers(true);
  }

  /** Whether a client is connected, other than that of call(). */
  hasClients(): boolean {
    return this.server.native.testing.hasClients();
  }

  activity(): number {
    return this.server.native.testing.activity();
  }

  dropRelayedClients(): void {
    this.server.native.reactor.dropRoutedClients();
  }

  setFrozen(frozen: boolean): void {
    this.server.native.testing.setFrozen(frozen);
    if (frozen) this.server.boundary.hold();
    else this.server.boundary.release('run');
  }

  /**
   * Begins to end the server. Clients and peers see only that their connections close. With `save`, a server without file options
   * first writes its data and identity to its scratch directory, as if it had synced every change.
   */
  crash(save: boolean): void {
    const { server } = this;
    server.boundary.release('discard');
    server.native.reactor.dropConnections();
    if (save) server.node?.keepFiles();
    void server.stop(new Set([save ? 'save' : 'nosave', 'now', 'force']));
  }
}
