/**
 * A server's `aclfile`: the lines that it had when it was last loaded or written, and `acl-autosave`.
 *
 * An autosave replaces the lines of the users and roles that have changed since, and keeps every other line as it is in the file
 * now. If a line has an edit that was not loaded, the commands' rules are applied to the edited line, so that neither change is lost.
 * A command's rules wait until the file has them, even if they have not changed the live user.
 * The `user default` line is added once `requirepass` does not imply it, and is never removed.
 */

import { accessSync, constants, realpathSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { readTextFile } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { describeLine, wordsOf, writeAclFile } from './file.js';
import { listSubjects, subjectOf } from './lines.js';
import type { RuleContext } from './selector.js';
import { stampIn, stampOf, withStamp } from './stamp.js';
import { DEFAULT_USER, hashPassword } from './user.js';

export interface UsersToStore {
  readonly lines: readonly string[];
  /** The default user is what `nextPassword` alone makes it. */
  readonly isDefaultImplied: boolean;
}

interface KnownLine {
  /** As it is in the file. */
  readonly text: string;
  /** As Acl.fileLines() has it. */
  readonly rules: string;
  /** What each start makes of a default user's line, if `requirepass` replaces its passwords. */
  readonly resolved?: string;
}

/** By subject. Undefined removes the line. */
type Changes = Map<string, KnownLine | undefined>;
type LineTexts = Map<string, string | undefined>;

const DEFAULT_SUBJECT = `user ${DEFAULT_USER}`;

const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');
const linesOf = (text: string): string[] => (text === '' ? [] : text.replace(/\r?\n$/, '').split(/\r?\n/));
const subjectIn = (line: string): string => wordsOf(line).slice(0, 2).join(' ');
const bySubject = (lines: readonly string[]) => new Map(lines.map((line) => [subjectIn(line), line]));

/** The `role NAME` of each role that a user's line names. */
const rolesIn = (line: string): string[] =>
  wordsOf(line)
    .slice(2)
    .flatMap((rule) => /^role=(.+)/i.exec(rule)?.[1]?.split(',') ?? [])
    .map((name) => `role ${name}`);

export class StoredUsers {
  /** The `requirepass` that the next start would have. */
  nextPassword: string;
  /** By subject. */
  #known = new Map<string, KnownLine>();
  /** By subject: the rules of the commands that the file may lack. */
  readonly #newRules = new Map<string, Set<string>>();
  /** The subjects that commands have deleted, until the file has lost their former lines. */
  readonly #deleted = new Set<string>();
  /** The subjects whose changes the last autosave has left out. */
  #unsaved: ReadonlySet<string> = new Set();

  constructor(
    private readonly deps: { readonly config: Config; readonly log: Log },
    private readonly context: RuleContext,
  ) {
    this.nextPassword = deps.config.str('requirepass');
  }

  get #path(): string {
    const { config } = this.deps;
    return config.directory.resolve(config.str('aclfile'));
  }

  /** @throws the error of the file system */
  read(): string {
    return readTextFile(this.#path);
  }

  /** Whether this text's default user was stamped for another `requirepass`. A line that ACL LOAD finds edited is the later change. */
  isStampOutdated(text: string, isStart: boolean): boolean {
    const line = bySubject(linesOf(text)).get(DEFAULT_SUBJECT) ?? '';
    const stamp = stampIn(line);
    const isEdited = !isStart && line !== this.#known.get(DEFAULT_SUBJECT)?.text;
    return stamp !== undefined && stamp !== stampOf(this.nextPassword) && !isEdited;
  }

  /** The server has loaded this text, which gives these lines. */
  loaded(text: string, lines: readonly string[]): void {
    const found = bySubject(linesOf(text));
    this.#known = new Map();
    this.#newRules.clear();
    this.#deleted.clear();
    this.#unsaved = new Set();
    for (const rules of lines) {
      const line = found.get(subjectOf(rules));
      if (line !== undefined) this.#known.set(subjectOf(rules), { text: line, rules });
    }
  }

  /** Each start will turn the loaded default user into this one, so its line can stay. */
  defaultResolvesTo(resolved: string): void {
    this.#known.set(DEFAULT_SUBJECT, { ...this.#known.get(DEFAULT_SUBJECT)!, resolved });
  }

  /** A command has applied these rules to a user or role. */
  changed(subject: string, rules: readonly string[]): void {
    const waiting = this.#newRules.get(subject) ?? new Set();
    this.#newRules.set(subject, waiting);
    // Only the last use of a rule counts, so repeated commands add nothing while the file is read-only.
    for (const rule of rules) {
      waiting.delete(rule);
      waiting.add(rule);
    }
  }

  deleted(subject: string): void {
    this.#newRules.delete(subject);
    this.#deleted.add(subject);
  }

  lacks(subject: string): boolean {
    return this.#unsaved.has(subject);
  }

  /** Writes every user, whatever the file has. Returns false on failure, and logs the reason. */
  save(lines: readonly string[]): boolean {
    const text = textOf(
      this.deps.config.bool('acl-autosave') ? lines.map((one) => this.#stamped(one)) : lines,
    );
    const error = writeAclFile(this.#path, text);
    if (error === null) this.loaded(text, lines);
    else this.deps.log.warning(error);
    return error === null;
  }

  /** Writes the lines that have changed. A failure only warns, and the next call tries again. */
  update(users: UsersToStore): void {
    const changes = this.#changesOf(users);
    this.#unsaved = new Set([...changes.keys(), ...this.#newRules.keys()]);
    const failure = this.#unsaved.size === 0 ? null : this.#write(changes);
    if (failure === null) return;
    const file = this.deps.config.str('aclfile');
    const hasNewRules = [...this.#unsaved].some((subject) => {
      const line = changes.get(subject);
      return line === undefined || line.rules !== this.#known.get(subject)?.rules;
    });
    if (hasNewRules)
      this.deps.log.warning(
        `WARNING: A restart will undo the change of users, because it is not in ${file}. ${failure}.`,
      );
    else
      this.deps.log.notice(
        `The 'user default' line in ${file} is not stamped, so change its password together with requirepass. ${failure}.`,
      );
  }

  #changesOf({ lines, isDefaultImplied }: UsersToStore): Changes {
    const changes: Changes = new Map(
      [...this.#known.keys(), ...this.#deleted].map((subject) => [subject, undefined]),
    );
    for (const rules of lines) {
      const subject = subjectOf(rules);
      const known = this.#known.get(subject);
      if (subject === DEFAULT_SUBJECT && known === undefined && isDefaultImplied) continue;
      const text = known?.rules === rules ? this.#restamped(known) : this.#stamped(rules);
      const isStored = (text === known?.text || rules === known?.resolved) && !this.#deleted.has(subject);
      if (isStored) changes.delete(subject);
      else changes.set(subject, { text, rules });
    }
    return changes;
  }

  /** `nopass` needs no stamp, because any `requirepass` replaces it. */
  #stamped(rules: string, text = rules): string {
    const needsStamp = subjectOf(rules) === DEFAULT_SUBJECT && !rules.includes(' nopass ');
    return needsStamp ? withStamp(text, this.nextPassword) : text;
  }

  /** A line that only repeats `requirepass` gets a stamp too. Any other line without a stamp is meant to override it. */
  #restamped({ text, rules }: KnownLine): string {
    if (subjectOf(rules) !== DEFAULT_SUBJECT) return text;
    const passwords = rules.split(' ').filter((rule) => rule.startsWith('#'));
    const repeatsRequirepass =
      this.nextPassword !== '' && `${passwords}` === `#${hashPassword(this.nextPassword)}`;
    return repeatsRequirepass || stampIn(text) !== undefined ? this.#stamped(rules, text) : text;
  }

  /** Returns why the file lacks some of the changes, or null. */
  #write(changes: Changes): string | null {
    let found: string;
    try {
      found = this.read();
    } catch (error) {
      return `The file cannot be read: ${strerror(error)}`;
    }
    const lines = linesOf(found);
    const present = bySubject(lines);
    const texts: LineTexts = new Map();
    for (const [subject, line] of changes) {
      // A deletion is always written, so that no login comes back.
      const text = line && this.#textFor(subject, line, present.get(subject));
      if (text !== null) texts.set(subject, text);
    }
    for (const subject of this.#unsaved) {
      const found = present.get(subject);
      const merged = found === undefined || changes.has(subject) ? null : this.#merged(subject, found);
      if (merged !== null) texts.set(subject, merged);
    }
    // A line that was not loaded may need a role that a command has deleted, or the other way round.
    const edited = withChanges(lines, texts);
    const kept = bySubject(edited);
    const missingRoles = [...new Set(edited.flatMap(rolesIn))].filter((role) => !kept.has(role));
    for (const role of missingRoles)
      texts.set(role, present.get(role) ?? (changes.get(role) ?? this.#known.get(role))?.text);
    const text = textOf(withChanges(lines, texts));
    // Several servers may share the file, and get the same commands.
    const failure = text === textOf(lines) ? null : this.#replace(text);
    if (failure !== null) return failure;
    const unsaved: string[] = [];
    for (const subject of this.#unsaved) if (!changes.has(subject)) this.#newRules.delete(subject);
    for (const [subject, line] of changes) {
      if (!texts.has(subject) || (line === undefined && texts.get(subject) !== undefined)) {
        unsaved.push(subject);
        continue;
      }
      this.#newRules.delete(subject);
      this.#deleted.delete(subject);
      if (line === undefined) this.#known.delete(subject);
      else this.#known.set(subject, line);
    }
    this.#unsaved = new Set(unsaved);
    return unsaved.length === 0
      ? null
      : `For ${listSubjects(unsaved)}, the file has an edit that was not loaded. Keep that with ACL LOAD, or overwrite it with ACL SAVE`;
  }

  /** What replaces the line `found` of the file. Null if that has an edit to which the change cannot be applied. */
  #textFor(subject: string, wanted: KnownLine, found: string | undefined): string | null {
    const known = this.#known.get(subject);
    if (found === known?.text || this.#deleted.has(subject)) return wanted.text;
    if (found === undefined) return null;
    if ([known?.rules, wanted.rules].includes(describeLine(found, this.context))) return wanted.text;
    return this.#merged(subject, found);
  }

  /** The line `found` after the commands' rules. Null if there are none, or if it has an error. */
  #merged(subject: string, found: string): string | null {
    const rules = this.#newRules.get(subject);
    if (rules === undefined) return null;
    // The live user has the rules, and this line gives that user.
    if (found === this.#known.get(subject)?.text) return found;
    const merged = describeLine(found, this.context, [...rules]);
    if (merged === '') return null;
    return merged === describeLine(found, this.context) ? found : this.#stamped(merged);
  }

  #replace(text: string): string | null {
    try {
      // The rename would replace a link, and a file that is read-only.
      const path = realpathSync(toPath(this.#path), 'latin1');
      accessSync(toPath(path), constants.W_OK);
      return writeAclFile(path, text, 'acl-autosave');
    } catch (error) {
      return `The file cannot be written: ${strerror(error)}`;
    }
  }
}

/** New subjects go to the end. */
function withChanges(lines: readonly string[], texts: LineTexts): string[] {
  const added = new Map(texts);
  const kept = lines.flatMap((line) => {
    const subject = subjectIn(line);
    added.delete(subject);
    return texts.has(subject) ? (texts.get(subject) ?? []) : line;
  });
  return [...kept, ...[...added.values()].flatMap((text) => text ?? [])];
}
