/** The kinds of scenario. */
import type { Dataset, Work } from '../load/dataset.js';
import type { GeneratorName, OwnLoad } from '../load/generator.js';
import type { Metric } from '../report/results.js';
import type { BenchServer } from '../servers/server.js';

interface Common {
  name: string;
  section: string;
  title: string;
  /** Whether the scenario runs by default, without `--only`, `--section` or `--full`. */
  standard: boolean;
}

/** A closed loop at full speed, judged by requests a second and p99. */
export interface LoadScenario extends Common {
  kind: 'load';
  /**
   * Set for a headline scenario (headlines.ts), which has a fixed load generator, and Redis as a second peer.
   */
  headline?: GeneratorName;
  work: Work;
  clients: number;
  pipeline: number;
  dataset: Dataset;
  serverArgs: string[];
  /** Further options, which the peers do not have. */
  kvasirArgs?: string[];
}

/** An open loop at half of Valkey's peak, judged by p99 measured from each request's scheduled time. */
export interface LatencyScenario extends Common {
  kind: 'latency';
  work: Work;
  clients: number;
  dataset: Dataset;
  serverArgs: string[];
}

/** Many calls of one command, judged by the execution time that `INFO commandstats` reports. */
export interface CommandTimeScenario extends Common {
  kind: 'command';
  /** The command's name in INFO commandstats. */
  command: string;
  work: Work;
  /** The number of calls to make for each second of the --seconds setting. */
  calls: number;
  /** Kvasir's kernel set (`DEBUG SIMD`); Valkey uses its default. */
  kernels: string;
  dataset: Dataset;
  serverArgs: string[];
}

/** Growth of resident memory by a dataset, divided by the number of its keys or elements. */
export interface MemoryScenario extends Common {
  kind: 'memory';
  dataset: Dataset;
  metric: 'bytesPerKey' | 'bytesPerElement';
  count: number;
}

/**
 * Hash fields expire while clients send GETs at half of Valkey's peak. Judged by the longest time that a field outlived its
 * deadline, or by p99.9 of the GETs. Scenarios that differ only in the metric share one measurement.
 */
export interface ExpiryScenario extends Common {
  kind: 'expiry';
  metric: 'maxUs' | 'p999Us';
  hashes: number;
  fields: number;
  clients: number;
  /** The requests of the GET clients. */
  work: Work;
  dataset: Dataset;
}

/** Resident memory some time after a data set was fragmented. */
export interface FragmentationScenario extends Common {
  kind: 'fragmentation';
  metric: 'residentMb';
  fragment(server: BenchServer, load: OwnLoad): Promise<void>;
}

export type PersistenceTask = 'bgsave' | 'sync' | 'load-rdb' | 'load-aof';

/**
 * A save or a full sync under an open loop at half of Valkey's peak, or a load from disk without clients. Scenarios that differ
 * only in the metric share one measurement.
 */
export interface PersistenceScenario extends Common {
  kind: 'persistence';
  task: PersistenceTask;
  metric: 'p999Us' | 'extraPercent' | 'taskSeconds';
  clients: number;
  work: Work;
  dataset: Dataset;
}

export type Scenario =
  | LoadScenario
  | LatencyScenario
  | CommandTimeScenario
  | MemoryScenario
  | FragmentationScenario
  | ExpiryScenario
  | PersistenceScenario;

export function headlineOf(scenario: Scenario): GeneratorName | undefined {
  return scenario.kind === 'load' ? scenario.headline : undefined;
}

export function metricOf(scenario: Scenario): Metric {
  switch (scenario.kind) {
    case 'load':
      return 'throughput';
    case 'latency':
      return 'p99Us';
    case 'command':
      return 'commandUs';
    default:
      return scenario.metric;
  }
}

export interface ScenarioSettings {
  /** The default number of keys and value size. */
  keys: number;
  valueSize: number;
  /** Keys of the data sets that are saved and loaded. */
  savedKeys: number;
  /** Seconds under load per measurement, including warm-up. Data that the load consumes must last that long. */
  loadSeconds: number;
}
