/** What a target needs in order to hold the type of a payload. */

import { KEY_TYPES } from '../../base/key-types.js';
import { ReplyReader } from '../../base/reply-reader.js';
import { needsShortBackLengths, versionNumber } from '../../base/valkey-versions.js';
import { openAddon } from '../../native/addon.js';
import type { DataRecord } from '../../native/import.js';
import type { Deployment } from './deployment.js';
import { ANOTHER_VALUE, compareStates, type KeyState, needsValkey9 } from './key-state.js';

const RDB_TYPE_MODULE = 7;
/** The type byte, and the module's ID as a 64-bit length. */
const MODULE_HEADER_BYTES = 10;

const VECTOR_SET_HEADER = Buffer.from('0781bde72da2bb1eb400', 'hex');

/** Only Kvasir can build one from commands without loss, so any other target gets it by RESTORE. */
export const isVectorSet = (payload: Buffer): boolean =>
  VECTOR_SET_HEADER.equals(payload.subarray(0, MODULE_HEADER_BYTES));

/** A module's ID begins with the nine characters of its type name, in the alphabet of base64url. */
const moduleTypeOf = (payload: Buffer): string =>
  payload.toString('base64url', 2, MODULE_HEADER_BYTES).slice(0, 9);

export const hasModuleType = (payload: Buffer, type: string): boolean =>
  payload[0] === RDB_TYPE_MODULE && moduleTypeOf(payload) === type;

/** By module type, because finding it out converts a whole value. */
const builtByRestore = new Map<string, boolean>();

/** Whether its type has no commands that build a value in pieces. */
export function isBuiltByRestore({ key, data }: DataRecord): boolean {
  if (data[0] !== RDB_TYPE_MODULE) return false;
  const type = moduleTypeOf(data);
  if (!builtByRestore.has(type)) {
    const start = openAddon().payloadCommands(data, key)!.toString('latin1', 0, 16);
    builtByRestore.set(type, /^\*\d\r\n\$7\r\nRESTORE/.test(start));
  }
  return builtByRestore.get(type)!;
}

/** The heads of the listpack elements whose length has two spellings (native/core/persist/rdb/back_lengths.h). */
const AMBIGUOUS_HEADS = ['f0fa3f0000', 'f0faff1f00', 'f0faffff0f'].map((hex) => Buffer.from(hex, 'hex'));
const LEAST_AMBIGUOUS_BYTES = 16_383;
/** The RDB types of hashes, sorted sets, lists, sets and streams that consist of listpacks. */
const LISTPACK_TYPES = new Set([16, 17, 18, 20, 21]);

/** Whether the target may refuse the payload's listpacks. Redis would even store them, and fail when it reads them. */
function mayMisreadListpack({ info }: Deployment, payload: Buffer): boolean {
  if (payload.length <= LEAST_AMBIGUOUS_BYTES || !LISTPACK_TYPES.has(payload[0]!)) return false;
  if (info.kvasir_version !== undefined) return false;
  if (info.valkey_version !== undefined && !needsShortBackLengths(versionNumber(info.valkey_version)))
    return false;
  return AMBIGUOUS_HEADS.some((head) => payload.includes(head));
}

/** Whether the target takes the payload as it is. */
export const fitsRestore = (target: Deployment, data: Buffer, restoreLimit: number): boolean =>
  data.length <= restoreLimit &&
  !mayMisreadListpack(target, data) &&
  (!needsValkey9(data) || Number.parseInt(target.info.valkey_version ?? '', 10) >= 9);

/** Whether the target gets the value by one RESTORE, and not by ordinary commands. */
export async function isRestored(
  target: Deployment,
  record: DataRecord,
  restoreLimit: number,
): Promise<boolean> {
  const { data } = record;
  if (fitsRestore(target, data, restoreLimit)) return true;
  // A value without commands of its own arrives whole anyway, and under another name a series would lose its rules.
  return isVectorSet(data) ? target.lacksCommand('VLOAD') : isBuiltByRestore(record);
}

/** One of each of the commands that build the value, by name. */
export function sampleCommands({ key, data }: DataRecord): Map<string, Buffer[]> {
  const samples = new Map<string, Buffer[]>();
  new ReplyReader((args) => samples.set(String((args as Buffer[])[0]), args as Buffer[])).push(
    openAddon().payloadCommands(data, key)!,
  );
  return samples;
}

export function commandsThatBuild(record: DataRecord): Set<string> {
  const { data } = record;
  if (isVectorSet(data)) return new Set(['VADD']);
  const names = new Set(sampleCommands(record).keys());
  // Every target has RESTORE, so ask for one of the type's own commands.
  const own = names.has('RESTORE') ? KEY_TYPES.get(moduleTypeOf(data))?.summary?.command : undefined;
  return own === undefined ? names : new Set([own]);
}

export const isModuleValue = (payload: Buffer): boolean => payload[0] === RDB_TYPE_MODULE;

/** Equal for the payloads of one type and encoding version. */
export const encodingOf = (payload: Buffer): string =>
  payload.toString('latin1', 0, isModuleValue(payload) ? MODULE_HEADER_BYTES : 1);

/** compareStates() covers only the part of these types that Redis's commands repeat. A copy of a file must equal it in all. */
function differsBeyondDigest({ db, key, data }: DataRecord, present: Buffer, target: Deployment): boolean {
  // Redis does not dump these values as it got them.
  if (!isModuleValue(data) || target.info.valkey_version === undefined) return false;
  if (!['TSDB-TYPE', 'TopK-TYPE', 'TDIS-TYPE'].some((type) => hasModuleType(data, type))) return false;
  const [a, b] = [data, present].map((payload) => Buffer.from(openAddon().convertPayload(payload, key, db)));
  return !a!.equals(b!);
}

/** Says how the target's key differs from the record of a file, or returns null. */
export function compareRecord(record: DataRecord, present: KeyState, target: Deployment): string | null {
  const { db, key, data } = record;
  // A record is not compressed. Converting the target's payload too costs less than two digests.
  const plain =
    present.data && present.data.length < data.length && openAddon().convertPayload(present.data, key, db);
  const difference = compareStates(
    record,
    Buffer.isBuffer(plain) ? { ...present, data: plain } : present,
    target.now(),
  );
  if (difference !== null || present.data === null) return difference;
  return differsBeyondDigest(record, present.data, target) ? ANOTHER_VALUE : null;
}
