/**
 * A server's `aclfile`: what it held when it was last loaded or written, and `acl-autosave`.
 *
 * The default user's password has two sources, and the later change wins. A command's change goes into the file's
 * `user default` line, with a stamp of the `requirepass` that the next start is expected to have. A start with another
 * `requirepass` thus knows of an edit. The line is added once that `requirepass` does not imply it, and is never removed.
 */

import { accessSync, constants, realpathSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { readTextFile } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { writeAclFile } from './file.js';
import { DEFAULT_USER, hashPassword } from './user.js';

export interface UsersToStore {
  readonly lines: readonly string[];
  /** The default user is what `nextPassword` alone makes it. */
  readonly isDefaultImplied: boolean;
}

const DEFAULT_LINE = `user ${DEFAULT_USER} `;
const isDefaultLine = (line: string): boolean => line.startsWith(DEFAULT_LINE);
const textOf = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join('');

/** ACL files have no comments, so the stamp is two rules that cancel out. Valkey reads them too. */
function stampOf(password: string): string {
  const hash = hashPassword(`requirepass ${password}`);
  return `#${hash} !${hash} `;
}

const stampIn = (text: string): string | undefined => /^user default (#(\w{64}) !\2 )/m.exec(text)?.[1];

export class StoredUsers {
  /** The `requirepass` that the next start would have. */
  nextPassword: string;
  /** The file's text as we left it, and the users that it gives, as ACL LIST shows them. */
  #known: { readonly text: string; readonly lines: readonly string[] } = { text: '', lines: [] };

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

  /** Whether the server wrote this text's default user while its configuration had another `requirepass`. */
  isOutdated(text: string): boolean {
    const stamp = stampIn(text);
    return stamp !== undefined && stamp !== stampOf(this.nextPassword);
  }

  /** The server now has the users of this text. */
  loaded(text: string, lines: readonly string[]): void {
    const hasDefault = new RegExp(`^\\s*user ${DEFAULT_USER}(\\s|$)`, 'm').test(text);
    this.#known = { text, lines: lines.filter((line) => hasDefault || !isDefaultLine(line)) };
  }

  /** Writes every user, whatever the file has. Returns false on failure, and logs the reason. */
  save(lines: readonly string[]): boolean {
    const text = this.deps.config.bool('acl-autosave') ? this.#stamped(lines) : textOf(lines);
    const error = writeAclFile(this.#path, text);
    if (error !== null) {
      this.deps.log.warning(error);
      return false;
    }
    this.#known = { text, lines };
    return true;
  }

  /** Writes the users if they have changed, unless that would overwrite an edit. A failure only warns. Returns whether they had. */
  update(users: UsersToStore): boolean {
    const known = this.#known;
    const omitsDefault = users.isDefaultImplied && !known.lines.some(isDefaultLine);
    const lines = omitsDefault ? users.lines.filter((line) => !isDefaultLine(line)) : users.lines;
    if (isDeepStrictEqual(lines, known.lines) && !this.isOutdated(known.text)) return false;
    const text = this.#stamped(lines);
    const failure = this.#replace(text);
    if (failure === null) this.#known = { text, lines };
    else
      this.deps.log.warning(
        `WARNING: A restart will undo the change of users, because it is not in ${this.deps.config.str('aclfile')}. ${failure}.`,
      );
    return true;
  }

  /** `nopass` needs no stamp, because any `requirepass` replaces it. */
  #stamped(lines: readonly string[]): string {
    return textOf(
      lines.map((line) =>
        isDefaultLine(line) && !line.includes(' nopass ')
          ? line.replace(DEFAULT_LINE, DEFAULT_LINE + stampOf(this.nextPassword))
          : line,
      ),
    );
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
