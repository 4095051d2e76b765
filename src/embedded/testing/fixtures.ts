/** The state that each test starts from: what the before-all hooks of its enclosing blocks have stored. */
import type { EmbeddedServer } from '../server.js';
import { controlOf } from './control.js';
import type { Snapshot } from './types.js';

export class Fixtures {
  /** That of the innermost block. Undefined while its before-all hooks may still add to it. */
  #current: Snapshot | undefined;
  readonly #outer: (Snapshot | undefined)[] = [];
  /** The running tests of node:test, outermost first. One that has subtests counts as a block. */
  readonly #tests: { readonly signal: AbortSignal; isBlock: boolean }[] = [];

  constructor(
    private readonly server: EmbeddedServer,
    private readonly ready: () => Promise<unknown>,
  ) {}

  /** @param signal is aborted at the end of a test that may have subtests */
  async beginTest(signal?: AbortSignal): Promise<void> {
    await this.#establish();
    if (signal !== undefined) this.#tests.push({ signal, isBlock: false });
  }

  /** Returns the server to the fixture, which is complete from the first call on. */
  async #establish(): Promise<void> {
    const { server } = this;
    this.#leaveEndedTests();
    const parent = this.#tests.at(-1);
    if (parent?.isBlock === false) {
      parent.isBlock = true;
      this.#nest();
    }
    await this.ready();
    // The last test may have closed the server.
    await controlOf(server).restart();
    await controlOf(server).ask('trackStreamFollowers');
    if (this.#current !== undefined) return controlOf(server).rewind(this.#current);
    // An application that connects on import may still be setting itself up.
    await server.clock.settle();
    this.#current = await server.snapshot();
  }

  /** Returns the server to the fixture, and lets the hooks that follow add to it. */
  async reopen(): Promise<void> {
    await this.#establish();
    this.#current = undefined;
  }

  async enterBlock(): Promise<void> {
    try {
      await this.#establish();
    } finally {
      this.#nest();
    }
  }

  /** Changes no data, because the block's after-all hooks may not have run yet. */
  leaveBlock(): void {
    this.#leaveEndedTests();
    this.#current = this.#outer.pop();
  }

  #nest(): void {
    this.#outer.push(this.#current);
    this.#current = undefined;
  }

  #leaveEndedTests(): void {
    while (this.#tests.at(-1)?.signal.aborted) {
      if (this.#tests.pop()!.isBlock) this.#current = this.#outer.pop();
    }
  }
}
