// ACL files and `user` lines of a configuration.

import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { AclDeclarations } from '../../../src/acl/declarations.js';
import { parseAclFile, writeAclFile } from '../../../src/acl/file.js';
import type { RuleContext } from '../../../src/acl/selector.js';
import { withStamp } from '../../../src/acl/stamp.js';
import { CommandTable } from '../../../src/commands/registry.js';

const directory = mkdtempSync(join(tmpdir(), 'kvasir-acl-'));
afterAll(() => rmSync(directory, { recursive: true }));

const context: RuleContext = {
  commands: new CommandTable(undefined, { includeUnbuilt: true }),
  allChannels: () => false,
  warn: () => {},
};

function described(text: string): string[] | string {
  const file = parseAclFile(text, 'f', context);
  return typeof file === 'string' ? file : [...file.users.values()].map((user) => user.describe());
}

test('one user per line; extra whitespace is ignored', () => {
  expect(described('\r\n  user a on  +get \t ~k\r\nuser b ( +set   ~a  ) on')).toEqual([
    'a on ~k resetchannels -@all +get',
    'b on resetchannels -@all (~a resetchannels -@all +set)',
  ]);
  expect(described('')).toEqual([]);
});

test('a line that begins with # is a comment', () => {
  expect(described('# user a on\n \t#\nuser b on')).toEqual(['b on resetchannels -@all']);
});

test("a stamp does not undo the default user's nopass", () => {
  expect(described(withStamp('user default on nopass', 'old'))).toEqual([
    'default on nopass resetchannels -@all',
  ]);
});

const UNCHANGED = 'WARNING: ACL errors detected, no change to the previously active ACL rules was performed';

test.each([
  ['# a comment\nno user', `f:2 should start with user keyword followed by the username. ${UNCHANGED}`],
  ['user', `f:1 should start with user keyword followed by the username. ${UNCHANGED}`],
  [
    'user a\nuser a\nuser b nope neither',
    `WARNING: Duplicate user 'a' found on line 2. f:3: Syntax error. ${UNCHANGED}`,
  ],
  [
    'user a +nope #0 +nopa',
    "f:1: Error in applying operation '+nope': Unknown command or category name in ACL. f:1: The password hash must " +
      'be exactly 64 characters and contain only lowercase hexadecimal characters. ' +
      `f:1: Error in applying operation '+nopa': Unknown command or category name in ACL. ${UNCHANGED}`,
  ],
  ['role', `f:1: role line requires a role name. ${UNCHANGED}`],
  ['role a,b', `f:1: invalid role name: Role names can't contain commas. ${UNCHANGED}`],
  ['role r\nrole r', `f:2: Duplicate role 'r' found. ${UNCHANGED}`],
  ['role r >secret', `f:1: Error in role 'r': Syntax error. ${UNCHANGED}`],
  [
    'role r\nuser a role=r,R',
    `f:2: Error in applying operation 'role=R': The specified role does not exist. ${UNCHANGED}`,
  ],
  ['user a (+get', `f:1: Unmatched parenthesis in selector definition. ${UNCHANGED}`],
])('reports every error: %j', (text, errors) => {
  expect(described(text)).toBe(errors);
});

test('the file is replaced atomically, without leaving a temporary file', () => {
  const path = join(directory, 'users.acl');
  expect(writeAclFile(path, 'user é on\n')).toBeNull();
  expect(writeAclFile(path, 'user \xe9 off\n')).toBeNull();
  expect(readFileSync(path, 'latin1')).toBe('user \xe9 off\n');
  expect(readdirSync(directory)).toEqual(['users.acl']);
  expect(writeAclFile(join(directory, 'none', 'x'), '')).toBe(
    'Opening temp ACL file for ACL SAVE: No such file or directory',
  );
});

test('each user line is validated as it is read', () => {
  const users = new AclDeclarations(context);
  expect(users.addUser(['a', 'on', '(+get', '~a)'])).toBeNull();
  expect(users.users).toEqual([{ name: 'a', rules: ['on', '(+get ~a)'], source: '', roles: [] }]);
  expect(users.addUser(['a'])).toBe(
    "Error in user declaration 'a': Duplicate user found. A user can only be defined once in config files",
  );
  expect(users.addUser(['b', 'on', 'nope'])).toBe("Error in user declaration 'nope': Syntax error");
  expect(users.addUser(['b', '(+get'])).toBe("Error in user declaration '(+get': Wrong format");
  expect(users.addUser(['b c'])).toBe("Error in user declaration 'b c': Spaces not allowed in ACL usernames");
});
