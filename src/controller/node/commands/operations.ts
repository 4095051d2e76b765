/** The operator's commands that take more than one entry: promotions, CLUSTER FAILOVER TAKEOVER and CLUSTER RESET. */

import { type Command, type Refusal, STALE } from '../../metadata/changes.js';
import type { Description } from '../../metadata/state.js';
import type { Consensus } from '../leader/consensus.js';
import type { Peers } from '../peers/peers.js';
import type { Session } from '../peers/session.js';
import type { Role } from '../roles/role.js';
import type { Store } from '../storage/store.js';
import { answerTimeout } from '../timing.js';
import type { ControllerWorld, Ending } from '../world.js';
import type { CommandQueue } from './command-queue.js';
import { NO_MAJORITY } from './command-queue.js';
import { Takeover } from './takeover.js';

const HAS_TWIN =
  "Another process with this node's ID is running, so this directory may be a copy. A takeover would roll the running nodes back.";
const HAS_LEADER =
  'Another node still has a leader with a majority of the voters. Restore the link with that leader, or stop those nodes first.';

type Done = (refusal: Refusal) => void;

interface Parts {
  readonly store: Store;
  readonly peers: Peers;
  readonly session: Session;
  readonly consensus: Consensus;
  readonly commands: CommandQueue;
  readonly role: Role;
}

export class Operations {
  /** From CLUSTER FAILOVER TAKEOVER until its reply. */
  isTakingOver = false;
  #takeover: Takeover | null = null;
  #reset: { readonly hard: boolean; readonly done: Done; readonly until: number } | null = null;

  constructor(
    private readonly world: ControllerWorld,
    private readonly parts: Parts,
    private readonly end: (ending: Ending) => void,
  ) {}

  /** A MEET from before CLUSTER RESET must not bring the node back. */
  get isResetting(): boolean {
    return this.#reset !== null;
  }

  get isBusy(): boolean {
    return (this.#takeover ?? this.#reset) !== null || !this.parts.commands.isEmpty;
  }

  /** Asks to become the primary. No full sync may discard the data meanwhile. */
  promote(build: () => Command, done: Done): void {
    const { commands, role } = this.parts;
    commands.add(() => {
      role.keepData();
      return build();
    }, done);
  }

  takeOver(done: Done): void {
    const { peers, session, store } = this.parts;
    if (this.isTakingOver || session.isCopy) {
      done(session.isCopy ? HAS_TWIN : 'A takeover is in progress');
      return;
    }
    if (this.world.data.awaitsCopy?.()) {
      done("This node has no data, because its AOF was damaged. Use another node, or see this node's log.");
      return;
    }
    this.isTakingOver = true;
    this.#takeover = new Takeover(this.world, store, session, peers, (refusal) => {
      this.isTakingOver = false;
      done(refusal === NO_MAJORITY && session.hasTwin ? HAS_TWIN : refusal);
    });
    session.hurry();
  }

  /** The node first has itself removed, so that the others keep their majority. It is reset even if that fails. */
  reset(hard: boolean, done: Done): void {
    const { world } = this;
    const { commands, store } = this.parts;
    if (this.#reset !== null) {
      done('A reset is in progress');
      return;
    }
    this.#reset = { hard, done, until: world.now() + answerTimeout(world.settings.nodeTimeout) };
    if (store.state.nodes.size > 1 && store.myself !== undefined)
      commands.add(
        () => ({ type: 'forget', node: store.id }),
        () => {},
      );
  }

  /** This node has sent its state. */
  answered(node: string, confirmedAgo: number | undefined): void {
    this.#takeover?.answered(node, confirmedAgo);
  }

  update(describe: () => Description): void {
    this.#proceedTakeover(describe);
    this.parts.commands.update();
    this.#proceedReset();
  }

  /** The host replaces this node. */
  failAll(ending: Ending | null): void {
    this.parts.commands.failAll(STALE);
    this.#takeover?.done(STALE);
    this.#reset?.done(ending?.kind === 'reset' ? null : STALE);
  }

  #proceedTakeover(describe: () => Description): void {
    const { consensus, store } = this.parts;
    const takeover = this.#takeover;
    const { raft } = store;
    if (takeover === null) return;
    const outcome = takeover.update(describe());
    if (outcome === 'waiting') return;
    this.#takeover = null;
    if (outcome !== 'ready') {
      takeover.done(this.parts.session.hasTwin ? HAS_TWIN : HAS_LEADER);
      return;
    }
    if (store.raft !== raft) {
      consensus.resign();
      store.raft.tick();
    }
    this.promote(() => ({ type: 'take-over', incarnation: store.myself!.incarnation }), takeover.done);
  }

  #proceedReset(): void {
    const { myself, raft, state } = this.parts.store;
    if (this.#reset === null) return;
    const isOut = myself === undefined ? !state.voters.includes(raft.key) : state.nodes.size === 1;
    if (!isOut && this.world.now() < this.#reset.until) return;
    this.world.data.stopAwaitingCopy?.();
    this.end({ kind: 'reset', hard: this.#reset.hard });
  }
}
