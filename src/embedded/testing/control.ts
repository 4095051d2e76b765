/** The operations on an EmbeddedServer that the test kit needs, and that are no part of its public interface. */
import { nextIteration } from '../../base/timers.js';
import type { ClockSetting } from './clock-setting.js';
import type { KitRequests } from './kit.js';
import type { Clock, Snapshot } from './types.js';

export type AskKit = <Name extends keyof KitRequests>(
  name: Name,
  ...args: Parameters<KitRequests[Name]>
) => Promise<ReturnType<KitRequests[Name]>>;

export interface Control {
  readonly inWorker: boolean;
  readonly isRunning: boolean;
  readonly isFrozen: boolean;
  readonly followsDate: boolean;
  /** Calls the Kit on the server's thread. Rejects unless the server is running. */
  readonly ask: AskKit;
  setClock(clock: Clock & { setting: ClockSetting }): void;
  /** As reset(), but keeps what connected clients remember. */
  rewind(snapshot: Snapshot): Promise<void>;
  setFrozen(frozen: boolean): Promise<void>;
  /** Closes the relayed connections, which CLIENT KILL does not see. */
  dropRelayedClients(): Promise<void>;
  /** Ends the server without a word to clients or peers, and keeps its data and identity for restart(). */
  crash(): Promise<void>;
  /** As close(), but frees the ports of a server that is serving even before its listen() has resolved. */
  closeAtOnce(): Promise<void>;
  /** Starts a server that is not running, at its last address. */
  restart(): Promise<void>;
}

const controls = new WeakMap<object, Control>();

export function registerControl(server: object, control: Control): void {
  controls.set(server, control);
}

export function controlOf(server: object): Control {
  return controls.get(server)!;
}

/**
 * Resolves when the servers of this thread have run what connected clients were asked to send. That takes three iterations of
 * the event loop: a client may write in the first, the second finds the socket readable, and the third has the turn.
 */
export async function afterSentCommands(): Promise<void> {
  for (let i = 0; i < 3; i++) await nextIteration();
}
