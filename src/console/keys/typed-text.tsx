/** Names and values are stored as they are typed, unless the user asks for escapes. */
import type { VNode } from 'preact';
import type { Bytes } from '../../http/api/contract.js';
import { encodeUtf8, parseEscapes } from '../bytes.js';
import type { ReadField } from '../components/controls.js';

export function EscapesChoice({ isOn = false }: { isOn?: boolean }): VNode {
  return (
    <label class="row muted">
      <input type="checkbox" name="escapes" defaultChecked={isOn} />
      <span>
        Read <code>{String.raw`\xff \n \r \t \\`}</code> as escapes
      </span>
    </label>
  );
}

/** Reads a control of a form that has an EscapesChoice. @throws Error for an invalid escape. */
export function readTyped(field: ReadField, name: string): Bytes {
  return field('escapes') === '' ? encodeUtf8(field(name)) : parseEscapes(field(name));
}
