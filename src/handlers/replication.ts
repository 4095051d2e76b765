/** REPLICAOF, and SLAVEOF, which is its old name. */
import { asciiLower } from '../base/bytes.js';
import { ErrorReply, OK, type Reply, Status } from '../base/reply.js';
import { parseInteger } from '../config/numbers.js';
import type { CommandCall } from './context.js';

const HIGHEST_PORT = 65535n;

/** REPLICAOF host port | NO ONE */
export function replicaOf({ server, client }: CommandCall, args: string[]): Reply {
  const { config, log, native, replication } = server;
  const { replicaSide } = replication;
  const [, host, portText] = args as [string, string, string];
  if (config.bool('cluster-enabled')) return new ErrorReply('ERR REPLICAOF not allowed in cluster mode.');
  const refusal = server.group?.replicaOfRefusal;
  if (refusal) return new ErrorReply(`ERR ${refusal}`);
  if (replication.failingOver) return new ErrorReply('ERR REPLICAOF not allowed while failing over.');
  const describeRequester = () => `(user request from '${native.reactor.describeClient(client.id)}')`;
  if (asciiLower(host) === 'no' && asciiLower(portText) === 'one') {
    if (replication.following) {
      replicaSide.unfollow();
      log.notice(`PRIMARY MODE enabled ${describeRequester()}`);
    }
    server.group?.roleChosen();
    return OK;
  }
  // The client is one of this server's replicas, which may have to resynchronize after the role change.
  const stage = native.replication.describe(client.id)?.stage ?? 'none';
  if (stage !== 'none') return new ErrorReply('ERR Command is not valid when client is a replica.');
  const wanted = parseInteger(portText);
  if (wanted === null || wanted < 0n || wanted > HIGHEST_PORT)
    return new ErrorReply('ERR Invalid master port');
  const port = Number(wanted);
  const present = replicaSide.primary;
  if (present !== null && asciiLower(present.host) === asciiLower(host) && present.port === port) {
    log.notice(
      'REPLICAOF would result into synchronization with the primary we are already connected with. No operation ' +
        'performed.',
    );
    server.group?.roleChosen();
    return new Status('OK Already connected to specified master');
  }
  replicaSide.follow(host, port);
  server.group?.roleChosen();
  log.notice(`REPLICAOF ${host}:${port} enabled ${describeRequester()}`);
  return OK;
}
