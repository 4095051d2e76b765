/**
 * The listening sockets that the configuration asks for: opened at start, and opened again when CONFIG SET changes
 * `port` or `bind`. (`tcp-backlog`, `unixsocket` and `unixsocketperm` cannot be changed at run time.)
 */
import { relative } from 'node:path';
import { getSystemErrorName } from 'node:util';
import { fromUtf8 } from '../base/bytes.js';
import { errorCode } from '../base/errno.js';
import type { Log } from '../base/log.js';
import { ServerError } from '../base/server-error.js';
import { listenTcp } from '../bus/tcp-listener.js';
import type { Cluster } from '../cluster/cluster.js';
import { parseBindAddress } from '../config/bind-address.js';
import type { Config } from '../config/config.js';
import type { NativeServer } from '../native/addon.js';
import type { Tls } from './tls.js';

/** The size of `sun_path`, without its NUL. */
const MAX_SOCKET_PATH = 107;
const EPHEMERAL_PORT_ATTEMPTS = 100;

export interface ListenDependencies {
  readonly config: Config;
  readonly log: Log;
  readonly native: NativeServer;
  readonly tls: Tls;
  readonly cluster: Cluster | null;
}

const NO_MPTCP =
  'WARNING: mptcp is enabled, but this kernel has no Multipath TCP, or sysctl net.mptcp.enabled is 0. ' +
  'Listening with plain TCP instead.';

export type ListenerKind = 'tcp' | 'unix' | 'tls';

export class ListenError extends ServerError {}

type TcpKind = 'tcp' | 'tls';

/**
 * Listens on `port` at every `bind` address; 0 lets the system choose. Returns the number of sockets and the port.
 * @throws ListenError if a required address cannot be bound; no socket of this kind is then left open.
 */
export function bindPort(
  { config, log, native }: ListenDependencies,
  kind: TcpKind | 'database' | 'database-tls',
  port: number,
  database?: number,
): { bound: number; port: number } {
  let bound = 0;
  let hasWarned = false;
  for (const address of config.value('bind')) {
    const { name, host, optional } = parseBindAddress(address);
    const result = listenTcp({ config, native }, kind, host, port, database);
    if (result.lacksMptcp && !hasWarned && database === undefined) log.warning(NO_MPTCP);
    hasWarned ||= result.lacksMptcp;
    if (result.error === '') {
      bound++;
      port = result.port;
      continue;
    }
    log.warning(`Warning: Could not create server TCP listening socket ${name}:${port}: ${result.error}`);
    if (result.familyMissing || (optional && result.addressMissing)) continue;
    native.reactor.closeListeners(kind);
    throw new ListenError(
      getSystemErrorName(result.errorNumber),
      `Failed listening on port ${port} (${database === undefined ? kind : `database ${database}`}), aborting.`,
    );
  }
  return { bound, port };
}

/** Listens on `port` or `tls-port`. False: the configuration asks for no such socket. */
function bindConfigured(deps: ListenDependencies, kind: TcpKind): boolean {
  const port = deps.config.int(kind === 'tcp' ? 'port' : 'tls-port');
  return port !== 0 && bindPort(deps, kind, port).bound > 0;
}

/** Listens on a port that the system chooses, which becomes the value of `port`. */
function bindEphemeral(deps: ListenDependencies): boolean {
  deps.native.reactor.closeListeners('tcp');
  const { bound, port } = bindPort(deps, 'tcp', 0);
  deps.config.assign('port', String(port));
  return bound > 0;
}

function bindUnix({ config, log, native }: ListenDependencies): boolean {
  let path = config.directory.resolve(config.str('unixsocket'));
  if (path === '') return false;
  if (path.length > MAX_SOCKET_PATH) {
    const shorter = relative(fromUtf8(process.cwd()), path);
    if (shorter.length <= MAX_SOCKET_PATH) path = shorter;
  }
  const result = native.reactor.listenUnix(
    path,
    config.int('unixsocketperm'),
    config.str('unixsocketgroup'),
    config.int('tcp-backlog'),
  );
  if (result.error === '') return true;
  log.warning(`Failed opening Unix socket: ${result.error}`);
  // An unknown `unixsocketgroup` sets no errno.
  const code = result.errorNumber === 0 ? 'EINVAL' : getSystemErrorName(result.errorNumber);
  throw new ListenError(code, 'Failed listening on port 0 (unix), aborting.');
}

/** The bus port follows from the client port, so an ephemeral client port is chosen again until both are usable. */
export async function openClusterBus(
  deps: ListenDependencies,
  cluster: Pick<Cluster, 'start'>,
  ephemeralPort: boolean,
): Promise<void> {
  const { config } = deps;
  const movable = ephemeralPort && config.int('cluster-port') === 0 && !config.bool('tls-cluster');
  for (let attempt = 1; ; attempt++) {
    try {
      return await cluster.start();
    } catch (error) {
      const unusable = errorCode(error) === 'EADDRINUSE' || errorCode(error) === 'ERANGE';
      if (!movable || !unusable || attempt === EPHEMERAL_PORT_ATTEMPTS) throw error;
      bindEphemeral(deps);
    }
  }
}

/**
 * Opens the listeners for clients and returns their kinds.
 * @throws ServerError if a required address cannot be bound, or there is nothing to listen on.
 */
export function openListeners(deps: ListenDependencies, ephemeralPort: boolean): ListenerKind[] {
  if (deps.tls.ensureLoaded() !== undefined) {
    throw new ListenError('ERR_KVASIR_CONFIG', 'Failed to configure TLS. Check logs for more info.');
  }
  const kinds: ListenerKind[] = [];
  if (ephemeralPort ? bindEphemeral(deps) : bindConfigured(deps, 'tcp')) kinds.push('tcp');
  if (bindUnix(deps)) kinds.push('unix');
  if (bindConfigured(deps, 'tls')) kinds.push('tls');
  if (kinds.length === 0)
    throw new ListenError('ERR_KVASIR_CONFIG', 'Configured to not listen anywhere, exiting.');
  rebindOnChange(deps);
  return kinds;
}

export function closeListeners({ native }: ListenDependencies): void {
  for (const kind of ['tcp', 'unix', 'tls', 'database', 'database-tls'] as const)
    native.reactor.closeListeners(kind);
}

/** Applies CONFIG SET of `port`, `tls-port` and `bind`. After a failure the same hooks run again with the old values. */
function rebindOnChange(deps: ListenDependencies): void {
  const { config, native, tls } = deps;
  const rebind = (kind: TcpKind, failure: string): string | undefined => {
    native.reactor.closeListeners(kind);
    try {
      bindConfigured(deps, kind);
      return undefined;
    } catch (error) {
      if (!(error instanceof ListenError)) throw error;
      return failure;
    }
  };
  const badPort = 'Unable to listen on this port. Check server logs.';
  const badAddress = 'Failed to bind to specified addresses.';
  config.onApply('port', () => rebind('tcp', badPort));
  config.onApply('tls-port', () => tls.ensureLoaded() ?? rebind('tls', badPort));
  config.onApply('bind', () => rebind('tcp', badAddress) ?? rebind('tls', badAddress));
}
