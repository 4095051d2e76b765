/** Checks and reads the headers and the body of a request. */
import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';
import { HttpError } from './errors.js';

const MAX_BODY_KB = 256;

/** Byte strings in latin1. */
export interface Credentials {
  readonly user: string;
  readonly password: string;
}

const PROXY_HEADERS = [
  'forwarded',
  'via',
  'x-forwarded-for',
  'x-forwarded-host',
  'x-forwarded-proto',
  'x-real-ip',
];

/** The addresses in these headers are not looked at, because a proxy may pass on what its caller claims. */
export const isForwarded = ({ headers }: IncomingMessage): boolean =>
  PROXY_HEADERS.some((name) => name in headers);

/** Prevents DNS rebinding, where another site points its own name at this server. */
export function checkHost({ headers }: IncomingMessage, allowed: readonly string[]): void {
  const [, ipv6, name = ipv6] =
    /^(?:\[(.+)\]|([^:]+))(?::\d+)?$/.exec(headers.host?.toLowerCase() ?? '') ?? [];
  const matches = (pattern: string): boolean =>
    pattern.startsWith('*.') ? name!.endsWith(pattern.slice(1)) : name === pattern;
  if (
    name !== undefined &&
    (isIP(name) || ['localhost', ...allowed].some((host) => matches(host.toLowerCase())))
  )
    return;
  throw new HttpError(403, 'Unknown host name. Use an IP address, or add the name to http-allowed-hosts.');
}

/**
 * Refuses requests that a browser sends on behalf of another site. Another site may only link to the
 * console's page.
 */
export function checkOrigin({ headers }: IncomingMessage, isPage: boolean): void {
  const { origin, host, 'sec-fetch-site': site = 'none' } = headers;
  // The scheme is not compared, because a proxy may terminate TLS.
  const sameOrigin = origin === undefined || origin === `http://${host}` || origin === `https://${host}`;
  if (sameOrigin && (isPage || site === 'none' || site === 'same-origin')) return;
  throw new HttpError(403, 'Requests from other origins are not allowed.');
}

export function readCredentials({ headers: { authorization } }: IncomingMessage): Credentials | null {
  if (authorization === undefined) return null;
  const decoded = Buffer.from(/^Basic +(\S+)$/i.exec(authorization)?.[1] ?? '', 'base64').toString('latin1');
  const colon = decoded.indexOf(':');
  if (colon < 0) throw new HttpError(401, 'Use Basic authentication with an ACL user and its password.');
  // Basic authentication cannot carry a colon in the user name, but ACL names often have one.
  return {
    user: decoded.slice(0, colon).replace(/%3A/gi, ':') || 'default',
    password: decoded.slice(colon + 1),
  };
}

export async function readJson(request: IncomingMessage): Promise<unknown> {
  // Requiring JSON blocks cross-site requests: an HTML form cannot send this type, and a script of another
  // origin would need a CORS preflight.
  if (!/^application\/json *(;|$)/i.test(request.headers['content-type'] ?? ''))
    throw new HttpError(415, 'The Content-Type must be application/json.');
  const chunks: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      size += chunk.length;
      if (size > MAX_BODY_KB * 1024) throw new HttpError(413, `The body is larger than ${MAX_BODY_KB} KB.`);
      chunks.push(chunk);
    }
    return JSON.parse(Buffer.concat(chunks).toString());
  } catch (error) {
    request.resume();
    throw error instanceof HttpError ? error : new HttpError(400, 'The body is not valid JSON.');
  }
}
