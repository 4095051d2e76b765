/** `kvasir group failover` */
import { Deadline } from '../../base/deadline.js';
import { sleep } from '../../base/timers.js';
import { type Address, formatAddress } from '../../client/address.js';
import { NodeError, ToolError } from '../../client/errors.js';
import type { Endpoint } from '../access.js';
import type { Report } from '../report.js';
import { ask, readGroup, readMembers } from './status.js';

const POLL_MS = 50;

/** Switches to `target`, or to the best replica, and waits until it serves. @throws ToolError */
export async function runFailover(report: Report, seed: Endpoint, target?: Address): Promise<boolean> {
  const { group, endpoints } = await readMembers(seed);
  if (group.primary === null) throw new ToolError(`Cannot switch: ${group.reason}.`);
  const former = endpoints.get(group.primary.id)!;
  const { timeoutMs } = seed.access;
  const to = target === undefined ? [] : ['TO', target.host, target.port];
  report.step(`Switching from ${formatAddress(former.address)}`);
  await ask(former, 'FAILOVER', ...to, 'TIMEOUT', timeoutMs);
  for (const deadline = new Deadline(timeoutMs); !deadline.hasPassed; await sleep(POLL_MS)) {
    const id = await primaryAt(former);
    const next = endpoints.get(id);
    if (next === undefined || next === former || (await primaryAt(next)) !== id) continue;
    report.ok(`${formatAddress(next.address)} is the primary.`);
    return true;
  }
  throw new ToolError(`No other node took over within ${timeoutMs} ms. See "kvasir group status".`);
}

/** The ID of the primary that a node names, or ''. A change of role may close the connection. */
async function primaryAt(endpoint: Endpoint): Promise<string> {
  try {
    return (await readGroup(endpoint)).primary?.id ?? '';
  } catch (error) {
    if (error instanceof NodeError) return '';
    throw error;
  }
}
