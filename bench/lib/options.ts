/** The benchmark's flags, and the settings that derive from them. */
import type { parseArgs } from 'node:util';
import type { OwnLoad } from './load/generator.js';
import type { BenchSettings } from './report/results.js';
import type { ServerProgram } from './servers/server.js';

export interface Settings extends BenchSettings {
  savedKeys: number;
  tries: number;
  nodes: number;
  policy?: string;
}

/** The settings plus the resolved programs and paths. */
export interface ModeSettings extends Settings {
  /** Kvasir, then one or two builds of Valkey. */
  programs: ServerProgram[];
  own: OwnLoad;
  cores: [server: number, load: number];
  /** The other cores that the benchmark may use. */
  spareCores: readonly number[];
  /** The names of the rows to measure; empty for all. */
  only: readonly string[];
  folder: string;
  /** The root of the repository. */
  root: string;
  /** False if --results sends the output elsewhere. */
  writesManual: boolean;
}

/** Each mode has a flag too (modes/index.ts). */
export const FLAGS = {
  only: { type: 'string' },
  section: { type: 'string' },
  except: { type: 'string' },
  full: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  quick: { type: 'boolean', default: false },
  nodes: { type: 'string' },
  trace: { type: 'string', multiple: true },
  policy: { type: 'string' },
  values: { type: 'string', multiple: true },
  'json-module': { type: 'string' },
  'bloom-module': { type: 'string' },
  'time-series-module': { type: 'string' },
  tries: { type: 'string', default: '20' },
  kvasir: { type: 'string' },
  valkey: { type: 'string' },
  valkey2: { type: 'string' },
  'redis-server': { type: 'string' },
  load: { type: 'string' },
  rounds: { type: 'string' },
  seconds: { type: 'string' },
  warmup: { type: 'string' },
  'expiry-seconds': { type: 'string', default: '60' },
  keys: { type: 'string', default: '1000000' },
  'saved-keys': { type: 'string', default: '5000000' },
  'value-size': { type: 'string' },
  'server-core': { type: 'string', default: '0' },
  'load-core': { type: 'string', default: '1' },
  results: { type: 'string' },
  help: { type: 'boolean', default: false },
} as const;

export type Flags = ReturnType<typeof parseArgs<{ options: typeof FLAGS }>>['values'];
