/** Decides as which user a request logs in. The server itself checks the password. */
import { hash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { DEFAULT_USER } from '../../acl/user.js';
import { HttpError } from '../errors.js';
import { type Credentials, checkHost, checkOrigin } from '../request.js';
import type { RestBackend } from './backend.js';

export interface Caller extends Credentials {
  readonly socket: Socket;
}

/** Bounds the look-ups for one token. */
const MAX_NAME_PARTS = 16;

/** Names and passwords may both contain colons. Only an existing user counts as a name, so no part of a password reaches ACL LOG. */
function credentialsOf(token: string, backend: RestBackend): Credentials {
  if (token.includes(':')) {
    for (const parts = token.split(':', MAX_NAME_PARTS + 1).slice(0, -1); parts.length > 0; parts.pop()) {
      const user = parts.join(':');
      if (backend.hasUser(user)) return { user, password: token.slice(user.length + 1) };
    }
    // The token of a deleted user must not get the default user's rights.
    if (!backend.needsPassword())
      throw new HttpError(401, 'WRONGPASS invalid username-password pair or user is disabled.');
  }
  return { user: DEFAULT_USER, password: token };
}

/** The comparison of hashes takes a time that tells nothing about the token. */
function isOwnToken(password: string, { ownToken }: RestBackend): boolean {
  return ownToken !== undefined && hash('sha256', password) === hash('sha256', ownToken);
}

/** @throws HttpError */
export function admitCaller(
  request: IncomingMessage,
  queryToken: string | undefined,
  backend: RestBackend,
): Caller {
  checkOrigin(request, false);
  const bearer = /^Bearer +(.+)$/i.exec(request.headers.authorization ?? '')?.[1];
  const token = bearer ?? queryToken;
  if (token === undefined) throw new HttpError(401, 'NOAUTH Send the header "Authorization: Bearer TOKEN".');
  const { user, password } = credentialsOf(token, backend);
  const { socket } = request;
  const isOpen = !backend.needsPassword(user);
  // A proxy on this host makes every caller look local.
  if (isOpen && backend.isProtected() && !isOwnToken(password, backend))
    throw new HttpError(401, 'NOAUTH rest-port needs a password. Set requirepass, or protected-mode no.');
  backend.admit(request, user);
  if (isOpen) {
    // Any token is right, so a web page could use an image's URL, or point its own host name at this server.
    if (bearer === undefined)
      throw new HttpError(
        401,
        'NOAUTH A user without a password needs the Authorization header, not _token.',
      );
    checkHost(request, backend.allowedHosts());
  }
  return { user, password, socket };
}
