/** The metrics of a failover group. */
import type { Fields } from '../../base/info-text.js';
import { formatAddress } from '../../client/address.js';
import { parseGroup } from '../../client/cluster/group.js';
import type { Exposition } from './exposition.js';

const STATES = ['ok', 'forming', 'down', 'error'];

export function addGroup(metrics: Exposition, info: Fields): void {
  const group = parseGroup(info);
  if (group === null) return;
  const gauge = (name: string, help: string) => metrics.gauge(`kvasir_group_${name}`, help);
  const current = gauge('state', "1 for the group's current state, as this node sees it.");
  for (const state of STATES) current(Number(state === group.state), { group: group.name, state });
  if (group.nodes.length === 0) return;
  gauge(
    'failover_automatic',
    'The group would survive the loss of its primary now.',
  )(Number(group.manual === null));
  gauge('term', 'Grows at each failover.')(group.term);
  const up = gauge('node_up', 'A node of the group is running.');
  const inSync = gauge('node_in_sync', 'A data node has every acknowledged write.');
  for (const node of group.nodes) {
    const labels = { node_id: node.id, address: formatAddress(node), role: node.role };
    up(Number(node.health === 'up'), labels);
    if (node.role !== 'witness') inSync(Number(node.inSync), labels);
  }
}
