/** What the user asks of a benchmark. */
import type { AccessOptions } from '../access.js';

export type LoadCommand = 'GET' | 'SET';
export type Persistence = 'none' | 'aof' | 'defaults';

export interface Plan {
  readonly commands: readonly LoadCommand[];
  readonly pipeline: readonly number[];
  readonly clients: number;
  readonly threads: number;
  readonly keys: number;
  readonly valueSize: number;
  readonly rounds: number;
  readonly seconds: number;
}

export interface BenchmarkOptions extends Omit<Plan, 'threads'>, AccessOptions {
  readonly threads?: number;
  readonly allowData?: boolean;
  readonly persistence?: Persistence;
  readonly json?: boolean;
}

export interface Load {
  readonly command: LoadCommand;
  readonly pipeline: number;
}

export const loadsOf = (plan: Plan): Load[] =>
  plan.pipeline.flatMap((pipeline) => plan.commands.map((command) => ({ command, pipeline })));

export const titleOf = ({ command, pipeline }: Load): string => `${command}, depth ${pipeline}`;

/** Part `index` of `total` in `parts` parts that differ by at most one. */
export const shareOf = (total: number, parts: number, index: number): number =>
  Math.floor((total + parts - 1 - index) / parts);
