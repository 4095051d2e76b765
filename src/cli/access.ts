/** The connection options of every `kvasir` command: their declaration, URLs, and the Access that they describe. */

import type { Command } from 'commander';
import { fromUtf8 } from '../base/bytes.js';
import { parseAddress } from '../client/address.js';
import type { Access, Endpoint } from '../client/connection.js';
import { ToolError } from '../client/errors.js';
import { addAlias, port } from './arguments.js';
import { askPassword } from './prompt.js';
import { readSecret } from './secret-variables.js';
import { type TlsOptions, tlsSettings } from './tls-settings.js';

const PASSWORD_VARIABLES = ['KVASIR_PASSWORD', 'VALKEYCLI_AUTH', 'REDISCLI_AUTH'];

const URL_QUERY = /^([?&](protocol=[23]|db=\d+))*$/;

export interface AccessOptions extends TlsOptions {
  readonly user?: string;
  readonly password?: string;
  readonly askpass?: boolean;
  readonly tls?: boolean;
  /** ms */
  readonly timeout: number;
}

/** For a command that names its server with options and not with an argument. */
export interface ServerOptions extends AccessOptions {
  readonly host?: string;
  readonly port?: number;
  readonly socket?: string;
  readonly url?: string;
  readonly db?: number;
  /** The RESP version that the URL asks for. */
  readonly protocol?: number;
}

export type { Endpoint };

/**
 * The role of a server in a command that connects to two. It is also the prefix of that server's options, as
 * in --source-cacert.
 */
export type Side = 'source' | 'target' | 'from';

const CREDENTIALS = ['user', 'password', 'askpass'] as const;

/** The options that configure TLS and mean nothing without it. */
const TLS_SETTINGS = [
  ['cacert', ' <file>', 'CA certificate to verify servers with'],
  ['cacertdir', ' <directory>', 'directory of CA certificates, as openssl rehash prepares it'],
  ['cert', ' <file>', 'client certificate'],
  ['key', ' <file>', 'private key of the client certificate'],
  ['sni', ' <host>', 'server name to send, and without a CA certificate to verify'],
  ['tls-ciphers', ' <list>', 'ciphers for TLS 1.2, separated by colons'],
  ['tls-ciphersuites', ' <list>', 'cipher suites for TLS 1.3, separated by colons'],
  ['tls-groups', ' <list>', 'groups for the key exchange, separated by colons'],
  ['insecure', '', 'do not verify certificates'],
] as const;
const TLS_NAMES = TLS_SETTINGS.map(([name]) => name);

/** The property in which commander stores an option. */
const propertyOf = (name: string) =>
  name.replace(/-(.)/g, (_, letter: string) => letter.toUpperCase()) as keyof AccessOptions;

const prefixOf = (side?: Side): string => (side === undefined ? '' : `${side}-`);

export function addServerOptions(command: Command): Command {
  command.option('-h, --host <host>', 'server host (default: 127.0.0.1)');
  return addAlias(command, 'host', 'H')
    .option('-p, --port <port>', 'server port (default: 6379)', port)
    .option('-s, --socket <path>', 'Unix socket, instead of host and port')
    .option('-u, --url <url>', 'valkey://user:password@host:port; valkeys:// for TLS');
}

/** Declares the options of AccessOptions, except the timeout. */
export function addAccessOptions(
  command: Command,
  side?: Side,
  variables = side ? [] : PASSWORD_VARIABLES,
): Command {
  const prefix = prefixOf(side);
  command
    .option(`--${prefix}user <name>`, 'ACL user')
    .option(
      `${side ? '' : '-a, '}--${prefix}password <password>`,
      variables.length === 0 ? 'password' : `password (default: ${variables.join(', or ')})`,
    )
    .option(`--${prefix}askpass`, 'read the password from the terminal or standard input');
  return addAlias(addTlsOptions(command, side), `${prefix}password`, `${prefix}pass`);
}

export function addTlsOptions(command: Command, side?: Side): Command {
  const prefix = prefixOf(side);
  command.option(`--${prefix}tls`, 'connect with TLS');
  for (const [name, value, description] of TLS_SETTINGS)
    command.option(`--${prefix}${name}${value}`, `with TLS: ${description}`);
  return command;
}

/** The options as arguments for another `kvasir` command, without the timeout. */
export function accessArguments(options: AccessOptions): string[] {
  return [...CREDENTIALS, 'tls', ...TLS_NAMES].flatMap((name) => {
    const value = options[propertyOf(name)];
    if (value === undefined || value === false) return [];
    return value === true ? `--${name}` : `--${name}=${value}`;
  });
}

/** Returns the options that have the prefix `side`, with the prefix removed from their names. */
export function optionsOfSide(options: object, side: Side): Partial<AccessOptions> {
  const given = options as Record<string, unknown>;
  return Object.fromEntries(
    [...CREDENTIALS, 'tls', ...TLS_NAMES]
      .map((name) => [propertyOf(name), given[propertyOf(`${side}-${name}`)]])
      .filter(([, value]) => value !== undefined),
  );
}

export function withoutCredentials({ user, password, askpass, ...rest }: AccessOptions): AccessOptions {
  return rest;
}

/** Applies --askpass. @throws ToolError */
export async function withAskedPassword<T extends Partial<AccessOptions>>(
  options: T,
  question?: string,
): Promise<T> {
  return options.askpass ? { ...options, password: await askPassword(question) } : options;
}

/** @throws ToolError, which does not repeat the URL because it may hold a password */
function parseUrl(url: string): Partial<ServerOptions> {
  try {
    const { protocol, hostname, port, username, password, pathname, search, searchParams, hash } = new URL(
      url,
    );
    const db = pathname.slice(1) || searchParams.get('db');
    const isValid = /^(valkey|redis)s?:(\/\d*)?$/.test(protocol + pathname + hash) && URL_QUERY.test(search);
    if (isValid && Number(searchParams.get('db') ?? db) === Number(db)) {
      // As in valkey-cli, a single word before the @ is the password.
      const [user, secret] = password === '' && !url.includes(':@') ? ['', username] : [username, password];
      return {
        ...(hostname && { host: hostname.replace(/^\[|\]$/g, '') }),
        ...(port && { port: Number(port) }),
        ...(user && { user: decodeURIComponent(user) }),
        ...((user || secret) && { password: decodeURIComponent(secret) }),
        ...(db && { db: Number(db) }),
        ...(searchParams.has('protocol') && { protocol: Number(searchParams.get('protocol')) }),
        tls: protocol === 'valkeys:' || protocol === 'rediss:',
      };
    }
  } catch {
    // Reported below.
  }
  throw new ToolError(
    'Invalid URL. Expected valkey://[[user:]password@]host[:port][/db][?protocol=2|3], or valkeys:// for TLS.',
  );
}

/** Adds the parts of --url. Other options take precedence. @throws ToolError */
export function expandUrl<T extends ServerOptions>(options: T): T {
  return options.url === undefined ? options : { ...parseUrl(options.url), ...options };
}

/** Reads an argument that names a server: host:port or a URL. `db` is 0 or missing. @throws ToolError */
export function parseServer(text: string): Partial<ServerOptions> {
  const options = parseServerWithDatabase(text);
  if (options.db) throw new ToolError('The URL must not name a database: this command covers all of them.');
  return options;
}

/** As parseServer(), for a command that can work on one database. @throws ToolError */
export function parseServerWithDatabase(text: string): Partial<ServerOptions> {
  if (text.includes('://')) return parseUrl(text);
  if (text.includes('@')) return parseUrl(`valkey://${text}`);
  const address = parseAddress(text);
  if (address === null) throw new ToolError(`'${text}' is not host:port`);
  return address;
}

/** Expects --url and --askpass to have been applied. @throws ToolError */
export function endpointOf(options: ServerOptions, side?: Side, variables?: readonly string[]): Endpoint {
  const { port = 6379, socket } = options;
  // In a script, an empty value is a variable that was not set. If nothing else names the server, it must not mean this machine.
  if (!options.host && !socket && (options.host === '' || socket === ''))
    throw new ToolError(`The ${options.host === '' ? 'host' : 'socket'} is empty.`);
  const host = options.host || '127.0.0.1';
  return {
    address: { host, port, ...(socket && { path: socket }) },
    access: accessOf({ ...options, host }, side, variables),
  };
}

/**
 * Builds the Access for every command, so that no command connects in plain text when TLS options were given.
 * @param variables names of environment variables; the first that is set holds the default password
 * @throws ToolError
 */
export function accessOf(
  options: ServerOptions,
  side?: Side,
  variables: readonly string[] = side ? [] : PASSWORD_VARIABLES,
): Access {
  const prefix = prefixOf(side);
  // An option with an empty value counts as given.
  const tlsName = TLS_NAMES.find((name) => options[propertyOf(name)] !== undefined);
  if (!options.tls && tlsName !== undefined)
    throw new ToolError(`TLS options such as --${prefix}${tlsName} need --${prefix}tls.`);
  // Treat empty values as absent: scripts pass -a "$PASSWORD" and --user "$USERNAME" even if the variables
  // are empty.
  const user = options.user || undefined;
  const password =
    options.password === undefined
      ? variables.map((name) => readSecret(name, console.error)).find(Boolean)
      : fromUtf8(options.password);
  if (user !== undefined && password === undefined)
    throw new ToolError(
      `--${prefix}user needs --${prefix}password${side && variables[0] ? ` or ${variables[0]}` : ''}`,
    );
  return {
    user: user === undefined ? null : fromUtf8(user),
    password: password === undefined || (password === '' && user === undefined) ? null : password,
    timeoutMs: options.timeout,
    tls: options.tls ? tlsSettings(options, options.host) : null,
  };
}
