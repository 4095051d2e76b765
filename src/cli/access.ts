/** Who the operator is to the servers that a command talks to, and how it connects to them. */
import { readFileSync } from 'node:fs';
import type { ConnectionOptions } from 'node:tls';
import type { Access } from '../client/connection.js';
import { ToolError } from '../client/errors.js';

export const PASSWORD_VARIABLES = ['KVASIR_PASSWORD', 'VALKEYCLI_AUTH', 'REDISCLI_AUTH'];

export interface AccessOptions {
  readonly user?: string;
  readonly password?: string;
  readonly tls?: boolean;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly insecure?: boolean;
  /** ms */
  readonly timeout: number;
}

/** @throws ToolError */
export function accessOf(options: AccessOptions): Access {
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
  return {
    ca: read(cacert),
    cert: read(cert),
    key: read(key),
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
