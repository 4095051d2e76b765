/** Serves `http-port`. The server imports this module, and with it src/http, only if that port is set. */
import { errorCode, strerror } from '../base/errno.js';
import { ServerError } from '../base/server-error.js';
import { formatAddress } from '../client/address.js';
import { parseBindAddress } from '../config/bind-address.js';
import { StallMonitor } from '../http/metrics/stalls.js';
import { HttpService } from '../http/service.js';
import { createBackend, type HttpDependencies } from './http-backend.js';

const ADDRESS_MISSING = ['EADDRNOTAVAIL', 'EAFNOSUPPORT', 'EPROTONOSUPPORT'];

/** Listens at every `http-bind` address and returns the function that stops the service. @throws ServerError */
export async function startHttp(server: HttpDependencies): Promise<() => void> {
  const { config, log, tls } = server;
  const secure = config.bool('http-tls');
  if (tls.ensureLoaded() !== undefined)
    throw new ServerError('ERR_KVASIR_CONFIG', 'Failed to configure TLS. Check logs for more info.');
  const service = new HttpService({
    ...createBackend(server, 'http-tls'),
    addMetrics: (metrics) => stalls.addTo(metrics),
  });
  const stalls = new StallMonitor();
  const stop = (): void => {
    service.close();
    stalls.close();
  };
  const port = config.int('http-port');
  const fail = (code: string, reason: string): never => {
    stop();
    log.warning(`Could not listen for HTTP: ${reason}`);
    throw new ServerError(code, `Failed listening on port ${port} (http), aborting.`);
  };
  let bound = 0;
  for (const { host, optional } of config.value('http-bind').map(parseBindAddress)) {
    const name = formatAddress({ host, port });
    try {
      (await service.listen({ host, port }, secure ? () => tls.serverOptions : undefined)).unref();
      log.notice(`Console and metrics at ${secure ? 'https' : 'http'}://${name}/`);
      bound++;
    } catch (error) {
      const code = errorCode(error) ?? 'ERR_KVASIR_CONFIG';
      if (!optional || !ADDRESS_MISSING.includes(code)) fail(code, `${name}: ${strerror(error)}`);
    }
  }
  return bound > 0 ? stop : fail('ERR_KVASIR_CONFIG', 'http-bind has no usable address');
}
