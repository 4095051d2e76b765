/** The call() of a cluster or group reaches several nodes. Each must be in the database that those calls have selected. */
import type { CommandArgument } from '../types.js';

/** The method that returns the database of a server's call(). */
export const SELECTED_DATABASE = Symbol('selectedDatabase');

interface Node {
  call<Reply>(command: string, ...args: CommandArgument[]): Promise<Reply>;
  [SELECTED_DATABASE](): string;
}

export class SharedSelection {
  /** Null: no call has selected one. */
  #index: string | null = null;

  async call<Reply>(node: Node, command: string, args: CommandArgument[]): Promise<Reply> {
    // Not awaited alone, so that calls keep their order.
    const selecting =
      this.#index !== null && node[SELECTED_DATABASE]() !== this.#index && node.call('SELECT', this.#index);
    const [, reply] = await Promise.all([selecting, node.call<Reply>(command, ...args)]);
    if (/^(select|exec|reset)$/i.test(command)) this.#index = node[SELECTED_DATABASE]();
    return reply;
  }
}
