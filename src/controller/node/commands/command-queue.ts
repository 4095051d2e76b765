/** Operators' commands, sent to the controller one at a time. The node's record tells the outcome of the last one. */
import type { Command, Refusal } from '../../metadata/changes.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import { commandTimeout } from '../timing.js';
import type { ControllerWorld } from '../world.js';

export const NO_MAJORITY =
  'The controller has no reachable majority of voters. The change may still take effect when it has one.';
export const NOT_A_MEMBER = 'This node was removed from the cluster. Use CLUSTER RESET.';
export const TOO_MANY_COMMANDS = 'Too many cluster commands wait for the controller.';
const MAX_QUEUED = 20_000;

interface Queued {
  /** Called once this process has its start entry. */
  readonly build: () => Command;
  readonly done: (refusal: Refusal) => void;
  sent: { readonly number: number; readonly command: Command } | null;
}

export class CommandQueue {
  #queue: Queued[] = [];
  #number = 0;
  #progressAt = 0;
  #cluster = '';

  constructor(
    private readonly world: ControllerWorld,
    private readonly store: Store,
    private readonly session: Session,
  ) {}

  get isEmpty(): boolean {
    return this.#queue.length === 0;
  }

  add(build: () => Command, done: (refusal: Refusal) => void): void {
    if (this.isEmpty) this.#progressAt = this.world.now();
    if (this.#queue.length < MAX_QUEUED) this.#queue.push({ build, done, sent: null });
    else done(TOO_MANY_COMMANDS);
  }

  failAll(refusal: string): void {
    for (const { done } of this.#queue.splice(0)) done(refusal);
  }

  update(): void {
    const { store, world } = this;
    // A log that is ending decides no command, but the merge shows that it had a majority.
    if (this.#cluster !== store.state.header.cluster) this.#progressAt = world.now();
    this.#cluster = store.state.header.cluster;
    for (let first = this.#queue[0]; first !== undefined; first = this.#queue[0]) {
      const outcome = this.#outcomeOf(first);
      if (outcome === undefined) {
        if (world.now() - this.#progressAt > commandTimeout(world.settings.nodeTimeout))
          this.failAll(NO_MAJORITY);
        else if (store.isRegistered) this.#send(first);
        return;
      }
      this.#queue.shift();
      this.#progressAt = world.now();
      first.done(outcome);
    }
  }

  #outcomeOf({ sent }: Queued): Refusal | undefined {
    const { id, isRegistered, myself } = this.store;
    if (myself === undefined)
      return sent?.command.type === 'forget' && sent.command.node === id ? null : NOT_A_MEMBER;
    return isRegistered && myself.command === sent?.number ? myself.refusal : undefined;
  }

  #send(queued: Queued): void {
    if (queued.sent === null) {
      this.#number = Math.max(this.#number, this.store.myself!.command) + 1;
      queued.sent = { number: this.#number, command: queued.build() };
    }
    this.session.ask({ type: 'command', ...queued.sent });
  }
}
