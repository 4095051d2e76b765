/** How `kvasir/keyv` reaches a server or a group. */
import type { CommandArgument } from '../types.js';

/** Registered, because a program may import one entry point and require the other. */
export const STORE_CALL = Symbol.for('kvasir.storeCall');

export interface StoreHost {
  /** As call(), on a connection that the application's SELECT, MULTI and blocking commands do not affect. */
  [STORE_CALL](command: string, args: CommandArgument[]): Promise<unknown>;
}
