/**
 * Checks the memory of the server under test against that of the shadow (shadow.ts), which holds the same
 * data but takes no snapshots.
 */
import { SANITIZED } from '../support/sanitized.js';
import { type Info, MB, type Server, waitFor } from './server.js';

export const megabytes = (bytes: number): string => `${(bytes / MB).toFixed(1)} MB`;

/** The allowance for file write buffers, values in transit, and spare capacity of strings that have grown. */
const SLACK = { mediumValues: 12 * MB, hugeValues: 24 * MB };
/** Node.js itself, which `used_memory` does not count. */
const RUNTIME = 256 * MB;
/** INFO fields of the buffers that the check excludes, because they have their own limits. */
const BUFFERS = [
  'mem_total_replication_buffers',
  'mem_aof_buffer',
  'mem_clients_normal',
  'mem_cluster_slot_import',
  'mem_cluster_slot_export',
  'snapshot_queued_bytes',
];

const withoutBuffers = (info: Info): number =>
  BUFFERS.reduce((used, name) => used - Number(info[name] ?? 0), Number(info.used_memory));

export class MemoryBound {
  /** The highest memory use of the server under test, in excess of the largest data set. */
  peakOverhead = 0;
  #largestDataset = 0;

  constructor(
    private readonly shadow: Server,
    private readonly snapshotBudget: number,
    private readonly values: keyof typeof SLACK,
  ) {}

  async sample(subjects: readonly Server[]): Promise<void> {
    const [reference, ...infos] = await Promise.all(
      [this.shadow, ...subjects].map((server) => server.info('memory')),
    );
    this.#largestDataset = Math.max(this.#largestDataset, withoutBuffers(reference!));
    for (const [i, info] of infos.entries()) {
      const { name } = subjects[i]!;
      const [resident, peak] = [Number(info.used_memory_rss), Number(info.used_memory_peak)];
      if (!SANITIZED && resident > 2 * peak + RUNTIME) {
        throw new Error(
          `${name} has ${megabytes(resident)} resident but reports a peak of ${megabytes(peak)}`,
        );
      }
      // Skip samples with pending lazy frees, because their duration depends on the OS scheduler.
      if (info.lazyfree_pending_objects !== '0') continue;
      const overhead = withoutBuffers(info) + Number(info.mem_snapshots ?? 0) - this.#largestDataset;
      this.peakOverhead = Math.max(this.peakOverhead, overhead);
      if (overhead <= this.snapshotBudget + SLACK[this.values]) continue;
      throw new Error(
        `${name} uses ${megabytes(overhead)} beyond a data set of ${megabytes(this.#largestDataset)}, ` +
          `with a snapshot budget of ${megabytes(this.snapshotBudget)}`,
      );
    }
  }
}

export function waitForSnapshotMemoryRelease(server: Server): Promise<void> {
  return waitFor(`${server.name} to release its snapshot memory`, async () => {
    const { mem_snapshots = '0', snapshot_spilled_bytes = '0' } = await server.info();
    return mem_snapshots === '0' && snapshot_spilled_bytes === '0';
  });
}
