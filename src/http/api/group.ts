/** Reports the members of a group, and switches its primary. */
import { Deadline } from '../../base/deadline.js';
import { ReplyError } from '../../base/reply-reader.js';
import { sleep } from '../../base/timers.js';
import { formatAddress } from '../../client/address.js';
import { NodeError } from '../../client/errors.js';
import { readInfo } from '../../client/info.js';
import { HttpError } from '../errors.js';
import { groupOutage, judgeGroupNode } from './health.js';
import type { Endpoint } from './input.js';
import { sendWrite } from './writes.js';

/** The longest pause of writes. With the wait for the promotion, it stays below the browser's timeout. */
const CATCH_UP_MS = 5000;
const WAIT_MS = 10_000;
const POLL_MS = 50;

export const groupStatus: Endpoint<'group'> = async (session) => {
  const group = await session.group();
  if (group === null) return null;
  const nodes = group.nodes.map((node) => ({
    id: node.id,
    name: formatAddress(node),
    myself: node.id === group.myId,
    role: node.role,
    problem: judgeGroupNode(node, group),
    isVoter: node.isVoter,
    isServingPrimary: node === group.primary,
    canTakeOver: group.hasMajority && node.role === 'replica' && judgeGroupNode(node, group) === null,
  }));
  return { name: group.name, outage: groupOutage(group), manual: group.manual, nodes };
};

export const switchOver: Endpoint<'switch-over'> = async (session, input) => {
  const to = input.bytes('to');
  const group = await session.group();
  if (group === null) throw new HttpError(400, 'A switchover needs a group, and a user who may run INFO.');
  if (group.primary === null) throw new HttpError(409, `Cannot switch: ${group.reason}.`);
  const target = group.nodes.find(({ id, role }) => id === to && role === 'replica');
  if (target === undefined) throw new HttpError(409, 'The group has no replica with this id.');
  // Logging in first keeps the user from promoting a node that would lock them out.
  const successor = await session.connect(to);
  const primary = await session.connect(group.primary.id);
  const reply = await sendWrite(primary, [
    'FAILOVER',
    'TO',
    target.host,
    target.port,
    'TIMEOUT',
    CATCH_UP_MS,
  ]);
  if (reply instanceof ReplyError) throw new NodeError(primary.name, reply.message);
  for (const deadline = new Deadline(WAIT_MS); !deadline.hasPassed; await sleep(POLL_MS))
    if ((await readInfo(successor, 'group')).group_primary === to) return null;
  throw new HttpError(504, `${formatAddress(target)} has not taken over. See the log of ${primary.name}.`);
};
