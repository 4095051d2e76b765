/** The modules of Valkey and Redis whose types are built in. Applications check MODULE LIST for these names at start-up. */
import type { CommandGroup } from './spec.js';

export interface BuiltInModule {
  /** As MODULE LIST gives it. */
  readonly name: string;
  /** The release whose commands are implemented, as major * 10000 + minor * 100 + patch. */
  readonly version: number;
  readonly groups: readonly CommandGroup[];
}

export const BUILT_IN_MODULES: readonly BuiltInModule[] = [
  { name: 'json', version: 10100, groups: ['json'] },
  { name: 'ReJSON', version: 20600, groups: ['json'] },
  { name: 'bf', version: 10001, groups: ['bloom', 'cuckoo', 'cms', 'topk', 'tdigest'] },
  { name: 'vectorset', version: 1, groups: ['vector-sets'] },
  { name: 'search', version: 21000, groups: ['search'] },
  { name: 'timeseries', version: 80800, groups: ['time-series'] },
];

export function builtInModule(name: string): BuiltInModule | undefined {
  return BUILT_IN_MODULES.find((module) => module.name === name);
}
