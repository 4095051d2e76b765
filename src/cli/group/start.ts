/** `kvasir group start`: runs the nodes of a local group until a signal arrives. The nodes form the group by themselves. */
import { Deadline } from '../../base/deadline.js';
import { sleep } from '../../base/timers.js';
import { type GroupState, isComplete, problemsOf } from '../../client/cluster/group.js';
import { ToolError } from '../../client/errors.js';
import type { Endpoint } from '../access.js';
import {
  parameterValue,
  parseParameters,
  resolveManifest,
  type StartOptions,
} from '../cluster/local/layout.js';
import { type Running, superviseNodes } from '../cluster/local/supervise.js';
import { clientFlags } from '../cluster/local/tls.js';
import type { Report } from '../report.js';
import { applyGivenUsers, commandsForDroppedUsers } from './given-users.js';
import { describeNode, readGroup, warnIfManual } from './status.js';

const POLL_MS = 50;

/** Returns false if a node did not shut down cleanly. @throws ToolError if the group did not start */
export async function runGroupStart(
  report: Report,
  options: StartOptions,
  serverArguments: readonly string[],
): Promise<boolean> {
  const before = resolveManifest(options, [], 'group').parameters;
  return superviseNodes(report, 'group', options, serverArguments, async (running) => {
    const { manifest, nodes, access } = running;
    if (parameterValue(manifest, 'shared-users')?.toLowerCase() === 'yes') {
      const endpoint = { address: nodes[0]!.layout.address, access };
      await waitForGroup(endpoint, nodes.length);
      await applyGivenUsers(
        endpoint,
        parseParameters(serverArguments, options.password),
        commandsForDroppedUsers(before, manifest.parameters),
      );
    }
    try {
      await announce(report, options.dir, running);
    } catch (error) {
      // Without shared users, the password may have been changed at run time.
      if (!(error instanceof ToolError)) throw error;
      report.warning(`Could not check the state of the group: ${error.message}`);
    }
  });
}

async function waitForGroup(endpoint: Endpoint, count: number): Promise<GroupState> {
  for (const deadline = new Deadline(endpoint.access.timeoutMs); ; await sleep(POLL_MS)) {
    const group = await readGroup(endpoint);
    if (isComplete(group, count) || deadline.hasPassed) return group;
  }
}

async function announce(
  report: Report,
  directory: string,
  { manifest, nodes, access }: Running,
): Promise<void> {
  const groups = await Promise.all(
    nodes.map(({ layout: { address } }) => waitForGroup({ address, access }, nodes.length)),
  );
  const group = groups[0]!;
  const httpPort = Number(parameterValue(manifest, 'http-port'));
  for (const [i, { layout, pid }] of nodes.entries()) {
    const node = group.nodes.find(({ port }) => port === layout.address.port);
    if (node !== undefined)
      report.line(`${describeNode(node)}${httpPort > 0 ? `, HTTP port ${httpPort + i}` : ''}, pid ${pid}`);
  }
  warnIfManual(report, group);
  for (const problem of problemsOf(group)) report.warning(problem);
  if (group.primary === null) return;
  const tls = manifest.tls ? ` ${clientFlags(directory, manifest.parameters)}` : '';
  report.ok(
    `Group ready. Sentinel clients ask any node for "${group.name}". ` +
      `Connect with "kvasir cli -h ${manifest.host} -p ${group.primary.port}${tls}". Ctrl+C stops it.`,
  );
}
