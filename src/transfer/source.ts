/** What a transfer needs of the place that its data come from. No method changes the source's data. */

import type { DataRecord } from '../native/import.js';
import type { Replication, ReplicationContext } from './follow/replication.js';
import type { Policy } from './policy.js';
import type { Report } from './report.js';
import type { Deployment } from './server/deployment.js';

export interface Source {
  /** Null for files, which cannot be asked for one key. */
  readonly server: Deployment | null;
  /** Whether follow() will try replication. */
  readonly mayFollow: boolean;
  /**
   * Refuses a source that cannot be copied, and then yields its records for the check. Those of keys may lack data and deadline.
   * @throws ToolError
   */
  preview(target: Deployment | null, policy: Policy, report: Report): AsyncIterable<DataRecord[]>;
  /** For a one-time copy. */
  records(): AsyncIterable<DataRecord[]>;
  /** Links or copies a file into the directory, and returns its path there. */
  saveIn?(directory: string, signal: AbortSignal): Promise<string>;
  /**
   * Begins a copy that follows changes. Returns null if records() has to do.
   * @param obstacles refuse the transfer in that case
   */
  follow?(context: ReplicationContext, obstacles: readonly string[]): Promise<Replication | null>;
  /** For the end of the transfer. @throws ToolError if the copy and the verification may both have missed keys */
  requireUnmoved?(): Promise<void>;
}
