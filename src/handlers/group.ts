/** The subcommands of SENTINEL and GROUP. src/group does the work. */
import { ErrorReply } from '../base/reply.js';
import type { TsHandler } from './context.js';

const LEFT = new ErrorReply('ERR This server has left its group.');

/** By the name of the container. */
export const GROUP_HANDLERS: Readonly<Record<string, TsHandler>> = {
  sentinel: ({ server, client }, args) => server.group?.commands.sentinel(args, client) ?? LEFT,
  group: ({ server, client }, args) =>
    server.group?.commands.group(args, server.native.reactor.describeClient(client.id)) ?? LEFT,
};
