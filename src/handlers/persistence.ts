/** SAVE, BGSAVE, BGREWRITEAOF and the DEBUG subcommands for data files. */

import { ErrorReply, OK, type Reply, Status } from '../base/reply.js';
import type { ReplyEffect } from '../persistence/effects.js';
import type { CommandCall } from './context.js';

/** No reason given: the log has it. */
const FAILED = new ErrorReply('ERR');
const AOF_NOT_LOADED = new ErrorReply('ERR Error trying to load the AOF files, check server logs.');
const NO_BACKUP = new ErrorReply('ERR This node writes no backup. Only a primary with backup-to does.');
const NOT_LOADED = new ErrorReply('ERR Error trying to load the RDB dump, check server logs.');

export function save({ server }: CommandCall): Reply {
  if (server.rdb.savingToDisk) return new ErrorReply('ERR Background save already in progress');
  return server.rdb.saveNow() ? OK : FAILED;
}

/** BGSAVE [SCHEDULE | CANCEL | BACKUP] */
export function bgSave({ server }: CommandCall, args: string[]): Reply {
  const option = args[1]?.toLowerCase();
  if (args.length === 2 && option === 'backup') return server.backup.request() ?? NO_BACKUP;
  if (args.length > 2 || (option !== undefined && option !== 'schedule' && option !== 'cancel')) {
    return new ErrorReply('ERR syntax error');
  }
  return replied(option === 'cancel' ? server.rdb.cancel() : server.rdb.request(option === 'schedule'));
}

/** BGREWRITEAOF */
export function bgRewriteAof({ server }: CommandCall): Reply {
  return replied(server.aof.request());
}

function replied({ text, error }: ReplyEffect): Reply {
  if (!error) return new Status(text);
  return text === '' ? FAILED : new ErrorReply(`ERR ${text}`);
}

/**
 * Whether a reload may serve clients between slices of work. A replica must block instead, because its
 * primary's writes would get LOADING errors.
 */
const reloadsInSlices = ({ server, client }: CommandCall): boolean =>
  client.mayBlock && !server.replication.following;

/** The data may be partial, so the journal must not save them by itself. */
function reloadFailed({ server }: CommandCall, reply: Reply): Reply {
  server.journal.pause('failed-reload');
  return reply;
}

/** DEBUG LOADAOF */
export function debugLoadAof(call: CommandCall): Reply | Promise<Reply> {
  const { server } = call;
  server.journal.pause('unlogged-change');
  const finish = (ok: boolean): Reply => (ok ? OK : reloadFailed(call, AOF_NOT_LOADED));
  return reloadsInSlices(call) ? server.aof.reload().then(finish) : finish(server.aof.reloadNow());
}

/** DEBUG RELOAD [MERGE] [NOFLUSH] [NOSAVE] */
export function debugReload(call: CommandCall, args: string[]): Reply | Promise<Reply> {
  const { server } = call;
  const words = new Set(args.slice(2).map((word) => word.toLowerCase()));
  const merge = words.delete('merge');
  const flush = !words.delete('noflush');
  const saveFirst = !words.delete('nosave');
  if (words.size > 0) {
    return new ErrorReply('ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.');
  }
  if (saveFirst && !server.rdb.save()) return FAILED;
  server.journal.pause('unlogged-change');
  const finish = (result: string): Reply => {
    if (result !== 'ok') return reloadFailed(call, NOT_LOADED);
    server.log.notice('DB reloaded by DEBUG RELOAD');
    return OK;
  };
  const options = { empty: flush, merge };
  return reloadsInSlices(call)
    ? Promise.resolve(server.rdb.loader.load(options)).then(finish)
    : finish(server.rdb.loader.loadNow(options));
}
