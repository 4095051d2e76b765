/** Calls the server. The credentials stay in the tab's session storage, so a browser never attaches them by itself. */
import { type Api, type InputOf, type OutputOf, WRITE_ID_HEADER } from '../http/api/contract.js';
import { encodeUtf8 } from './bytes.js';

const STORAGE_KEY = 'kvasir-authorization';
const TIMEOUT_MS = 15_000;
const WRITES: readonly string[] = [
  'replace',
  'delete',
  'expire',
  'command',
  'switch-over',
] satisfies (keyof Api)[];

/** Dispatched on `window` when the user has signed in or out. */
export const USER_CHANGED = 'kvasir-user-changed';

export class ApiError extends Error {
  /** @param status 0 if there was no response. */
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }

  /** The same request may succeed later. */
  get temporary(): boolean {
    return this.status === 0 || this.status >= 500;
  }
}

async function post(name: string, input: unknown, authorization: string | null): Promise<unknown> {
  const writes = WRITES.includes(name);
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
    if (!response.ok) throw new ApiError(response.status, (await response.text()).trim());
    return await response.json();
  } catch (error) {
    if (error instanceof ApiError) throw error;
    const outcome = writes ? ' The command may or may not take effect.' : '';
    throw new ApiError(0, `The server does not answer.${outcome}`);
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
