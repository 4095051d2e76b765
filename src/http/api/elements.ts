/** For each type, how to read one editable element whole, and the commands that replace it and keep every TTL, or remove it. */
import { randomUUID } from 'node:crypto';
import { ReplyError } from '../../base/reply-reader.js';
import type { Argument, Connection, Value } from '../../client/connection.js';
import { HttpError } from '../errors.js';
import { countOf, listOf } from '../replies.js';
import { type Bytes, MAX_WHOLE_BYTES } from './contract.js';
import { isJsonArray, jsonPath, jsonText } from './json-values.js';

export interface ElementAddress {
  readonly node: Connection;
  readonly key: Bytes;
  /** A field, index or member; null for a whole string or document. */
  readonly element: Bytes | null;
}

export interface Editor {
  /** Null if the element does not exist. May stop after MAX_WHOLE_BYTES + 1 bytes. */
  read(address: ElementAddress): Promise<Value>;
  /** The commands of the transaction. Called while the key is watched. */
  replace(address: ElementAddress, value: Bytes): Promise<Argument[][]>;
  /** Whether `element` is an index, which names another element after an insertion or a removal. */
  readonly isPosition?: (address: ElementAddress) => Promise<boolean>;
  /** As replace(). */
  readonly remove?: (address: ElementAddress) => Argument[][];
}

function required(element: Bytes | null): Bytes {
  if (element === null) throw new HttpError(400, 'element: expected a field, index or member.');
  return element;
}

async function hasFieldTtl({ node, key, element }: ElementAddress): Promise<boolean> {
  const reply = await node.request(['HPTTL', key, 'FIELDS', 1, required(element)]);
  // -2 means that the field has just expired. It counts as a TTL, so that FXX refuses the write.
  if (!(reply instanceof ReplyError)) return listOf(reply)[0] !== -1;
  // A server without the command has no field TTLs. After any other error, the field may have one.
  if (reply.message.startsWith('ERR unknown command')) return false;
  throw new HttpError(403, `The edit could drop the field's TTL, because HPTTL failed: ${reply.message}`);
}

const string: Editor = {
  read: ({ node, key }) => node.ask(['GETRANGE', key, 0, MAX_WHOLE_BYTES]),
  replace: async ({ key }, value) => [['SET', key, value, 'KEEPTTL']],
};

const hash: Editor = {
  read: ({ node, key, element }) => node.ask(['HGET', key, required(element)]),
  async replace(address, value) {
    const field = required(address.element);
    // WATCH may not notice that a field has expired. FXX prevents recreating such a field without its TTL.
    return (await hasFieldTtl(address))
      ? [['HSETEX', address.key, 'FXX', 'KEEPTTL', 'FIELDS', 1, field, value]]
      : [['HSET', address.key, field, value]];
  },
  remove: ({ key, element }) => [['HDEL', key, required(element)]],
};

const list: Editor = {
  isPosition: async () => true,
  read: ({ node, key, element }) => node.ask(['LINDEX', key, required(element)]),
  replace: async ({ key, element }, value) => [['LSET', key, required(element), value]],
  // LREM finds an element by its value, which other elements may share.
  remove({ key, element }) {
    const unique = `removed:${randomUUID()}`;
    return [
      ['LSET', key, required(element), unique],
      ['LREM', key, 1, unique],
    ];
  },
};

const set: Editor = {
  read: async ({ node, key, element }) =>
    (await node.ask(['SISMEMBER', key, required(element)])) === 1 ? element : null,
  async replace({ node, key, element }, value) {
    if ((await node.ask(['SISMEMBER', key, value])) === 1)
      throw new HttpError(400, 'The set already has this member. Nothing was changed.');
    // Add before removing, so that the set is never empty. An empty set would be deleted, and lose its TTL.
    return [
      ['SADD', key, value],
      ['SREM', key, required(element)],
    ];
  },
  remove: ({ key, element }) => [['SREM', key, required(element)]],
};

/** The editable part of a member is its score. */
const sortedSet: Editor = {
  read: ({ node, key, element }) => node.ask(['ZSCORE', key, required(element)]),
  replace: async ({ key, element }, score) => [['ZADD', key, 'XX', score, required(element)]],
  remove: ({ key, element }) => [['ZREM', key, required(element)]],
};

const json: Editor = {
  isPosition: async ({ node, key, element }) => element !== null && isJsonArray(node, key),
  read: async ({ node, key, element }) => jsonText(node, key, await jsonPath(node, key, element)),
  async replace({ node, key, element }, value) {
    const path = await jsonPath(node, key, element);
    const write = ['JSON.SET', key, path, value];
    // JSON.SET at the root removes the TTL.
    const expiry = path === '$' ? await node.ask(['PEXPIRETIME', key]) : null;
    return countOf(expiry) === null ? [write] : [write, ['PEXPIREAT', key, String(expiry)]];
  },
};

export const EDITORS: ReadonlyMap<string, Editor> = new Map([
  ['string', string],
  ['hash', hash],
  ['list', list],
  ['set', set],
  ['zset', sortedSet],
  ['ReJSON-RL', json],
]);
