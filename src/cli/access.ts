/** The connection options of every `kvasir` command: their declaration, URLs, and the Access that they describe. */
import { readFileSync } from 'node:fs';
import { createSecureContext } from 'node:tls';
import type { Command } from 'commander';
import { fromUtf8 } from '../base/bytes.js';
import { type Address, parseAddress } from '../client/address.js';
import type { Access, TlsSettings } from '../client/connection.js';
import { ToolError } from '../client/errors.js';
import { addAlias, port } from './arguments.js';
import { askPassword } from './prompt.js';

const PASSWORD_VARIABLES = ['KVASIR_PASSWORD', 'VALKEYCLI_AUTH', 'REDISCLI_AUTH'];

export interface AccessOptions {
  readonly user?: string;
  readonly password?: string;
  readonly askpass?: boolean;
  readonly tls?: boolean;
  readonly sni?: string;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly insecure?: boolean;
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
}

export interface Endpoint {
  readonly address: Address;
  readonly access: Access;
}

/** One of the servers of a command that has two. Its options have this prefix, as in --source-cacert. */
export type Side = 'source' | 'target' | 'from';

const CREDENTIALS = ['user', 'password', 'askpass'] as const;

/** The options that configure TLS and mean nothing without it. */
const TLS_SETTINGS = [
  ['cacert', ' <file>', 'CA certificate to verify servers with'],
  ['cert', ' <file>', 'client certificate'],
  ['key', ' <file>', 'private key of the client certificate'],
  ['sni', ' <host>', 'server name to send, and without a CA certificate to verify'],
  ['insecure', '', 'do not verify certificates'],
] as const;
const TLS_NAMES = TLS_SETTINGS.map(([name]) => name);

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
  return [
    ...[...CREDENTIALS, 'tls' as const].filter((name) => options[name]),
    ...TLS_NAMES.filter((name) => options[name] !== undefined),
  ].map((name) => (options[name] === true ? `--${name}` : `--${name}=${options[name]}`));
}

/** The options with a side's prefix, under their plain names. */
export function optionsOfSide(options: object, side: Side): Partial<AccessOptions> {
  const given = options as Record<string, unknown>;
  return Object.fromEntries(
    [...CREDENTIALS, 'tls', ...TLS_NAMES]
      .map((name) => [name, given[`${side}${name[0]!.toUpperCase()}${name.slice(1)}`]])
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
    const { protocol, hostname, port, username, password, pathname, search, hash } = new URL(url);
    if (/^(valkey|redis)s?:(\/\d*)?$/.test(protocol + pathname + search + hash)) {
      // As in valkey-cli, a single word before the @ is the password.
      const [user, secret] = password === '' && !url.includes(':@') ? ['', username] : [username, password];
      return {
        ...(hostname && { host: hostname.replace(/^\[|\]$/g, '') }),
        ...(port && { port: Number(port) }),
        ...(user && { user: decodeURIComponent(user) }),
        ...((user || secret) && { password: decodeURIComponent(secret) }),
        db: Number(pathname.slice(1)),
        tls: protocol === 'valkeys:' || protocol === 'rediss:',
      };
    }
  } catch {
    // Reported below.
  }
  throw new ToolError(
    'Invalid URL. Expected valkey://[[user:]password@]host[:port][/db], or valkeys:// for TLS.',
  );
}

/** Adds the parts of --url. Other options take precedence. @throws ToolError */
export function expandUrl<T extends ServerOptions>(options: T): T {
  return options.url === undefined ? options : { ...parseUrl(options.url), ...options };
}

/** Reads an argument that names a server: host:port or a URL. @throws ToolError */
export function parseServer(text: string): Partial<ServerOptions> {
  if (text.includes('@') || text.includes('://')) {
    const options = parseUrl(text.includes('://') ? text : `valkey://${text}`);
    if (options.db) throw new ToolError('The URL must not name a database: this command covers all of them.');
    return options;
  }
  const address = parseAddress(text);
  if (address === null) throw new ToolError(`'${text}' is not host:port`);
  return address;
}

/** Expects --url and --askpass to have been applied. @throws ToolError */
export function endpointOf(options: ServerOptions, side?: Side, variables?: readonly string[]): Endpoint {
  const { host = '127.0.0.1', port = 6379, socket } = options;
  return {
    address: { host, port, ...(socket !== undefined && { path: socket }) },
    access: accessOf({ ...options, host }, side, variables),
  };
}

/**
 * Every command gets its Access here, so none connects in plain text when TLS was meant.
 * @param variables of the environment; the first that is set is the default password
 * @throws ToolError
 */
export function accessOf(
  options: ServerOptions,
  side?: Side,
  variables: readonly string[] = side ? [] : PASSWORD_VARIABLES,
): Access {
  const prefix = prefixOf(side);
  // An empty value counts.
  if (!options.tls && TLS_NAMES.some((name) => options[name] !== undefined))
    throw new ToolError(`${TLS_NAMES.map((name) => `--${prefix}${name}`).join(', ')} need --${prefix}tls.`);
  const { user, timeout } = options;
  const password = options.password ?? variables.map((name) => process.env[name]).find(Boolean);
  if (user !== undefined && password === undefined)
    throw new ToolError(
      `--${prefix}user needs --${prefix}password${side && variables[0] ? ` or ${variables[0]}` : ''}`,
    );
  return {
    user: user === undefined ? null : fromUtf8(user),
    password: password === undefined ? null : fromUtf8(password),
    timeoutMs: timeout,
    tls: options.tls ? tlsOf(options) : null,
  };
}

/** @throws ToolError when a file cannot be read */
function tlsOf({ host, cacert, cert, key, sni, insecure = false }: ServerOptions): TlsSettings {
  const read = (file: string | undefined) => {
    if (file === undefined) return undefined;
    try {
      return readFileSync(file);
    } catch (error) {
      throw new ToolError((error as Error).message);
    }
  };
  const files = { ca: read(cacert), cert: read(cert), key: read(key) };
  try {
    createSecureContext(files);
  } catch (error) {
    throw new ToolError(`Invalid --cert or --key: ${(error as Error).message}`);
  }
  return {
    ...files,
    servername: sni,
    seedHost: host,
    rejectUnauthorized: !insecure,
    // The operator's own authority signs only for nodes. A public one signs for anyone, so there the name must match.
    ...(cacert !== undefined && { checkServerIdentity: () => undefined }),
  };
}
