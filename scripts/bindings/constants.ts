/** Makes the compiler compare src/native/constants.ts with the core. */
import * as constants from '../../src/native/constants.js';

/** The header in native/core that declares each constant, and its name there. */
const IN_CORE: Record<keyof typeof constants, [header: string, name: string]> = {
  NOT_SERVING_ERROR: ['engine/cluster/group.h', 'kNotServing'],
  SEARCH_ABANDONED_ERROR: ['search/commands/abandonment.h', 'search::kAbandonedError'],
  SEARCH_TIMEOUT_ERROR: ['search/work.h', 'search::kTimeoutError'],
  INDEX_CHANGED_ERROR: ['search/work.h', 'search::kIndexChangedError'],
  MAX_GATHERED_BYTES: ['search/limits.h', 'search::kMaxGatheredBytes'],
  SWEEP_COMMAND: ['engine/cluster/slot_sweeper.h', 'kSweepCommand'],
};

export const CONSTANT_INCLUDES = [
  ...new Set(Object.values(IN_CORE).map(([header]) => `#include "${header}"`)),
].join('\n');

export const CONSTANT_ASSERTIONS = Object.entries(constants)
  // A module's exports have no fixed order.
  .sort(([a], [b]) => (a < b ? -1 : 1))
  .map(([key, value]) => {
    const [, name] = IN_CORE[key as keyof typeof constants];
    const own = typeof value === 'string' ? `std::string_view(kvasir::${name})` : `kvasir::${name}`;
    return `static_assert(${own} == ${JSON.stringify(value)});`;
  })
  .join('\n');
