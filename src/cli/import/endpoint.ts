/** The address and credentials of the source or the target. Neither side ever gets the other's password. */
import { ReplyError } from '../../base/reply-reader.js';
import { Connection } from '../../client/connection.js';
import { ToolError } from '../../client/errors.js';
import {
  type AccessOptions,
  type Endpoint,
  endpointOf,
  optionsOfSide,
  parseServerWithDatabase,
  withAskedPassword,
  withoutCredentials,
} from '../access.js';

export type Side = 'source' | 'target';

/** It is often set for one side only, so a server gets it only if it asks for a password, or a user is named for it. */
const DEFAULT_VARIABLE = 'KVASIR_PASSWORD';

export const passwordVariable = (side: Side): string => `KVASIR_${side.toUpperCase()}_PASSWORD`;

/**
 * The side's prefixed options override its URL. The URL overrides the options without a prefix, which apply
 * to both sides.
 * @throws ToolError, which does not repeat `text` because it may hold a password
 */
export async function parseEndpoint(
  side: Side,
  text: string,
  options: AccessOptions & { readonly flush?: boolean; readonly replace?: boolean },
): Promise<Endpoint> {
  const { password, tls, ...server } = parseServerWithDatabase(text);
  // A script's redis://$HOST looks like this if the variable is not set.
  if (side === 'target' && server.host === undefined && (options.flush || options.replace))
    throw new ToolError('With --flush or --replace, the URL of the target must name its host.');
  const own = await withAskedPassword(
    { ...server, ...(password && { password }), ...(tls && { tls }), ...optionsOfSide(options, side) },
    `Password of the ${side}: `,
  );
  const variable = passwordVariable(side);
  const shared = own.password !== undefined || process.env[variable] ? withoutCredentials(options) : options;
  const given = { ...shared, ...own };
  const withDefault = (): Endpoint => endpointOf(given, side, [variable, DEFAULT_VARIABLE]);
  if (given.user) return withDefault();
  const endpoint = endpointOf(given, side, [variable]);
  const mayUseDefault = endpoint.access.password === null && Boolean(process.env[DEFAULT_VARIABLE]);
  return mayUseDefault && (await needsPassword(endpoint)) ? withDefault() : endpoint;
}

/** @throws NodeError */
export async function needsPassword({ address, access }: Endpoint): Promise<boolean> {
  const connection = await Connection.open(address, access);
  const reply = await connection.request(['PING']).finally(() => connection.close());
  return reply instanceof ReplyError && reply.code === 'NOAUTH';
}
