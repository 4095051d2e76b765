/**
 * The users and roles of a server, as ACL commands, the configuration and the ACL file define them.
 *
 * Invariants: every role that a user holds exists, and the data plane has every user as it is here. The data plane
 * knows no roles: its copy of a user includes their selectors, so a change to a role pushes each of its users again.
 */

import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import type { CommandTable } from '../commands/registry.js';
import type { Config } from '../config/config.js';
import { COMMAND_LINE } from '../config/file.js';
import type { CompiledUser } from '../native/acl.js';
import type { NativeServer } from '../native/addon.js';
import { type Declaration, type Declared, findConflicts } from './declarations.js';
import {
  loginOf,
  type PasswordDecision,
  type PasswordSources,
  resolveDefaultPassword,
} from './default-password.js';
import { DefaultToStore } from './default-to-store.js';
import { applyLine, parseAclFile } from './file.js';
import { AclLog, type Refusal } from './log.js';
import { DEFAULT_NOT_STORED, NOPASS_CONFLICT, PASSWORD_LOG, passwordConflict } from './password-texts.js';
import { checkRoleName, Role } from './role.js';
import { hasSpaces, joinSelectors, RULE_ERRORS } from './rules.js';
import type { RuleContext } from './selector.js';
import { StoredUsers } from './stored-users.js';
import { DEFAULT_USER, User } from './user.js';

/** The users in the configuration or the ACL file are invalid, so the server must not start. */
export class AclFatal extends ServerError {
  constructor(message: string) {
    super('ERR_KVASIR_CONFIG', message);
  }
}

export interface AclOptions {
  config: Config;
  log: Log;
  commands: CommandTable;
  native: Pick<NativeServer, 'acl'>;
}

/** The user as which nodes log in to each other while users are shared. Only the data plane has it. */
export const NODE_USER = '@node';

/** A draft has no data plane. */
const NO_DATA_PLANE: AclOptions['native'] = {
  acl: {
    setUser: () => {},
    removeUser: () => {},
    userOf: () => undefined,
    callerDatabases: () => undefined,
    isCallerOnDatabasePort: () => false,
  },
};

const byName = (a: User | Role, b: User | Role) => (a.name < b.name ? -1 : 1);

const unmatchedParenthesis = (start: string) =>
  `Unmatched parenthesis in acl selector starting at '${start}'.`;

export class Acl {
  readonly log = new AclLog();
  /** By client ID: the address of the HTTP peer on whose behalf an in-process client acts. */
  readonly origins = new Map<number, string>();
  /** Each is called after every change of the default user. */
  readonly onDefaultUser = new Set<() => void>();
  readonly #options: AclOptions;
  readonly #context: RuleContext;
  readonly #file: StoredUsers;
  #users = new Map<string, User>();
  #roles = new Map<string, Role>();
  /** For each user with roles, the channel rules of the selectors that may subscribe. */
  readonly #subscribable = new Map<string, string>();
  #requirepass: string;
  #requirepassWins = false;
  #defaultToStore: DefaultToStore;
  /** Why the configuration's default user is not fit for use. */
  #passwordConflict: string | null = null;
  /** The configuration has a `user default` line. */
  #hasDefaultLine = false;
  #isStarted = false;
  #isLocked = false;
  #hasNodeUser = false;
  /** Removed users that the data plane still has, without rights. */
  readonly #retired = new Set<string>();

  constructor(options: AclOptions) {
    this.#options = options;
    this.#requirepass = options.config.str('requirepass');
    this.#context = ruleContext(options.config, options.commands, (text) => options.log.warning(text));
    this.#file = new StoredUsers(options, this.#context);
    this.#put(this.#impliedDefault(this.#requirepass));
    this.#defaultToStore = new DefaultToStore(this.#default);
  }

  get #default(): User {
    return this.#users.get(DEFAULT_USER)!;
  }

  /** The default user that this `requirepass` alone gives. */
  #impliedDefault(password: string): User {
    return User.standard(this.#context).withPassword(password);
  }

  /**
   * Makes `requirepass` the default user's only password, or sets `nopass` if `requirepass` is empty. As in Valkey, an
   * unchanged value leaves the passwords that ACL rules have added. `isShared`: the controller has changed the user already.
   */
  followPassword(isShared = false): void {
    const password = this.#options.config.str('requirepass');
    const user = this.#default;
    if (password === this.#requirepass && (password === '' || user.hasPassword(password))) {
      if (password !== '' && user.passwords.length > 1)
        this.#options.log.warning(
          "requirepass is unchanged, so the default user's other passwords stay valid. Remove them with ACL SETUSER.",
        );
      return;
    }
    this.#requirepass = password;
    if (isShared) return;
    this.#put(user.withPassword(password));
    this.#warnOfStoredPassword();
  }

  #warnOfStoredPassword(): void {
    const { config, log } = this.#options;
    if (this.#requirepassWins) return;
    const hasFile = config.str('aclfile') !== '';
    if (hasFile && config.bool('acl-autosave')) {
      if (this.#default.describe() !== this.#defaultToStore.user.describe())
        log.warning(
          'acl-autosave does not store a change of requirepass. Run CONFIG REWRITE to keep the new password.',
        );
    } else if (hasFile || this.#hasDefaultLine)
      log.warning(
        `A stored 'user default' line overrides requirepass at the next start. Run ${hasFile ? 'ACL SAVE' : 'CONFIG REWRITE'} to keep the new password.`,
      );
  }

  /** Whether the user is what this `requirepass` alone makes the default user. */
  #isImpliedBy(password: string, user = this.#default): boolean {
    return user.describe() === this.#impliedDefault(password).describe();
  }

  /** The next start would set a retired password, whatever `requirepass` the file has. */
  get #isArgumentOutdated(): boolean {
    return (this.#options.config.passwordArgument ?? this.#requirepass) !== this.#requirepass;
  }

  /** Anyone may run any command. */
  get isUnrestricted(): boolean {
    return !this.#isLocked && this.#requirepass === '' && this.#isImpliedBy('');
  }

  /** Decides between `requirepass` and the user of a `user default` line. */
  #decide(
    user: User,
    line: PasswordSources['line'],
    password: string,
    isStampOutdated = false,
  ): PasswordDecision {
    const isArgument = this.#options.config.passwordArgument !== null;
    const source = this.#requirepassWins ? 'container' : isArgument ? 'argument' : 'config-file';
    const requirepass = password === '' ? 'none' : source;
    const login = loginOf(user, password);
    const inFile = this.#options.config.passwordBeforeArgument;
    const listsFilePassword = !this.#isStarted && inFile !== '' && user.hasPassword(inFile);
    return resolveDefaultPassword({ requirepass, line, login, listsFilePassword, isStampOutdated });
  }

  /** For the default user of a line that has just been loaded. */
  #applyDecision({ name, winner }: PasswordDecision): void {
    const [level, text] = PASSWORD_LOG[name] ?? [];
    if (level !== undefined) this.#options.log[level](text!);
    if (winner === 'requirepass') this.#put(this.#default.withPassword(this.#requirepass));
    if (winner === 'file-requirepass') {
      this.#requirepass = this.#options.config.passwordBeforeArgument;
      this.#options.config.assign('requirepass', this.#requirepass);
    }
  }

  /**
   * Creates the users and roles of a starting server: those of its configuration, or those of its ACL file.
   * @throws AclFatal
   */
  start(declared: Declared): void {
    const { config, log } = this.#options;
    const file = config.str('aclfile') !== '';
    const [conflict] = findConflicts(declared, file);
    if (conflict !== undefined) throw new AclFatal(conflict);
    this.#requirepassWins = declared.requirepassWins ?? false;
    this.#roles = this.#build('role', declared.roles, (name) => new Role(name, this.#context));
    const users = this.#build('user', declared.users, (name) => new User(name, this.#context));
    for (const user of users.values()) {
      if (!user.enabled) {
        log.notice(
          `The user '${user.name}' is disabled (there is no 'on' modifier in the user description). Make sure this ` +
            'is not a configuration error.',
        );
      }
      this.#put(user);
    }
    const line = declared.users.findLast(({ name }) => name === DEFAULT_USER);
    if (line !== undefined) this.#startWithDefaultLine(line);
    const errors = file ? this.load() : null;
    if (errors !== null) throw new AclFatal(`Aborting Valkey startup because of ACL errors: ${errors}`);
    this.#isStarted = true;
  }

  /** @throws AclFatal */
  #startWithDefaultLine({ source }: Declaration): void {
    this.#hasDefaultLine = true;
    // An embedded server's option is a source of its own.
    const place = [COMMAND_LINE, 'user'].includes(source) ? 'argument' : 'config-file';
    const decision = this.#decide(this.#default, place, this.#requirepass);
    if (decision.winner === 'refusal') throw new AclFatal(NOPASS_CONFLICT);
    if (decision.winner === 'shared-users') this.#passwordConflict = passwordConflict(source);
    // The controller's file may override both lines, but has not been read yet.
    if (!this.#options.config.bool('shared-users')) this.checkEditedPassword();
    this.#applyDecision(decision);
  }

  /** An edit of `requirepass` must not leave the former password valid. @throws AclFatal */
  checkEditedPassword(): void {
    if (this.#passwordConflict !== null) throw new AclFatal(this.#passwordConflict);
  }

  /** The last declaration of a name wins. @throws AclFatal */
  #build<T extends User | Role>(
    kind: 'user' | 'role',
    declarations: readonly Declaration[],
    create: (name: string) => T,
  ): Map<string, T> {
    const { log } = this.#options;
    const built = new Map<string, T>();
    const sources = new Map<string, string>();
    for (const { name, rules, source } of declarations) {
      const subject = create(name);
      for (const rule of rules) {
        const error = subject.apply(rule);
        if (error === null) continue;
        log.warning(
          `Error loading ACL rule '${rule}' for the ${kind} named '${name}': ${RULE_ERRORS[error]}`,
        );
        throw new AclFatal('Critical error while loading ACLs. Exiting.');
      }
      if (built.has(name) && built.get(name)!.describe() !== subject.describe())
        log.warning(`WARNING: The ${kind} '${name}' in ${source} overrides the one in ${sources.get(name)}.`);
      sources.set(name, source);
      built.set(name, subject);
    }
    return built;
  }

  /** Adds a denial that the data plane reported to ACL LOG. */
  refused(refusal: Refusal): void {
    const clientInfo = refusal.clientInfo.replace(/^id=(\d+) addr=.*?(?= laddr=)/, (fields, id) => {
      const origin = this.origins.get(Number(id));
      return origin === undefined ? fields : `id=${id} addr=${origin}`;
    });
    this.log.add({ ...refusal, clientInfo }, Date.now(), this.#options.config.int('acllog-max-len'));
  }

  get(name: string): User | undefined {
    return this.#users.get(name);
  }

  /** The hashes of the passwords with which the user can log in; null if it needs none. */
  passwordsOf(name: string): readonly string[] | null {
    const user = this.#users.get(name);
    return user?.isOpen ? null : user?.enabled ? user.passwords : [];
  }

  /** Whether the user has the command, by its own rules or by a role. */
  allows(name: string, commandName: string): boolean {
    const command = this.#options.commands.declared(commandName)!;
    const selectors = this.#users.get(name)?.allSelectors(this.#roles) ?? [];
    return selectors.some((selector) => selector.allows(command));
  }

  /** In ascending order. Null if the user may use all. A selector without commands grants none. */
  databasesOf(name: string): number[] | null {
    const granting = (this.#users.get(name)?.compile(this.#roles).selectors ?? []).filter(
      ({ commands, firstArguments }) => commands.includes(1) || firstArguments.length > 0,
    );
    if (granting.some(({ allDatabases }) => allDatabases)) return null;
    return [...new Set(granting.flatMap(({ databases }) => databases))].sort((a, b) => a - b);
  }

  closeClientsOf(name: string): void {
    const user = this.#users.get(name);
    if (user === undefined) return;
    this.#options.native.acl.removeUser(name);
    this.#put(user);
  }

  /** All users, sorted by name. */
  all(): User[] {
    return [...this.#users.values()].sort(byName);
  }

  /** Creates or changes a user: all rules are applied, or none. Returns an error message, or null. */
  set(name: string, args: readonly string[]): string | null {
    if (hasSpaces(name)) return "Usernames can't contain spaces or null characters";
    const rules = joinSelectors(args);
    if (typeof rules === 'number') return unmatchedParenthesis(args[rules]!);
    const user = this.#users.get(name)?.clone() ?? new User(name, this.#context);
    for (const rule of rules) {
      const error = user.apply(rule) ?? (user.missingRole(this.#roles) === undefined ? null : 'noSuchRole');
      if (error !== null) return `Error in ACL SETUSER modifier '${rule}': ${RULE_ERRORS[error]}`;
    }
    this.#put(user);
    const toStore =
      name === DEFAULT_USER ? this.#defaultToStore.apply(rules, user, this.#impliedDefault('')) : rules;
    if (toStore !== null) this.#autosaved?.changed(`user ${name}`, toStore);
    else if (this.#autosaved !== null) this.#options.log.warning(DEFAULT_NOT_STORED);
    return null;
  }

  /** Null unless `acl-autosave` follows the changes of this ACL. */
  get #autosaved(): StoredUsers | null {
    return this.autosaves && !this.#isDraft ? this.#file : null;
  }

  /** Returns false if the user does not exist. The default user cannot be removed. */
  remove(name: string): boolean {
    if (!this.#users.delete(name)) return false;
    this.#subscribable.delete(name);
    this.#autosaved?.deleted(`user ${name}`);
    this.#options.native.acl.removeUser(name);
    return true;
  }

  /** Removes a user, but leaves its clients connected, without rights, until dismiss(). */
  retire(name: string): void {
    if (!this.#users.has(name)) return;
    const powerless = new User(name, this.#context);
    powerless.apply('resetchannels');
    this.#put(powerless);
    this.#users.delete(name);
    this.#retired.add(name);
  }

  /** Closes the clients of a user if it is retired. */
  dismiss(name: string): void {
    if (this.#retired.delete(name)) this.#options.native.acl.removeUser(name);
  }

  role(name: string): Role | undefined {
    return this.#roles.get(name);
  }

  /** All roles, sorted by name. */
  allRoles(): Role[] {
    return [...this.#roles.values()].sort(byName);
  }

  /** The users that hold a role, sorted by name. */
  holders(role: string): User[] {
    return [...this.#users.values()].filter((user) => user.roles.includes(role)).sort(byName);
  }

  /** Creates or changes a role: all rules are applied, or none. Returns an error message, or null. */
  setRole(name: string, args: readonly string[]): string | null {
    const invalid = checkRoleName(name);
    if (invalid !== null) return invalid;
    const rules = joinSelectors(args);
    if (typeof rules === 'number') return unmatchedParenthesis(args[rules]!);
    const role = this.#roles.get(name)?.clone() ?? new Role(name, this.#context);
    for (const rule of rules) {
      const error = role.apply(rule);
      if (error !== null) return `Error in ACL SETROLE modifier '${rule}': ${RULE_ERRORS[error]}`;
    }
    this.#roles.set(name, role);
    this.#autosaved?.changed(`role ${name}`, rules);
    for (const user of this.holders(name)) this.#put(user);
    return null;
  }

  /** Returns how many of the roles existed, or why none was removed. */
  removeRoles(names: readonly string[]): number | string {
    const held = new Set([...this.#users.values()].flatMap((user) => user.roles));
    const inUse = names.find((name) => held.has(name));
    if (inUse !== undefined)
      return `Role '${inUse}' is assigned to one or more users. Remove it from them first.`;
    const removed = names.filter((name) => this.#roles.delete(name));
    for (const name of removed) this.#autosaved?.deleted(`role ${name}`);
    return removed.length;
  }

  /** Replaces all users and roles by those of the ACL file. Returns why that cannot be done, or null. */
  load(): string | null {
    const file = this.#options.config.str('aclfile');
    let text: string;
    try {
      text = this.#file.read();
    } catch (error) {
      return `Error loading ACLs, opening file '${file}': ${strerror(error)}`;
    }
    const error = this.replace(text, file);
    if (error !== null || this.#isDraft) return error;
    const isStampOutdated = this.#file.isStampOutdated(text, !this.#isStarted);
    this.#file.loaded(text, this.fileLines());
    // These passwords differ after CONFIG SET.
    const { nextPassword } = this.#file;
    const next = this.#decide(this.#defaultToStore.user, 'acl-file', nextPassword, isStampOutdated);
    if (next.winner === 'requirepass') {
      this.#defaultToStore = new DefaultToStore(this.#defaultToStore.user.withPassword(nextPassword));
      if (!isStampOutdated) this.#file.defaultResolvesTo(`user ${this.#defaultToStore.user.describe()}`);
    }
    this.#applyDecision(this.#decide(this.#default, 'acl-file', this.#requirepass, isStampOutdated));
    return null;
  }

  /** Replaces all users and roles by those in the text of an ACL file. Returns its errors, or null. */
  replace(text: string, file: string): string | null {
    const parsed = parseAclFile(text, file, this.#context);
    if (typeof parsed === 'string') return parsed;
    const { users, roles } = parsed;
    const line = users.get(DEFAULT_USER);
    users.set(
      DEFAULT_USER,
      line ?? (this.#isDraft ? this.#default : this.#impliedDefault(this.#requirepass)),
    );
    const missing = users.get(DEFAULT_USER)!.missingRole(roles);
    if (missing !== undefined)
      return `The default user holds the role '${missing}'. Define that role or the default user in ${file}`;
    this.#roles = roles;
    for (const name of [...this.#users.keys()]) {
      if (!users.has(name)) this.remove(name);
    }
    for (const user of users.values()) this.#put(user);
    this.#defaultToStore = new DefaultToStore(line ?? this.#impliedDefault(this.#file.nextPassword));
    return null;
  }

  /** A copy on which to try a change of shared users. It ignores `requirepass`, which may be a retired password. */
  draft(): Acl {
    const draft = new Acl({ ...this.#options, native: NO_DATA_PLANE });
    draft.#users = new Map(this.#users);
    draft.#roles = new Map(this.#roles);
    return draft;
  }

  get #isDraft(): boolean {
    return this.#options.native === NO_DATA_PLANE;
  }

  /**
   * Replaces all users and roles by the result of some node's fileLines(). Returns those with rules that this release does
   * not know. They grant nothing, because the unknown rule may be a restriction.
   */
  install(lines: readonly string[]): string[] {
    const unreadable: string[] = [];
    const read = <T extends User | Role>(
      kind: string,
      present: Map<string, T>,
      create: (name: string) => T,
    ) => {
      const subjects = new Map<string, T>();
      for (const line of lines.filter((one) => one.startsWith(kind))) {
        const [, name = '', ...rules] = line.split(' ');
        const isUnchanged = line === `${kind} ${present.get(name)?.describe()}`;
        const subject = isUnchanged ? present.get(name)! : create(name);
        const isValid =
          (isUnchanged || applyLine(subject, rules, '') === '') &&
          !(subject instanceof User && subject.missingRole(this.#roles));
        if (!isValid) unreadable.push(`${kind} ${name}`);
        subjects.set(name, isValid ? subject : create(name));
      }
      return subjects;
    };
    const oldRoles = this.#roles;
    this.#roles = read('role', oldRoles, (name) => new Role(name, this.#context));
    const users = read('user', this.#users, (name) => new User(name, this.#context));
    for (const name of [...this.#users.keys()]) if (!users.has(name)) this.remove(name);
    for (const user of users.values()) {
      const hasNewRole = user.roles.some((name) => this.#roles.get(name) !== oldRoles.get(name));
      if (hasNewRole || user !== this.#users.get(user.name)) this.#put(user);
    }
    this.#defaultToStore = new DefaultToStore(this.#default);
    return unreadable;
  }

  /** Only NODE_USER can log in. */
  get isLocked(): boolean {
    return this.#isLocked;
  }

  setLocked(isLocked: boolean): void {
    if (isLocked === this.#isLocked) return;
    this.#isLocked = isLocked;
    for (const user of this.all()) this.#put(user);
  }

  /** Without passwords, NODE_USER is disabled, and its connections stay. */
  setNodePasswords(passwords: readonly string[]): void {
    if (passwords.length === 0 && !this.#hasNodeUser) return;
    this.#hasNodeUser = passwords.length > 0;
    const user = new User(NODE_USER, this.#context);
    for (const rule of [this.#hasNodeUser ? 'on' : 'off', '+@all', '~*', '&*']) user.apply(rule);
    for (const password of passwords) user.apply(`>${password}`);
    this.#options.native.acl.setUser(user.compile());
  }

  /** Writes the ACL file. Returns false on failure, and logs the reason. */
  save(): boolean {
    if (!this.#file.save(this.fileLines())) return false;
    this.#defaultToStore = new DefaultToStore(this.#default);
    return true;
  }

  /** Whether the last write of the ACL file has left no change of this user out. */
  isStored(name: string): boolean {
    return !this.#file.lacks(`user ${name}`);
  }

  /** Whether the next start accepts this login, if the user is stored. */
  willAccept(name: string, password: string): boolean {
    if (name === DEFAULT_USER && this.#requirepassWins && password === this.#file.nextPassword) return true;
    const user = name === DEFAULT_USER ? this.#defaultToStore.user : this.#users.get(name);
    return user?.enabled === true && (user.isOpen || user.hasPassword(password));
  }

  /** Whether `acl-autosave` applies. */
  get autosaves(): boolean {
    const { config } = this.#options;
    return config.str('aclfile') !== '' && config.bool('acl-autosave');
  }

  /** Writes the changes of users to the ACL file. */
  autosave(): void {
    if (!this.autosaves) return;
    const stored = this.#defaultToStore.user;
    const live = `user ${this.#default.describe()}`;
    this.#file.update({
      lines: this.fileLines().map((line) => (line === live ? `user ${stored.describe()}` : line)),
      isDefaultImplied: this.#isImpliedBy(this.#file.nextPassword, stored),
    });
  }

  /** The text after `user` and `role` on each line of a file. */
  readonly lines = {
    users: (): string[] => this.all().map((user) => user.describe()),
    roles: (): string[] => this.allRoles().map((role) => role.describe()),
  };

  /**
   * The lines for CONFIG REWRITE. It adds no `user default` line that only repeats `requirepass`, because it
   * would override a later edit of that. A line that exists may be in an included file, so it is always written.
   */
  readonly configLines = {
    ...this.lines,
    users: (): string[] => {
      this.#hasDefaultLine ||= !this.#isImpliedBy(this.#requirepass) || this.#isArgumentOutdated;
      return this.all()
        .filter(({ name }) => name !== DEFAULT_USER || this.#hasDefaultLine)
        .map((user) => user.describe());
    },
    omitsPassword: (): boolean => {
      const login = loginOf(this.#default, this.#requirepass);
      const isOverridden = login === 'other-passwords' && this.#options.config.str('aclfile') === '';
      return this.#requirepass !== '' && (isOverridden || login === 'nopass');
    },
  };

  /** CONFIG REWRITE has succeeded. */
  configRewritten(): void {
    const rules = this.#defaultToStore.rulesFor(this.#default);
    if (rules.length > 0) this.#autosaved?.changed(`user ${DEFAULT_USER}`, rules);
    this.#defaultToStore = new DefaultToStore(this.#default);
    if (this.#requirepassWins || this.#options.config.passwordArgument !== null) return;
    this.#file.nextPassword = this.configLines.omitsPassword() ? '' : this.#requirepass;
  }

  fileText(): string {
    return `${this.fileLines().join('\n')}\n`;
  }

  fileLines(): string[] {
    return [
      ...this.lines.roles().map((line) => `role ${line}`),
      ...this.lines.users().map((line) => `user ${line}`),
    ];
  }

  /** The lines of ACL LIST. Valkey shows the pattern `%RW~*` as `~*`; only the files have to tell them apart. */
  list(): string[] {
    return this.fileLines().map((line) => line.replace(/(?<!^\w+)( \(?)%RW~\*(?= )/g, '$1~*'));
  }

  #put(user: User): void {
    this.dismiss(user.name);
    this.#users.set(user.name, user);
    const compiled = { ...user.compile(this.#roles), enabled: user.enabled && !this.#isLocked };
    if (user.roles.length > 0 || this.#subscribable.has(user.name)) this.#revokeSubscriptions(user, compiled);
    this.#options.native.acl.setUser(compiled);
    if (user.name === DEFAULT_USER) for (const listener of this.onDefaultUser) listener();
  }

  /**
   * Ends the subscriptions that a user with roles may no longer have. Like Valkey, the data plane keeps a
   * subscriber while any selector allows its channel. A role that can only publish, or the `&*` of
   * `acl-pubsub-default allchannels`, would thus keep every subscription alive. So this first pushes the user
   * without the channels of selectors that cannot subscribe. No command runs before the caller pushes the
   * complete user.
   */
  #revokeSubscriptions(user: User, compiled: CompiledUser): void {
    const all = user.allSelectors(this.#roles);
    const channels = all
      .flatMap((selector) => (selector.maySubscribe ? [selector.channelRules] : []))
      .join(' ');
    // Push only if the channels have changed, because the push may scan all clients.
    if (channels !== this.#subscribable.get(user.name)) {
      const selectors = compiled.selectors.map((selector, i) =>
        all[i]!.maySubscribe ? selector : { ...selector, allChannels: false, channels: [] },
      );
      this.#options.native.acl.setUser({ ...compiled, selectors });
    }
    if (user.roles.length > 0) this.#subscribable.set(user.name, channels);
    else this.#subscribable.delete(user.name);
  }
}

export function ruleContext(config: Config, commands: CommandTable, warn: RuleContext['warn']): RuleContext {
  return { commands, allChannels: () => config.choice('acl-pubsub-default') === 'allchannels', warn };
}
