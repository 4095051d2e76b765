/** PSYNC, SYNC, FAILOVER and ROLE. The core implements REPLCONF, WAIT and WAITAOF. */

import { asciiLower } from '../base/bytes.js';
import { ErrorReply, type Reply, SYNTAX_ERROR } from '../base/reply.js';
import { parseInteger } from '../config/numbers.js';
import type { FailoverTarget } from '../replication/replication.js';
import type { CommandCall } from './context.js';

const NOT_AN_INTEGER = new ErrorReply('ERR value is not an integer or out of range');
const RECOVERING = new ErrorReply("NOMASTERLINK Can't SYNC while a replica may have newer data");

/** PSYNC replicationid offset [FAILOVER] */
export function psync({ server, client }: CommandCall, args: string[]): Reply {
  if (server.node?.refusesSyncs) return RECOVERING;
  const offset = parseInteger(args[2]!);
  if (offset === null) {
    server.log.warning(`Replica client id #${client.id} asks for synchronization but with a wrong offset`);
    return NOT_AN_INTEGER;
  }
  const failover = args.length > 3 && asciiLower(args[3]!) === 'failover';
  if (failover && server.group?.isControlled)
    return new ErrorReply('ERR PSYNC FAILOVER is not allowed in a group.');
  return server.replication.synchronize(client.id, { id: args[1]!, offset: Number(offset), failover });
}

export function sync({ server, client }: CommandCall): Reply {
  if (server.node?.refusesSyncs) return RECOVERING;
  return server.replication.synchronize(client.id, null);
}

export function role({ server }: CommandCall): Reply {
  return server.replication.role(!server.native.acl.isCallerOnDatabasePort());
}

/** FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds] */
export function failover({ server }: CommandCall, args: string[]): Reply {
  if (server.config.bool('cluster-enabled')) {
    return new ErrorReply('ERR FAILOVER not allowed in cluster mode.');
  }
  const group = server.group?.isControlled ? server.group.commands : null;
  if (args.length === 2 && asciiLower(args[1]!) === 'abort')
    return group === null ? server.replication.abortFailover() : group.failover(null);
  const wanted: { -readonly [K in keyof FailoverTarget]: FailoverTarget[K] } = {
    timeout: null,
    target: null,
    force: false,
  };
  for (let i = 1; i < args.length; i++) {
    const word = asciiLower(args[i]!);
    if (word === 'timeout' && i + 1 < args.length && wanted.timeout === null) {
      const timeout = parseInteger(args[++i]!);
      if (timeout === null) return NOT_AN_INTEGER;
      if (timeout <= 0n) return new ErrorReply('ERR FAILOVER timeout must be greater than 0');
      wanted.timeout = Number(timeout);
    } else if (word === 'to' && i + 2 < args.length && wanted.target === null) {
      const port = parseInteger(args[i + 2]!);
      if (port === null) return NOT_AN_INTEGER;
      wanted.target = { host: args[i + 1]!, port: Number(port) };
      i += 2;
    } else if (word === 'force' && !wanted.force) {
      wanted.force = true;
    } else {
      return SYNTAX_ERROR;
    }
  }
  return group === null ? server.replication.requestFailover(wanted) : group.failover(wanted);
}
