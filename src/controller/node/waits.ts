/** Finds what a node waits for, and reports a wait that lasts. */
import { refuseDatabases } from '../metadata/database-rules.js';
import { addressOf, nodeOfVoter } from '../metadata/state.js';
import { slowVotersNeeded } from '../metadata/voters.js';
import type { Meeting } from './membership/meeting.js';
import type { Wait } from './notices.js';
import type { Session } from './peers/session.js';
import type { Role } from './roles/role.js';
import type { Store } from './storage/store.js';
import type { ControllerWorld } from './world.js';

/** A shorter wait is part of an ordinary start or failover, in ms. */
const PATIENCE = 5000;

interface Parts {
  readonly store: Store;
  readonly session: Session;
  readonly role: Role;
  readonly meeting: Meeting;
}

export class Waits {
  #since: number | null = null;
  #reported = '';

  constructor(
    private readonly world: ControllerWorld,
    private readonly parts: Parts,
  ) {}

  get current(): Wait | null {
    const { meeting, role, session, store } = this.parts;
    const { stance } = role;
    const { id, myShard, state } = store;
    const names = (ids: readonly string[]) => ids.flatMap((one) => state.nodes.get(one) ?? []).map(addressOf);
    if (stance.kind === 'apart') return { type: stance.reason };
    if (myShard === undefined) return { type: 'removed' };
    if (session.isCopy) return { type: 'copy', address: addressOf(store.myself!) };
    if (meeting.isMerging) return { type: 'merge' };
    if (store.isDiskFailing) return { type: 'disk' };
    if (!session.isConnected && !session.hasTwin)
      return { type: 'majority', voters: names(state.voters.map(nodeOfVoter)) };
    if (myShard.unconfirmed.length > 0) return { type: 'confirmation', absent: names(myShard.unconfirmed) };
    if (!store.isRegistered) {
      const disagreement = refuseDatabases(
        state.nodes.values(),
        id,
        this.world.settings.description.databases,
      );
      if (disagreement !== null) return { type: 'databases', disagreement };
      return { type: 'previous-process', address: addressOf(store.myself!) };
    }
    const { deadlock } = session;
    if (deadlock !== null) {
      const { isComplete, needsConsent } = deadlock;
      const [best = null] = names(deadlock.best === null ? [] : [deadlock.best]);
      if (needsConsent && best !== null) return { type: 'consent', best, isComplete };
      return { type: 'copies', absent: names(deadlock.absent), best, isComplete };
    }
    if (stance.kind === 'waiting')
      return { type: 'election', isFormerPrimary: myShard.primary === id && myShard.nodes.length > 1 };
    const slow = slowVotersNeeded(state);
    if (slow.length > 0) return { type: 'slow-disks', voters: slow.map(addressOf) };
    if (!role.leading?.isBelowMinimum || myShard.slots.length === 0) return null;
    return { type: 'replicas', absent: names(myShard.nodes.filter((one) => !myShard.inSync.includes(one))) };
  }

  update(): void {
    const wait = this.parts.role.stance.kind === 'apart' ? null : this.current;
    const now = this.world.now();
    this.#since = wait === null ? null : (this.#since ?? now);
    const text = now - (this.#since ?? now) < PATIENCE ? '' : JSON.stringify(wait);
    if (text !== '' && text !== this.#reported) this.world.report({ type: 'waiting', wait: wait! });
    this.#reported = text;
  }
}
