/** With an ACL file, the later change of the default user's password wins: that of a command, or an edit of `requirepass`. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Acl } from '../../../src/acl/acl.js';
import { Log } from '../../../src/base/log.js';
import { CommandTable } from '../../../src/commands/registry.js';
import { Config } from '../../../src/config/config.js';
import { loadDirectives } from '../../../src/config/file.js';
import { Random } from '../../simulation/random.js';
import { temporaryDirectory } from '../../support/tool-process.js';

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

test.each(Array.from({ length: 30 }, (_, seed) => seed))('a walk with seed %i', (seed) => {
  const random = new Random(seed);
  const aclfile = join(temporaryDirectory(), 'users.acl');
  writeFileSync(aclfile, '');
  const anyPassword = () => random.pick(['', ...PASSWORDS]);
  /** `requirepass` in the configuration file, and what the server last read or wrote there. */
  let configured = anyPassword();
  let seen = configured;
  let { acl, config } = start(aclfile, configured);
  const history = [`start ${configured}`];
  /** A command has changed the default user, or ACL SAVE has run. */
  let isStored = false;
  /** A start has replaced the file's `nopass`, which the file may still have, and no command has set another password. */
  let mayHaveNopass = false;

  const steps = {
    setUser() {
      const password = random.pick(PASSWORDS);
      const rules = random.pick([
        [`>${password}`],
        [`<${password}`],
        ['resetpass', `>${password}`],
        ['nopass'],
      ]);
      acl.set('default', rules);
      return rules;
    },
    setOtherUser: () => acl.set('shop', [random.pick(['on', 'off'])]),
    save() {
      isStored = true;
      return acl.save();
    },
    load() {
      expect(acl.load()).toBeNull();
    },
    configSet() {
      const password = anyPassword();
      const isRepeated = password === config.str('requirepass') && passwordsOf(acl)?.includes(password);
      expect(config.set([['requirepass', password]], { loading: false, local: true })).toBeNull();
      acl.followPassword();
      if (password !== '' && !isRepeated) expect(passwordsOf(acl)).toEqual([password]);
      return password;
    },
    rewrite() {
      seen = configured = acl.configLines.omitsPassword() ? '' : config.str('requirepass');
      acl.configRewritten();
    },
    edit() {
      configured = anyPassword();
      return configured;
    },
    restart() {
      const before = passwordsOf(acl);
      ({ acl, config } = start(aclfile, configured));
      const given = configured === '' ? null : [configured];
      const isEdit = configured !== seen && (given !== null || !isStored);
      const allowed = [isEdit ? given : (before ?? given)];
      if (mayHaveNopass && configured === '' && seen !== '') allowed.push(null);
      expect(allowed, history.join('; ')).toContainEqual(passwordsOf(acl));
      mayHaveNopass ||= before === null && given !== null;
      seen = configured;
    },
  };
  for (let i = 0; i < 40; i++) {
    const [name, step] = random.pick([...Object.entries(steps), ['restart', steps.restart] as const]);
    const before = `${passwordsOf(acl)}`;
    history.push(`${name} ${step() ?? ''}`);
    acl.autosave();
    if (name === 'restart' || `${passwordsOf(acl)}` === before) continue;
    isStored = true;
    mayHaveNopass = false;
  }
});
