/** Which user a client has logged in as. Only the data plane knows. */
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';

/** Null if the client has disconnected. An in-process client with all rights is `(superuser)`. */
export function userOfClient(native: NativeServer, config: Config, client: number): string | null {
  // The description is made for the log, which may have to hide the name.
  native.parameters['hide-user-data-from-log'](false);
  const description = native.reactor.describeClient(client);
  native.parameters['hide-user-data-from-log'](config.bool('hide-user-data-from-log'));
  return / user=([^ ]*)/.exec(description)?.[1] ?? null;
}
