import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SavedPlan } from '../../../src/cli/cluster/saved-plan.js';
import { formatSlots, type NodeState, slotSet } from '../../../src/client/cluster/node-state.js';
import { ClusterView, type Member } from '../../../src/client/cluster/view.js';
import { temporaryDirectory } from '../../support/tool-process.js';
import { node } from './plans.js';

const [A, B, C, D] = [...'abcd'].map((letter) => letter.repeat(40)) as [string, string, string, string];
const viewOf = (...nodes: NodeState[]) => ClusterView.of(nodes as Member[]);

test('a plan continues between the promoted replicas of its source and target', async () => {
  const file = join(temporaryDirectory(), 'plan.json');
  const move = { from: node(A), to: node(B), slots: slotSet([0, 1, 2, 3]) };
  await SavedPlan.save(file, [`reshard --to ${B}`, `--from ${A}`], false, [move]);
  const view = viewOf(
    node(A, { primaryId: C }),
    node(B, { primaryId: D }),
    node(C, { slots: [[2, 9]] }),
    node(D, { slots: [[0, 1]] }),
  );
  const plan = SavedPlan.find(file, view)!;
  expect(plan.remaining(view).map(({ from, to, slots }) => [from.id, to.id, formatSlots(slots)])).toEqual([
    [C, D, '2-3'],
  ]);
  expect(plan.answers([`--from ${A}`, `reshard --to ${D}`], view)).toBe(true);
  expect(plan.answers([`--from ${D}`, `reshard --to ${C}`], view)).toBe(false);

  expect(() => SavedPlan.find(file, viewOf(node(C)))).toThrow('another cluster');
  writeFileSync(file, '{');
  expect(() => SavedPlan.find(file, view)).toThrow('Cannot read the plan');
});
