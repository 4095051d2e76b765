/** The shape of a benchmark's result file. Times are microseconds, CPU time is user and system of all threads. */

/** One measurement of one server. Fields that the scenario does not measure are null. */
export interface Sample {
  /** CPU time of the server per request. */
  cpuUs: number | null;
  throughput: number | null;
  meanUs: number | null;
  p50Us: number | null;
  p99Us: number | null;
  p999Us: number | null;
  maxUs: number | null;
  /** Execution time per call, from INFO commandstats. */
  commandUs: number | null;
  /** Growth of resident memory per key, and per element of collections. */
  bytesPerKey: number | null;
  bytesPerElement: number | null;
  /** Resident memory of the whole process. */
  residentMb: number | null;
  /** The growth of resident memory over that of the idle process, divided by used_memory. */
  residentRatio: number | null;
  /** Mean length of a reply in bytes, where kvasir-load counted it. */
  replyBytes: number | null;
  /** Share of the measured time that the server was runnable but had no CPU, a sign of interference. */
  waited: number | null;
  /** CPU time of the server as a share of the measured time. */
  busy: number | null;
  /** For a save, sync or load: its duration, and its extra memory as a percentage of the data. */
  taskSeconds: number | null;
  extraPercent: number | null;
  /** CPU time of the load generator per request. */
  loadCpuUs: number | null;
}

export const EMPTY_SAMPLE: Sample = {
  cpuUs: null,
  throughput: null,
  meanUs: null,
  p50Us: null,
  p99Us: null,
  p999Us: null,
  maxUs: null,
  commandUs: null,
  bytesPerKey: null,
  bytesPerElement: null,
  residentMb: null,
  residentRatio: null,
  replyBytes: null,
  waited: null,
  busy: null,
  taskSeconds: null,
  extraPercent: null,
  loadCpuUs: null,
};

/** The measurement by which a scenario is compared. Smaller is better, except for throughput. */
export type Metric =
  | 'throughput'
  | 'commandUs'
  | 'p99Us'
  | 'p999Us'
  | 'maxUs'
  | 'bytesPerKey'
  | 'bytesPerElement'
  | 'residentMb'
  | 'taskSeconds'
  | 'extraPercent';

export interface SideResult {
  samples: Sample[];
  median: Sample;
}

export interface ScenarioResult {
  name: string;
  section: string;
  title: string;
  metric: Metric;
  load: string;
  /** For an open loop: the requests per second, which is the same for all compared servers. */
  rate: number | null;
  kvasir: SideResult;
  /** The faster of the Valkey builds measured, by the median of the metric. */
  valkey: SideResult;
  valkeyId: string;
  /** The slower builds, if several were measured. */
  others: Record<string, SideResult>;
  redis: SideResult | null;
  /** A server that only answers. */
  floor: SideResult | null;
  /** The ratio of Kvasir's median to Valkey's, and the lowest and highest ratio of a single round. */
  ratio: number;
  ratioMin: number;
  ratioMax: number;
  /** The range of the samples as a share of their median, for the noisier of the compared servers. */
  spread: number;
  noisy: boolean;
}

export interface HostInfo {
  cpu: string;
  cores: number;
  memoryGb: number;
  kernel: string;
  node: string;
  loadAverage: number;
}

export interface BenchSettings {
  rounds: number;
  /** Duration of each measured run, and of the warm-up before it. */
  seconds: number;
  warmup: number;
  expirySeconds: number;
  /** The default number of keys and value size in bytes. */
  keys: number;
  valueSize: number;
  serverCore: number;
  loadCore: number;
}

export interface BenchResults {
  format: 2;
  date: string;
  host: HostInfo;
  servers: { id: string; path: string; version: string }[];
  settings: BenchSettings;
  scenarios: ScenarioResult[];
}
