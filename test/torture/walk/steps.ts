/** Takes the steps of a walk (walk.ts). Each walk enables a random subset of the actions (swarm testing). */
import { setTimeout as sleep } from 'node:timers/promises';
import { Random } from '../../interop/differential/random.js';
import type { Action } from './action.js';
import { CLIENT_ACTIONS } from './clients.js';
import { type Coverage, statesOf } from './coverage.js';
import { FAULT_ACTIONS } from './faults.js';
import type { Node } from './node.js';
import { OPERATOR_ACTIONS } from './operator.js';
import { PROBES } from './probes.js';
import { checkEvictions, settle } from './settle.js';
import type { Walk } from './walk.js';

/**
 * Groups of actions. For each group, a walk picks one of `chances` as the probability of enabling each
 * action.
 */
const FAMILIES: readonly [actions: readonly Action[], chances: number[]][] = [
  [OPERATOR_ACTIONS, [0.15, 0.3, 0.5]],
  [FAULT_ACTIONS, [0, 0.2, 0.4]],
  [CLIENT_ACTIONS, [0, 0.2, 0.5]],
  [PROBES, [0.7]],
];

export const ACTIONS = FAMILIES.flatMap(([actions]) => actions);

/**
 * How long to wait for INFO before an action. A node that is stopped or blocked on its disk does not answer,
 * and the action runs anyway.
 */
const OBSERVATION_WAIT_MS = 50;

function drawSwarm(walk: Walk): Action[] {
  const { random, plan } = walk;
  const swarm = FAMILIES.flatMap(([actions, chances]) => {
    const chance = random.pick(chances);
    return actions.filter(
      ({ needs }) => random.chance(needs ? 1.5 * chance : chance) && (needs?.(plan) ?? true),
    );
  }).filter(({ name }) => !walk.settings.without.includes(name));
  return swarm.length >= 3 ? swarm : [...swarm, ...PROBES.slice(0, 1)];
}

function pickWeighted(random: Random, actions: readonly Action[]): Action {
  let point = random.unit() * actions.reduce((sum, { weight = 1 }) => sum + weight, 0);
  for (const action of actions) {
    point -= action.weight ?? 1;
    if (point < 0) return action;
  }
  return actions[0]!;
}

function accepts(walk: Walk, { target }: Action, node: Node): boolean {
  if (target === 'kvasir') return node.kind === 'kvasir';
  return target === undefined || (target === 'primary') === (node === walk.primary);
}

/** Runs until the plan's steps are taken or the run's time is up, and then checks the outcome. */
export async function takeSteps(walk: Walk, coverage: Coverage): Promise<void> {
  const swarm = drawSwarm(walk);
  walk.trace(`enabled: ${swarm.map(({ name }) => name).join(', ')}`);
  await walk.open();
  let node = walk.primary;
  for (let step = 0; step < walk.plan.steps && performance.now() < walk.settings.deadline; step++) {
    // Each action gets its own random generator, because timing decides how many numbers an action draws.
    const random = new Random(walk.random.word());
    const action = pickWeighted(random, swarm);
    // Staying with one node makes its faults and jobs overlap.
    if (random.chance(0.3) || !accepts(walk, action, node))
      node = random.pick(walk.nodes.filter((candidate) => accepts(walk, action, candidate)));
    await walk.recover();
    walk.writer.resume();
    await sleep(random.int(0, random.pick([0, 30, 100, 300])));
    const observation = node.observe();
    walk.inBackground(observation);
    if (await Promise.race([observation, sleep(OBSERVATION_WAIT_MS)])) await walk.repairLink(node);
    checkEvictions(walk);
    await walk.recover();
    const states = statesOf(node);
    if (node.kind === 'kvasir') coverage.record(action, states);
    walk.trace(`* ${action.name} on ${node.name} (${states.join(', ')})`);
    await action.run(walk, node, random);
  }
  await settle(walk);
}
