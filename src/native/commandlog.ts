/** COMMANDLOG and SLOWLOG. `type` is 0 for slow commands, 1 for large requests, 2 for large replies. */
import type { Int, Uint64 } from './types.js';

/** [id, unix time s, µs or bytes, arguments, peer address, client name] */
export type CommandLogRow = [number, number, number, string[], string, string];

/** A command sees only the entries of the databases that its user may use. */
export interface CommandlogBinding {
  /** Newest first. A negative count returns all entries. */
  get(type: Int, count: number): CommandLogRow[];
  length(type: Int): number;
  reset(type: Int): void;
  trim(type: Int, maxLength: Uint64): void;
}
