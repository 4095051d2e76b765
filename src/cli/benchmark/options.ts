/** What the user asks of a benchmark. */
import type { ServerOptions } from '../access.js';

export const WORKLOAD_NAMES = [
  'cache',
  'sessions',
  'queue',
  'rate-limiter',
  'leaderboard',
  'pubsub',
] as const;

export type LoadCommand = 'GET' | 'SET';
export type WorkloadName = (typeof WORKLOAD_NAMES)[number];
export type Persistence = 'none' | 'aof' | 'defaults';

export interface Plan {
  readonly commands: readonly LoadCommand[];
  readonly workloads: readonly WorkloadName[];
  readonly pipeline: readonly number[];
  /** Requests a second on each server or cluster. Null for full speed. */
  readonly rate: number | null;
  readonly clients: number;
  readonly threads: number;
  readonly keys: number;
  readonly valueSize: number;
  readonly rounds: number;
  readonly seconds: number;
}

export interface BenchmarkOptions
  extends Pick<Plan, 'clients' | 'keys' | 'valueSize' | 'rounds' | 'seconds'>,
    ServerOptions {
  readonly commands?: readonly LoadCommand[];
  readonly workload?: readonly WorkloadName[];
  readonly pipeline?: readonly number[];
  readonly rate?: number;
  readonly threads?: number;
  readonly allowData?: boolean;
  readonly persistence?: Persistence;
  readonly json?: boolean;
}

type Subject = { readonly command: LoadCommand } | { readonly workload: WorkloadName };
export type Load = Subject & { readonly pipeline: number };

export const nameOf = (load: Subject): LoadCommand | WorkloadName =>
  'command' in load ? load.command : load.workload;

export const loadsOf = ({ commands, workloads, pipeline: depths }: Plan): Load[] =>
  depths.flatMap((pipeline) => [
    ...commands.map((command) => ({ command, pipeline })),
    ...workloads.map((workload) => ({ workload, pipeline })),
  ]);

export const titleOf = (load: Load): string => `${nameOf(load)}, depth ${load.pipeline}`;

/** Part `index` of `total` in `parts` parts that differ by at most one. */
export const shareOf = (total: number, parts: number, index: number): number =>
  Math.floor((total + parts - 1 - index) / parts);
