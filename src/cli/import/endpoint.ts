/** The address and credentials of the source or the target. Neither side ever gets the other's password. */
import { isIP } from 'node:net';
import { checkServerIdentity } from 'node:tls';
import { fromUtf8 } from '../../base/bytes.js';
import { parseAddress } from '../../client/address.js';
import { ToolError } from '../../client/errors.js';
import { accessOf, hasTlsSettings } from '../access.js';
import { expandUrl, type ShellOptions } from '../shell/options.js';
import type { Endpoint } from './deployment.js';

export type Side = 'source' | 'target';

export type EndpointOptions = { readonly timeout: number } & {
  readonly [Name in `${Side}${'Cacert' | 'Cert' | 'Key' | 'Sni'}`]?: string;
} & { readonly [Name in `${Side}${'Tls' | 'Insecure'}`]?: boolean };

/** @throws ToolError, which does not repeat `text` because it may hold a password */
export function parseEndpoint(side: Side, text: string, options: EndpointOptions): Endpoint {
  const full = parseAddress(text) === null ? text : `redis://${text}`;
  const url = expandUrl({ url: full } as ShellOptions);
  const { host = '127.0.0.1', port = 6379 } = url;
  const secure = Boolean(url.tls || options[`${side}Tls`]);
  if (url.db) throw new ToolError(`The URL of the ${side} must not name a database: all of them are copied.`);
  const variable = `KVASIR_${side.toUpperCase()}_PASSWORD`;
  const user = fromUtf8(url.user ?? '') || null;
  const password = fromUtf8(url.password || process.env[variable] || '') || null;
  if (user !== null && password === null)
    throw new ToolError(`The ${side} has a user but no password. Put it into the URL or ${variable}.`);

  const given = {
    cacert: options[`${side}Cacert`],
    cert: options[`${side}Cert`],
    key: options[`${side}Key`],
    sni: options[`${side}Sni`],
    insecure: options[`${side}Insecure`],
  };
  const settings = Object.fromEntries(Object.entries(given).filter(([, value]) => value !== undefined));
  if (!secure && hasTlsSettings(settings))
    throw new ToolError(`Certificates need a rediss:// URL for the ${side}, or --${side}-tls.`);
  const access = accessOf({ ...settings, tls: secure, timeout: options.timeout });
  const tls = {
    ...access.tls,
    servername: given.sni ?? (isIP(host) ? undefined : host),
    // A public authority also signs for strangers, so then the name must match.
    ...(given.cacert === undefined && { checkServerIdentity }),
  };
  return {
    address: { host, port },
    access: { ...access, user, password, tls: secure ? tls : null },
  };
}
