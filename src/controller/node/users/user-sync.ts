/** Keeps a server's users equal to those of the state, and takes its changes to the log (docs/internals/shared-users.md). */
import { differingSubjects, listSubjects } from '../../../acl/lines.js';
import type { Command, Refusal } from '../../metadata/changes.js';
import { addressOf, type NodeRecord, type UserLines } from '../../metadata/state.js';
import { digestOf, isAwaited, offerOf, USERS_CHANGED, wantsSharing } from '../../metadata/user-rules.js';
import { type CommandQueue, NO_MAJORITY, NOT_A_MEMBER } from '../commands/command-queue.js';
import type { Peers } from '../peers/peers.js';
import type { Session } from '../peers/session.js';
import type { Store } from '../storage/store.js';
import { commandTimeout, electionTimeout } from '../timing.js';
import type { Connection, ControllerWorld } from '../world.js';
import type { UserEdit, UsersController } from './users-host.js';

/** How long the nodes have to save a change, in ms. */
const SAVE_WAIT = 2000;
/** The interval of repeated offers and comparisons, in ms. */
const REPEAT = 1000;
/** Of the lines as JSON. The whole state must fit into one message. */
const MAX_BYTES = 2 ** 20;
const TOO_LARGE = 'Shared users and roles may take at most 1 MiB';
const UNAVAILABLE = 'Shared users cannot change while this node loads or reaches no majority of the voters';
const ENDED = 'This node has left the controller. The change may or may not have taken effect';

const isTooLarge = (lines: UserLines): boolean => Buffer.byteLength(JSON.stringify(lines)) > MAX_BYTES;

interface Parts {
  readonly store: Store;
  readonly session: Session;
  readonly peers: Peers;
  readonly commands: CommandQueue;
}

export class UserSync implements UsersController {
  readonly #edits: UserEdit[] = [];
  /** When the first of `#edits` became the first. */
  #progressAt = 0;
  #isAsking = false;
  /** Committed changes whose replies wait for the other nodes. */
  #committed: { readonly edit: UserEdit; readonly version: number; readonly until: number }[] = [];
  /** The oldest version for which a node is awaited, and when that is overdue. */
  #round: { readonly version: number; readonly until: number } | null = null;
  #repeatAt = 0;
  #difference: string | null = null;
  #wasShared: boolean;

  constructor(
    private readonly world: ControllerWorld,
    private readonly parts: Parts,
  ) {
    this.#wasShared = parts.store.state.users !== null;
    world.users.attach(this);
    parts.store.announceUsers();
    // Until now, the server has admitted clients by its own users.
    world.users.caughtUp(true);
  }

  get isBusy(): boolean {
    return this.#edits.length + this.#committed.length > 0;
  }

  get takesEdits(): boolean {
    return this.parts.store.state.users !== null || this.#isWantedByAll;
  }

  get obstacle(): string {
    const node = this.#nodes.find((one) => !wantsSharing(one));
    if (node !== undefined) return `${addressOf(node)} does not have shared-users on`;
    return this.#difference ?? 'waiting for all nodes to compare their users';
  }

  get lagging(): string[] {
    return this.#lacking(this.parts.store.state.users?.version ?? 0).map(addressOf);
  }

  get #nodes(): NodeRecord[] {
    return [...this.parts.store.state.nodes.values()];
  }

  /** Then the leader knows the commands too. */
  get #isWantedByAll(): boolean {
    const { myself } = this.parts.store;
    return myself !== undefined && wantsSharing(myself) && this.#nodes.every(wantsSharing);
  }

  #lacking(version: number): NodeRecord[] {
    return this.#nodes.filter(({ usersVersion = 0 }) => usersVersion < version);
  }

  #awaited(version: number): NodeRecord[] {
    return this.parts.store.state.users === null
      ? []
      : this.#nodes.filter((node) => isAwaited(node, version));
  }

  edit(edit: UserEdit): void {
    if (this.#edits.push(edit) === 1) this.#progressAt = this.world.now();
  }

  answerComparison(connection: Connection): void {
    const lines = this.world.users.lines();
    if (!isTooLarge(lines)) this.parts.peers.reply(connection, { type: 'users', lines });
  }

  compare(from: string, theirs: UserLines): void {
    const node = this.parts.store.state.nodes.get(from);
    const ours = this.world.users.lines();
    const subjects = [...differingSubjects(ours, theirs), ...differingSubjects(theirs, ours)];
    if (node !== undefined && subjects.length > 0)
      this.#report(`${addressOf(node)} differs from this node in ${listSubjects(subjects)}`);
  }

  #report(difference: string): void {
    if (difference !== this.#difference)
      this.world.log('warning', `Users are not shared yet: ${difference}.`);
    this.#difference = difference;
  }

  update(): void {
    const { session, store } = this.parts;
    const { users } = store.state;
    const { data } = this.world;
    // A replica connects again, because it has logged in as a user whose rights a change could take away.
    if (users !== null && !this.#wasShared && data.link() === 'synced') data.detach();
    this.#wasShared = users !== null;
    while (!this.#isAsking && this.#edits.length > 0) if (!this.#proceed(this.#edits[0]!)) break;
    if (this.#committed.length > 0) this.#reply();
    if (!store.isRegistered || !session.isConnected) return;
    if (users === null) this.#offer();
    else if (store.myself!.usersVersion !== users.version && store.areUsersSaved)
      session.ask({ type: 'users-saved', version: users.version });
    // The leader acts too, because the node that made the change may have died.
    if (users !== null && (this.#committed.length > 0 || session.leader === store.id))
      this.#chase(users.version);
    else this.#round = null;
  }

  /** Has the log name the nodes that did not save a change in time. */
  #chase(newest: number): void {
    const now = this.world.now();
    if (
      this.#round === null ||
      this.#round.version > newest ||
      this.#awaited(this.#round.version).length === 0
    )
      this.#round = { version: newest, until: now + SAVE_WAIT };
    const { version, until } = this.#round;
    const awaited = this.#awaited(version);
    if (awaited.length === 0) this.#round = null;
    else if (now >= until || awaited.every(({ health }) => health !== 'up'))
      this.parts.session.ask({ type: 'users-overdue', version });
  }

  end(): void {
    for (const edit of this.#edits.splice(0)) edit.done(ENDED);
    for (const { edit } of this.#committed.splice(0)) edit.done(ENDED);
    this.world.users.attach(null);
  }

  /** Returns false while the edit must wait. */
  #proceed(edit: UserEdit): boolean {
    const { session, store } = this.parts;
    const { nodeTimeout } = this.world.settings;
    const waited = this.world.now() - this.#progressAt;
    if (store.myself === undefined) this.#finish(NOT_A_MEMBER);
    else if (!store.isRegistered || !session.isConnected) {
      if (waited <= 2 * electionTimeout(nodeTimeout)) return false;
      for (const waiting of this.#edits.splice(0)) waiting.done(UNAVAILABLE);
    } else if (!this.takesEdits || waited > commandTimeout(nodeTimeout)) this.#finish(USERS_CHANGED);
    else this.#send(edit);
    return true;
  }

  /** Before sharing begins, a change stays on this node, but replaces its offer first. Otherwise the old offer could undo it. */
  #send(edit: UserEdit): void {
    const { store } = this.parts;
    const { users } = store.state;
    const lines = edit.plan();
    if (typeof lines === 'string' || isTooLarge(lines)) {
      this.#finish(typeof lines === 'string' ? lines : TOO_LARGE);
      return;
    }
    const command: Command =
      users === null
        ? { type: 'offer-users', lines }
        : { type: 'set-users', lines, replaces: digestOf(users.lines) };
    this.#ask(command, (refusal) => {
      if (refusal === USERS_CHANGED || this.#edits[0] !== edit) return;
      if (refusal === null && store.state.users === null) this.world.users.keep(lines);
      this.#finish(refusal);
    });
  }

  #ask(command: Command, done: (refusal: Refusal) => void): void {
    this.#isAsking = true;
    this.parts.commands.add(
      () => command,
      (refusal) => {
        this.#isAsking = false;
        done(refusal);
      },
    );
    this.parts.commands.update();
  }

  #finish(refusal: Refusal): void {
    const edit = this.#edits.shift()!;
    const { users } = this.parts.store.state;
    this.#progressAt = this.world.now();
    const until = this.#progressAt + commandTimeout(this.world.settings.nodeTimeout);
    if (refusal !== null || users === null) edit.done(refusal);
    else this.#committed.push({ edit, version: users.version, until });
  }

  #reply(): void {
    this.#committed = this.#committed.filter(({ edit, version, until }) => {
      const isSettled = this.#awaited(version).length === 0;
      const waits = !isSettled && this.world.now() < until;
      if (!waits) edit.done(isSettled ? null : NO_MAJORITY);
      return waits;
    });
  }

  #offer(): void {
    const { peers, store } = this.parts;
    const now = this.world.now();
    if (this.#isAsking || now < this.#repeatAt || !this.#isWantedByAll) return;
    this.#repeatAt = now + REPEAT;
    const lines = this.world.users.lines();
    const differing = this.#nodes.filter((node) => node.usersOffer !== offerOf(node, lines));
    const other = differing.find(({ health }) => health === 'up');
    if (isTooLarge(lines)) this.#report(TOO_LARGE);
    // All offers are equal, without an entry, after the only node that differed has been removed.
    else if (differing.length === 0 || differing.includes(store.myself!)) {
      this.#difference = null;
      this.#ask({ type: 'offer-users', lines }, () => {});
    } else if (other !== undefined) peers.send(other.id, { type: 'want-users' });
  }
}
