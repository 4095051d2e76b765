/** `kvasir container`, the entry point of the image: `kvasir server` with a container's defaults and checks. */
import { createHash } from 'node:crypto';
import { constants, statSync } from 'node:fs';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { fromUtf8 } from '../base/bytes.js';
import type { Log } from '../base/log.js';
import { ToolError } from '../client/errors.js';
import { parseBindAddress } from '../config/bind-address.js';
import type { Config } from '../config/config.js';
import { ConfigError } from '../config/file.js';
import { openAddon } from '../native/addon.js';
import type { ServerSetup } from '../server/configure.js';
import { lastValue } from './cluster/local/node-config.js';
import { requireAccess } from './container-checks.js';
import { warnOfIgnoredVariables, withExtraArguments } from './container-variables.js';
import { requireUsableVolume } from './container-volume.js';
import { readSecret } from './secret-variables.js';
import type { ServerStart } from './server.js';

const DEFAULTS = [['http-port', '9121']];

/** Compose files and charts for Valkey and Redis begin their command with one of these. */
const SERVER_PROGRAM = /^(.*\/)?(valkey|redis|kvasir)-server$/;
const OTHER_PROGRAM = /^(.*\/)?(sh|bash|kvasir|(valkey|redis)-cli)$/;

/**
 * Returns the server's arguments: those in a container's command, then those of the environment. If the command names a shell or
 * a tool, that replaces this process.
 */
export function serverArguments(command: readonly string[]): readonly string[] {
  const [first = '', ...rest] = command;
  if (SERVER_PROGRAM.test(first)) return withExtraArguments(rest, process.env);
  if (!OTHER_PROGRAM.test(first) || isConfigFile(first)) return withExtraArguments(command, process.env);
  throw new Error(`${first}: ${openAddon().execute('/usr/bin/env', ['env', ...command])}`);
}

/** A configuration file may be called `kvasir` too. Unlike a program, it is not executable. */
function isConfigFile(path: string): boolean {
  const stat = statSync(path, { throwIfNoEntry: false });
  return stat?.isFile() === true && (stat.mode & constants.S_IXUSR) === 0;
}

export function inContainer(start: ServerStart): ServerStart {
  // As in Valkey's image, the files are private unless the container was given a umask.
  const umask = process.umask(0o077);
  if (umask !== 0o022) process.umask(umask);
  return {
    ...start,
    bare: false,
    inContainer: true,
    defaults: DEFAULTS,
    tempTag: containerTag(),
    // A container ends with its first process, even if a mounted file asks for a daemon.
    options: `daemonize no\n${start.options}`,
    complete: (setup) => {
      warnOfIgnoredVariables(process.env, setup.log);
      applyPassword(setup, secretOf('KVASIR_PASSWORD', setup.log), start.options.split('\n'));
      applyBusPassword(setup.config, secretOf('KVASIR_BUS_PASSWORD', setup.log));
      deriveHttpBind(setup.config);
      requireUsableVolume(setup.config);
      requireAccess(setup);
    },
  };
}

/** Latin1 bytes; empty if it is not set. */
function secretOf(name: string, log: Log): string {
  try {
    return readSecret(name, (text) => log.warning(text)) ?? '';
  } catch (error) {
    throw error instanceof ToolError ? new ConfigError(fromUtf8(error.message)) : error;
  }
}

/**
 * Identifies the container in the names of temporary files. Unlike the pid, it survives a restart, so a save
 * overwrites the file that a kill has left. It also differs between containers that share a volume, whose
 * saves would otherwise write to one file.
 */
function containerTag(): string {
  return createHash('sha256')
    .update(process.env.HOSTNAME || hostname())
    .digest('hex')
    .slice(0, 8);
}

/**
 * Makes a `requirepass` argument, or else `password`, override the configuration and ACL files, in which
 * CONFIG REWRITE and ACL SAVE may have left an old password.
 */
function applyPassword({ config, acl }: ServerSetup, password: string, options: readonly string[]): void {
  const isArgument = lastValue(options, 'requirepass') !== undefined;
  acl.requirepassWins = isArgument || password !== '';
  if (password === '') return;
  // Update primaryauth only if it equals requirepass. A different value is the password of another user, or
  // of a primary outside this deployment.
  const repeatsRequirepass =
    lastValue(options, 'primaryauth', 'masterauth') === undefined &&
    ['', 'default'].includes(config.str('primaryuser')) &&
    config.str('primaryauth') === config.str('requirepass');
  if (!config.wasLoaded('primaryauth') || repeatsRequirepass) config.derive('primaryauth', password);
  if (!isArgument) config.assign('requirepass', password);
}

/** In the variable, spaces separate the passwords of a rotation. */
function applyBusPassword(config: Config, passwords: string): void {
  if (passwords === '' || config.wasLoaded('cluster-bus-password')) return;
  const file = process.env.KVASIR_BUS_PASSWORD_FILE;
  if (file && passwords.includes(' '))
    throw new ConfigError(
      `${fromUtf8(file)}, which KVASIR_BUS_PASSWORD_FILE names, has spaces, so each of its words would admit a node. ` +
        'Use a password without spaces.',
    );
  config.derive('cluster-bus-password', ...passwords.split(/[ \r\n]+/));
}

/**
 * Sets the default of `http-bind` from `bind`, because HTTP gives access to the data and must be no easier to
 * reach than the client port. Adds the loopback address, which the health check needs.
 */
function deriveHttpBind(config: Config): void {
  if (config.wasLoaded('http-bind')) return;
  const hasEqualPort = config.int('port') !== 0 || (config.int('tls-port') !== 0 && config.bool('http-tls'));
  if (!hasEqualPort) return;
  // Host names are left out, because one may resolve to the loopback address that is added here.
  const addresses = config.value('bind').filter((address) => isIP(parseBindAddress(address).host) !== 0);
  const hasLoopback = addresses.some((address) =>
    ['0.0.0.0', '127.0.0.1'].includes(parseBindAddress(address).host),
  );
  config.derive('http-bind', ...(hasLoopback ? addresses : ['127.0.0.1', ...addresses]));
}
