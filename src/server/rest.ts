/** Serves `rest-port`. The server imports this module only if that port is set. */
import type { Socket } from 'node:net';
import { DEFAULT_USER } from '../acl/user.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import { freeDescriptors } from '../base/open-files.js';
import { ServerError } from '../base/server-error.js';
import { Listeners } from '../bus/listen.js';
import type { Target } from '../http/pool.js';
import { HTTP_LIMITS } from '../http/rest/limits.js';
import { RestRouter } from '../http/rest/router.js';
import { HttpServers } from '../http/servers.js';
import { createBackend, type HttpDependencies } from './http-backend.js';

/** Left for the server's files. */
const SPARE_DESCRIPTORS = 64;

function targetOf({ group, tls }: HttpDependencies): Target | null {
  if (group === null || group.isPrimary || group.hasLeft) return 'local';
  const { member } = group.plane;
  const primary = member?.node.store.isRegistered ? member.announcedPrimary?.description : undefined;
  return primary?.ip
    ? { host: primary.ip, port: tls.peer === null ? primary.tcpPort : primary.tlsPort }
    : null;
}

/** Listens at every `bind` address and returns the function that stops the service. @throws ServerError */
export async function startRest(
  server: HttpDependencies & {
    readonly serving: boolean;
    readonly ended: boolean;
    readonly boundary: ErrorBoundary;
  },
  ownToken: string | undefined,
): Promise<() => void> {
  const { config, log, tls } = server;
  const secure = config.bool('rest-tls');
  if (secure && tls.ensureLoaded() !== undefined)
    throw new ServerError('ERR_KVASIR_CONFIG', 'Failed to configure TLS. Check logs for more info.');
  const backend = createBackend(server, 'rest-tls');
  const isProtected = () => config.bool('protected-mode') && !backend.needsPassword();
  const router = new RestRouter({
    ...backend,
    isProtected,
    ownToken,
    hasUser: (name) => server.acl.get(name) !== undefined,
    state: () => (server.ended ? 'ended' : server.serving ? 'serving' : 'loading'),
    target: () => targetOf(server),
  });
  const servers = new HttpServers(HTTP_LIMITS, router, backend);
  const listeners = new Listeners(config, () =>
    servers.create(secure ? () => tls.serverOptions : undefined).on(
      'connection',
      server.boundary.wrap('a connection to rest-port', 'continue', (socket: Socket) => {
        if (freeDescriptors() < SPARE_DESCRIPTORS) socket.destroy();
      }),
    ),
  );
  const stop = (): void => {
    listeners.close();
    router.close(() => servers.closeConnections());
  };
  const port = config.int('rest-port');
  try {
    await listeners.listen(port, 'rest');
  } catch (error) {
    stop();
    throw error;
  }
  if (!server.ended) server.native.reactor.releasePort();
  config.onChange((names) => {
    if (names.includes('bind')) listeners.rebind();
  });
  log.notice(`Commands over ${secure ? 'HTTPS' : 'HTTP'} at port ${port}`);
  if (ownToken === undefined && server.acl.get(DEFAULT_USER)?.isOpen)
    log.warning(
      `WARNING: rest-port ${isProtected() ? 'refuses commands' : 'accepts any token'}, because the default user has no password. Set requirepass.`,
    );
  return stop;
}
