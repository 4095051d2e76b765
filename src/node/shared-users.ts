/** `shared-users` on a server: connects its ACL, its files and the login between nodes to the controller (docs/reference/shared-users.md). */
import { type Acl, AclFatal, NODE_USER } from '../acl/acl.js';
import { differingSubjects, listSubjects } from '../acl/lines.js';
import { demotes, revokesLogin } from '../acl/revocation.js';
import { DEFAULT_USER, hashPassword } from '../acl/user.js';
import type { InfoField } from '../base/info-field.js';
import type { Log } from '../base/log.js';
import { ErrorReply, OK, type Reply } from '../base/reply.js';
import type { Config } from '../config/config.js';
import { rewriteConfig } from '../config/rewrite.js';
import type { UserLines } from '../controller/metadata/state.js';
import { USERS_CHANGED } from '../controller/metadata/user-rules.js';
import type { UsersController, UsersHost } from '../controller/node/users/users-host.js';
import { hasOwnBusPassword } from './bus-keys.js';
import { LOGIN_PARAMETERS, StoredLogin } from './stored-login.js';

const RESERVED = `The user name ${NODE_USER} is reserved while shared-users is on`;
const PROTECTED =
  'Without a password for the default user, protected mode would refuse the nodes on other hosts. First set protected-mode no on every node';
const CANNOT_WAIT = new ErrorReply('ERR Shared users cannot be changed inside MULTI');

export interface SharedUsersDependencies {
  readonly acl: Acl;
  readonly config: Config;
  readonly log: Log;
  /** The name of a client's user, or null once it has disconnected. */
  userOf(client: number): string | null;
  settleSoon(): void;
  /** Runs `work` once the core has had a turn to write the replies that have just resolved. */
  afterReply(work: () => void): void;
  /** See Loop.atBatchEnd. */
  atBatchEnd(work: () => void): void;
  /** Words a refusal of the controller for this kind of deployment. */
  describeRefusal(refusal: string): string;
}

/** Returns a count, an error message, or null for OK. */
export type AclChange = (acl: Acl) => number | string | null;

const replyOf = (result: ReturnType<AclChange>): Reply =>
  typeof result === 'string' ? new ErrorReply(`ERR ${result}`) : (result ?? OK);

const isDefaultNopass = (acl: Acl): boolean => acl.get(DEFAULT_USER)!.flags.includes('nopass');

/** A password of NODE_USER. AUTH sends it, so it must not reveal the password of the bus. */
export const nodePassword = (busPassword: string): string => hashPassword(`${NODE_USER} ${busPassword}`);

export class SharedUsers implements UsersHost {
  readonly #deps: SharedUsersDependencies;
  /** The users that the files and arguments gave at the start. */
  readonly #configured: UserLines;
  readonly #storedLogin: StoredLogin;
  #controller: UsersController | null = null;
  #shared: UserLines | null = null;
  /** This node has left a controller that shares its users, and follows none. */
  #hasLeft = false;
  /** The shared users and roles whose rules this release cannot read. */
  #unreadable: readonly string[] = [];
  /** The users that have lost a login since the last call of caughtUp(). */
  readonly #revoked = new Set<string>();
  /** By client: its user, which its waiting change deletes. The connection must last until the reply. */
  readonly #resigning = new Map<number, string>();

  /** @throws AclFatal */
  constructor(deps: SharedUsersDependencies) {
    const { acl, config } = deps;
    this.#deps = deps;
    this.#configured = acl.fileLines();
    this.#storedLogin = new StoredLogin(deps);
    this.#checkSettings();
    this.#updateLogin();
    // A newcomer with `replicaof` is an ordinary replica until it joins.
    if (config.str('failover-group') !== '' && config.value('replicaof') === null) this.#lock();
    config.onApply(['shared-users', 'cluster-bus-password', 'durable-replication'], () => this.#conflict);
    config.onChange((names) => {
      if (names.includes('shared-users') || names.includes('cluster-bus-password')) this.#updateLogin();
      if (names.includes('requirepass')) acl.followPassword(this.#shared !== null);
      if (names.includes('acl-autosave')) this.autosave();
      if (LOGIN_PARAMETERS.some((name) => names.includes(name))) this.autosaveBeforeReplies();
      if (!config.bool('shared-users')) acl.setLocked(false);
    });
  }

  get isInUse(): boolean {
    return this.#shared !== null || this.#deps.config.bool('shared-users');
  }

  /** Changes of users go through the controller. */
  get isControlled(): boolean {
    return this.#awaitsUsers || this.#controller?.takesEdits === true;
  }

  /** After GROUP RESET a node joins again, and the shared users would then undo a local change. */
  get #awaitsUsers(): boolean {
    const { acl, config } = this.#deps;
    return acl.isLocked || (this.#hasLeft && config.bool('shared-users'));
  }

  /** Call it once the controller's file has been read. @throws AclFatal if the server must not start. */
  check(): void {
    this.#checkSettings();
    if (this.#shared === null) this.#deps.acl.checkEditedPassword();
  }

  #checkSettings(): void {
    const conflict = this.#conflict;
    if (conflict !== undefined) throw new AclFatal(conflict);
  }

  get #conflict(): string | undefined {
    const { acl, config } = this.#deps;
    if (!this.isInUse) return undefined;
    const isDurableCluster = config.bool('cluster-enabled') && config.bool('durable-replication');
    if (config.bool('shared-users') && config.str('failover-group') === '' && !isDurableCluster)
      return 'shared-users needs failover-group, or cluster-enabled with durable-replication';
    if (!hasOwnBusPassword(config)) return 'shared users need cluster-bus-password, without nopass';
    return acl.get(NODE_USER) === undefined ? undefined : RESERVED;
  }

  /** Runs a command that changes users or roles. `run` may be called several times, on copies of the ACL. */
  change(
    client: { readonly id: number; readonly mayBlock: boolean },
    run: AclChange,
  ): Reply | Promise<Reply> {
    const { acl, config, describeRefusal, settleSoon } = this.#deps;
    if (this.#awaitsUsers) return new ErrorReply('ERR This node has not received the shared users yet');
    if (!this.isControlled && !this.isInUse) return replyOf(run(acl));
    let result: ReturnType<AclChange> = null;
    const user = this.#deps.userOf(client.id) ?? '';
    const mayBeRevoked = this.#watchRights(client.id, user);
    const plan = (): UserLines | string => {
      if (this.#unreadable.length > 0)
        return `This release cannot read ${listSubjects(this.#unreadable)}. Change users on a newer node`;
      const draft = acl.draft();
      result = run(draft);
      if (typeof result === 'string') return result;
      if (mayBeRevoked() && draft.fileText() !== acl.fileText()) return USERS_CHANGED;
      if (config.bool('protected-mode') && isDefaultNopass(draft) && !isDefaultNopass(acl)) return PROTECTED;
      if (this.isControlled && acl.get(user) && !draft.get(user)) this.#resigning.set(client.id, user);
      return draft.get(NODE_USER) === undefined ? draft.fileLines() : RESERVED;
    };
    if (!this.isControlled) {
      const lines = plan();
      if (typeof lines === 'string') return replyOf(lines);
      this.keep(lines);
      return replyOf(result);
    }
    if (!client.mayBlock) return CANNOT_WAIT;
    return new Promise((resolve) => {
      const done = (refusal: string | null) => {
        resolve(replyOf(refusal === null ? result : describeRefusal(refusal)));
        if (this.#resigning.delete(client.id)) this.#deps.afterReply(() => acl.dismiss(user));
      };
      this.#controller!.edit({ plan, done });
      settleSoon();
    });
  }

  /**
   * Call it when the configuration is what the next start would have: after CONFIG REWRITE, and once the server listens. A start
   * that fails before that must not change the ACL file, which may be that of a running server.
   */
  configurationStored(): void {
    this.#storedLogin.record();
    this.autosave();
  }

  /** The controller's file has the shared users. */
  autosave(): void {
    const { acl } = this.#deps;
    if (this.isInUse || !acl.autosaves) return;
    acl.autosave();
    this.#storedLogin.followAclFile();
  }

  /** ACL SAVE. Returns false on failure, and logs the reason. */
  save(): boolean {
    const isSaved = this.#deps.acl.save();
    if (isSaved && this.#shared === null) this.#storedLogin.followAclFile();
    return isSaved;
  }

  /** A pipeline of changes writes the file once. */
  autosaveBeforeReplies(): void {
    if (this.#deps.acl.autosaves) this.#deps.atBatchEnd(() => this.autosave());
  }

  /** The core checks a command when it arrives, but other changes may come first. Returns whether those have revoked the client. */
  #watchRights(client: number, user: string): () => boolean {
    const { acl, userOf } = this.#deps;
    const [shared, before] = [this.#shared, acl.draft()];
    return () => this.#shared !== shared && (userOf(client) === null || demotes(before, acl, user));
  }

  infoFields(): InfoField[] {
    if (!this.isInUse) return [['shared_users', 'off']];
    if (this.#shared === null)
      return [
        ['shared_users', 'pending'],
        ['shared_users_reason', this.#controller?.obstacle ?? 'this node does not follow a controller yet'],
      ];
    return [
      ['shared_users', 'in-force'],
      ['shared_users_lagging', this.#controller!.lagging.join()],
    ];
  }

  // ------------------------------------------------------------------ calls from the controller

  lines(): UserLines {
    return this.#deps.acl.fileLines();
  }

  attach(controller: UsersController | null): void {
    this.#controller = controller;
    this.#hasLeft = controller === null && this.#shared !== null;
    if (controller === null) this.#release();
    // A node that has lost the controller's file gets no call of follow() until it has fetched the state.
    else this.#lock();
  }

  follow(lines: UserLines | null): void {
    if (lines === null) this.#release();
    else this.#adopt(lines);
    this.#deps.acl.setLocked(false);
  }

  caughtUp(isLate: boolean): void {
    if (isLate) for (const name of this.#revoked) this.#deps.acl.closeClientsOf(name);
    this.#revoked.clear();
  }

  keep(lines: UserLines): void {
    const { acl, log } = this.#deps;
    for (const name of this.#resigning.values())
      if (!lines.some((line) => line.startsWith(`user ${name} `))) acl.retire(name);
    this.#unreadable = acl.install(lines);
    if (this.#unreadable.length > 0)
      log.warning(
        `No access is granted by ${listSubjects(this.#unreadable)}, because this release cannot read the rules. Upgrade it.`,
      );
  }

  #lock(): void {
    const { acl, config } = this.#deps;
    if (config.bool('shared-users')) acl.setLocked(true);
  }

  #adopt(lines: UserLines): void {
    const { acl, log } = this.#deps;
    const before = acl.all();
    const outdated = (shared: UserLines) => differingSubjects(this.#configured, shared);
    const reported = new Set(this.#shared === null ? [] : outdated(this.#shared));
    if (this.#shared === null) log.notice('Users and roles are shared between the nodes.');
    this.#shared = lines;
    this.keep(lines);
    for (const user of before) if (revokesLogin(user, acl.get(user.name))) this.#revoked.add(user.name);
    this.#updateLogin();
    const subjects = outdated(lines).filter((subject) => !reported.has(subject));
    if (subjects.length > 0)
      log.warning(
        `The shared users override what this node was started with for ${listSubjects(subjects)}. Update its files, arguments ` +
          'or KVASIR_PASSWORD. To change a shared user, send ACL SETUSER, ACL LOAD or CONFIG SET requirepass.',
      );
  }

  #release(): void {
    if (this.#shared === null) return;
    this.#shared = null;
    this.#unreadable = [];
    this.#revoked.clear();
    this.#updateLogin();
    const failure = this.#store();
    const { log } = this.#deps;
    log.notice('Users are no longer shared. This node keeps them, and logs in to others with primaryauth.');
    if (failure !== null)
      log.warning(
        `Could not store the users: ${failure}. Put ACL LIST into the configuration before a restart.`,
      );
  }

  /** Writes the users where the next start reads them. Returns why that failed, or null. */
  #store(): string | null {
    const { acl, config } = this.#deps;
    if (config.str('aclfile') !== '') return this.save() ? null : 'ACL SAVE has failed';
    if (config.file !== null)
      return rewriteConfig(config, { ...acl.configLines, ...acl.lines, only: ['requirepass'] });
    return this.lines().join('\n') === this.#configured.join('\n') ? null : 'there is no configuration file';
  }

  /** A node accepts the login as soon as it wants to share, and so before any node uses it. */
  #updateLogin(): void {
    const { acl, config } = this.#deps;
    const isUsable = this.isInUse && hasOwnBusPassword(config);
    const passwords = isUsable ? config.value('cluster-bus-password').map(nodePassword) : [];
    acl.setNodePasswords(passwords);
    config.nodeLogin =
      isUsable && this.#shared !== null ? { user: NODE_USER, password: passwords[0]! } : null;
  }
}
