/** Turns the options of `kvasir cli` into the settings of a session. */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { fromUtf8 } from '../../base/bytes.js';
import { ToolError } from '../../client/errors.js';
import { type AccessOptions, accessOf } from '../access.js';
import type { OutputStyle } from './format.js';
import type { SessionSettings } from './session.js';

export interface ShellOptions extends AccessOptions {
  readonly host?: string;
  readonly port?: number;
  readonly socket?: string;
  readonly url?: string;
  readonly db?: number;
  /** Seconds, as are `interval` and `pipeTimeout`. */
  readonly timeout: number;
  readonly followRedirects?: boolean;
  readonly resp2?: boolean;
  readonly resp3?: boolean;
  readonly raw?: boolean;
  readonly csv?: boolean;
  readonly json?: boolean;
  readonly quotedJson?: boolean;
  readonly separator: string;
  readonly terminator: string;
  readonly showPushes?: string;
  readonly exitOnError?: boolean;
  readonly repeat?: number;
  readonly interval?: number;
  readonly stdin?: boolean;
  readonly stdinTag?: string;
  readonly quotedInput?: boolean;
  readonly eval?: string;
  readonly scan?: boolean;
  readonly pattern?: string;
  readonly count?: number;
  readonly pipe?: boolean;
  readonly pipeTimeout?: number;
  readonly rdb?: string;
  readonly cluster?: string;
  readonly authWarning: boolean;
}

/** Adds the parts of --url. Other options take precedence. @throws ToolError, which does not repeat the URL */
export function expandUrl(options: ShellOptions): ShellOptions {
  if (options.url === undefined) return options;
  try {
    const { protocol, hostname, port, username, password, pathname, search, hash } = new URL(options.url);
    if (/^(valkey|redis)s?:(\/\d*)?$/.test(protocol + pathname + search + hash)) {
      // As in valkey-cli, a single word before the @ is the password.
      const [user, secret] =
        password === '' && !options.url.includes(':@') ? ['', username] : [username, password];
      return {
        ...(hostname && { host: hostname.replace(/^\[|\]$/g, '') }),
        ...(port && { port: Number(port) }),
        ...(user && { user: decodeURIComponent(user) }),
        ...((user || secret) && { password: decodeURIComponent(secret) }),
        db: Number(pathname.slice(1)),
        tls: protocol === 'valkeys:' || protocol === 'rediss:',
        ...options,
      };
    }
  } catch {
    // Reported below.
  }
  throw new ToolError(
    'Invalid URL. Expected valkey://[[user:]password@]host[:port][/db], or valkeys:// for TLS.',
  );
}

export function sessionSettings(options: ShellOptions): SessionSettings {
  const { host = '127.0.0.1', port = 6379, socket, showPushes } = options;
  const access = accessOf({
    ...(options.tls && isIP(host) === 0 && { sni: host }),
    ...options,
    timeout: options.timeout * 1000,
  });
  // A public authority signs for anyone, so without --cacert the certificate must also name the host.
  const tls =
    access.tls && options.cacert === undefined ? { ...access.tls, checkServerIdentity } : access.tls;
  return {
    address: { host, port, ...(socket !== undefined && { path: socket }) },
    access: { ...access, tls: tls ?? null },
    database: options.db ?? 0,
    protocol: !options.resp2 && (options.resp3 || options.json || options.quotedJson) ? 3 : 2,
    followRedirects: options.followRedirects ?? false,
    showPushes: showPushes === undefined ? process.stdout.isTTY : showPushes.startsWith('y'),
  };
}

export function outputStyle(options: ShellOptions): OutputStyle {
  let format: OutputStyle['format'] = (options.raw ?? !process.stdout.isTTY) ? 'raw' : 'terminal';
  if (options.csv) format = 'csv';
  if (options.json) format = 'json';
  if (options.quotedJson) format = 'quoted-json';
  return { format, separator: fromUtf8(options.separator), terminator: fromUtf8(options.terminator) };
}
