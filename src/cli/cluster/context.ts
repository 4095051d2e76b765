/** The settings that every cluster command receives. */
import type { Access } from '../../client/connection.js';
import type { Report } from '../report.js';

export interface Context {
  readonly report: Report;
  readonly access: Access;
  /** Print the plan and change nothing. */
  readonly dryRun: boolean;
  /** Do not ask for confirmation. */
  readonly yes: boolean;
  /** How long to wait for a change to reach every node. */
  readonly waitMs: number;
}

/** How slots are moved. */
export interface MoveOptions {
  /** Move key by key, even if the nodes support atomic migration. */
  readonly legacy: boolean;
  /** Keys per MIGRATE. This and the following options apply only to key-by-key moves. */
  readonly pipeline: number;
  /** The timeout argument of MIGRATE. */
  readonly migrateTimeoutMs: number;
  /** Overwrite keys that the target already has. */
  readonly replace: boolean;
}
