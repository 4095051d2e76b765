/** The section Group of INFO. */

import { escapeListValue } from '../base/bytes.js';
import type { InfoField } from '../base/info-field.js';
import type { Config } from '../config/config.js';
import { siteOf } from '../controller/metadata/domains.js';
import { describeWait } from '../controller/texts.js';
import { clientAddress, PLAIN } from './addresses.js';
import { Member } from './member.js';
import type { GroupPlane } from './plane.js';
import { dataShard, isVoter, isWitness } from './roster.js';
import { GROUP_TERMS } from './texts.js';

/** Why this node knows of no primary that serves, or null. */
export function obstacleOf({ phase }: GroupPlane): string | null {
  if (!(phase instanceof Member)) return phase.obstacle.reason;
  if (phase.primary !== null) return null;
  const wait = phase.node.waits.current;
  return wait === null
    ? 'the primary is down, and no replica that is in sync can take over'
    : describeWait(wait, GROUP_TERMS).reason;
}

export function groupFields(plane: GroupPlane, config: Config): InfoField[] {
  const { phase } = plane;
  const obstacle = obstacleOf(plane);
  const wait = plane.member?.node.waits.current ?? null;
  const isError =
    phase instanceof Member
      ? phase.node.role.stance.kind === 'apart' || wait?.type === 'consent'
      : phase.obstacle.isError;
  const trouble = isError ? 'error' : phase instanceof Member ? 'down' : 'forming';
  const fields: InfoField[] = [
    ['group_name', config.str('failover-group')],
    ['group_node_id', plane.id],
    ['group_state', obstacle === null ? 'ok' : trouble],
  ];
  if (obstacle !== null) fields.push(['group_reason', obstacle]);
  if (wait !== null) fields.push(['group_advice', describeWait(wait, GROUP_TERMS).advice]);
  if (!(phase instanceof Member)) return fields;
  const { session, store } = phase.node;
  const { state } = store;
  const shard = dataShard(state);
  const manual = phase.failoverObstacle;
  fields.push(['group_failover', manual === null ? 'automatic' : 'manual']);
  if (manual !== null) fields.push(['group_failover_reason', manual]);
  fields.push(
    ['group_primary', phase.primary?.id ?? ''],
    ['group_term', shard?.term ?? 0],
    ['group_majority', Number(session.isConnected)],
    ['group_voters', state.voters.length],
    ['group_nodes', state.nodes.size],
  );
  for (const [i, node] of [...state.nodes.values()].entries()) {
    const { host, port } = clientAddress(config, node, PLAIN);
    const row = {
      id: node.id,
      ip: escapeListValue(host),
      port,
      role: isWitness(state, node) ? 'witness' : node.id === shard?.primary ? 'primary' : 'replica',
      health: phase.reachability.healthOf(node),
      in_sync: Number(shard?.inSync.includes(node.id)),
      voter: Number(isVoter(state, node)),
      offset: node.id === store.id ? phase.node.role.report.offset : (session.offsets.get(node.id) ?? 0),
      zone: escapeListValue(siteOf(node).zone),
      machine: escapeListValue(siteOf(node).machine),
      ...(shard?.slow?.includes(node.id) &&
        !shard.inSync.includes(node.id) &&
        phase.readers.has(node.id) && { probation: 1 }),
      ...(node.description.tlsPort !== 0 && {
        tls_port: clientAddress(config, node, { ...PLAIN, tls: true }).port,
      }),
    };
    fields.push([
      `group_node${i}`,
      Object.entries(row)
        .map(([name, value]) => `${name}=${value}`)
        .join(),
    ]);
  }
  return fields;
}
