/**
 * A server's `aclfile`: the lines that it had when it was last loaded or written, and `acl-autosave`.
 *
 * An autosave replaces the lines of the users and roles that have changed since, and keeps every other line as it is in the file
 * now. The `user default` line is added once `requirepass` does not imply it, and is never removed.
 */

import { accessSync, constants, realpathSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { readTextFile } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { describeLine, parseAclFile, wordsOf, writeAclFile } from './file.js';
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

const DEFAULT_SUBJECT = `user ${DEFAULT_USER}`;

const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');
const linesOf = (text: string): string[] => (text === '' ? [] : text.replace(/\r?\n$/, '').split(/\r?\n/));
const subjectIn = (line: string): string => wordsOf(line).slice(0, 2).join(' ');
const bySubject = (lines: readonly string[]) => new Map(lines.map((line) => [subjectIn(line), line]));

export class StoredUsers {
  /** The `requirepass` that the next start would have. */
  nextPassword: string;
  /** By subject. */
  #known = new Map<string, KnownLine>();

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
    for (const rules of lines) {
      const line = found.get(subjectOf(rules));
      if (line !== undefined) this.#known.set(subjectOf(rules), { text: line, rules });
    }
  }

  /** Each start will turn the loaded default user into this one, so its line can stay. */
  defaultResolvesTo(resolved: string): void {
    this.#known.set(DEFAULT_SUBJECT, { ...this.#known.get(DEFAULT_SUBJECT)!, resolved });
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
    if (changes.size === 0) return;
    const failure = this.#write(changes);
    if (failure === null) return;
    const file = this.deps.config.str('aclfile');
    const hasNewRules = [...changes].some(
      ([subject, line]) => line?.rules !== this.#known.get(subject)?.rules,
    );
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
    const changes: Changes = new Map([...this.#known.keys()].map((subject) => [subject, undefined]));
    for (const rules of lines) {
      const subject = subjectOf(rules);
      const known = this.#known.get(subject);
      if (subject === DEFAULT_SUBJECT && known === undefined && isDefaultImplied) continue;
      const text = known?.rules === rules ? this.#restamped(known) : this.#stamped(rules);
      if (text === known?.text || rules === known?.resolved) changes.delete(subject);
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
    // A deletion is always written, so that no login comes back.
    const edited = [...changes].flatMap(([subject, line]) =>
      line !== undefined && this.#isEdited(present.get(subject), this.#known.get(subject), line)
        ? [subject]
        : [],
    );
    const writable = new Map([...changes].filter(([subject]) => !edited.includes(subject)));
    const text = textOf(withChanges(lines, writable));
    const remedy = 'Keep that with ACL LOAD, or overwrite it with ACL SAVE';
    if (this.#breaksRoles(found, text, present))
      return `The roles have an edit that was not loaded. ${remedy}`;
    // Several servers may share the file, and get the same commands.
    const failure = text === textOf(lines) ? null : this.#replace(text);
    if (failure !== null) return failure;
    for (const [subject, line] of writable) {
      if (line === undefined) this.#known.delete(subject);
      else this.#known.set(subject, line);
    }
    return edited.length === 0
      ? null
      : `For ${listSubjects(edited)}, the file has an edit that was not loaded. ${remedy}`;
  }

  /** Whether the file's line, or the lack of one, gives other rules than it did and than it should. */
  #isEdited(found: string | undefined, known: KnownLine | undefined, wanted: KnownLine): boolean {
    if (found === known?.text) return false;
    return found === undefined || ![known?.rules, wanted.rules].includes(describeLine(found, this.context));
  }

  /** A line that the server has not loaded may need a role that a command has deleted, or the other way round. */
  #breaksRoles(before: string, after: string, present: ReadonlyMap<string, string>): boolean {
    const isLoaded = (subject: string) => present.get(subject) === this.#known.get(subject)?.text;
    const subjects = [...present.keys(), ...this.#known.keys()].filter((subject) => subject !== '');
    const isValid = (text: string) => typeof parseAclFile(text, '', this.context) !== 'string';
    return /role=/i.test(after) && !subjects.every(isLoaded) && !isValid(after) && isValid(before);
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
function withChanges(lines: readonly string[], changes: Changes): string[] {
  const added = new Map(changes);
  const kept = lines.flatMap((line) => {
    const subject = subjectIn(line);
    added.delete(subject);
    return changes.has(subject) ? (changes.get(subject)?.text ?? []) : line;
  });
  return [...kept, ...[...added.values()].flatMap((line) => line?.text ?? [])];
}
