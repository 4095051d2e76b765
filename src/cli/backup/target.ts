/** The running deployment that a subcommand names. */
import { ToolError } from '../../client/errors.js';
import { Deployment } from '../../transfer/server/deployment.js';
import type { Endpoint } from '../access.js';
import { readMembers } from '../group/status.js';

/** Any member stands for its group. @throws ToolError */
export async function findPrimary(endpoint: Endpoint): Promise<Endpoint> {
  const isPrimaryOrNoMember = await Deployment.use(
    endpoint,
    async ({ info }) => info.group_name === undefined || info.role === 'master',
  );
  if (isPrimaryOrNoMember) return endpoint;
  const { group, endpoints } = await readMembers(endpoint);
  if (group.primary === null) throw new ToolError(`The group has no primary: ${group.reason}.`);
  return endpoints.get(group.primary.id)!;
}
