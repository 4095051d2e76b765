/** Creates or deletes a key, changes its TTL, and replaces an element unless it has changed since it was read. */
import { createHash } from 'node:crypto';
import { ReplyError } from '../../base/reply-reader.js';
import type { Argument, Connection, Value } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import { HttpError } from '../errors.js';
import { listOf } from '../replies.js';
import type { Session } from '../session.js';
import { type Bytes, type CreatableType, type ElementName, MAX_WHOLE_BYTES } from './contract.js';
import { EDITORS, type Editor, type ElementAddress } from './elements.js';
import type { Endpoint, Input } from './input.js';
import { openKey } from './keys.js';
import { sendWrite } from './writes.js';

/** A write to another element of the key also aborts the transaction, which is then tried again. */
const MAX_ATTEMPTS = 20;
const TOO_LARGE = `The console edits values of up to ${MAX_WHOLE_BYTES / 1024} KB. Use a client for this one.`;
const KEY_MISSING = 'The key no longer exists.';
const CHANGED = 'The value has changed since it was shown. Nothing was saved.';

interface Target extends ElementAddress {
  readonly type: string;
  readonly editor: Editor;
}

const digestOf = (bytes: Bytes): string => createHash('sha256').update(bytes, 'latin1').digest('hex');

function orThrow(node: Connection, reply: Value): Value {
  if (reply instanceof ReplyError) throw new NodeError(node.name, reply.message);
  return reply;
}

async function openTarget(session: Session, input: Input<ElementName>): Promise<Target> {
  const type = input.bytes('type');
  const editor = EDITORS.get(type) ?? input.invalid('type', `one of ${[...EDITORS.keys()].join(', ')}`);
  const key = input.requiredBytes('key');
  const element = input.has('element') ? input.bytes('element') : null;
  return { node: await openKey(session, key, input.number('db')), key, element, type, editor };
}

/** @throws HttpError unless the element exists and can be returned whole. */
async function readWhole(target: Target): Promise<Bytes> {
  const type = await target.node.ask(['TYPE', target.key]);
  if (type === 'none') throw new HttpError(409, KEY_MISSING);
  if (type !== target.type) throw new HttpError(409, `The key now has the type ${type}.`);
  const bytes = await target.editor.read(target);
  if (bytes === null) throw new HttpError(409, 'The element no longer exists.');
  if (String(bytes).length > MAX_WHOLE_BYTES) throw new HttpError(413, TOO_LARGE);
  return String(bytes);
}

/** Returns false if a watched key has changed. */
async function commit(node: Connection, commands: readonly Argument[][]): Promise<boolean> {
  // Not pipelined: if MULTI were refused, the commands would run at once and unconditionally.
  await node.ask(['MULTI']);
  const replies = await Promise.all([...commands, ['EXEC']].map((args) => sendWrite(node, args)));
  const results = replies.map((reply) => orThrow(node, reply)).at(-1);
  if (results === null) return false;
  const [first] = listOf(results).map((result) => orThrow(node, result));
  if (commands[0]![0] === 'HSETEX' && first === 0) throw new HttpError(409, 'The field has expired.');
  return true;
}

export const readElement: Endpoint<'element'> = async (session, input) => {
  const target = await openTarget(session, input);
  await target.node.request(['CLIENT', 'NO-TOUCH', 'ON']);
  const bytes = await readWhole(target);
  return { bytes, digest: digestOf(bytes) };
};

export const replaceElement: Endpoint<'replace'> = async (session, input) => {
  const digest = input.requiredBytes('digest');
  const value = input.base64('value');
  if (value.length > MAX_WHOLE_BYTES) throw new HttpError(413, TOO_LARGE);
  const target = await openTarget(session, input);
  const { node, key, editor } = target;
  try {
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      await node.ask(['WATCH', key]);
      const current = await readWhole(target);
      if (digestOf(current) !== digest) throw new HttpError(409, CHANGED);
      if (current === value || (await commit(node, await editor.replace(target, value)))) return null;
    }
  } finally {
    // The connection returns to the pool, where it should not count as a watching client.
    await node.request(['UNWATCH']).catch(() => {});
  }
  throw new HttpError(409, 'Other clients write to this key too often. Nothing was saved; use a command.');
};

export const createKey: Endpoint<'create'> = async (session, input) => {
  const key = input.requiredBytes('key');
  const value = input.base64('value');
  if (value.length > MAX_WHOLE_BYTES) throw new HttpError(413, TOO_LARGE);
  const label = input.bytes('label');
  const commands: Record<CreatableType, Argument[]> = {
    string: ['SET', key, value],
    hash: ['HSET', key, label, value],
    list: ['RPUSH', key, value],
    set: ['SADD', key, value],
    zset: ['ZADD', key, label, value],
    stream: ['XADD', key, '*', label, value],
    'ReJSON-RL': ['JSON.SET', key, '$', value],
  };
  const type = input.bytes('type');
  if (!Object.hasOwn(commands, type)) input.invalid('type', `one of ${Object.keys(commands).join(', ')}`);
  const node = await openKey(session, key, input.number('db'));
  try {
    await node.ask(['WATCH', key]);
    if ((await node.ask(['TYPE', key])) === 'none' && (await commit(node, [commands[type as CreatableType]])))
      return null;
  } finally {
    await node.request(['UNWATCH']).catch(() => {});
  }
  throw new HttpError(409, 'A key of this name exists. Nothing was saved.');
};

export const deleteKey: Endpoint<'delete'> = async (session, input) => {
  const key = input.requiredBytes('key');
  const node = await openKey(session, key, input.number('db'));
  if (orThrow(node, await sendWrite(node, ['UNLINK', key])) === 0) throw new HttpError(409, KEY_MISSING);
  return null;
};

export const setTtl: Endpoint<'expire'> = async (session, input) => {
  const key = input.requiredBytes('key');
  const seconds = input.flag('persist') ? null : input.number('seconds');
  // EXPIRE with 0 would delete the key.
  if (seconds !== null && (seconds < 1 || !Number.isInteger(seconds)))
    input.invalid('seconds', 'a whole number above 0');
  const node = await openKey(session, key, input.number('db'));
  const args = seconds === null ? ['PERSIST', key] : ['EXPIRE', key, seconds];
  if (orThrow(node, await sendWrite(node, args)) === 1) return null;
  // PERSIST also replies 0 for a key that has no TTL.
  if (seconds === null && (await node.ask(['TYPE', key])) !== 'none') return null;
  throw new HttpError(409, KEY_MISSING);
};
