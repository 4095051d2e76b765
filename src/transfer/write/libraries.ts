/** Writes function libraries to every shard of the target. A refusal waits until the keys are copied. */

import { RefusalError, ToolError } from '../../client/errors.js';
import type { Deployment } from '../server/deployment.js';
import { copyLibrary, libraryConflict } from '../server/library.js';

interface Refusal {
  /** 'conflict' if the target has a library or a function of that name. */
  readonly reason: 'conflict' | 'memory' | 'other';
  readonly error: RefusalError;
}

function refusalFrom(error: RefusalError): Refusal {
  if (error.code === 'OOM') return { reason: 'memory', error };
  return { reason: error.reply.message.endsWith('already exists') ? 'conflict' : 'other', error };
}

export class LibraryWriter {
  /** By the library's source. */
  readonly refusals = new Map<string, Refusal>();
  /** The target's libraries before the first one was copied. */
  #own: Promise<Set<string>> | null = null;
  /** Every shard of a source repeats its libraries. */
  readonly #copies = new Map<string, Promise<void>>();

  constructor(
    private readonly target: Deployment,
    private readonly replaces: boolean,
  ) {}

  /** @throws ToolError for a conflict, which the check cannot see if only a snapshot shows the library */
  write(library: string): Promise<void> {
    if (!this.#copies.has(library)) this.#copies.set(library, this.#copy(library));
    return this.#copies.get(library)!;
  }

  /** A flush may have made room, and a function that has moved to another library is in the way until that one is written. */
  async retryRefused(): Promise<void> {
    for (let before = Infinity; this.refusals.size < before;) {
      before = this.refusals.size;
      for (const library of [...this.refusals.keys()]) await this.#copy(library);
    }
  }

  async #copy(library: string): Promise<void> {
    const { target, replaces } = this;
    this.#own ??= target.libraries();
    const conflict = replaces ? null : libraryConflict(library, await this.#own);
    if (conflict !== null) throw new ToolError(`${conflict} --replace overwrites it.`);
    // If the target does not list its libraries, it has to refuse a conflict itself.
    const mayReplace = replaces || (await target.listsLibraries());
    this.refusals.delete(library);
    try {
      await target.each((shard) => copyLibrary(shard, Buffer.from(library, 'latin1'), mayReplace));
    } catch (error) {
      if (!(error instanceof RefusalError)) throw error;
      // A server can hold a library that it would not load, such as JavaScript with js-functions-enabled no.
      if (!(await target.holdsLibrary(library))) this.refusals.set(library, refusalFrom(error));
    }
  }
}
