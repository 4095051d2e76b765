/** `kvasir container`, the entry point of the image: `kvasir server` with a container's defaults and checks. */
import { existsSync } from 'node:fs';
import { DEFAULT_USER } from '../acl/user.js';
import { fromUtf8, toPath } from '../base/bytes.js';
import { joinPath } from '../config/directory.js';
import { ConfigError } from '../config/file.js';
import { quote } from '../config/quoting.js';
import type { ServerSetup } from '../server/configure.js';
import type { ServerStart } from './server.js';

const DEFAULTS = [
  ['appendonly', 'yes'],
  ['http-port', '9121'],
  ['http-bind', '*', '-::*'],
];

/** `KVASIR_PASSWORD` overrides the file's `requirepass`. It is only a default for `primaryauth`, which may be another user's. */
export function inContainer(start: ServerStart): ServerStart {
  const password = fromUtf8(process.env.KVASIR_PASSWORD ?? '');
  const requirepass = password === '' ? '' : `requirepass ${quote(password)}\n`;
  return {
    ...start,
    bare: false,
    defaults: [...DEFAULTS, ['primaryauth', password]],
    // A container ends with its first process, even if a mounted file asks for a daemon.
    options: `daemonize no\n${requirepass}${start.options}`,
    check: (setup) => {
      requireAccess(setup);
      requireNoIgnoredRdb(setup);
    },
  };
}

/** Every client of a container is remote, so protected mode would refuse them all while the probes pass. */
function requireAccess({ config, acl }: ServerSetup): void {
  const hasLogin =
    config.str('requirepass') !== '' ||
    config.str('aclfile') !== '' ||
    acl.users.some(({ name }) => name === DEFAULT_USER);
  if (hasLogin || !config.bool('protected-mode')) return;
  throw new ConfigError(
    'No password is set, so every client outside the container would be refused. Set KVASIR_PASSWORD, ' +
      'or pass --protected-mode no to admit everyone without one.',
  );
}

/** The volume of a Redis or Valkey container has only an RDB file. The server would start empty and then overwrite it. */
function requireNoIgnoredRdb({ config }: ServerSetup): void {
  const exists = (name: string): boolean => existsSync(toPath(joinPath(config.directory.path, name)));
  const [rdb, aof] = [config.str('dbfilename'), config.str('appendfilename')];
  if (!config.bool('appendonly') || !exists(rdb)) return;
  if (exists(aof) || exists(joinPath(config.str('appenddirname'), `${aof}.manifest`))) return;
  if (exists(joinPath(config.str('appenddirname'), aof))) return;
  throw new ConfigError(
    `${config.directory.path} has ${rdb} but no append-only file, so its data would not be loaded. ` +
      `Rename ${rdb} to ${aof}, or pass --appendonly no.`,
  );
}
