/** The modules of Valkey and Redis whose types are built in. Applications check MODULE LIST for these names at start-up. */
import type { CommandGroup } from './spec.js';

export interface BuiltInModule {
  /** As MODULE LIST gives it. */
  readonly name: string;
  /** The release whose commands are implemented, as major * 10000 + minor * 100 + patch. */
  readonly version: number;
  readonly group: CommandGroup;
}

export const BUILT_IN_MODULES: readonly BuiltInModule[] = [
  { name: 'json', version: 10100, group: 'json' },
  { name: 'ReJSON', version: 20600, group: 'json' },
  { name: 'bf', version: 10001, group: 'bloom' },
  { name: 'vectorset', version: 1, group: 'vector-sets' },
  { name: 'search', version: 21000, group: 'search' },
];

export function builtInModule(name: string): BuiltInModule | undefined {
  return BUILT_IN_MODULES.find((module) => module.name === name);
}
