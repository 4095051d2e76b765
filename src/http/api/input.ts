import { SlotSet, validSlot } from '../../cluster/view/slot-set.js';
import { HttpError } from '../errors.js';
import type { Session } from '../session.js';
import type { Api, Bytes, InputOf, OutputOf } from './contract.js';

export type Endpoint<Name extends keyof Api> = (
  session: Session,
  input: Input<InputOf<Name>>,
) => Promise<OutputOf<Name>>;

const isBytes = (value: unknown): value is Bytes =>
  typeof value === 'string' && !/[\u0100-\uffff]/.test(value);

/** A JSON object that should have the shape `T`. Each accessor validates one member, or throws a 400. */
export class Input<T> {
  readonly #members: Partial<Record<keyof T, unknown>>;

  constructor(json: unknown) {
    if (typeof json !== 'object' || json === null) throw new HttpError(400, 'Expected a JSON object.');
    this.#members = json;
  }

  /** '' if it is absent. */
  bytes(name: keyof T): Bytes {
    const value = this.#members[name] ?? '';
    return isBytes(value) ? value : this.invalid(name, 'a latin1 string');
  }

  has(name: keyof T): boolean {
    return (this.#members[name] ?? null) !== null;
  }

  /** For a name that must not default to '', which is a valid key. */
  requiredBytes(name: keyof T): Bytes {
    return this.has(name) ? this.bytes(name) : this.invalid(name, 'a latin1 string');
  }

  base64(name: keyof T): Bytes {
    const text = this.requiredBytes(name);
    const decoded = Buffer.from(text, 'base64');
    // Node's decoder skips invalid characters, so validate by encoding again.
    return decoded.toString('base64') === text ? decoded.toString('latin1') : this.invalid(name, 'base64');
  }

  /** False if it is absent. */
  flag(name: keyof T): boolean {
    const value = this.#members[name] ?? false;
    return typeof value === 'boolean' ? value : this.invalid(name, 'true or false');
  }

  number(name: keyof T): number {
    const value = this.#members[name];
    return typeof value === 'number' && value >= 0 && value < 2 ** 31
      ? value
      : this.invalid(name, 'a number from 0 to 2147483647');
  }

  words(name: keyof T): Bytes[] {
    const items = this.#array(name);
    return items.every(isBytes) ? items : this.invalid(name, 'latin1 strings');
  }

  objects<Name extends keyof T>(name: Name): Input<T[Name] extends readonly (infer Item)[] ? Item : never>[] {
    return this.#array(name).map((item) => new Input(item));
  }

  /**
   * Reads slot ranges and adds their slots to `taken`. A slot that is already in `taken` is refused, which
   * also bounds the work for a long list of ranges.
   */
  slots(name: keyof T, taken = new SlotSet()): SlotSet {
    const slots = new SlotSet();
    for (const range of this.#array(name)) {
      const [first, last] = Array.isArray(range) ? range : [];
      if (!validSlot(first) || !validSlot(last) || first > last) this.invalid(name, 'ranges within 0-16383');
      for (let slot = first; slot <= last; slot++) {
        if (taken.has(slot)) this.invalid(name, 'ranges that do not overlap');
        taken.add(slot);
        slots.add(slot);
      }
    }
    return slots.count > 0 ? slots : this.invalid(name, 'at least one slot');
  }

  invalid(name: keyof T, expected: string): never {
    throw new HttpError(400, `${String(name)}: expected ${expected}.`);
  }

  #array(name: keyof T): unknown[] {
    const value = this.#members[name];
    return Array.isArray(value) ? value : this.invalid(name, 'an array');
  }
}
