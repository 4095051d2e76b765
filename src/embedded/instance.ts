/** One run of an embedded server, from listen() to its end. */
import { resolve } from 'node:path';
import { fromUtf8, toUtf8 } from '../base/bytes.js';
import { ServerError } from '../base/server-error.js';
import { nextIteration } from '../base/timers.js';
import { parseBindAddress } from '../config/bind-address.js';
import type { Config } from '../config/config.js';
import type { DatabasePorts } from '../config/database-ports.js';
import { PrivateDirectory } from '../config/directory.js';
import { checkDescriptor } from '../native/descriptors.js';
import { Server, type StartOptions } from '../server/server.js';
import { type Channel, openPipe } from './calls/channels.js';
import { type Callers, makeCallers, wouldBlock } from './calls/synchronous.js';
import { closedError } from './errors.js';
import { configureEmbedded, type DirectiveLine, type EmbeddedSetup } from './options.js';
import { ReplicaWatch } from './replica-watch.js';
import { reportStart } from './start-listener.js';
import { type ClockSetting, SYSTEM_CLOCK } from './testing/clock-setting.js';
import type { AskKit } from './testing/control.js';
import { Kit } from './testing/kit.js';
import type { Address, ListenOptions, ReplicaState, RestEndpoint } from './types.js';

/** How many of the latest log warnings are quoted in an error. */
const QUOTED_WARNINGS = 5;

const SHARE_ONE_SERVER =
  'If a module that starts the server runs twice, as in Next.js, keep one server with `globalThis.kv ??= start()`.';

/** Plain data, so that it can be sent to a worker. */
export interface InstanceSpec {
  readonly lines: readonly DirectiveLine[];
  readonly listen: ListenOptions;
  /** As in StartOptions. */
  readonly restPort?: number | undefined;
  /** The values of `database-ports` and `database-tls-ports` that a restart keeps. */
  readonly chosenPorts: readonly DirectiveLine[];
  /** As in ServerHost. */
  readonly restToken: string;
  /** The base directory for relative paths. */
  readonly cwd: string;
  /**
   * The directory where commands write their files if the server has no file options. The caller removes this
   * directory.
   */
  readonly scratch: string;
  /** `scratch` has the files of a run that crashed, and the server continues with them. */
  readonly resumes: boolean;
  readonly clock: ClockSetting;
}

export interface Endpoint {
  readonly address: Address;
  readonly url: string;
  readonly rest: RestEndpoint | undefined;
  readonly databaseUrls: ReadonlyMap<number, string>;
  /** For InstanceSpec. */
  readonly chosenPorts: readonly DirectiveLine[];
}

/** It may be called inside the server's work. */
export type ReplicaListener = (state: ReplicaState | undefined) => void;

/** Implemented on the caller's thread by LocalInstance, and across threads by WorkerInstance. */
export interface Instance {
  /** If it rejects, the instance ends. */
  start(): Promise<Endpoint>;
  /** If it rejects, the instance keeps serving. */
  stop(save: boolean): Promise<void>;
  /** Opens a connection for call(). */
  connect(onNews: () => void): Channel;
  /** Opens a further connection, and returns its descriptor. */
  connectSocket(): Promise<number>;
  /** @throws ServerError unless the server is serving on the caller's thread. */
  callers(): Callers;
  readonly ask: AskKit;
  /** Undefined unless the server is serving. */
  readonly endpoint: Endpoint | undefined;
  /** As Server.stopped. */
  readonly stopped: Promise<Error | null>;
}

export class LocalInstance implements Instance {
  readonly stopped: Promise<Error | null>;
  readonly #server: Server;
  readonly #kit: Kit;
  /** Undefined while the server is constructed. */
  readonly #replica: ReplicaWatch | undefined;
  readonly #listen: ListenOptions;
  readonly #restToken: string;
  readonly #startOptions: StartOptions;
  #warnings: string[] = [];
  #endpoint: Endpoint | undefined;

  constructor(spec: InstanceSpec, ownsThread: boolean, onReplicaState: ReplicaListener) {
    const directory = new PrivateDirectory(fromUtf8(spec.cwd));
    const setup = configureEmbedded([...spec.lines, ...spec.chosenPorts], directory);
    if (spec.resumes) setup.config.assign('dir', fromUtf8(spec.scratch));
    else if (!setup.usesFiles) directory.divertTo(fromUtf8(spec.scratch));
    setup.log.onWarning = (text) => {
      this.#warnings = [...this.#warnings, text.trim()].slice(-QUOTED_WARNINGS);
    };
    this.#listen = spec.listen;
    this.#restToken = spec.restToken;
    this.#startOptions = {
      ephemeralPort: applyListenOptions(setup, spec),
      restPort: spec.restPort,
      skipLoad: !setup.usesFiles && !spec.resumes,
    };
    const watchReplica = (): void => this.#replica?.update();
    this.#server = new Server(setup, {
      ownsThread,
      restToken: spec.restToken,
      onTurn: () => this.#kit.clock.follow(),
      onRoleChange: watchReplica,
      onReplicationChange: watchReplica,
      onCron: () => {
        watchReplica();
        return false;
      },
    });
    if (!setup.given.has('bind') && spec.listen.host === undefined) serveOwnAccountOnly(this.#server);
    const isTransient = !setup.usesFiles || this.#startOptions.ephemeralPort === true;
    this.#replica = new ReplicaWatch(this.#server, isTransient, onReplicaState);
    this.#kit = new Kit(this.#server);
    if (spec.clock.mode !== SYSTEM_CLOCK.mode || spec.clock.ms !== 0) this.#kit.setClock(spec.clock, 0);
    this.stopped = this.#server.stopped.then((error) => error && this.#withWarnings(error));
  }

  get endpoint(): Endpoint | undefined {
    if (!this.#server.serving) return undefined;
    this.#endpoint ??= this.#describeEndpoint();
    return this.#endpoint;
  }

  async start(): Promise<Endpoint> {
    this.#replica?.update();
    await Promise.allSettled([this.#server.start(this.#startOptions)]);
    this.#replica?.update();
    const { endpoint } = this;
    if (endpoint === undefined) throw (await this.stopped) ?? closedError();
    this.#kit.state.started();
    reportStart();
    return endpoint;
  }

  readonly ask: AskKit = async (name, ...args) => {
    // Promise reactions can run between the turns of two servers, when a turn's events have been collected.
    await nextIteration();
    if (this.#server.ended) throw closedError();
    return Reflect.apply(this.#kit[name], this.#kit, args);
  };

  #describeEndpoint(): Endpoint {
    const { config, port } = this.#server;
    const { host } = parseBindAddress(config.value('bind')[0] ?? '');
    const path = toUtf8(config.directory.resolve(config.str('unixsocket')));
    return {
      address: { host, port, path: this.#listen.path ?? path },
      url: formatUrl({ host, port, path }, config.int('tls-port')),
      rest: describeRest(config, host, this.#restToken),
      databaseUrls: formatDatabaseUrls(config, host),
      chosenPorts: (['database-ports', 'database-tls-ports'] as const).map((name) => [
        name,
        config.text(name),
      ]),
    };
  }

  async stop(save: boolean): Promise<void> {
    if (!this.#server.ended) {
      this.#warnings = [];
      this.#kit.setFrozen(false);
    }
    const stopping = this.#server.stop(new Set(save ? [] : ['nosave', 'now', 'force']));
    // An application that exits during the wait for replicas still gets its final snapshot.
    if (this.#server.shutdown.draining) onExitDuring(stopping, () => this.#server.stop(new Set(['now'])));
    if (await stopping) return;
    throw this.#withWarnings(
      new ServerError(
        'ERR_KVASIR_SHUTDOWN',
        'The data cannot be saved, or a client aborted the shutdown. The server is still running; ' +
          'close({ save: false }) closes it without saving.',
      ),
    );
  }

  connect(onNews: () => void): Channel {
    if (this.#server.ended) throw closedError();
    return openPipe(this.#server.native, onNews);
  }

  callers(): Callers {
    if (!this.#server.serving) throw this.#server.ended ? closedError() : wouldBlock('starting');
    return makeCallers(this.#server.native);
  }

  async connectSocket(): Promise<number> {
    if (this.#server.ended) throw closedError();
    return checkDescriptor(this.#server.native.reactor.connectLocal(), 'socketpair');
  }

  /**
   * Appends the latest log warnings to an error. Subsystems report the cause of a failure only in the log,
   * which the application may never see.
   */
  #withWarnings(error: Error): Error {
    if (!(error instanceof ServerError)) return error;
    const isShared = [error.message, ...this.#warnings].some((text) => text.startsWith('Another server '));
    const remedies = isShared ? [SHARE_ONE_SERVER] : [];
    return new ServerError(error.code, [error.message, ...this.#warnings, ...remedies].join('\n  '));
  }
}

/** The application has not chosen who may reach the port, and may not even know of it. */
function serveOwnAccountOnly({ config, native }: Server): void {
  native.reactor.serveOwnAccountOnly(true);
  config.onChange((names) => {
    if (names.includes('bind')) native.reactor.serveOwnAccountOnly(false);
  });
}

/** Runs `action` if the process exits before `operation` settles, or is already running its 'exit' listeners. */
function onExitDuring(operation: Promise<unknown>, action: () => void): void {
  if ('_exiting' in process && process._exiting) action();
  else process.once('exit', action);
  void Promise.allSettled([operation]).then(() => process.off('exit', action));
}

/** The arguments of listen() override the options. Returns whether the system is to choose the TCP port. */
function applyListenOptions({ config, given }: EmbeddedSetup, { listen, cwd }: InstanceSpec): boolean {
  const { host, port, path } = listen;
  if (host !== undefined) config.assign('bind', fromUtf8(host));
  if (port !== undefined) config.assign('port', String(port));
  if (path) config.assign('unixsocket', fromUtf8(resolve(cwd, path)));
  if (config.int('port') !== 0) return false;
  if (port !== undefined) return true;
  // As in valkey.conf, the option `port: 0` turns plain TCP off, provided that another listener is left.
  const otherListener = config.str('unixsocket') !== '' || config.int('tls-port') !== 0;
  return path === undefined && !(given.has('port') && otherListener);
}

function hostInUrl(host: string): string {
  const reachable = host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host;
  return reachable.includes(':') ? `[${reachable}]` : reachable;
}

function describeRest(config: Config, host: string, ownToken: string): RestEndpoint | undefined {
  const port = config.int('rest-port');
  if (port === 0) return undefined;
  const password = config.str('requirepass') || ownToken;
  return {
    url: `${config.bool('rest-tls') ? 'https' : 'http'}://${hostInUrl(host)}:${port}`,
    token: password.includes(':') ? `default:${password}` : password,
  };
}

/** As in formatUrl(), a plain port is preferred. */
function formatDatabaseUrls(config: Config, host: string): Map<number, string> {
  const urls = (scheme: string, ports: DatabasePorts) =>
    [...ports].map(([db, port]) => [db, `${scheme}://${hostInUrl(host)}:${port}/${db}`] as const);
  return new Map([
    ...urls('rediss', config.value('database-tls-ports')),
    ...urls('redis', config.value('database-ports')),
  ]);
}

function formatUrl({ host, port, path }: Address, tlsPort: number): string {
  const name = hostInUrl(host);
  if (port !== 0) return `redis://${name}:${port}`;
  return tlsPort !== 0 ? `rediss://${name}:${tlsPort}` : `unix://${path}`;
}
