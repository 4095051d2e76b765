import type { Random } from '../../interop/differential/random.js';
import type { Node } from './node.js';
import type { Plan } from './plan.js';
import type { Walk } from './walk.js';

/**
 * One step of a walk (a round of random actions, see walk.ts). An action must cope with a node in any state,
 * including a node that refuses its commands or exits meanwhile.
 */
export interface Action {
  readonly name: string;
  /** The probability, relative to the other enabled actions. Default: 1. */
  readonly weight?: number;
  /** The kind of node that the action applies to. Default: any node. `kvasir` excludes Valkey. */
  readonly target?: 'primary' | 'replica' | 'kvasir' | undefined;
  /** Whether a walk with this plan can use the action. */
  readonly needs?: (plan: Plan) => boolean;
  run(walk: Walk, node: Node, random: Random): Promise<unknown> | undefined;
}

export const needsReplica = (plan: Plan): boolean => plan.nodes.length > 1;
