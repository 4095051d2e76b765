/** Runs the random scenario for a range of seeds: `npm run test:durable -- [group] FIRST [LAST]`. A single seed prints its log. */

import { GroupScenario } from './group-scenario.js';
import { Scenario } from './scenario.js';
import { runSingleFault } from './single-fault.js';

const isGroup = process.argv[2] === 'group';
const [first = 1, last = first] = process.argv.slice(isGroup ? 3 : 2).map(Number);
const totals: Record<string, number> = {};
let acknowledged = 0;
let failed = 0;
for (let seed = first; seed <= last; seed++) {
  const scenario = new (isGroup ? GroupScenario : Scenario)(seed);
  let failure: Error | null = null;
  try {
    const result = scenario.run();
    runSingleFault(isGroup ? 'group' : 'cluster', seed);
    acknowledged += result.acknowledged;
    for (const [fault, count] of Object.entries(result.faults)) totals[fault] = (totals[fault] ?? 0) + count;
  } catch (error) {
    failure = error as Error;
    failed++;
  }
  if (first === last) console.log(scenario.simulation.lines.join('\n'));
  if (failure !== null) console.log(`FAIL seed ${seed}: ${first === last ? failure.stack : failure.message}`);
}
console.log(`${acknowledged} acknowledged writes; ${JSON.stringify(totals)}`);
console.log(`${last - first + 1 - failed} passed, ${failed} failed`);
process.exitCode = failed === 0 ? 0 : 1;
