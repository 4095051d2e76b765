/** The memory figures behind INFO memory, MEMORY STATS and MEMORY DOCTOR, computed as in Valkey. */
import { bulletList, humanBytes, ratio } from './format.js';
import type { ObservedServer } from './source.js';

export const ALLOCATOR = 'kvasir-slab';

/** Bytes, unless it says otherwise. Ratios compare figures that were sampled at the same time. */
export interface MemoryFigures {
  used: number;
  peak: number;
  /** Percent of the peak that is in use. */
  peakPercent: number;
  startup: number;
  clientsNormal: number;
  clientsReplica: number;
  /** Of connections with the sources of slots that come, and with the targets of those that go. */
  slotImports: number;
  slotExports: number;
  /** Of what is kept of the stream of changes: for partial synchronisations, and in all. */
  backlog: number;
  replicationBuffers: number;
  /** Of it, what has come from our primary and waits for a data set to be loaded. */
  pendingStream: number;
  aofBuffer: number;
  /** Node holds these buffers, so they are not part of `used` or `overhead`. */
  clusterLinks: number;
  tables: number;
  /** The arrays that resizes are leaving behind. */
  tablesRehashing: number;
  /** Number of tables being resized. */
  rehashing: number;
  /** Everything that is not data: start-up, clients, tables, headers of entries. */
  overhead: number;
  dataset: number;
  /** Percent of what was allocated since the start. */
  datasetPercent: number;
  keys: number;
  bytesPerKey: number;
  rss: number;
  allocated: number;
  active: number;
  resident: number;
  fragmentation: { ratio: number; bytes: number };
  allocatorFragmentation: { ratio: number; bytes: number };
  allocatorRss: { ratio: number; bytes: number };
  rssOverhead: { ratio: number; bytes: number };
}

export function memoryFigures({
  native,
  config,
  replication,
  programs,
  aof,
  cluster,
}: ObservedServer): MemoryFigures {
  const m = native.memory.usage();
  const clients = native.stats.clients();
  const { keys } = m;
  const history = native.replication.state();
  const held = history.recording ? history.held : 0;
  const pendingStream = replication.replicaSide.buffered;
  const replicationBuffers = held + pendingStream;
  const hasReplicas = clients.mem_clients_slaves > 0;
  const backlog = hasReplicas ? Math.min(held, config.int('repl-backlog-size')) : held;
  const clientsReplica = clients.mem_clients_slaves + held - backlog;
  const aofBuffer = config.bool('appendonly') ? aof.figures.bufferLength : 0;
  const overhead =
    m.startup +
    programs.retained.total +
    clients.mem_clients_normal +
    clientsReplica +
    clients.mem_cluster_slot_import +
    clients.mem_cluster_slot_export +
    backlog +
    pendingStream +
    // The AOF reads from the same log as the backlog.
    (history.recording ? 0 : aofBuffer) +
    m.keyspaceOverhead;
  const dataset = Math.max(0, m.used - overhead);
  const peak = Math.max(m.peak, m.used);
  return {
    used: m.used,
    peak,
    peakPercent: ratio(m.used * 100, peak),
    startup: m.startup,
    clientsNormal: clients.mem_clients_normal,
    clientsReplica,
    slotImports: clients.mem_cluster_slot_import,
    slotExports: clients.mem_cluster_slot_export,
    backlog,
    replicationBuffers,
    pendingStream,
    aofBuffer,
    clusterLinks: cluster?.linkMemory ?? 0,
    tables: m.tables,
    tablesRehashing: m.tablesRehashing,
    rehashing: m.rehashing,
    overhead,
    dataset,
    datasetPercent: ratio(dataset * 100, m.used > m.startup ? m.used - m.startup : 1),
    keys,
    bytesPerKey: Math.floor(ratio(dataset, keys)),
    rss: m.sampledRss,
    allocated: m.sampledUsed,
    active: m.active,
    resident: m.resident,
    fragmentation: { ratio: ratio(m.sampledRss, m.sampledUsed), bytes: m.sampledRss - m.sampledUsed },
    allocatorFragmentation: { ratio: ratio(m.active, m.sampledUsed), bytes: m.active - m.sampledUsed },
    allocatorRss: { ratio: ratio(m.resident, m.active), bytes: m.resident - m.active },
    rssOverhead: { ratio: ratio(m.sampledRss, m.resident), bytes: m.sampledRss - m.resident },
  };
}

const MB = 1024 * 1024;

/** Resident memory that Node.js may need outside the allocator before it is worth a mention. */
const RUNTIME_ALLOWANCE = 128 * MB;

/** MEMORY DOCTOR: names each overhead that exceeds both 10 MB and a fifth of the memory in use. */
export function memoryReport(figures: MemoryFigures): string {
  const { used, peak, rss, allocatorFragmentation, allocatorRss, rssOverhead } = figures;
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
      figures.clientsNormal,
      "is in client buffers. Find the clients by tot-mem in CLIENT LIST, and set 'maxmemory-clients' to limit them.",
    ],
    [figures.clientsReplica, 'is in replica buffers. Find the replicas that lag by omem in CLIENT LIST.'],
  ];
  const findings = overheads
    .filter(([bytes]) => bytes > Math.max(10 * MB, used / 5))
    .map(([bytes, explanation]) => `${humanBytes(bytes)} ${explanation}`);
  return (
    `Memory: ${humanBytes(used)} in use, ${humanBytes(peak)} at the peak, ${humanBytes(rss)} resident.\n` +
    (findings.length === 0 ? 'No significant overhead found.\n' : bulletList(findings))
  );
}
