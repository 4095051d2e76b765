/**
 * Makes the options of `kvasir cluster start` override a node's own files, which CONFIG REWRITE and ACL SAVE
 * change. Most parameters override the files by being read last. This file handles the directives for which
 * that is not enough.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { withoutStamp } from '../../../acl/stamp.js';
import { fromUtf8, toUtf8 } from '../../../base/bytes.js';
import { replaceTextFile } from '../../../base/text-file.js';
import { ToolError } from '../../../client/errors.js';
import { quote, splitWords } from '../../../config/quoting.js';
import { openAddon } from '../../../native/addon.js';

const NODE_CONFIG = `# This node's own settings. The parameters in the JSON file of the parent directory take precedence.
appendonly yes
repl-diskless-sync-delay 0
`;

export const nameOf = (line: string): string => splitWords(line)?.[0]?.toLowerCase() ?? '';
const argumentOf = (line: string): string | undefined => splitWords(line)?.[1];
const userOf = (line: string): string | undefined => (nameOf(line) === 'user' ? argumentOf(line) : undefined);

/** The value in the last line with one of these names. */
export function lastValue(lines: readonly string[], ...names: string[]): string | undefined {
  return argumentOf(lines.findLast((line) => names.includes(nameOf(line))) ?? '');
}

/**
 * Creates or updates a node's files. Call it before every start of the node.
 * @returns the configuration text to read after the file. @throws ToolError
 */
export function prepareConfig(configFile: string, overrides: readonly string[]): string {
  const password = lastValue(overrides, 'requirepass');
  const applyPassword = (line: string) => (password === undefined ? line : withPassword(line, password));
  const own = editLines(configFile, (lines) =>
    lines
      .filter((line) => !isReplaced(line, overrides))
      // A server with an ACL file refuses to start with `user` or `role` lines.
      .map((line) =>
        ['user', 'role'].includes(nameOf(line)) && lastValue(overrides, 'aclfile') ? `# ${line}` : line,
      )
      .map(applyPassword),
  );
  const aclName = lastValue([...own, ...overrides], 'aclfile');
  if (aclName) {
    const aclFile = resolve(dirname(configFile), toUtf8(aclName));
    if (existsSync(aclFile)) editLines(aclFile, (lines) => lines.map(applyPassword));
  }
  // A node that replicates as another user needs that user's password.
  const hasOwnLogin =
    (lastValue(own, 'primaryuser', 'masteruser') || 'default') !== 'default' &&
    lastValue(own, 'primaryauth', 'masterauth') !== undefined;
  const login = password === undefined || hasOwnLogin ? [] : [`primaryauth ${quote(password)}`];
  return `${[...login, ...overrides].join('\n')}\n`;
}

/** Whether a line must be removed from the node's file, because a later line would not override it. */
function isReplaced(line: string, overrides: readonly string[]): boolean {
  switch (nameOf(line)) {
    // CONFIG REWRITE saves `dir` as an absolute path, but a moved or copied cluster must use its own files.
    case 'dir':
      return true;
    // A later line adds its save points or ports instead of replacing these.
    case 'save':
    case 'database-ports':
    case 'database-tls-ports':
      return overrides.some((override) => nameOf(override) === nameOf(line));
    // A user or role can be declared only once.
    case 'user':
    case 'role':
      return overrides.some(
        (override) => nameOf(override) === nameOf(line) && argumentOf(override) === argumentOf(line),
      );
    default:
      return false;
  }
}

/**
 * Rewrites a `user default` line, which overrides `requirepass`: enables the user with only this password (''
 * for none) and keeps its permissions. Other lines are returned unchanged.
 */
export function withPassword(line: string, password: string): string {
  if (userOf(line) !== 'default') return line;
  const rule =
    password === '' ? 'nopass' : `#${createHash('sha256').update(password, 'latin1').digest('hex')}`;
  const own = withoutStamp(line);
  const login = splitWords(own)!
    .filter((word) => /^([#!<>]|(on|off|nopass|resetpass|reset)$)/i.test(word))
    .join(' ');
  if (login === `on ${rule}` || login === `on >${password}`) return line;
  return `${own.trimEnd().replace(/ on resetpass \S+$/, '')} on resetpass ${rule}`;
}

/** Replaces the file atomically if its lines change, and returns them. A missing file starts as NODE_CONFIG. */
function editLines(file: string, edit: (lines: string[]) => string[]): string[] {
  const before = existsSync(file) ? readFileSync(file, 'latin1') : null;
  const lines = edit((before ?? NODE_CONFIG).split('\n'));
  const after = lines.join('\n');
  if (after === before) return lines;
  const path = fromUtf8(before === null ? file : realpathSync(file));
  const temporary = `${path}.${process.pid}.tmp`;
  const access = { secret: false, copyPosixAcl: openAddon().copyPosixAcl };
  const failure = replaceTextFile(path, after, { temporary, exclusive: false, access });
  if (failure !== null) throw new ToolError(`Cannot write ${file}: ${failure.reason}`);
  return lines;
}
