/** The running deployment that a subcommand names. */
import { Deployment } from '../../transfer/server/deployment.js';
import type { Confinement } from '../../transfer/server/shard.js';
import type { Endpoint } from '../access.js';
import { groupPrimary } from '../group/status.js';

/** Any member stands for its group. @throws ToolError */
export async function findPrimary(
  endpoint: Endpoint,
  confinement: Confinement | null = null,
): Promise<Endpoint> {
  const isPrimaryOrNoMember = await Deployment.use(
    endpoint,
    async ({ info }) => info.group_name === undefined || info.role === 'master',
    confinement,
  );
  return isPrimaryOrNoMember ? endpoint : groupPrimary(endpoint);
}
