/** One fault of the primary, while two clients write. */
import { setTimeout as sleep } from 'node:timers/promises';
import { PORT } from '../../../../test/support/namespaces.js';
import { until } from '../../servers/nodes.js';
import { ask, cutOff, deploy, hostOf, OUTSIDE, type Setup } from './hosts.js';
import { type Outcome, outcomeOf } from './outcome.js';
import { NAME, SentinelWriter } from './writer.js';

export const FAULTS = ['switchover', 'crash', 'freeze', 'partition'] as const;
export type Fault = (typeof FAULTS)[number];

/** How long the clients write before the fault, and after the recovery. */
const MARGIN_MS = 1000;

export async function failoverTrial(setup: Setup, fault: Fault): Promise<Outcome> {
  const { servers, primary, replicas, sentinels } = await deploy(setup);
  const [outside, beside] = [new SentinelWriter(OUTSIDE, sentinels), new SentinelWriter(primary, sentinels)];
  // The fault must not keep step with the servers' heartbeats.
  await sleep(MARGIN_MS * (1 + Math.random()));
  if (outside.acknowledged.length === 0 || beside.acknowledged.length === 0)
    throw new Error('a client cannot write');

  if (fault === 'switchover')
    await ask(replicas[0]!, sentinels[0]!.port, 'SENTINEL', 'FAILOVER', NAME, 'COORDINATED');
  else if (fault === 'partition') cutOff(primary);
  else servers[primary]!.kill(fault === 'crash' ? 'SIGKILL' : 'SIGSTOP');

  const writingTo = () => hostOf(outside.acknowledged.at(-1)!.server);
  await until('a write to the new primary', async () => writingTo() !== primary, 120);
  await sleep(MARGIN_MS);
  const acknowledged = [outside.stop(), beside.stop()] as const;
  const kept = new Set((await ask(writingTo(), PORT, 'KEYS', '*')).split('\n'));
  return outcomeOf(...acknowledged, kept);
}
