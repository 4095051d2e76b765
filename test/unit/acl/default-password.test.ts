/** Which of `requirepass` and a `user default` line gives the default user its password. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Acl } from '../../../src/acl/acl.js';
import { resolveDefaultPassword } from '../../../src/acl/default-password.js';
import { Log } from '../../../src/base/log.js';
import { CommandTable } from '../../../src/commands/registry.js';
import { Config } from '../../../src/config/config.js';
import { loadDirectives } from '../../../src/config/file.js';
import { Random } from '../../simulation/random.js';
import { temporaryDirectory } from '../../support/tool-process.js';

test.each([
  ['none', 'acl-file', 'other-passwords', 'outdated', 'removed-requirepass', 'line'],
  ['none', 'acl-file', 'other-passwords', '', 'no-requirepass', 'line'],
  ['none', 'acl-file', 'nopass', 'outdated', 'no-requirepass', 'line'],
  ['none', 'config-file', 'nopass', '', 'no-requirepass', 'line'],
  ['config-file', 'acl-file', 'other-passwords', 'outdated', 'edited-requirepass', 'requirepass'],
  ['argument', 'acl-file', 'requirepass', 'outdated', 'edited-requirepass', 'requirepass'],
  ['argument', 'acl-file', 'other-passwords', 'outdated listed', 'edited-requirepass', 'requirepass'],
  ['config-file', 'config-file', 'requirepass', '', 'listed-requirepass', 'line'],
  ['container', 'acl-file', 'requirepass', '', 'listed-requirepass', 'line'],
  ['container', 'config-file', 'nopass', '', 'container', 'requirepass'],
  ['container', 'config-file', 'other-passwords', 'listed', 'container', 'requirepass'],
  ['container', 'acl-file', 'closed', '', 'container', 'requirepass'],
  ['config-file', 'acl-file', 'nopass', '', 'nopass-in-acl-file', 'requirepass'],
  ['config-file', 'config-file', 'nopass', '', 'nopass-in-configuration', 'refusal'],
  ['argument', 'argument', 'nopass', '', 'nopass-in-configuration', 'refusal'],
  ['config-file', 'config-file', 'other-passwords', '', 'two-passwords-in-configuration', 'shared-users'],
  ['argument', 'config-file', 'other-passwords', 'listed', 'outdated-argument', 'file-requirepass'],
  ['argument', 'acl-file', 'other-passwords', 'listed', 'outdated-argument', 'file-requirepass'],
  ['argument', 'config-file', 'other-passwords', '', 'overridden-requirepass', 'line'],
  ['config-file', 'argument', 'other-passwords', '', 'overridden-requirepass', 'line'],
  ['config-file', 'acl-file', 'other-passwords', '', 'overridden-requirepass', 'line'],
  ['config-file', 'config-file', 'closed', '', 'overridden-requirepass', 'line'],
] as const)(
  'requirepass from %s, a line in %s with %s (%s): %s',
  (requirepass, line, login, facts, name, winner) => {
    const [isStampOutdated, listsFilePassword] = [facts.includes('outdated'), facts.includes('listed')];
    expect(
      resolveDefaultPassword({ requirepass, line, login, isStampOutdated, listsFilePassword }),
    ).toMatchObject({ name, winner });
  },
);

const PASSWORDS = ['a', 'b', 'c'];
const commands = new CommandTable();
const native = { acl: { setUser() {}, removeUser() {} } };

function start(aclfile: string, requirepass: string) {
  const config = new Config();
  loadDirectives(
    config,
    [
      ['aclfile', aclfile],
      ['requirepass', requirepass],
    ],
    {},
  );
  const acl = new Acl({ config, log: new Log({ level: 'nothing' }), commands, native });
  acl.start({ users: [], roles: [] });
  acl.autosave();
  return { acl, config };
}

/** Null if the server is open. */
function passwordsOf(acl: Acl): string[] | null {
  const user = acl.get('default')!;
  return user.isOpen ? null : PASSWORDS.filter((password) => user.hasPassword(password));
}

/** The same for ACL rules on a list of passwords. */
function withRules(passwords: string[] | null, rules: readonly string[]): string[] | null {
  return rules.reduce((list, rule) => {
    if (rule === 'nopass') return null;
    if (rule === 'resetpass') return [];
    const others = list?.filter((one) => one !== rule.slice(1)) ?? null;
    return rule[0] === '>' ? [...(others ?? []), rule.slice(1)].sort() : others;
  }, passwords);
}

/** With an ACL file, the later change wins: a stored one, or an edit of `requirepass`. */
test.each(Array.from({ length: 60 }, (_, seed) => seed))('a walk with seed %i', (seed) => {
  const random = new Random(seed);
  const aclfile = join(temporaryDirectory(), 'users.acl');
  writeFileSync(aclfile, '');
  const anyPassword = () => random.pick(['', ...PASSWORDS]);
  /** `requirepass` in the configuration file, and what the server last read or wrote there. */
  let configured = anyPassword();
  let seen = configured;
  let { acl, config } = start(aclfile, configured);
  const history = [`start ${configured}`];
  /** The passwords that the commands so far have stored. */
  let stored = passwordsOf(acl);
  const defaultLine = () => /^user default .*/m.exec(readFileSync(aclfile, 'latin1'))?.[0];

  const steps = {
    setUser() {
      const password = random.pick(PASSWORDS);
      const rules = random.pick([
        [`>${password}`],
        [`<${password}`],
        ['resetpass', `>${password}`],
        ['nopass'],
      ]);
      if (acl.set('default', rules) === null) stored = withRules(stored, rules);
      return rules;
    },
    setOtherUser: () => acl.set('shop', [random.pick(['on', 'off'])]),
    save() {
      stored = passwordsOf(acl);
      return acl.save();
    },
    load() {
      expect(acl.load()).toBeNull();
      stored ??= seen === '' ? null : [seen];
    },
    configSet() {
      const password = anyPassword();
      const isRepeated = password === config.str('requirepass') && passwordsOf(acl)?.includes(password);
      const before = defaultLine();
      expect(config.set([['requirepass', password]], { loading: false, local: true })).toBeNull();
      acl.followPassword();
      if (password !== '' && !isRepeated) expect(passwordsOf(acl)).toEqual([password]);
      acl.autosave();
      expect(defaultLine()).toBe(before);
      return password;
    },
    rewrite() {
      stored = passwordsOf(acl);
      seen = configured = acl.configLines.omitsPassword() ? '' : config.str('requirepass');
      acl.configRewritten();
    },
    edit() {
      configured = anyPassword();
      return configured;
    },
    restart() {
      // Only a line with passwords outlasts the removal of `requirepass`.
      const hasPasswordsInFile = defaultLine()?.includes(' nopass ') === false;
      ({ acl, config } = start(aclfile, configured));
      const given = configured === '' ? null : [configured];
      const isEdit = configured !== seen && (given !== null || !hasPasswordsInFile);
      stored = isEdit ? given : (stored ?? given);
      expect(passwordsOf(acl), history.join('; ')).toEqual(stored);
      seen = configured;
    },
  };
  for (let i = 0; i < 40; i++) {
    const [name, step] = random.pick([...Object.entries(steps), ['restart', steps.restart] as const]);
    history.push(`${name} ${step() ?? ''}`);
    acl.autosave();
  }
});
