/** Configurations and volumes with which `kvasir container` refuses to start. Each check throws ConfigError. */
import { readFileSync } from 'node:fs';
import { ruleContext } from '../acl/acl.js';
import { parseAclFile } from '../acl/file.js';
import { DEFAULT_USER, User } from '../acl/user.js';
import { toPath } from '../base/bytes.js';
import { strerror } from '../base/errno.js';
import { readTextFile } from '../base/text-file.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import { ConfigError } from '../config/file.js';
import { Manifest } from '../persistence/aof-manifest.js';
import { hasData, sizeOf } from '../persistence/file-contents.js';
import type { ServerSetup } from '../server/configure.js';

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

/** Refuses to start if an empty AOF would hide the RDB file, which the server would later overwrite. */
export function requireNoIgnoredData({ config }: ServerSetup): void {
  if (!config.bool('appendonly')) return;
  const volume = config.directory.path;
  const [rdb, aof] = [config.str('dbfilename'), config.str('appendfilename')];
  const aofDirectory = config.str('appenddirname');
  const exists = (name: string): boolean => sizeOf(joinPath(volume, name)) !== undefined;
  if (!exists(joinPath(aofDirectory, `${aof}.manifest`))) {
    if (!exists(rdb) || sizeOf(joinPath(volume, aof)) !== 0) return;
    throw new ConfigError(
      `${volume} has ${rdb}, but the empty ${aof} would be loaded instead. Remove ${aof}.`,
    );
  }
  // A replica that was killed in its first sync has the same files, and synchronizes again.
  if (config.bool('cluster-enabled') || config.value('replicaof') !== null) return;
  if (config.str('failover-group') !== '' && sizeOf(joinPath(volume, 'group.conf'))) return;
  if (!isUnusedAof(joinPath(volume, aofDirectory), aof)) return;
  const ignored = [aof, rdb].find((name) => hasData(joinPath(volume, name)));
  if (ignored === undefined) return;
  throw new ConfigError(
    `${volume} has ${ignored}, but the empty append-only file of an earlier start would be loaded instead. ` +
      `Remove ${aofDirectory}.`,
  );
}

/** Whether the AOF is still as a first start on an empty volume creates it. */
function isUnusedAof(directory: string, name: string): boolean {
  let manifest: Manifest;
  try {
    manifest = Manifest.parse(readFileSync(toPath(joinPath(directory, `${name}.manifest`)), 'latin1'));
  } catch {
    // The server reports an unreadable AOF when it loads its data.
    return false;
  }
  const { base, increments } = manifest;
  return (
    base?.seq === 1 &&
    increments.every((file) => sizeOf(joinPath(directory, file.name)) === 0) &&
    !hasData(joinPath(directory, base.name))
  );
}
