import { printable } from '../../base/printable.js';
import { openAddon } from '../../native/addon.js';
import type { Deployment, KeyRequest } from './deployment.js';
import type { KeyName, Reply } from './shard.js';

export const NO_DEADLINE = '-1';
export const ANOTHER_VALUE = 'has another value on the target';
export const OTHER_DELIVERY_COUNTS = 'has other delivery counts on the target';
export const ONLY_ON_TARGET = 'exists only on the target';
export const MISSING = 'is missing on the target';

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

/** A DUMP payload ends with its RDB version and a checksum. */
export const FOOTER_BYTES = 10;
/** RDB type bytes from this value up mean different things in Redis and Valkey. */
const FIRST_FOREIGN_TYPE = 22;

export const describeKey = ({ db, key }: KeyName): string =>
  `'${printable(key.slice(0, 128))}' in database ${db}`;

export const hasExpired = (deadline: string, now: number): boolean =>
  deadline !== NO_DEADLINE && Number(deadline) <= now;

export const needsValkey9 = (payload: Buffer): boolean => payload[0]! >= FIRST_FOREIGN_TYPE;

/** In a cluster it has the key's slot, in any database. It is the same in every run, so that a repeated restore removes what was left. */
export function temporaryName(key: string, isClustered: boolean, purpose = 'restoring'): string {
  const addon = openAddon();
  const slot = addon.hashSlot(key);
  for (let i = 0; ; i++) {
    const name = `${key}:kvasir-${purpose}-${i.toString(36)}`;
    if (!isClustered || addon.hashSlot(name) === slot) return name;
  }
}

/** Whether an interrupted restore has left this key, which holds a part of another's value. */
export function isUnfinishedKey(name: string): boolean {
  const key = /^(.*):kvasir-restoring-[0-9a-z]+$/s.exec(name)?.[1];
  return key !== undefined && [false, true].some((isClustered) => temporaryName(key, isClustered) === name);
}

/** Before version 7, Redis has no PEXPIRETIME, and replicates TTLs instead of deadlines. */
export const hasRelativeTtls = ({ version }: Deployment): boolean => version < 7;

const deadlineCommand = (deployment: Deployment): string =>
  hasRelativeTtls(deployment) ? 'PTTL' : 'PEXPIRETIME';

/** From the replies to stateRequests(). They must have just arrived, because a TTL is added to the current time. */
export function toKeyStates(deployment: Deployment, replies: readonly Reply[]): KeyState[] {
  const origin = hasRelativeTtls(deployment) ? deployment.now() : null;
  const states: KeyState[] = [];
  for (let at = 0; at < replies.length; at += 2) {
    const time = replies[at];
    const deadline = origin !== null && Number(time) >= 0 ? origin + Number(time) : time;
    states.push({ data: time === -2 ? null : (replies[at + 1] as Buffer | null), deadline: `${deadline}` });
  }
  return states;
}

/** DUMP is last, for the reason in value-reader.ts. */
export const stateRequests = (deployment: Deployment, names: readonly KeyName[]): KeyRequest[] => {
  const command = deadlineCommand(deployment);
  const requests: KeyRequest[] = [];
  for (const { db, key } of names)
    requests.push({ db, key, args: [command, key] }, { db, key, args: ['DUMP', key] });
  return requests;
};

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
  if (actual === '') return hasExpired(source.deadline, now + tolerance.earlyMs) ? null : MISSING;
  if (expected === undefined || !actual?.startsWith(expected.slice(0, expected.length / 2)))
    return ANOTHER_VALUE;
  if (!sameDeadline) return 'has another deadline on the target';
  return expected === actual ? null : OTHER_DELIVERY_COUNTS;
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
