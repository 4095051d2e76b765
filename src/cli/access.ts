/** Who the operator is to the servers that a command talks to, and how it connects to them. */
import { readFileSync } from 'node:fs';
import { type ConnectionOptions, createSecureContext } from 'node:tls';
import type { Command } from 'commander';
import type { Access } from '../client/connection.js';
import { ToolError } from '../client/errors.js';
import { addAlias } from './arguments.js';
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

/** Declares the options of AccessOptions, except the timeout. */
export function addAccessOptions(command: Command): Command {
  command
    .option('--user <name>', 'ACL user')
    .option(
      '-a, --password <password>',
      `password (default: the first that is set of ${PASSWORD_VARIABLES.join(', ')})`,
    )
    .option('--askpass', 'read the password from the terminal or standard input');
  return addAlias(addTlsOptions(command), 'password', 'pass');
}

/** The options that configure TLS and mean nothing without it. */
const TLS_SETTINGS = [
  ['cacert', ' <file>', 'CA certificate to verify servers with'],
  ['cert', ' <file>', 'client certificate'],
  ['key', ' <file>', 'private key of the client certificate'],
  ['sni', ' <host>', 'server name to send'],
  ['insecure', '', 'do not verify certificates'],
] as const;

/** @param prefix for a command with several servers, such as `source-` */
export function addTlsOptions(command: Command, prefix = ''): Command {
  command.option(`--${prefix}tls`, 'connect with TLS');
  for (const [name, value, description] of TLS_SETTINGS)
    command.option(`--${prefix}${name}${value}`, `with TLS: ${description}`);
  return command;
}

/** Whether any option is given that only makes sense with TLS. An empty value counts. */
export function hasTlsSettings(options: Partial<AccessOptions>): boolean {
  return TLS_SETTINGS.some(([name]) => options[name] !== undefined);
}

/** The options as arguments for another `kvasir` command, without the timeout. */
export function accessArguments(options: AccessOptions): string[] {
  const names = ['user', 'password', 'askpass', 'tls'] as const;
  return [
    ...names.filter((name) => options[name]),
    ...TLS_SETTINGS.map(([name]) => name).filter((name) => options[name] !== undefined),
  ].map((name) => (options[name] === true ? `--${name}` : `--${name}=${options[name]}`));
}

/** Applies --askpass. @throws ToolError */
export async function withAskedPassword<T extends AccessOptions>(options: T): Promise<T> {
  return options.askpass ? { ...options, password: await askPassword() } : options;
}

/** Every command gets its Access here, so none connects in plain text when TLS was meant. @throws ToolError */
export function accessOf(options: AccessOptions): Access {
  if (!options.tls && hasTlsSettings(options))
    throw new ToolError('--cacert, --cert, --key, --sni and --insecure need --tls.');
  const { user = null, timeout } = options;
  const password = options.password ?? fromEnvironment();
  if (user !== null && password === null) throw new ToolError('--user needs --password');
  return { user: bytes(user), password: bytes(password), timeoutMs: timeout, tls: tlsOf(options) };
}

/** @throws ToolError when a file cannot be read */
function tlsOf({
  tls = false,
  cacert,
  cert,
  key,
  sni,
  insecure = false,
}: AccessOptions): ConnectionOptions | null {
  if (!tls) return null;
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
    rejectUnauthorized: !insecure,
    // They say who may be a node, not where one is.
    checkServerIdentity: () => undefined,
  };
}

function fromEnvironment(): string | null {
  const name = PASSWORD_VARIABLES.find((one) => process.env[one] !== undefined && process.env[one] !== '');
  return name === undefined ? null : process.env[name]!;
}

/** Connections take a character for a byte. */
function bytes(text: string | null): string | null {
  return text === null ? null : Buffer.from(text, 'utf8').toString('latin1');
}
