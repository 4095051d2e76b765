/** The controller's notices and refusals in the terms of a group. */

import { STALE } from '../controller/metadata/changes.js';
import { LAST_COPY } from '../controller/metadata/node-rules.js';
import { UNCONFIRMED } from '../controller/metadata/rules.js';
import { NOT_IN_SYNC } from '../controller/metadata/shard-rules.js';
import { addressOf, type NodeRecord } from '../controller/metadata/state.js';
import { NOT_A_MEMBER, TOO_MANY_COMMANDS } from '../controller/node/commands/command-queue.js';
import type { Terms } from '../controller/texts.js';

export const GROUP_TERMS: Terms = {
  deployment: 'group',
  unit: 'group',
  nameOf: () => 'the group',
  failover: 'GROUP FAILOVER',
  reset: 'GROUP RESET',
  discard: 'GROUP RESET',
  files: 'group.conf and group.conf.controller',
  copyMark: 'group.conf.copy',
  noFailover: 'replica-priority 0',
};

/** The log stores a refusal as a cluster's reply, which is therefore its key. */
const REFUSALS = new Map([
  [STALE, 'The group has changed meanwhile. Try again.'],
  [UNCONFIRMED, 'This group has not reported since GROUP FAILOVER TAKEOVER. Try again.'],
  [NOT_A_MEMBER, 'This node was removed from the group. Use GROUP RESET.'],
  [TOO_MANY_COMMANDS, 'Too many group commands wait for the controller.'],
  [
    NOT_IN_SYNC,
    'This replica is not in sync, and may lack acknowledged writes. Wait for it, or use GROUP FAILOVER TAKEOVER',
  ],
  [
    LAST_COPY,
    'Only this node may have all acknowledged writes of its group. Wait until another one is in sync, or give up those writes with ' +
      'GROUP FAILOVER TAKEOVER on a replica first.',
  ],
]);

export function describeRefusal(refusal: string): string {
  return REFUSALS.get(refusal) ?? refusal;
}

export function slowDisksText(nodes: readonly NodeRecord[]): string {
  return `fsync takes more than a second on ${nodes.map(addressOf).join(' and ')}`;
}
