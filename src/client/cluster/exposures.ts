/** Words the failure domains whose loss would stop a durable cluster or a group. */
import {
  copyExposures,
  describeDomain,
  type Site,
  voterExposures,
} from '../../controller/metadata/domains.js';
import { MIN_VOTERS_FOR_FAILOVER } from './controller.js';

export interface Placement {
  readonly all: readonly Site[];
  readonly voters: readonly Site[];
  /** The shards whose copies could be placed otherwise. `name` and `remedy` are parts of the message. */
  readonly shards: readonly {
    readonly name: string;
    readonly copies: readonly Site[];
    readonly remedy: string;
  }[];
}

/** An error is a loss that another placement on the same zones and machines would survive. */
export function describeExposures({ all, voters, shards }: Placement): {
  errors: string[];
  warnings: string[];
} {
  const errors: string[] = [];
  const warnings: string[] = [];
  for (const exposure of voters.length < MIN_VOTERS_FOR_FAILOVER ? [] : voterExposures(voters, all)) {
    const problem = `The loss of ${describeDomain(exposure)} would leave no majority of the voters.`;
    if (exposure.isAvoidable)
      errors.push(`${problem} The controller spreads them once all nodes answer on the bus.`);
    else warnings.push(`${problem} Surviving the loss of any ${exposure.level} takes three.`);
  }
  for (const { name, copies, remedy } of shards) {
    const exposure = copyExposures(copies, all).at(-1);
    if (exposure !== undefined)
      errors.push(`The loss of ${describeDomain(exposure)} would take every copy of ${name}. ${remedy}`);
  }
  return { errors, warnings };
}
