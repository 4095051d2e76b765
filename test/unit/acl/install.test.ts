/** Users that come from another node. */
import { expect, test } from 'vitest';
import { Acl } from '../../../src/acl/acl.js';
import { Log } from '../../../src/base/log.js';
import { CommandTable } from '../../../src/commands/registry.js';
import { Config } from '../../../src/config/config.js';
import type { CompiledUser } from '../../../src/native/acl.js';

test('a user or role with a rule of a later release grants nothing, and the others are installed', () => {
  const users = new Map<string, CompiledUser>();
  const native = {
    acl: {
      setUser: (user: CompiledUser) => users.set(user.name, user),
      removeUser: (name: string) => users.delete(name),
    },
  };
  const acl = new Acl({ config: new Config(), log: new Log({}), commands: new CommandTable(), native });
  const lines = [
    'role wide ~* +@all -later',
    'user default on nopass ~* +@all -later',
    'user holder on nopass role=wide',
  ];
  expect(acl.install(lines)).toEqual(['role wide', 'user default']);
  expect(users.get('default')!.enabled).toBe(false);
  expect(users.get('holder')!.enabled).toBe(true);
  expect(users.get('holder')!.selectors.some(({ commands }) => commands.includes(1))).toBe(false);
});
