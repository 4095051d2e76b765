/** Reads and compares the value and deadline of a key. */
import { quote } from '../../config/quoting.js';
import { openAddon } from '../../native/addon.js';
import { type Deployment, type KeyName, type Reply, text } from './deployment.js';

export const NO_DEADLINE = '-1';

export interface KeyState {
  /** A DUMP payload; null if the key does not exist. */
  readonly data: Buffer | null;
  /** Unix time in milliseconds. */
  readonly deadline: string;
  /** The deadline was computed from a TTL. */
  readonly approximate?: boolean;
}

const FOOTER_BYTES = 10;
/** From this type on, equal bytes mean different things in Redis and Valkey. */
const FIRST_FOREIGN_TYPE = 22;

export const describeKey = ({ db, key }: KeyName): string =>
  `'${quote(key.slice(0, 128)).slice(1, -1)}' in database ${db}`;

export const hasExpired = (deadline: string, now: number = Date.now()): boolean =>
  deadline !== NO_DEADLINE && Number(deadline) <= now;

export const needsValkey9 = (payload: Buffer): boolean => payload[0]! >= FIRST_FOREIGN_TYPE;

/** PEXPIRETIME came with Redis 7. */
export const deadlineCommand = ({ info }: Deployment): string =>
  Number.parseInt(info.get('redis_version') ?? '', 10) < 7 ? 'PTTL' : 'PEXPIRETIME';

/** From the replies to DUMP and deadlineCommand(). */
export function toKeyState(deployment: Deployment, dump: Reply, time: Reply): KeyState {
  const approximate = deadlineCommand(deployment) === 'PTTL' && Number(time) >= 0;
  const deadline = text(approximate ? Date.now() + Number(time) : time);
  return { data: time === -2 ? null : (dump as Buffer | null), deadline, approximate };
}

export async function readKey(deployment: Deployment, { db, key }: KeyName): Promise<KeyState> {
  const shard = deployment.shardOf(key);
  const [dump, time] = await Promise.all([
    shard.ask(['DUMP', key], db),
    shard.ask([deadlineCommand(deployment), key], db),
  ]);
  return toKeyState(deployment, dump, time);
}

/** Says how the target differs, or returns null. Expired keys and fields count as absent. */
export function compareStates(source: KeyState, target: KeyState): string | null {
  const sameDeadline = source.approximate
    ? target.deadline !== NO_DEADLINE
    : source.deadline === target.deadline;
  if (sameDeadline && sameBody(source.data, target.data)) return null;
  const now = Date.now();
  const [expected, actual] = [source, target].map(({ data, deadline }) =>
    data === null || hasExpired(deadline, now) ? '' : openAddon().payloadDigest(data, now),
  );
  if (expected === '') return actual === '' ? null : 'exists only on the target';
  if (actual === '') return 'is missing on the target';
  if (expected === undefined || expected !== actual) return 'has another value on the target';
  return sameDeadline ? null : 'has another deadline on the target';
}

function sameBody(a: Buffer | null, b: Buffer | null): boolean {
  return (
    a !== null &&
    b !== null &&
    !needsValkey9(a) &&
    a.compare(b, 0, b.length - FOOTER_BYTES, 0, a.length - FOOTER_BYTES) === 0
  );
}
