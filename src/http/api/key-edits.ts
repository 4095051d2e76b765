/** Creates, renames or deletes a key, and changes its TTL or that of a field. */
import { HttpError } from '../errors.js';
import { listOf } from '../replies.js';
import { storeCommand } from './element-edits.js';
import type { Endpoint } from './input.js';
import { openKey } from './keys.js';
import { askWrite, KEY_MISSING, writeIfUnchanged } from './writes.js';

const NAME_TAKEN = 'A key of this name exists. Nothing was saved.';
const OTHER_SLOT =
  'In a cluster, the new name must be in the same hash slot, as it is with the same {tag}. Nothing was changed.';

export const createKey: Endpoint<'create'> = async (session, input) => {
  const command = storeCommand(input);
  const key = input.bytes('key');
  const node = await openKey(session, key, input.number('db'));
  return writeIfUnchanged(node, key, async () => {
    if ((await node.ask(['TYPE', key])) !== 'none') throw new HttpError(409, NAME_TAKEN);
    return [command];
  });
};

export const renameKey: Endpoint<'rename'> = async (session, input) => {
  const [key, to] = [input.requiredBytes('key'), input.requiredBytes('to')];
  const node = await openKey(session, key, input.number('db'));
  if (session.clustered) {
    const [slot, newSlot] = await node.askAll([key, to].map((name) => ['CLUSTER', 'KEYSLOT', name]));
    if (slot !== newSlot) throw new HttpError(400, OTHER_SLOT);
  }
  if ((await node.ask(['TYPE', key])) === 'none') throw new HttpError(409, KEY_MISSING);
  if (key !== to && (await askWrite(node, ['RENAMENX', key, to])) === 0) throw new HttpError(409, NAME_TAKEN);
  return null;
};

export const deleteKey: Endpoint<'delete'> = async (session, input) => {
  const key = input.requiredBytes('key');
  const node = await openKey(session, key, input.number('db'));
  if ((await askWrite(node, ['UNLINK', key])) === 0) throw new HttpError(409, KEY_MISSING);
  return null;
};

export const setTtl: Endpoint<'expire'> = async (session, input) => {
  const key = input.requiredBytes('key');
  const seconds = input.flag('persist') ? null : input.number('seconds');
  // EXPIRE with 0 would delete the key.
  if (seconds !== null && (seconds < 1 || !Number.isInteger(seconds)))
    input.invalid('seconds', 'a whole number above 0');
  const node = await openKey(session, key, input.number('db'));
  if (input.has('field')) {
    const change = seconds === null ? ['HPERSIST', key] : ['HEXPIRE', key, seconds];
    const [result] = listOf(await askWrite(node, [...change, 'FIELDS', 1, input.bytes('field')]));
    if (result === -2) throw new HttpError(409, 'The field no longer exists.');
    return null;
  }
  const args = seconds === null ? ['PERSIST', key] : ['EXPIRE', key, seconds];
  if ((await askWrite(node, args)) === 1) return null;
  // PERSIST also replies 0 for a key that has no TTL.
  if (seconds === null && (await node.ask(['TYPE', key])) !== 'none') return null;
  throw new HttpError(409, KEY_MISSING);
};
