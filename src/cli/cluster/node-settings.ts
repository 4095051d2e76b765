/** Changes the settings of a node so that they survive its restart. */
import { ReplyError } from '../../base/reply-reader.js';
import { LIMITS } from '../../client/cluster/limits.js';
import type { Member } from '../../client/cluster/view.js';
import { NodeError } from '../../client/errors.js';
import { readSetting } from '../../client/info.js';
import type { Context } from './context.js';

/** False if the node has no configuration file. @throws NodeError */
export async function saveSettings({ connection, name }: Member): Promise<boolean> {
  const saved = await connection.request(['CONFIG', 'REWRITE']);
  if (!(saved instanceof ReplyError)) return true;
  if (saved.message.includes('without a config file')) return false;
  throw new NodeError(name, `set, but not saved: ${saved.message}`);
}

/**
 * Gives a new node the limits of the cluster's databases, in place of its own.
 * @param limits the value on a member; not empty
 * @throws NodeError
 */
export async function copyLimits({ report, dryRun }: Context, limits: string, node: Member): Promise<void> {
  const { connection, name } = node;
  const own = await readSetting(connection, LIMITS);
  if (own === limits) return;
  if (own === undefined)
    return report.warning(
      `${name} lacks ${LIMITS} or refuses CONFIG GET, so it does not get the cluster's limits.`,
    );
  if ((await readSetting(connection, 'maxmemory')) === '0')
    throw new NodeError(
      name,
      `the cluster's ${LIMITS} needs a maxmemory there. Set one. Nothing was changed.`,
    );
  report.line(`${name} gets ${LIMITS} "${limits}"`);
  if (dryRun) return;
  // CONFIG SET merges a value into the previous one.
  await connection.askAll(['', limits].map((value) => ['CONFIG', 'SET', LIMITS, value]));
  const advice = `Add ${LIMITS} to its configuration, or it loses the limits when it restarts.`;
  try {
    if (!(await saveSettings(node))) report.warning(`${name} has no configuration file. ${advice}`);
  } catch (error) {
    // A container's file is often read-only, which is no reason to keep the node out.
    if (!(error instanceof NodeError)) throw error;
    report.warning(`${error.message}. ${advice}`);
  }
}
