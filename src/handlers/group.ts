/** The subcommands of SENTINEL and GROUP. src/group does the work. */
import { ErrorReply, NO_REPLY, NULL_ARRAY } from '../base/reply.js';
import type { TsHandler } from './context.js';

const LEFT = new ErrorReply('ERR This server has left its group.');

/** By the name of the container. */
export const GROUP_HANDLERS: Readonly<Record<string, TsHandler>> = {
  sentinel: ({ server, client }, args) => {
    if (server.group === null) return LEFT;
    const reply = server.group.commands.sentinelOnDataPort(args, client);
    if (reply !== null) return reply;
    // The other commands of a transaction need their replies, and the core closes no connection while a script runs.
    if (!client.mayBlock || server.group.isStalled) return NULL_ARRAY;
    server.native.replication.closeAfterReply(client.id);
    return NO_REPLY;
  },
  group: ({ server, client }, args) =>
    server.group?.commands.group(args, server.native.reactor.describeClient(client.id)) ?? LEFT,
};
