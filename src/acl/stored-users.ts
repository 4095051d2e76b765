/** A server's `aclfile`: what it held when it was last loaded or written, and `acl-autosave`. */

import { accessSync, constants, realpathSync } from 'node:fs';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { readTextFile } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { writeAclFile } from './file.js';
import { DEFAULT_USER } from './user.js';

export interface UsersToStore {
  readonly lines: readonly string[];
  /** The default user is what `requirepass` alone makes it. */
  readonly isDefaultImplied: boolean;
}

const isDefaultLine = (line: string): boolean => line.startsWith(`user ${DEFAULT_USER} `);
const defaultHashes = (lines: readonly string[]): string =>
  lines
    .find(isDefaultLine)
    ?.match(/ #\w{64}/g)
    ?.join('') ?? '';
const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

export class StoredUsers {
  /** The `requirepass` that the next start would have. */
  nextPassword: string;
  /** The file's text as we left it, and the users that it gives, as ACL SAVE would write them. */
  #known: { readonly text: string; readonly lines: readonly string[] } = { text: '', lines: [] };
  /** The default user's passwords at the last load or ACL SAVE. The operator may rely on the file for them. */
  #givenHashes = '';

  constructor(private readonly deps: { readonly config: Config; readonly log: Log }) {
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

  /** The server now has the users of this text. */
  loaded(text: string, users: UsersToStore): void {
    const hasDefault = new RegExp(`^\\s*user ${DEFAULT_USER}(\\s|$)`, 'm').test(text);
    this.#givenHashes = hasDefault ? defaultHashes(users.lines) : '';
    this.#known = { text, lines: users.lines.filter((line) => hasDefault || !isDefaultLine(line)) };
  }

  /** Writes every user, whatever the file has. Returns false on failure, and logs the reason. */
  save({ lines }: UsersToStore): boolean {
    const text = textOf(lines);
    const error = writeAclFile(this.#path, text);
    if (error !== null) {
      this.deps.log.warning(error);
      return false;
    }
    this.#known = { text, lines };
    this.#givenHashes = defaultHashes(lines);
    return true;
  }

  /** Writes the users if they have changed, unless that would overwrite an edit. A failure only warns. */
  update(users: UsersToStore): void {
    const lines = users.lines.filter((line) => !isDefaultLine(line) || this.#needsDefaultLine(users));
    const text = textOf(lines);
    if (text === textOf(this.#known.lines)) return;
    const failure = this.#replace(text);
    if (failure === null) this.#known = { text, lines };
    else
      this.deps.log.warning(
        `WARNING: A restart will undo the change of users, because it is not in ${this.deps.config.str('aclfile')}. ${failure}.`,
      );
  }

  /**
   * A line that repeats `requirepass` would override a later edit of that. So it goes once the next start would
   * have that password anyway, unless the operator has put it there.
   */
  #needsDefaultLine({ isDefaultImplied, lines }: UsersToStore): boolean {
    if (!isDefaultImplied || (this.#givenHashes !== '' && this.#givenHashes === defaultHashes(lines)))
      return true;
    return this.nextPassword !== this.deps.config.str('requirepass') && this.#known.lines.some(isDefaultLine);
  }

  /** Returns why the file does not have the text, or null. */
  #replace(text: string): string | null {
    try {
      const found = this.read();
      // Several servers may share the file, and get the same commands.
      if (found === text) return null;
      if (found !== this.#known.text)
        return 'The file has an edit that was not loaded. Keep that with ACL LOAD, or overwrite it with ACL SAVE';
      // The rename would replace a link, and a file that is read-only.
      const path = realpathSync(toPath(this.#path), 'latin1');
      accessSync(toPath(path), constants.W_OK);
      return writeAclFile(path, text, 'acl-autosave');
    } catch (error) {
      return `The file cannot be written: ${strerror(error)}`;
    }
  }
}
