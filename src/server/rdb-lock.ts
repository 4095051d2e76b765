/** Keeps embedded servers, in one process or in several, from saving over each other's RDB file. */
import { toUtf8 } from '../base/bytes.js';
import { ServerError } from '../base/server-error.js';
import type { Config } from '../config/config.js';
import { joinPath } from '../config/directory.js';
import type { NativeServer } from '../native/addon.js';

export const SHARE_ONE_SERVER =
  'If a module that starts the server runs twice, as in Next.js, keep one server with `globalThis.kv ??= start()`.';

/** The lock follows CONFIG SET. @throws ServerError */
export function lockRdbFile(config: Config, native: NativeServer): void {
  const lock = (): string | undefined => {
    native.rdb.unlock();
    // Without save points, any number of servers may load one file.
    if (config.text('save') === '' || config.directory.scratch !== null) return undefined;
    const [directory, name] = [config.directory.path, config.str('dbfilename')];
    return native.rdb.lock(directory, name)
      ? undefined
      : `Another embedded server saves to ${joinPath(directory, name)}.`;
  };
  const refusal = lock();
  if (refusal !== undefined)
    throw new ServerError(
      'ERR_KVASIR_CONFIG',
      `${toUtf8(refusal)} Close it first, or give each server its own dir. ${SHARE_ONE_SERVER}`,
    );
  config.onApply(['dir', 'dbfilename', 'save'], lock);
}
