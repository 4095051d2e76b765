/**
 * The second connection of a full synchronisation over two channels (docs/internals/replication-protocol.md),
 * up to where the data set comes: what is
 * asked on it, and what the answers mean. The stream begins on the first one where the data set was taken, and is kept
 * until that is loaded.
 */

import { command } from './command.js';
import type { DataChannel, DataQuestion, ReplicaWorld } from './replica-link.js';

export const NEW_CHANNEL: DataChannel = { questions: [], snapshot: null, streaming: false, loaded: false };

export interface DataAnswer {
  readonly channel: DataChannel;
  /** To be sent. */
  readonly bytes: string;
  /** What went wrong: the log, and with it the end of the synchronisation. */
  readonly failure: { readonly level: 'notice' | 'warning'; readonly text: string } | null;
}

/** What is sent first. */
export function openDataChannel(world: ReplicaWorld): DataAnswer {
  const questions: DataQuestion[] = ['options'];
  let bytes = command(
    'REPLCONF',
    ...['capa', 'eof', 'rdb-only', '1', 'rdb-channel', '1'],
    ...['listening-port', String(world.port), 'version', world.version],
  );
  if (world.address !== null) {
    questions.push('address');
    bytes += command('REPLCONF', 'ip-address', world.address);
  }
  if (world.password !== null) {
    questions.unshift('auth');
    bytes = authentication(world) + bytes;
  }
  return { channel: { ...NEW_CHANNEL, questions }, bytes, failure: null };
}

/** AUTH, as primaryuser and primaryauth say. */
export function authentication({ user, password }: ReplicaWorld): string {
  const words = user === null ? [password ?? ''] : [user, password ?? ''];
  return command('AUTH', ...words);
}

/** A line has come that is not part of the data set. */
export function answeredOnDataChannel(channel: DataChannel, text: string): DataAnswer {
  const [question, ...rest] = channel.questions;
  const failed = (level: 'notice' | 'warning', why: string): DataAnswer => ({
    channel,
    bytes: '',
    failure: { level, text: `Dual channel replication: ${why}: ${text}` },
  });
  if (question === 'snapshot') {
    // Nothing to say yet.
    if (text === '') return { channel, bytes: '', failure: null };
    const match = /^\$ENDOFF:(-?\d+) ([^ ]{40}) (-?\d+) (\d+)/.exec(text);
    if (match === null) return failed('warning', 'Received unexpected $ENDOFF response');
    const [, offset, id, db, client] = match as unknown as [string, string, string, string, string];
    const snapshot = { id, offset: Number(offset), db: Math.max(0, Number(db)), client };
    return { channel: { ...channel, questions: [], snapshot }, bytes: '', failure: null };
  }
  if (text.startsWith('-')) {
    if (question === 'auth') return failed('warning', 'Unable to AUTH to Primary');
    if (question === 'address') return failed('warning', 'Primary rejected REPLCONF ip-address');
    return failed(
      'notice',
      'Server does not support sync with offset, dual channel sync approach cannot be used',
    );
  }
  if (rest.length > 0) return { channel: { ...channel, questions: rest }, bytes: '', failure: null };
  return { channel: { ...channel, questions: ['snapshot'] }, bytes: 'SYNC\r\n', failure: null };
}
