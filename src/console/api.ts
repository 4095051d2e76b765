/** Calls the server. The credentials stay in the tab's session storage, so a browser never attaches them by itself. */
import { type Api, type InputOf, type OutputOf, READING, WRITE_ID_HEADER } from '../http/api/contract.js';
import { encodeUtf8 } from './bytes.js';

const STORAGE_KEY = 'kvasir-authorization';
const TIMEOUT_MS = 15_000;
const UNKNOWN_OUTCOME = 'The command may or may not take effect. Check before you repeat it.';

/** Dispatched on `window` when the user has signed in or out. */
export const USER_CHANGED = 'kvasir-user-changed';

/** Dispatched on `window` when a write has ended, with any outcome. */
export const WRITE_ENDED = 'kvasir-write-ended';

export class ApiError extends Error {
  /** @param status 0 if there was no response. */
  constructor(
    readonly status: number,
    message: string,
    /** The reply to a write was lost, so the write need not have failed. */
    readonly isOutcomeUnknown = false,
  ) {
    super(message);
  }

  /** The same request may succeed later. */
  get temporary(): boolean {
    return this.status === 0 || this.status >= 500;
  }
}

async function post(name: string, input: unknown, authorization: string | null): Promise<unknown> {
  const writes = !READING.has(name);
  try {
    // Relative to the page, so that a proxy may serve it under any path.
    const response = await fetch(new URL(`api/${name}`, location.origin + location.pathname), {
      method: 'POST',
      headers: {
        'Content-Type': 'application/json',
        ...(authorization && { authorization }),
        ...(writes && { [WRITE_ID_HEADER]: crypto.getRandomValues(new Uint32Array(4)).join('-') }),
      },
      body: JSON.stringify(input),
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const { ok, status, headers } = response;
    if (ok) return await response.json();
    // A proxy answers with a page of its own if it loses the server's response.
    const isFromProxy = status >= 502 && headers.get('Content-Type') !== 'text/plain; charset=utf-8';
    if (writes && isFromProxy) throw new ApiError(status, `The reply was lost. ${UNKNOWN_OUTCOME}`, true);
    throw new ApiError(status, (await response.text()).trim(), writes && status === 504);
  } catch (error) {
    if (error instanceof ApiError) throw error;
    throw new ApiError(0, `The server does not answer.${writes ? ` ${UNKNOWN_OUTCOME}` : ''}`, writes);
  }
}

export async function call<Name extends keyof Api>(
  name: Name,
  input: InputOf<Name>,
): Promise<OutputOf<Name>> {
  const authorization = sessionStorage.getItem(STORAGE_KEY);
  try {
    return (await post(name, input, authorization)) as OutputOf<Name>;
  } catch (error) {
    const revoked = (error as ApiError).status === 401 && name !== 'session';
    if (revoked && authorization === sessionStorage.getItem(STORAGE_KEY)) signOut();
    throw error;
  } finally {
    if (!READING.has(name)) dispatchEvent(new Event(WRITE_ENDED));
  }
}

export function hasCredentials(): boolean {
  return sessionStorage.getItem(STORAGE_KEY) !== null;
}

export async function signIn(user: string, password: string): Promise<void> {
  const authorization = `Basic ${btoa(encodeUtf8(`${user.replaceAll(':', '%3A')}:${password}`))}`;
  await post('session', {}, authorization);
  sessionStorage.setItem(STORAGE_KEY, authorization);
  dispatchEvent(new Event(USER_CHANGED));
}

export function signOut(): void {
  sessionStorage.removeItem(STORAGE_KEY);
  dispatchEvent(new Event(USER_CHANGED));
}
