/** The call() of a cluster or group reaches several nodes. Each must be in the database that those calls have selected. */
import type { CommandArgument } from '../types.js';

/** The method that returns the database of a server's call(). */
export const SELECTED_DATABASE = Symbol('selectedDatabase');

interface Node {
  call<Reply>(command: string, ...args: CommandArgument[]): Promise<Reply>;
  [SELECTED_DATABASE](): string;
}

/** The database of the calls between two that may select one. Null: none is selected, or the reply has yet to tell. */
interface Selection {
  index: string | null;
}

export class SharedSelection {
  #latest: Selection = { index: null };

  /** `redirect` returns the node that an error names, or throws. A call keeps its database there, whatever later calls select. */
  async call<Reply>(
    first: Node,
    command: string,
    args: CommandArgument[],
    redirect: (error: unknown) => Node = rethrow,
  ): Promise<Reply> {
    const own = this.#latest;
    const next: Selection = /^(select|exec|reset)$/i.test(command) ? { index: null } : own;
    this.#latest = next;
    for (let node = first, isRedirected = false; ; isRedirected = true) {
      // Other redirected calls may be about to change the node's database.
      const selects = own.index !== null && (isRedirected || node[SELECTED_DATABASE]() !== own.index);
      // Not awaited alone, so that calls keep their order.
      const selecting = selects && node.call('SELECT', own.index!);
      try {
        const [, reply] = await Promise.all([selecting, node.call<Reply>(command, ...args)]);
        // The node may already have run a later SELECT.
        if (next !== own)
          next.index = /^select$/i.test(command) && reply === 'OK' ? `${args[0]}` : node[SELECTED_DATABASE]();
        return reply;
      } catch (error) {
        next.index = own.index;
        node = redirect(error);
      }
    }
  }
}

function rethrow(error: unknown): never {
  throw error;
}
