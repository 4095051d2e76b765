/** Reads, replaces, adds and removes one element of a key. */
import type { Argument, Connection } from '../../client/connection.js';
import { HttpError } from '../errors.js';
import type { Session } from '../session.js';
import {
  type Bytes,
  type CreatableType,
  type ElementName,
  MAX_WHOLE_BYTES,
  type NewElement,
} from './contract.js';
import { EDITORS, type Editor, type ElementAddress } from './elements.js';
import type { Endpoint, Input } from './input.js';
import { digestOf, openKey } from './keys.js';
import { KEY_MISSING, writeIfUnchanged } from './writes.js';

const TOO_LARGE = `The console edits values of up to ${MAX_WHOLE_BYTES / 1024} KB. Use a client for this one.`;
const CHANGED = 'The value has changed since it was shown. Nothing was saved.';
const SHIFTED = 'This element has changed or moved since it was shown. Refresh the key and choose it again.';
const ELEMENT_MISSING = 'The element no longer exists.';

interface Target extends ElementAddress {
  readonly type: string;
  readonly editor: Editor;
  /** Of the value that the user has seen. Null if the request does not say. */
  readonly shownDigest: string | null;
}

async function openTarget(session: Session, input: Input<ElementName>): Promise<Target> {
  const type = input.bytes('type');
  const editor = EDITORS.get(type) ?? input.invalid('type', `one of ${[...EDITORS.keys()].join(', ')}`);
  const key = input.requiredBytes('key');
  const element = input.has('element') ? input.bytes('element') : null;
  const shownDigest =
    input.bytes('shownDigest') || (input.has('shown') ? digestOf(input.bytes('shown')) : null);
  return { node: await openKey(session, key, input.number('db')), key, element, type, editor, shownDigest };
}

async function requireType(node: Connection, key: Bytes, expected: string): Promise<void> {
  const type = await node.ask(['TYPE', key]);
  if (type === 'none') throw new HttpError(409, KEY_MISSING);
  if (type !== expected) throw new HttpError(409, `The key now has the type ${type}.`);
}

/**
 * Every read and write of an existing element goes through this. An index counts only with the value that was shown there.
 * @throws HttpError unless the element exists and is the one that was shown.
 */
async function readShown(target: Target): Promise<{ bytes: Bytes; isPosition: boolean }> {
  await requireType(target.node, target.key, target.type);
  const reply = await target.editor.read(target);
  if (reply === null) throw new HttpError(409, ELEMENT_MISSING);
  const bytes = String(reply);
  const isPosition = (await target.editor.isPosition?.(target)) ?? false;
  if (target.shownDigest === null ? isPosition : target.shownDigest !== digestOf(bytes))
    throw new HttpError(409, isPosition ? SHIFTED : CHANGED);
  return { bytes, isPosition };
}

function requireEditable(bytes: Bytes): Bytes {
  if (bytes.length > MAX_WHOLE_BYTES) throw new HttpError(413, TOO_LARGE);
  return bytes;
}

export const readElement: Endpoint<'element'> = async (session, input) => {
  const target = await openTarget(session, input);
  await target.node.request(['CLIENT', 'NO-TOUCH', 'ON']);
  const { bytes, isPosition } = await readShown(target);
  return { bytes: requireEditable(bytes), digest: digestOf(bytes), isPosition };
};

export const replaceElement: Endpoint<'replace'> = async (session, input) => {
  const digest = input.requiredBytes('digest');
  const value = requireEditable(input.base64('value'));
  const target = await openTarget(session, input);
  return writeIfUnchanged(target.node, target.key, async () => {
    const current = requireEditable(
      (await readShown({ ...target, shownDigest: target.shownDigest ?? digest })).bytes,
    );
    if (digestOf(current) !== digest) throw new HttpError(409, CHANGED);
    return current === value ? [] : target.editor.replace(target, value);
  });
};

export const removeElement: Endpoint<'remove'> = async (session, input) => {
  const target = await openTarget(session, input);
  const remove = target.editor.remove ?? input.invalid('type', 'hash, list, set or zset');
  return writeIfUnchanged(target.node, target.key, async () => {
    await readShown(target);
    return remove(target);
  });
};

/** The command that stores the element, whether or not its key exists. */
export function storeCommand(input: Input<NewElement>): Argument[] {
  const key = input.requiredBytes('key');
  const value = requireEditable(input.base64('value'));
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
  return commands[type as CreatableType];
}

export const addElement: Endpoint<'add'> = async (session, input) => {
  const command = storeCommand(input);
  const [key, type] = [input.bytes('key'), input.bytes('type')];
  if (type === 'string' || type === 'ReJSON-RL') input.invalid('type', 'hash, list, set, zset or stream');
  const node = await openKey(session, key, input.number('db'));
  const element = type === 'hash' ? input.bytes('label') : input.base64('value');
  const hasNames = type !== 'list' && type !== 'stream';
  return writeIfUnchanged(node, key, async () => {
    await requireType(node, key, type);
    if (hasNames && (await EDITORS.get(type)!.read({ node, key, element })) !== null)
      throw new HttpError(409, `This ${type === 'hash' ? 'field' : 'member'} exists. Nothing was saved.`);
    return [command];
  });
};
