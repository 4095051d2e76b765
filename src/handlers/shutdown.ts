/** The handler of SHUTDOWN. */

import { asciiLower } from '../base/bytes.js';
import { ErrorReply, NO_REPLY, OK, type Reply, SYNTAX_ERROR } from '../base/reply.js';
import { SHUTDOWN_WORDS, type ShutdownWord } from '../config/shutdown-flags.js';
import type { CommandCall } from './context.js';

const FAILED = new ErrorReply('ERR Errors trying to SHUTDOWN. Check logs.');

/** SHUTDOWN [NOSAVE | SAVE] [NOW] [FORCE] [SAFE] [FAILOVER] | ABORT */
export function shutdown({ server, client }: CommandCall, args: string[]): Reply | Promise<Reply> {
  const flags = new Set<ShutdownWord>();
  let abort = false;
  for (const bytes of args.slice(1)) {
    const word = asciiLower(bytes);
    if (word === 'abort') abort = true;
    else if ((SHUTDOWN_WORDS as readonly string[]).includes(word)) flags.add(word as ShutdownWord);
    else return SYNTAX_ERROR;
  }
  if ((abort && flags.size > 0) || (flags.has('nosave') && flags.has('save'))) return SYNTAX_ERROR;
  if (flags.has('failover') && !server.config.bool('cluster-enabled') && server.group === null)
    return new ErrorReply('ERR SHUTDOWN FAILOVER is only supported in cluster mode.');
  if (abort) return server.shutdown.abort() ? OK : new ErrorReply('ERR No shutdown in progress.');
  // If a script is running, this SHUTDOWN comes from another client while the server is BUSY. Require NOSAVE
  // then, because a save would hold only part of the script's writes.
  const script = flags.has('nosave') ? undefined : server.native.scripts.calledBy();
  if (script !== undefined) {
    const kill = asciiLower(script[0]!).startsWith('fcall') ? 'FUNCTION KILL' : 'SCRIPT KILL';
    return new ErrorReply(
      `BUSY Valkey is busy running a script. You can only call ${kill} or SHUTDOWN NOSAVE.`,
    );
  }
  // After a successful shutdown the client gets no reply: its connection closes.
  const outcome = server.shutdown.request(flags, server.native.reactor.describeClient(client.id));
  if (outcome === 'draining') return server.shutdown.failure().then(() => FAILED);
  return outcome === 'failed' ? FAILED : NO_REPLY;
}
