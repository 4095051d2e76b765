/** The server's side of passing nested values as a sequence of primitives (boundary.ts). realm.ts has the library's side. */
import type { ReplyValue } from '../../native/scripts.js';
import { replaceCharacters } from '../lua/long-text.js';
import { BoundaryError, type Primitive } from './boundary.js';
import type { ResultPart, Shape } from './realm.js';

/** Reads out a command's reply, depth first. */
export class ReplyCursor {
  /** Describes the last value for which undefined was returned. */
  shape: Shape = 0;
  readonly #open: { readonly items: readonly ReplyValue[]; next: number }[] = [];

  /** Returns the value, or undefined for an error or a collection. next() then returns a collection's items. */
  open(reply: ReplyValue): Primitive {
    if (typeof reply !== 'object' || reply === null) return reply;
    if ('ok' in reply) return reply.ok;
    if (Array.isArray(reply)) return this.#enter(reply, reply.length);
    if ('set' in reply) return this.#enter(reply.set, reply.set.length);
    if ('map' in reply) return this.#enter(reply.map, -1 - reply.map.length / 2);
    if ('double' in reply) return reply.double;
    if ('bigNumber' in reply) return BigInt(reply.bigNumber);
    if ('verbatim' in reply) return reply.verbatim;
    this.shape = reply.err;
    return undefined;
  }

  next(): Primitive {
    const collection = this.#open.at(-1);
    if (collection === undefined) return null;
    const item = collection.items[collection.next++]!;
    if (collection.next === collection.items.length) this.#open.pop();
    return this.open(item);
  }

  /** Drops what a library has left unread. */
  clear(): void {
    if (this.#open.length > 0) this.#open.length = 0;
  }

  #enter(items: readonly ReplyValue[], shape: number): undefined {
    if (items.length > 0) this.#open.push({ items, next: 0 });
    this.shape = shape;
  }
}

/** Assembles a function's result. The library can influence every part, so each is checked. */
export class ResultBuilder {
  /** The items of the innermost open collection. At first it is a list that holds the result itself. */
  #items: ReplyValue[] = [];
  readonly #outer: ReplyValue[][] = [];

  /** @param bytesOf converts text to bytes */
  constructor(private readonly bytesOf: (text: string) => string) {}

  add(part: ResultPart, value: Primitive): void {
    switch (part) {
      case 'value':
        this.#items.push(this.#scalar(value));
        break;
      case 'bytes':
        this.#items.push(`${value}`);
        break;
      case 'ok':
        this.#items.push({ ok: this.#line(value) });
        break;
      case 'err':
        this.#items.push({ err: this.#line(value) });
        break;
      case 'begin':
        this.#outer.push(this.#items);
        this.#items = [];
        break;
      case 'discard':
        this.clear();
        break;
      default:
        this.#end(part);
    }
  }

  /** Precondition: every collection has ended. */
  get value(): ReplyValue {
    return this.#items[0] ?? null;
  }

  clear(): void {
    if (this.#items.length > 0) this.#items = [];
    if (this.#outer.length > 0) this.#outer.length = 0;
  }

  #line(value: Primitive): string {
    return replaceCharacters(this.bytesOf(`${value}`), /[\r\n]+/g, () => ' ');
  }

  #scalar(value: Primitive): ReplyValue {
    if (typeof value === 'string') return this.bytesOf(value);
    // Adding 0 turns -0 into 0.
    if (typeof value === 'number') return Number.isSafeInteger(value) ? value + 0 : { double: value };
    if (typeof value !== 'bigint') return value ?? null;
    return Number.isSafeInteger(Number(value)) ? Number(value) : { bigNumber: `${value}` };
  }

  #end(kind: 'array' | 'map' | 'set'): void {
    const items = this.#items;
    const outer = this.#outer.pop();
    if (outer === undefined || (kind === 'map' && items.length % 2 !== 0))
      throw new BoundaryError('the result is malformed');
    outer.push(kind === 'array' ? items : kind === 'map' ? { map: items } : { set: items });
    this.#items = outer;
  }
}
