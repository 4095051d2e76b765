/** Tracks the subscriptions of a connection, to tell pub/sub messages from replies. */
import { type Frame, itemsOf, textOf, typeOf } from './frame.js';

const CHANGE = /^([ps]?)(un)?subscribe$/;
const MESSAGE = /^[ps]?message$/;

export class Subscriptions {
  /** Channels, patterns and shard channels, by the prefix of their commands. */
  readonly #names: Record<string, Set<string>> = { '': new Set(), p: new Set(), s: new Set() };
  /** The running command, and how many confirmations it still gets. */
  #command = '';
  #unconfirmed = 0;

  get active(): boolean {
    return Object.values(this.#names).some((names) => names.size > 0);
  }

  /** Call before sending any command that is not queued by MULTI. */
  expect(command: string, argumentCount: number): void {
    const prefix = CHANGE.exec(command)?.[1];
    this.#command = command;
    this.#unconfirmed = prefix === undefined ? 0 : argumentCount || this.#names[prefix]!.size || 1;
  }

  /** The last confirmation of a command counts as its reply, and the others as messages. `push` is any other RESP3 push. */
  classify(frame: Frame, protocol: number): 'reply' | 'message' | 'push' {
    const pushed = typeOf(frame) === '>';
    if (!pushed && (protocol === 3 || (!this.active && this.#unconfirmed === 0))) return 'reply';
    const [first, name] = itemsOf(frame);
    const kind = textOf(first);
    const change = CHANGE.exec(kind);
    if (MESSAGE.test(kind)) return 'message';
    if (change === null) return pushed ? 'push' : 'reply';
    this.#names[change[1]!]![change[2] === undefined ? 'add' : 'delete'](textOf(name));
    return kind === this.#command && this.#unconfirmed > 0 && --this.#unconfirmed === 0 ? 'reply' : 'message';
  }
}
