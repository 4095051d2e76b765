/**
 * A value that is longer than V8's longest string, such as a full 512 MB bitmap. A script can measure it, read parts of it, pass it
 * to a command and return it. Other string operations fail with HUGE_STRING_ERROR.
 */

import { reserveString } from './allocation.js';
import { LuaObject } from './value.js';

export const HUGE_STRING_ERROR = 'this operation does not support strings of more than 536870888 bytes';

let interned: WeakRef<HugeString>[] = [];

export class HugeString extends LuaObject {
  private constructor(readonly bytes: Buffer) {
    super('string');
  }

  /**
   * Returns the existing object for equal bytes. Equal huge strings are thus identical, so they compare equal
   * as operands and as table keys.
   */
  static of(bytes: Buffer): HugeString {
    interned = interned.filter((each) => each.deref() !== undefined);
    const known = interned.find((each) => each.deref()!.bytes.equals(bytes));
    if (known !== undefined) return known.deref()!;
    const created = new HugeString(bytes);
    interned.push(new WeakRef(created));
    return created;
  }

  get length(): number {
    return this.bytes.length;
  }

  charCodeAt(index: number): number {
    return this.bytes[index]!;
  }

  slice(start: number, end: number): string {
    const part = this.bytes.subarray(start, end);
    reserveString(part.length);
    return part.toString('latin1');
  }
}
