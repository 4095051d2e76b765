/** Turns the TLS options of a command into the settings of its connections. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext, DEFAULT_CIPHERS, type SecureContextOptions } from 'node:tls';
import { shellWord } from '../base/printable.js';
import type { TlsSettings } from '../client/connection.js';
import { ToolError } from '../client/errors.js';

export interface TlsOptions {
  readonly sni?: string;
  readonly cacert?: string;
  readonly cacertdir?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly tlsCiphers?: string;
  readonly tlsCiphersuites?: string;
  readonly tlsGroups?: string;
  readonly insecure?: boolean;
}

/** OpenSSL trusts only the files of a directory that are named after a subject's hash. */
const HASHED_NAME = /^[0-9a-f]{8}\.\d+$/;

/** @param host the host that the user named @throws ToolError */
export function tlsSettings(options: TlsOptions, host: string | undefined): TlsSettings {
  const { cacert, cacertdir, sni, insecure = false } = options;
  const files = readFiles(options);
  const ciphers = cipherList(options);
  check(files, '--cert or --key');
  check({ ciphers }, '--tls-ciphers or --tls-ciphersuites');
  const ecdhCurve = options.tlsGroups;
  check({ ecdhCurve }, '--tls-groups');
  return {
    ...files,
    ciphers,
    ecdhCurve,
    servername: sni,
    seedHost: host,
    rejectUnauthorized: !insecure,
    // A CA given with --cacert is assumed to sign only for the operator's nodes, so the host name is not
    // checked. A directory of CAs may hold public ones, which sign for anyone, so with --cacertdir the name
    // must match.
    ...(cacert !== undefined && cacertdir === undefined && { checkServerIdentity: () => undefined }),
  };
}

function readFiles({ cacert, cacertdir, cert, key }: TlsOptions): SecureContextOptions {
  const read = (file: string | undefined) => (file === undefined ? undefined : readFileSync(file));
  try {
    const ca = read(cacert);
    return {
      ca: cacertdir === undefined ? ca : [...(ca ? [ca] : []), ...readAuthorities(cacertdir)],
      cert: read(cert),
      key: read(key),
    };
  } catch (error) {
    throw new ToolError((error as Error).message);
  }
}

function readAuthorities(directory: string): Buffer[] {
  const files = readdirSync(directory)
    .filter((name) => HASHED_NAME.test(name))
    .map((name) => join(directory, name))
    .filter(existsSync);
  if (files.length === 0)
    throw new Error(`${directory} has no hashed certificates. Run: openssl rehash ${shellWord(directory)}`);
  return files.map((file) => readFileSync(file));
}

/** Node takes one cipher list for all TLS versions. TLS 1.3 cipher names start with TLS_. */
function cipherList({ tlsCiphers, tlsCiphersuites }: TlsOptions): string | undefined {
  if (tlsCiphers === undefined && tlsCiphersuites === undefined) return undefined;
  // Node would treat a name without TLS_ as a TLS 1.2 cipher, and turn TLS 1.3 off.
  if (tlsCiphersuites?.split(':').some((name) => !name.startsWith('TLS_')))
    throw new ToolError('Invalid --tls-ciphersuites: expected names such as TLS_AES_256_GCM_SHA384.');
  const defaults = (tls13: boolean) =>
    DEFAULT_CIPHERS.split(':')
      .filter((name) => name.startsWith('TLS_') === tls13)
      .join(':');
  return `${tlsCiphersuites ?? defaults(true)}:${tlsCiphers ?? defaults(false)}`;
}

function check(options: SecureContextOptions, flags: string): void {
  try {
    createSecureContext(options);
  } catch (error) {
    throw new ToolError(`Invalid ${flags}: ${(error as Error).message}`);
  }
}
