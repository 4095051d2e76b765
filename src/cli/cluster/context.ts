/** What each command of the tool is given besides its own arguments. */
import type { Access } from '../../client/connection.js';
import type { Report } from './screen.js';

export interface Context {
  readonly report: Report;
  readonly access: Access;
  /** Say what would be done, and change nothing. */
  readonly dryRun: boolean;
  /** Do not ask. */
  readonly yes: boolean;
  /** How long nodes may take to agree about what was ordered: ms. */
  readonly waitMs: number;
}

/** How slots are moved. */
export interface MoveOptions {
  /** Key by key, also where nodes could do better. */
  readonly legacy: boolean;
  /** Of the rest: only key by key. How many keys go in one MIGRATE, … */
  readonly pipeline: number;
  /** … how long that may take to get on, in ms, … */
  readonly migrateTimeoutMs: number;
  /** … and whether a key that the target has already is overwritten. */
  readonly replace: boolean;
}
