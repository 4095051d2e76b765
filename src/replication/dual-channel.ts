/**
 * The handshake on the RDB channel of a dual-channel sync (docs/internals/replication-protocol.md), up to the
 * payload.
 */

import { command } from '../base/request.js';
import type { RdbChannel, RdbChannelReply, ReplicaEnvironment } from './replica-types.js';

export const NEW_RDB_CHANNEL: RdbChannel = {
  pendingReplies: [],
  snapshot: null,
  streaming: false,
  loaded: false,
};

export interface RdbChannelStep {
  readonly channel: RdbChannel;
  /** The request to send; may be empty. */
  readonly bytes: string;
  /** If set, it is logged and the sync is aborted. */
  readonly failure: { readonly level: 'notice' | 'warning'; readonly text: string } | null;
}

/** Returns the first request of a new channel. */
export function openRdbChannel(env: ReplicaEnvironment): RdbChannelStep {
  const pendingReplies: RdbChannelReply[] = ['options'];
  let bytes = command(
    'REPLCONF',
    ...['capa', 'eof', 'rdb-only', '1', 'rdb-channel', '1'],
    ...['listening-port', String(env.port), 'version', env.version],
  );
  if (env.address !== null) {
    pendingReplies.push('address');
    bytes += command('REPLCONF', 'ip-address', env.address);
  }
  if (env.password !== null) {
    pendingReplies.unshift('auth');
    bytes = authCommand(env) + bytes;
  }
  return { channel: { ...NEW_RDB_CHANNEL, pendingReplies }, bytes, failure: null };
}

/** AUTH with primaryuser and primaryauth. */
export function authCommand({ user, password }: ReplicaEnvironment): string {
  const words = user === null ? [password ?? ''] : [user, password ?? ''];
  return command('AUTH', ...words);
}

/** Handles one reply line of the handshake. */
export function onRdbChannelReply(channel: RdbChannel, text: string): RdbChannelStep {
  const [pending, ...rest] = channel.pendingReplies;
  const failed = (level: 'notice' | 'warning', why: string): RdbChannelStep => ({
    channel,
    bytes: '',
    failure: { level, text: `Dual channel replication: ${why}: ${text}` },
  });
  if (pending === 'end-offset') {
    // A keepalive.
    if (text === '') return { channel, bytes: '', failure: null };
    // The third field is the selected database. Valkey always sends 0 there, so we take it from the RDB.
    const match = /^\$ENDOFF:(-?\d+) ([^ ]{40}) -?\d+ (\d+)/.exec(text);
    if (match === null) return failed('warning', 'Received unexpected $ENDOFF response');
    const [, offset, id, client] = match as unknown as [string, string, string, string];
    const snapshot = { id, offset: Number(offset), client };
    return { channel: { ...channel, pendingReplies: [], snapshot }, bytes: '', failure: null };
  }
  if (text.startsWith('-')) {
    if (pending === 'auth') return failed('warning', 'Unable to AUTH to Primary');
    if (pending === 'address') return failed('warning', 'Primary rejected REPLCONF ip-address');
    return failed(
      'notice',
      'Server does not support sync with offset, dual channel sync approach cannot be used',
    );
  }
  if (rest.length > 0) return { channel: { ...channel, pendingReplies: rest }, bytes: '', failure: null };
  return { channel: { ...channel, pendingReplies: ['end-offset'] }, bytes: 'SYNC\r\n', failure: null };
}
