// How ACL rules change a user, and why some are rejected.

import { expect, test, vi } from 'vitest';
import { joinSelectors, RULE_ERRORS } from '../../../src/acl/rules.js';
import type { RuleContext } from '../../../src/acl/selector.js';
import { User } from '../../../src/acl/user.js';
import { CommandTable } from '../../../src/commands/registry.js';

const commands = new CommandTable(undefined, { includeUnbuilt: true });
const HASH_OF_X = '2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881';

function context(changes: Partial<RuleContext> = {}): RuleContext {
  return { commands, allChannels: () => false, warn: () => {}, ...changes };
}

/** The user that results from the rules, which must all be valid. */
function user(rules: string, changes?: Partial<RuleContext>): User {
  const made = new User('u', context(changes));
  for (const rule of joinSelectors(rules.split(' ')) as string[]) expect(made.apply(rule), rule).toBeNull();
  return made;
}

function allows(made: User, name: string): boolean {
  return made.compile().selectors[0]!.commands[commands.declared(name)!.id] === 1;
}

test.each([
  ['', 'u off resetchannels -@all'],
  ['on nopass ~* &* +@all', 'u on nopass ~* &* +@all'],
  ['ON AllKeys AllChannels AllCommands', 'u on ~* &* +@all'],
  ['>x >x', `u off #${HASH_OF_X} resetchannels -@all`],
  ['nopass >x', `u off #${HASH_OF_X} resetchannels -@all`],
  ['>x nopass', 'u off nopass resetchannels -@all'],
  [`#${HASH_OF_X} <x`, 'u off resetchannels -@all'],
  ['~a %R~b %W~b %wR~c %R~d', 'u off ~a ~b ~c %R~d resetchannels -@all'],
  ['%RW', 'u off ~ resetchannels -@all'],
  ['&a &b &a', 'u off resetchannels &a &b -@all'],
  ['db=3,01,3 db=2,0,2', 'u off resetchannels db=0,2 -@all'],
  ['resetdbs', 'u off resetchannels resetdbs -@all'],
  ['db=1 alldbs', 'u off resetchannels -@all'],
  [
    '+get ( ~a +set ) (&b) ()',
    'u off resetchannels -@all +get (~a resetchannels -@all +set) (resetchannels &b -@all) (resetchannels -@all)',
  ],
  ['(+get) clearselectors', 'u off resetchannels -@all'],
  ['on >x ~* &* db=1 +@all (+get) reset', 'u off resetchannels -@all'],
  ['skip-sanitize-payload sanitize-payload', 'u off resetchannels -@all'],
])('%s', (rules, described) => {
  const made = user(rules);
  expect(made.describe()).toBe(described);
  expect(made.clone().describe()).toBe(described);
  // The user's description, applied as rules, gives the same user.
  expect(user(described.split(' ').slice(1).join(' ')).describe()).toBe(described);
});

test.each([
  ['+hget -hset +hset -hget', '-@all +hset -hget'],
  ['+client|list +client|list +config|get +config +acl|list -acl', '-@all +client|list +config -acl'],
  ['+select|0 +select|0 +debug|segfault +debug', '-@all +select|0 +debug'],
  ['+@all -@hash -@slow +hget -@hash', '+@all -@slow +hget -@hash'],
  ['+get -@string +@all', '+@all'],
  ['+@HASH +@hash', '-@all +@hash'],
])('rules without effect are dropped: %s', (rules, shown) => {
  expect(user(rules).permissions.root.commandRules).toBe(shown);
});

test('a user is described once, until a rule changes it', () => {
  const made = user('on +get');
  const rules = vi.spyOn(made.permissions, 'rules');
  expect(made.describe()).toBe(made.describe());
  expect(rules).toHaveBeenCalledOnce();
  made.apply('+set');
  expect(made.describe()).toBe('u on resetchannels -@all +get +set');
});

test('a container rule covers its subcommands, and a category rule covers both', () => {
  const some = user('+config -config|set +@stream');
  expect(
    ['config|get', 'config|set', 'xadd', 'xinfo|stream', 'get'].map((name) => allows(some, name)),
  ).toEqual([true, false, true, true, false]);
});

test('a first-argument rule logs a warning and lasts until a rule names the command', () => {
  const warnings: string[] = [];
  const made = user('+select|0 +SELECT|1 +debug|object -debug', { warn: (text) => warnings.push(text) });
  expect(made.compile().selectors[0]!.firstArguments).toEqual([
    [commands.declared('select')!.id, ['0', '1']],
  ]);
  expect(warnings[0]).toContain('(offender: +select|0)');
});

test('acl-pubsub-default sets the channels of new selectors', () => {
  expect(user('on +get (+set)', { allChannels: () => true }).describe()).toBe(
    'u on &* -@all +get (&* -@all +set)',
  );
});

test.each([
  ['+nope', 'unknown'],
  ['+@nope', 'unknown'],
  ['+@constructor', 'unknown'],
  ['+config|nope', 'unknown'],
  ['+get|a|b', 'unknown'],
  ['-debug|object', 'unknown'],
  ['+config|get|appendonly', 'firstArgOfSubcommand'],
  ['+debug|', 'syntax'],
  ['nope', 'syntax'],
  ['%~a', 'syntax'],
  ['%', 'syntax'],
  ['%RR~a', 'syntax'],
  ['~a b', 'syntax'],
  ['&a\0', 'syntax'],
  ['#0a', 'badHash'],
  ['!0a', 'badHash'],
  ['<y', 'noSuchPassword'],
  ['db=', 'syntax'],
  ['db=1,', 'syntax'],
  ['db=-1x', 'syntax'],
  ['db=-1', 'databaseRange'],
  ['db=2147483648', 'databaseRange'],
  ['(+nope)', 'unknown'],
  ['(&* &a)', 'allChannels'],
] as const)('%s is refused', (rule, error) => {
  expect(user('on').apply(rule)).toBe(error);
  expect(RULE_ERRORS[error]).toBeTypeOf('string');
});

test('a pattern after ~* or &* is refused', () => {
  expect(user('~*').apply('~a')).toBe('allKeys');
  expect(user('&*').apply('&a')).toBe('allChannels');
});

test('a selector may be spread over arguments', () => {
  expect(joinSelectors(['on', '(+get', '~a', ')', '~b'])).toEqual(['on', '(+get ~a )', '~b']);
  expect(joinSelectors(['on', '(+get', '~a'])).toBe(1);
});
