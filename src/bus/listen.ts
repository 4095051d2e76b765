/** Opens a listener that Node serves, such as the bus, at every address of `bind`. */
import { ServerError } from '../base/server-error.js';
import { parseBindAddress } from '../config/bind-address.js';
import type { Config } from '../config/config.js';

/** Whether a listen error is tolerable: the address family is unsupported, or an optional address does not exist. */
function isMissing(error: NodeJS.ErrnoException, optional: boolean): boolean {
  if (error.code === 'EAFNOSUPPORT' || error.code === 'EPROTONOSUPPORT') return true;
  return optional && (error.code === 'EADDRNOTAVAIL' || error.code === 'EINVAL');
}

/** `listen` resolves to its error, or null. @throws ServerError */
export async function listenOnAll(
  config: Config,
  port: number,
  kind: string,
  listen: (host: string) => Promise<NodeJS.ErrnoException | null>,
): Promise<void> {
  const failure = `Failed listening on port ${port} (${kind}), aborting.`;
  let bound = 0;
  for (const address of config.value('bind')) {
    const { name, host, optional } = parseBindAddress(address);
    const error = await listen(host);
    if (error === null) bound++;
    else if (!isMissing(error, optional)) {
      config.log(
        'warning',
        `Warning: Could not create server TCP listening socket ${name}:${port}: ${error.message}`,
      );
      throw new ServerError(error.code ?? 'ERR_KVASIR_CONFIG', failure);
    }
  }
  if (bound === 0) throw new ServerError('ERR_KVASIR_CONFIG', failure);
}
