/** The server as the services in src/http see it. */

import { readSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { hostname } from 'node:os';
import { TLSSocket } from 'node:tls';
import { DEFAULT_USER } from '../acl/user.js';
import { isLoopback } from '../base/announced.js';
import { errorCode } from '../base/errno.js';
import type { Address } from '../client/address.js';
import { parseBindAddress } from '../config/bind-address.js';
import type { ServerContext } from '../handlers/context.js';
import type { Backend } from '../http/backend.js';
import { HttpError } from '../http/errors.js';
import { isForwarded } from '../http/request.js';
import { checkDescriptor } from '../native/descriptors.js';
import { endsOf } from '../native/tcp-ends.js';
import type { Tls } from './tls.js';

export type HttpDependencies = ServerContext & { readonly tls: Tls; readonly loading: boolean };

/** @param tlsParameter the parameter that turns on HTTPS for the service */
export function createBackend(
  server: HttpDependencies,
  tlsParameter: string,
): Required<Omit<Backend, 'addMetrics'>> {
  const { config, log, tls, cluster } = server;
  const machine = hostname();
  return {
    address(): Address {
      const { host } = parseBindAddress(config.value('bind')[0] ?? '*');
      return {
        host: host === '0.0.0.0' || host === '::' ? machine : host,
        port: server.port || config.int('tls-port'),
      };
    },
    connect: async () => connectLocal(server),
    // The port in CLUSTER NODES is the one for plain-text clients. Choose the port by `tls-cluster` instead,
    // as a slot migration does.
    peerAddress({ id }): Address | null {
      const node =
        cluster?.topology.view.table.find(id) ??
        server.group?.plane.member?.node.store.state.nodes.get(id)?.description;
      return node?.ip ? { host: node.ip, port: tls.peer === null ? node.tcpPort : node.tlsPort } : null;
    },
    peerTls: () => tls.peer?.client ?? null,
    allowedHosts: () => [
      machine,
      config.str('cluster-announce-hostname'),
      ...config.value('http-allowed-hosts'),
    ],
    commands: server.commands,
    readOnlyReason: (user) => readOnlyReason(server, user),
    logError: (message) => log.warning(message),
    origins: server.acl.origins,
    admit: (request, user) => admit(server, tlsParameter, request, user),
    needsPassword: (user = DEFAULT_USER) => !isNopass(server, user),
    databasesOf: (user = DEFAULT_USER) => server.acl.databasesOf(user),
    notReadyReason: () => notReadyReason(server),
    isInGroup: () => server.group !== null,
    role: () => roleOf(server),
  };
}

function connectLocal({ native }: HttpDependencies): Socket {
  const fd = checkDescriptor(native.reactor.connectLocal(), 'socketpair');
  const socket = new Socket({ fd });
  // At `maxclients` the core has sent an error and closed its end. A write would only report EPIPE.
  const refusal = Buffer.alloc(128);
  try {
    throw new HttpError(503, refusal.toString('latin1', 1, readSync(fd, refusal)).trim());
  } catch (error) {
    if (errorCode(error) === 'EAGAIN') return socket;
    socket.destroy();
    throw error;
  }
}

function isNopass({ acl }: HttpDependencies, user: string): boolean {
  return acl.get(user)?.flags.includes('nopass') ?? false;
}

/** Applies protected mode and `tls-auth-clients`, which the core cannot apply to an in-process connection. */
function admit(
  server: HttpDependencies,
  tlsParameter: string,
  request: IncomingMessage,
  user = DEFAULT_USER,
): void {
  const { socket } = request;
  const { config } = server;
  const noPassword = isNopass(server, DEFAULT_USER);
  if (
    noPassword &&
    config.bool('protected-mode') &&
    (!isLoopback(socket.remoteAddress ?? '') || isForwarded(request))
  ) {
    throw new HttpError(
      403,
      'DENIED Protected mode allows only loopback connections, and no proxy. Set a password for the default user.',
    );
  }
  if (noPassword && server.native.reactor.refusesAccount(endsOf(socket)))
    throw new HttpError(
      403,
      'DENIED Without a password, this embedded server serves only the account that runs it.',
    );
  if (config.choice('tls-auth-clients') !== 'yes') return;
  if (socket instanceof TLSSocket) {
    // Node calls a resumed TLS 1.3 session authorized even if it never had a certificate.
    if (!socket.authorized || socket.getPeerCertificate()?.raw === undefined)
      throw new HttpError(401, 'A client certificate is required (tls-auth-clients).');
  } else if (
    (noPassword || isNopass(server, user)) &&
    config.int('port') === 0 &&
    config.int('tls-port') !== 0
  ) {
    throw new HttpError(
      401,
      `Only client certificates protect this server. Set ${tlsParameter} or a password.`,
    );
  }
}

function readOnlyReason({ config, acl }: HttpDependencies, user: string | null): string | null {
  const writes = config.choice('http-console-writes');
  if (writes === 'no')
    return 'This console is read-only. To edit keys, run commands and move slots, set http-console-writes to "authenticated" or "yes".';
  // A `nopass` user accepts any password, so signing in as that user proves nothing.
  const hasPassword = user !== null && acl.get(user)?.flags.includes('nopass') === false;
  if (writes === 'yes' || hasPassword) return null;
  return 'To edit keys, run commands and move slots, sign in as a user that has a password.';
}

function roleOf(server: HttpDependencies): string {
  const { group, replication } = server;
  if (group?.standby?.kind === 'witness') return 'witness';
  // A primary that is about to stop serves until it has handed over.
  if (!server.loading && group?.isPrimary) return 'primary';
  return notReadyReason(server) ?? (replication.following ? 'replica' : 'primary');
}

function notReadyReason({
  loading,
  shutdownRemainingMs,
  replication,
  cluster,
  group,
}: HttpDependencies): string | null {
  if (loading) return 'loading';
  if (shutdownRemainingMs !== null) return 'shutting down';
  if (group?.notReadyReason) return group.notReadyReason;
  const fields = new Map(replication.infoFields());
  if (fields.get('master_link_status') === 'down') return 'syncing';
  if (Number(fields.get('replica_failed_commands')) > 0) return 'replicated commands failed';
  return cluster?.notReadyReason ?? null;
}
