/** Configurations with which `kvasir container` refuses to start. Each check throws ConfigError. */
import { ruleContext } from '../acl/acl.js';
import { parseAclFile } from '../acl/file.js';
import { DEFAULT_USER, User } from '../acl/user.js';
import { strerror } from '../base/errno.js';
import { readTextFile } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { ConfigError } from '../config/file.js';
import type { ServerSetup } from '../server/configure.js';
import { findIgnoredPasswords } from './container-variables.js';

export function requireAccess(setup: ServerSetup): void {
  const { config } = setup;
  const hasPassword = config.str('requirepass') !== '';
  if (hasPassword && setup.acl.requirepassWins) return;
  const declared = declaredDefaultUser(setup);
  const nopass = declared?.flags.includes('nopass') ?? !hasPassword;
  if (!nopass) return;
  // CONFIG REWRITE and ACL SAVE write `user default on nopass` on a server without a password.
  if (hasPassword && declared?.enabled) {
    throw new ConfigError(
      "A 'user default' line has nopass, so the password would have no effect. Remove that line, " +
        'or give the password in KVASIR_PASSWORD.',
    );
  }
  const ignored = findIgnoredPasswords(process.env);
  if (!hasPassword && declared?.enabled !== false && ignored.length > 0) {
    throw new ConfigError(
      `This image ignores ${ignored.join(', ')}, so the server would have no password. ` +
        'Give it in KVASIR_PASSWORD or KVASIR_PASSWORD_FILE.',
    );
  }
  // Every client of a container is remote, so protected mode would refuse them all while the probes pass.
  if (!config.bool('protected-mode')) return;
  throw new ConfigError(
    'The default user has no password, so every client outside the container would be refused. ' +
      'Set KVASIR_PASSWORD, or pass --protected-mode no to admit everyone without one.',
  );
}

/** The default user, if the configuration or the ACL file has a line for it. */
function declaredDefaultUser({ config, commands, acl }: ServerSetup): User | undefined {
  const context = ruleContext(config, commands, () => {});
  const file = config.str('aclfile');
  if (file !== '') {
    const parsed = parseAclFile(readAclFile(config, file), file, context);
    if (typeof parsed === 'string') throw new ConfigError(parsed);
    return parsed.users.get(DEFAULT_USER);
  }
  const rules = acl.users.findLast(({ name }) => name === DEFAULT_USER)?.rules;
  if (rules === undefined) return undefined;
  const user = new User(DEFAULT_USER, context);
  for (const rule of rules) user.apply(rule);
  return user;
}

function readAclFile(config: Config, file: string): string {
  try {
    return readTextFile(config.directory.resolve(file));
  } catch (error) {
    throw new ConfigError(`Error loading ACLs, opening file '${file}': ${strerror(error)}`);
  }
}
