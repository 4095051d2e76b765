/** Keeps a change of one node's users from passing for a change of the whole group. */
import { CALLS_EVERY_NODE } from '../base/product.js';
import { ErrorReply } from '../base/reply.js';
import type { CommandCall } from './context.js';

const LOCAL_CHANGE = new ErrorReply(
  'ERR This group does not share its users, so the next failover would undo the change. ' +
    'Turn shared-users on, or send the command to every node with kvasir group call',
);

/**
 * Refuses a client that may have come through `failover-port`, which leads to another node after a failover. A replica
 * relays such a client to the primary's own port, so there it differs from others only by its address.
 */
export function refuseLocalChange({
  server,
  client,
}: Pick<CommandCall, 'server' | 'client'>): ErrorReply | null {
  const { config, group, native, users } = server;
  const ports = [config.int('failover-port'), config.int('failover-tls-port')].filter((port) => port !== 0);
  const store = group?.plane.member?.node.store;
  if (store === undefined || ports.length === 0 || users.isControlled || group!.isReplica) return null;
  // On one host, the address tells nothing.
  const ownIp = store.state.nodes.get(store.id)?.description.ip;
  const identity = native.reactor.describeClient(client.id);
  const [, peer, port] = / addr=\[?(\S+?)]?:\d+ laddr=\S+:(\d+) /.exec(identity) ?? [];
  const mayBeRelayed =
    peer !== ownIp && [...store.state.nodes.values()].some(({ description }) => description.ip === peer);
  const isDeliberate = identity.includes(` lib-name=${CALLS_EVERY_NODE} `);
  return (mayBeRelayed || ports.includes(Number(port))) && !isDeliberate ? LOCAL_CHANGE : null;
}
