/** Arguments that the commands of several groups have. */

import { type Argument, type ArgumentOptions, block, integer, oneof, optional, token } from './spec.js';

/** NX, or any of XX and one of GT and LT. */
export function updateCondition(options?: ArgumentOptions, comparisonOptions?: ArgumentOptions): Argument {
  const comparison = oneof('comparison', [token('GT'), token('LT')], comparisonOptions);
  const others = block('xx-comparison', [optional(token('XX')), optional(comparison)]);
  return optional(oneof('condition', [token('NX'), others], options));
}

/** The access statistics that RESTORE gives a key. */
export const restoredAccess = optional(
  oneof('eviction', [
    integer('seconds', { token: 'IDLETIME', since: '5.0.0' }),
    integer('frequency', { token: 'FREQ', since: '5.0.0' }),
  ]),
);
