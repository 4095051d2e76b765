/**
 * One set of permissions of a user: commands, keys, channels and databases. A user has a root selector, which rules outside of
 * parentheses change, and may have others.
 *
 * Command permissions are stored twice: as a list of rules without the redundant ones, which clients are shown, and as the
 * resulting table of allowed commands, which the data plane checks.
 */

import { asciiLower, cString } from '../base/bytes.js';
import type { Command, CommandTable } from '../commands/registry.js';
import { ACL_CATEGORY_NAMES } from '../commands/spec.js';
import type { CompiledSelector } from '../native/acl.js';
import { hasSpaces, type RuleError } from './rules.js';

/** The server state that applying a rule needs. */
export interface RuleContext {
  readonly commands: CommandTable;
  /** acl-pubsub-default: whether new users and selectors may access all channels. */
  readonly allChannels: () => boolean;
  readonly warn: (message: string) => void;
}

/** Kinds of access to keys; as KeyPermission in native/core/state/clients/acl.h. */
const READ = 1;
const WRITE = 2;

/** The prefix of a key pattern, indexed by its READ and WRITE bits. */
const KEY_PREFIXES = ['', '%R~', '%W~', '~'];

const SUBSCRIBE_COMMANDS = ['subscribe', 'psubscribe', 'ssubscribe'];

const MAX_DATABASE = 2 ** 31 - 1;

export class Selector {
  readonly #context: RuleContext;
  #allCommands = false;
  /** Commands that a later version adds are allowed too: the rules start from +@all. */
  #futureCommands = false;
  #allKeys = false;
  #allChannels: boolean;
  #allDatabases = true;
  /** By Command.id: 1 if it is allowed. */
  #commands: Uint8Array;
  /** The command rules since the last +@all or -@all, such as `+get` or `-@set`. */
  #rules: string[] = [];
  #firstArguments = new Map<number, string[]>();
  #keys = new Map<string, number>();
  #channels = new Set<string>();
  #databases: number[] = [];

  constructor(context: RuleContext, commands: Uint8Array = new Uint8Array(context.commands.all.length)) {
    this.#context = context;
    this.#allChannels = context.allChannels();
    this.#commands = commands;
  }

  clone(): Selector {
    const copy = new Selector(this.#context, this.#commands.slice());
    copy.#allCommands = this.#allCommands;
    copy.#futureCommands = this.#futureCommands;
    copy.#allKeys = this.#allKeys;
    copy.#allChannels = this.#allChannels;
    copy.#allDatabases = this.#allDatabases;
    copy.#rules = [...this.#rules];
    copy.#firstArguments = new Map([...this.#firstArguments].map(([id, words]) => [id, [...words]]));
    copy.#keys = new Map(this.#keys);
    copy.#channels = new Set(this.#channels);
    copy.#databases = [...this.#databases];
    return copy;
  }

  /** Returns why the rule cannot be applied, or null. */
  apply(rule: string): RuleError | null {
    const word = asciiLower(cString(rule));
    switch (word) {
      case 'allkeys':
      case '~*':
        return this.#setKeys(true);
      case 'resetkeys':
        return this.#setKeys(false);
      case 'allchannels':
      case '&*':
        return this.#setChannels(true);
      case 'resetchannels':
        return this.#setChannels(false);
      case 'alldbs':
        return this.#setDatabases(true, []);
      case 'resetdbs':
        return this.#setDatabases(false, []);
      case 'allcommands':
      case '+@all':
        return this.#setCommands(true);
      case 'nocommands':
      case '-@all':
        return this.#setCommands(false);
    }
    if (word.startsWith('db=')) return this.#allowDatabases(word.slice(3));
    if (rule.startsWith('~') || rule.startsWith('%')) return this.#allowKeys(rule);
    if (rule.startsWith('&')) return this.#allowChannel(rule.slice(1));
    if (!/^[+-]/.test(word)) return 'syntax';
    const allow = word.startsWith('+');
    const name = word.slice(1);
    if (name.startsWith('@')) return this.#category(name, allow);
    return allow && name.includes('|') ? this.#allowPart(name) : this.#command(name, allow);
  }

  #setKeys(all: boolean): null {
    this.#allKeys = all;
    this.#keys.clear();
    return null;
  }

  #setChannels(all: boolean): null {
    this.#allChannels = all;
    this.#channels.clear();
    return null;
  }

  #setDatabases(all: boolean, databases: number[]): null {
    this.#allDatabases = all;
    this.#databases = databases;
    return null;
  }

  #setCommands(all: boolean): null {
    this.#allCommands = this.#futureCommands = all;
    this.#commands.fill(all ? 1 : 0);
    this.#rules = [];
    this.#firstArguments.clear();
    return null;
  }

  /** Replaces the allowed databases with a comma-separated list. */
  #allowDatabases(list: string): RuleError | null {
    const databases = new Set<number>();
    // Error precedence: a trailing comma is reported first, other errors from left to right.
    if (list.endsWith(',')) return 'syntax';
    for (const text of list.split(',')) {
      if (!/^[\t-\r ]*[+-]?\d+$/.test(text)) return 'syntax';
      const database = Number(text);
      if (database < 0 || database > MAX_DATABASE) return 'databaseRange';
      databases.add(database === 0 ? 0 : database);
    }
    return this.#setDatabases(
      false,
      [...databases].sort((a, b) => a - b),
    );
  }

  /** `~pattern`, `%R~pattern`, `%W~pattern` or `%RW~pattern`. A rule without `~` means the empty key. */
  #allowKeys(rule: string): RuleError | null {
    if (this.#allKeys) return 'allKeys';
    let access = READ | WRITE;
    let pattern = rule.slice(1);
    if (rule.startsWith('%')) {
      const permissions = /^(?:r|w|rw|wr)(?:~|$)/i.exec(pattern)?.[0];
      if (permissions === undefined) return 'syntax';
      access = (/r/i.test(permissions) ? READ : 0) | (/w/i.test(permissions) ? WRITE : 0);
      pattern = pattern.slice(permissions.length);
    }
    if (hasSpaces(pattern)) return 'syntax';
    this.#keys.set(pattern, (this.#keys.get(pattern) ?? 0) | access);
    return null;
  }

  #allowChannel(pattern: string): RuleError | null {
    if (this.#allChannels) return 'allChannels';
    if (hasSpaces(pattern)) return 'syntax';
    this.#channels.add(pattern);
    return null;
  }

  #category(name: string, allow: boolean): RuleError | null {
    const category = (ACL_CATEGORY_NAMES as readonly string[]).indexOf(name.slice(1));
    if (category < 0) return 'unknown';
    for (const command of this.#context.commands.inCategory(category)) this.#permit(command, allow);
    this.#recordRule(name, allow);
    return null;
  }

  #command(name: string, allow: boolean): RuleError | null {
    const command = this.#context.commands.declared(name);
    if (command === undefined) return 'unknown';
    this.#permit(command, allow);
    this.#recordRule(command.fullName, allow);
    return null;
  }

  /** `container|subcommand`, or a command that is allowed with one first argument only. */
  #allowPart(name: string): RuleError | null {
    const bar = name.lastIndexOf('|');
    const command = this.#context.commands.declared(name.slice(0, bar));
    const part = name.slice(bar + 1);
    if (command === undefined) return 'unknown';
    if (command.parent !== undefined) return 'firstArgOfSubcommand';
    if (part === '') return 'syntax';
    if (command.subcommands.size > 0) return this.#command(name, true);
    // Refuse spaces: an ACL file has no quoting, so the text after a space would be read back as further
    // rules.
    if (hasSpaces(part)) return 'syntax';
    this.#context.warn(
      'Deprecation warning: Allowing a first arg of an otherwise blocked command is a misuse of ACL and may get ' +
        `disabled in the future (offender: +${name})`,
    );
    const allowed = this.#firstArguments.get(command.id) ?? [];
    if (!allowed.includes(part)) allowed.push(part);
    this.#firstArguments.set(command.id, allowed);
    this.#recordRule(name, true);
    return null;
  }

  /** Allows or denies a command and all its subcommands. */
  #permit(command: Command, allow: boolean): void {
    this.#commands[command.id] = allow ? 1 : 0;
    if (!allow) this.#allCommands = false;
    if (this.#firstArguments.size > 0) this.#firstArguments.delete(command.id);
    if (command.subcommands.size === 0) return;
    for (const sub of command.subcommands.values()) this.#commands[sub.id] = allow ? 1 : 0;
  }

  /** Records a rule, and drops the earlier rules for the same command or category, or for its subcommands. */
  #recordRule(name: string, allow: boolean): void {
    this.#rules = this.#rules.filter((rule) => {
      const target = rule.slice(1);
      return target !== name && !target.startsWith(`${name}|`);
    });
    this.#rules.push(`${allow ? '+' : '-'}${name}`);
  }

  /**
   * Whether this selector allows a command that subscribes. If not, its channels can only be used for
   * publishing.
   */
  get maySubscribe(): boolean {
    return SUBSCRIBE_COMMANDS.some((name) => {
      const { id } = this.#context.commands.declared(name)!;
      return this.#commands[id] === 1 || this.#firstArguments.has(id);
    });
  }

  allows({ id }: Command): boolean {
    return this.#commands[id] === 1;
  }

  get commandRules(): string {
    return [this.#futureCommands ? '+@all' : '-@all', ...this.#rules].join(' ');
  }

  get keyRules(): string {
    if (this.#allKeys) return '~*';
    return [...this.#keys].map(([pattern, access]) => KEY_PREFIXES[access] + pattern).join(' ');
  }

  get channelRules(): string {
    return this.#allChannels ? '&*' : [...this.#channels].map((pattern) => `&${pattern}`).join(' ');
  }

  /** The empty string if no database is allowed. */
  get databaseRules(): string {
    if (this.#allDatabases) return 'alldbs';
    return this.#databases.length === 0 ? '' : `db=${this.#databases.join(',')}`;
  }

  /** The rules that recreate this selector. None contains a space. */
  rules(): string[] {
    // `~*` would be read back as `allkeys`, which excludes other patterns.
    const keys = this.keyRules.split(' ').map((rule) => (rule === '~*' && !this.#allKeys ? '%RW~*' : rule));
    return [
      ...keys,
      this.#allChannels ? '' : 'resetchannels',
      ...this.channelRules.split(' '),
      this.#allDatabases ? '' : this.databaseRules || 'resetdbs',
      ...this.commandRules.split(' '),
    ].filter((rule) => rule !== '');
  }

  compile(): CompiledSelector {
    return {
      allCommands: this.#allCommands,
      allKeys: this.#allKeys,
      allChannels: this.#allChannels,
      allDatabases: this.#allDatabases,
      commands: this.#commands,
      firstArguments: [...this.#firstArguments],
      keys: [...this.#keys].map(([pattern, access]) => ({ pattern, access })),
      channels: [...this.#channels],
      databases: this.#databases,
    };
  }
}
