/** Reads and compares the value and deadline of a key. */
import { monotonicMs } from '../../base/clock.js';
import { ReplyError } from '../../base/reply-reader.js';
import { NodeError } from '../../client/errors.js';
import { quote } from '../../config/quoting.js';
import { openAddon } from '../../native/addon.js';
import { type Deployment, type KeyName, type Reply, text } from './deployment.js';

export const NO_DEADLINE = '-1';
export const ANOTHER_VALUE = 'has another value on the target';
export const ONLY_ON_TARGET = 'exists only on the target';

export interface KeyState {
  /** A DUMP payload; null if the key does not exist. */
  readonly data: Buffer | null;
  /** Unix time in milliseconds. */
  readonly deadline: string;
}

/** By how much a deadline on the target may precede or exceed that on the source. */
export interface DeadlineTolerance {
  readonly earlyMs: number;
  readonly lateMs: number;
}

export const EXACT: DeadlineTolerance = { earlyMs: 0, lateMs: 0 };

const FOOTER_BYTES = 10;
/** RDB type bytes from this value up mean different things in Redis and Valkey. */
const FIRST_FOREIGN_TYPE = 22;

export const describeKey = ({ db, key }: KeyName): string =>
  `'${quote(key.slice(0, 128)).slice(1, -1)}' in database ${db}`;

export const hasExpired = (deadline: string, now: number): boolean =>
  deadline !== NO_DEADLINE && Number(deadline) <= now;

export const needsValkey9 = (payload: Buffer): boolean => payload[0]! >= FIRST_FOREIGN_TYPE;

/** In a cluster it has the key's slot. It is the same in every run, so that a repeated restore removes what was left. */
export function temporaryName(key: string, isClustered: boolean, purpose = 'restoring'): string {
  const addon = openAddon();
  const slot = addon.keySlot(key);
  for (let i = 0; ; i++) {
    const name = `${key}:kvasir-${purpose}-${i.toString(36)}`;
    if (!isClustered || addon.keySlot(name) === slot) return name;
  }
}

/** Whether an interrupted restore has left this key, which holds a part of another's value. */
export function isUnfinishedKey(name: string): boolean {
  const key = /^(.*):kvasir-restoring-[0-9a-z]+$/s.exec(name)?.[1];
  return key !== undefined && [false, true].some((isClustered) => temporaryName(key, isClustered) === name);
}

/** Before version 7, Redis has no PEXPIRETIME, and replicates TTLs instead of deadlines. */
export const hasRelativeTtls = ({ version }: Deployment): boolean => version < 7;

export const deadlineCommand = (deployment: Deployment): string =>
  hasRelativeTtls(deployment) ? 'PTTL' : 'PEXPIRETIME';

/**
 * Builds a KeyState from the replies to DUMP and deadlineCommand(). They must have just arrived, because a
 * TTL is added to the current time.
 */
export function toKeyState(deployment: Deployment, dump: Reply, time: Reply): KeyState {
  const deadline = text(
    hasRelativeTtls(deployment) && Number(time) >= 0 ? deployment.now() + Number(time) : time,
  );
  return { data: time === -2 ? null : (dump as Buffer | null), deadline };
}

export async function readKey(deployment: Deployment, { db, key }: KeyName): Promise<KeyState> {
  const shard = deployment.shardOf(key);
  const start = monotonicMs();
  // DUMP is last, for the reason in value-reader.ts.
  const [time, dump] = await Promise.all([
    shard.ask([deadlineCommand(deployment), key], db),
    shard.ask(['DUMP', key], db),
  ]);
  deployment.longestReadMs = Math.max(deployment.longestReadMs, Math.ceil(monotonicMs() - start));
  return toKeyState(deployment, dump, time);
}

/** Whether Shard.ask() has failed because the server forbids or lacks the command, or forbids its key. */
export const isRefusal = (error: unknown): boolean =>
  error instanceof NodeError && /(^|: )(NOPERM|ERR unknown command)/.test(error.detail);

/** Null if the server refuses. */
export const readKeyIfAllowed = (deployment: Deployment, name: KeyName): Promise<KeyState | null> =>
  readKey(deployment, name).catch((error: unknown) => {
    if (!isRefusal(error)) throw error;
    return null;
  });

export const isRefusedCommand = (reply: unknown): boolean =>
  reply instanceof ReplyError && /^(NOPERM .*command|ERR unknown command)/.test(reply.message);

/** Says how the target differs, or returns null. Keys and fields that have expired at `now` count as absent. */
export function compareStates(
  source: KeyState,
  target: KeyState,
  now: number,
  tolerance: DeadlineTolerance = EXACT,
): string | null {
  const sameDeadline = deadlinesMatch(source.deadline, target.deadline, tolerance);
  if (sameDeadline && sameBody(source.data, target.data)) return null;
  const [expected, actual] = [source, target].map(({ data, deadline }) =>
    data === null || hasExpired(deadline, now) ? '' : openAddon().payloadDigest(data, now),
  );
  if (expected === '')
    return actual === '' || hasExpired(target.deadline, now + tolerance.lateMs) ? null : ONLY_ON_TARGET;
  if (actual === '')
    return hasExpired(source.deadline, now + tolerance.earlyMs) ? null : 'is missing on the target';
  if (expected === undefined || expected !== actual) return ANOTHER_VALUE;
  return sameDeadline ? null : 'has another deadline on the target';
}

function deadlinesMatch(source: string, target: string, { earlyMs, lateMs }: DeadlineTolerance): boolean {
  if (source === target) return true;
  if (source === NO_DEADLINE || target === NO_DEADLINE) return false;
  const late = Number(BigInt(target) - BigInt(source));
  return -earlyMs <= late && late <= lateMs;
}

function sameBody(a: Buffer | null, b: Buffer | null): boolean {
  return (
    a !== null &&
    b !== null &&
    !needsValkey9(a) &&
    a.compare(b, 0, b.length - FOOTER_BYTES, 0, a.length - FOOTER_BYTES) === 0
  );
}
