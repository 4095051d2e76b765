/** The memory statistics of MEMORY STATS, and the report of MEMORY DOCTOR. */
import type { MemoryStats } from '../native/memory.js';
import { bulletList, humanBytes } from './format.js';
import type { ObservedServer } from './source.js';

export function readMemoryStats({ native, replication, cluster }: ObservedServer): MemoryStats {
  return native.memory.stats(replication.replicaSide.buffered, cluster?.linkMemory ?? 0);
}

const MB = 1024 * 1024;

/** The resident memory that Node.js may use outside the allocator before MEMORY DOCTOR reports it. */
const RUNTIME_ALLOWANCE = 128 * MB;

/** MEMORY DOCTOR: names each overhead that exceeds both 10 MB and a fifth of the memory in use. */
export function memoryReport(stats: MemoryStats): string {
  const { used, peak, rss, allocatorFragmentation, allocatorRss, rssOverhead } = stats;
  const overheads: [bytes: number, explanation: string][] = [
    [
      allocatorFragmentation.bytes,
      'is free space in partly used slabs, usually left by deleted keys. New values of similar sizes reuse it. ' +
        "With 'activedefrag yes' it is released in the background, and MEMORY PURGE starts that at once.",
    ],
    [allocatorRss.bytes, 'is in empty pages that the allocator keeps for reuse. MEMORY PURGE releases them.'],
    [
      rssOverhead.bytes - RUNTIME_ALLOWANCE,
      'is resident outside the allocator, beyond the usual needs of Node.js. Scripts, function libraries and a ' +
        "program that embeds the server use such memory, and 'maxmemory' does not limit it.",
    ],
    [
      stats.clientsNormal,
      "is in client buffers. Find the clients by tot-mem in CLIENT LIST, and set 'maxmemory-clients' to limit them.",
    ],
    [stats.clientsReplica, 'is in replica buffers. Find the replicas that lag by omem in CLIENT LIST.'],
  ];
  const findings = overheads
    .filter(([bytes]) => bytes > Math.max(10 * MB, used / 5))
    .map(([bytes, explanation]) => `${humanBytes(bytes)} ${explanation}`);
  return (
    `Memory: ${humanBytes(used)} in use, ${humanBytes(peak)} at the peak, ${humanBytes(rss)} resident.\n` +
    (findings.length === 0 ? 'No significant overhead found.\n' : bulletList(findings))
  );
}
