/// <reference types="node" preserve="true" />
/// <reference lib="esnext.disposable" preserve="true" />

import { randomBytes } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { resolve } from 'node:path';
import type { CommandReply } from '../base/reply-reader.js';
import { ServerError } from '../base/server-error.js';
import { sleep } from '../base/timers.js';
import { PrivateDirectory } from '../config/directory.js';
import { openAddon } from '../native/addon.js';
import { FOREIGN_RUNTIME } from '../native/load.js';
import { SocketChannel } from './calls/channels.js';
import { LocalClient } from './calls/client.js';
import { checkCommand, encodeCommand, encodeTransaction, toWord, toWords } from './calls/requests.js';
import { SELECTED_DATABASE } from './calls/shared-selection.js';
import { STORE_CALL } from './calls/store.js';
import type { Callers } from './calls/synchronous.js';
import { closedError } from './errors.js';
import { type Endpoint, type Instance, LocalInstance } from './instance.js';
import {
  checkOptions,
  configureEmbedded,
  type DirectiveLine,
  describeInapplicable,
  invalidArgument,
  toDirectiveLines,
} from './options.js';
import { SharedClock } from './testing/clock.js';
import { type ClockSetting, holdingDate, SYSTEM_CLOCK } from './testing/clock-setting.js';
import { type AskKit, afterSentCommands, type Control, registerControl } from './testing/control.js';
import type { Restoration, ServerState } from './testing/state.js';
import type { Clock, Snapshot } from './testing/types.js';
import type {
  Address,
  CloseOptions,
  Command,
  CommandArgument,
  ListenOptions,
  ReplicaState,
  RestEndpoint,
  ServerOptions,
} from './types.js';
import { WorkerInstance } from './worker-instance.js';

const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** Whose requests a connection carries: those of call() and multi(), or those of the Keyv stores. */
type ClientOwner = 'call' | 'store';

/** The state between a listen() and the end of that server. */
interface Run {
  readonly instance: Instance;
  readonly started: Promise<Endpoint>;
  /** Resolves after the run has been cleaned up. */
  readonly ended: Promise<void>;
  /** The only handle of a run that keeps the process alive. */
  readonly keepAlive: NodeJS.Timeout;
  /** listen() has succeeded. */
  listened?: boolean;
  readonly clients: Partial<Record<ClientOwner, LocalClient>>;
  callers?: Callers;
  readonly scratch: string;
  frozen?: boolean;
  /** The latest close(), while it is pending. */
  closing?: Promise<void> | undefined;
  /** The promise that a queued listen() awaits before it begins the next run. */
  restart?: Promise<void> | undefined;
}

/** A server inside a Node.js program. After close() it can listen again. */
export class EmbeddedServer extends EventEmitter<{
  listening: [Address];
  close: [];
  error: [Error];
  replicaState: [ReplicaState | undefined];
}> {
  readonly #lines: readonly DirectiveLine[];
  readonly #inWorker: boolean;
  readonly #usesFiles: boolean;
  readonly #servesRest: boolean;
  #run: Run | undefined;
  #referenced = true;
  #replicaState: ReplicaState | undefined;
  /** The pending calls of synced(). */
  #syncWaiters: (() => void)[] = [];
  /** Unsettled calls of listen(), call() and close(). They keep the process alive despite unref(). */
  #operations = 0;
  #clock: Clock & { setting: ClockSetting };
  readonly #snapshots = new WeakMap<Snapshot, { state: ServerState; clock: ClockSetting }>();
  /** Where the last run listened. */
  #lastListen: ListenOptions = {};
  #lastRestPort = 0;
  #lastDatabasePorts: readonly DirectiveLine[] = [];
  readonly #restToken = randomBytes(24).toString('hex');
  /** The scratch directory of a run that crashed on request, with the files for a restart. */
  #remains: string | undefined;

  /** @throws TypeError for an unknown option or an invalid value. */
  constructor(options: ServerOptions = {}) {
    super();
    const { worker = false, rest = false, ...directives } = checkOptions(options ?? {});
    if (typeof worker !== 'boolean') throw invalidArgument('worker: expected true or false');
    if (typeof rest !== 'boolean') throw invalidArgument('rest: expected true or false');
    // Fails here, with the remedy, on an unsupported system. Under Bun and Deno, listen() fails.
    if (FOREIGN_RUNTIME === undefined) openAddon();
    this.#inWorker = worker;
    this.#lines = toDirectiveLines(directives);
    const { config, given, usesFiles } = configureEmbedded(this.#lines, new PrivateDirectory());
    if (rest && config.bool('cluster-enabled'))
      throw invalidArgument('rest cannot be combined with cluster-enabled');
    this.#usesFiles = usesFiles;
    this.#servesRest = rest;
    const warning = describeInapplicable(config, given);
    if (warning !== null) process.emitWarning(warning, { code: 'KVASIR_PROCESS_OPTION' });
    const control = this.#createControl();
    registerControl(this, control);
    this.#clock = new SharedClock([control]);
  }

  /** For tests: the time that commands see. It keeps its setting when the server closes. */
  get clock(): Clock {
    return this.#clock;
  }

  /** Undefined unless the server is listening. */
  get address(): Address | undefined {
    return this.#run?.instance.endpoint?.address;
  }

  /**
   * The address for client libraries, such as `redis://127.0.0.1:41234`.
   * @throws unless the server is listening: given `undefined`, a client would connect to whatever runs on port 6379.
   */
  get url(): string {
    const endpoint = this.#run?.instance.endpoint;
    if (endpoint === undefined) throw closedError();
    return endpoint.url;
  }

  /**
   * The address of a whole database's port, such as `redis://127.0.0.1:41235/7`.
   * @throws unless the server is listening, and `database-ports` or `database-tls-ports` names the database.
   */
  databaseUrl(database: number): string {
    const endpoint = this.#run?.instance.endpoint;
    if (endpoint === undefined) throw closedError();
    const url = endpoint.databaseUrls.get(database);
    if (url !== undefined) return url;
    throw invalidArgument(
      `Database ${database} has no port. Name it in the option 'database-ports', where port 0 chooses a free one.`,
    );
  }

  /**
   * For @upstash/redis: `new Redis(server.rest)`. The token is the `password` that the server started with, or a random one.
   * @throws unless the server is listening with the option `rest` or `rest-port`.
   */
  get rest(): RestEndpoint {
    const endpoint = this.#run?.instance.endpoint;
    if (endpoint === undefined) throw closedError();
    if (endpoint.rest === undefined)
      throw new ServerError('ERR_KVASIR_CONFIG', 'server.rest needs the option `rest: true`.');
    return { ...endpoint.rest };
  }

  /** How far the reads of a replica can be trusted. Undefined unless the server is a running replica. */
  get replicaState(): ReplicaState | undefined {
    return this.#replicaState;
  }

  /** Resolves when a replica's state is 'current', however long its primary takes. For a primary, it waits only for listen(). */
  async synced(): Promise<void> {
    const run = this.#run;
    await run?.started;
    while (run?.instance.endpoint !== undefined) {
      if (this.#replicaState === undefined || this.#replicaState === 'current') return;
      await this.#track(new Promise<void>((resolve) => this.#syncWaiters.push(resolve)));
    }
    throw closedError();
  }

  /** Resolves when the data are loaded and clients are served. */
  listen(where?: number | ListenOptions, host?: string): Promise<Address>;
  listen(options?: ListenOptions): Promise<Address>;
  async listen(where: ListenOptions | number = {}, host?: string): Promise<Address> {
    openAddon();
    const listen = toListenOptions(where, host);
    const previous = this.#run;
    if (previous?.closing !== undefined || (previous?.listened && this.address === undefined)) {
      previous.restart = previous.closing ?? previous.ended;
      await previous.restart;
    }
    if (this.#run !== undefined)
      throw new ServerError('ERR_SERVER_ALREADY_LISTEN', 'The server is listening already.');
    const run = this.#begin(listen, where === this.#lastListen);
    this.#run = run;
    let endpoint: Endpoint;
    try {
      endpoint = await this.#track(run.started);
    } catch (error) {
      await this.#track(run.ended);
      throw error;
    }
    run.listened = true;
    this.#lastListen = { ...listen, port: endpoint.address.port || undefined };
    this.#lastRestPort = Number(endpoint.rest?.url.split(':').at(-1) ?? 0);
    this.#lastDatabasePorts = endpoint.chosenPorts;
    this.emit('listening', endpoint.address);
    return endpoint.address;
  }

  /**
   * Runs a command with full permissions. Bulk strings are decoded as UTF-8; an error reply rejects with a ReplyError.
   * `Reply` is the type that you expect, and is not checked.
   */
  call<Reply = CommandReply>(command: string, ...args: CommandArgument[]): Promise<Reply> {
    return this.#call('call', command, args, false) as Promise<Reply>;
  }

  /** As call(), with bulk strings as Buffers. */
  callBuffer<Reply = CommandReply<Buffer>>(command: string, ...args: CommandArgument[]): Promise<Reply> {
    return this.#call('call', command, args, true) as Promise<Reply>;
  }

  /**
   * As call(), but runs the command at once, as a client of its own. No other client's command starts between two of these
   * without an `await` between them. Blocking commands do not block.
   * @throws an error with the code ERR_KVASIR_WOULD_BLOCK if the command would have to wait, as with `worker: true`.
   */
  callSync<Reply = CommandReply>(command: string, ...args: CommandArgument[]): Reply;
  callSync(command: string, ...args: unknown[]): unknown {
    const name = toWord(command, 1, 'callSync');
    toWords(args, 'callSync');
    checkCommand(name, args[0], 'callSync');
    return this.#callers().text(name, ...args);
  }

  /** As callSync(), with bulk strings as Buffers. */
  callBufferSync<Reply = CommandReply<Buffer>>(command: string, ...args: CommandArgument[]): Reply;
  callBufferSync(command: string, ...args: unknown[]): unknown {
    const name = toWord(command, 1, 'callSync');
    toWords(args, 'callSync');
    checkCommand(name, args[0], 'callSync');
    return this.#callers().buffers(name, ...args);
  }

  /**
   * Runs the commands as one transaction, in order with call(). Resolves to their replies, with a ReplyError in the place of a
   * command that failed while it ran. If the server refuses to queue one, it rejects and none runs.
   */
  async multi<Replies extends unknown[] = CommandReply[]>(commands: readonly Command[]): Promise<Replies> {
    const requests = encodeTransaction(commands);
    const client = this.#client('call');
    const replies = await client.transact(requests);
    client.database.noteTransaction(commands, replies);
    return replies as Replies;
  }

  /** Not public: see StoreHost. */
  [STORE_CALL](command: string, args: CommandArgument[]): Promise<unknown> {
    return this.#call('store', command, args, false);
  }

  /** Not public: see SharedSelection. */
  [SELECTED_DATABASE](): string {
    return this.#run?.clients.call?.database.index ?? '0';
  }

  #call(owner: ClientOwner, command: string, args: unknown[], asBuffers: boolean): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const name = toWord(command, 1, 'call');
      toWords(args, 'call');
      const notable = checkCommand(name, args[0], 'call');
      const client = this.#client(owner);
      const onReply = notable === '' ? resolve : client.database.noting(notable, args[0], resolve);
      client.send(encodeCommand(name, args), asBuffers, onReply, reject);
      if (notable !== '') client.noteCommand(notable, args.length);
    });
  }

  #client(owner: ClientOwner): LocalClient {
    const run = this.#run;
    if (run === undefined) throw closedError();
    const client = run.clients[owner];
    client?.settleIfClosed();
    if (client?.isOpen) return client;
    run.clients[owner] = new LocalClient(
      {
        started: run.instance.endpoint === undefined ? run.started : undefined,
        // A server has only one pipe.
        connect: (onNews) =>
          owner === 'call'
            ? run.instance.connect(onNews)
            : new SocketChannel(run.instance.connectSocket(), onNews),
        onBusy: (isBusy) => this.#countOperations(isBusy ? 1 : -1),
      },
      client?.database,
    );
    return run.clients[owner];
  }

  #callers(): Callers {
    const run = this.#run;
    if (run === undefined) throw closedError();
    run.callers ??= run.instance.callers();
    return run.callers;
  }

  /** For tests: records the data, scripts, users, settings, subscriptions and clock, for reset(). */
  async snapshot(): Promise<Snapshot> {
    await this.#finishCommands();
    const snapshot = { time: this.#clock.now() };
    this.#snapshots.set(snapshot, {
      state: await this.#ask('capture'),
      clock: holdingDate(this.#clock.setting),
    });
    return snapshot;
  }

  /** For tests: returns to a snapshot, or to an empty server with its original options. Clients stay connected. */
  reset(snapshot?: Snapshot): Promise<void> {
    return this.#restore(snapshot, 'reset');
  }

  async #restore(snapshot: Snapshot | undefined, how: Restoration): Promise<void> {
    const saved =
      snapshot === undefined ? { state: null, clock: SYSTEM_CLOCK } : this.#snapshots.get(snapshot);
    if (saved === undefined)
      throw invalidArgument('reset(): expected a snapshot of this server, or no argument.');
    await this.#finishCommands();
    // The next calls get connections without a selected database, a transaction or a blocked command.
    for (const client of clientsOf(this.#run)) client.close();
    this.#run?.callers?.reset();
    const follows = snapshot === undefined && this.#clock.setting.mode === 'following';
    const clock: ClockSetting = follows ? { mode: 'following', ms: 0 } : { ...saved.clock };
    await this.#ask('restore', saved.state, clock, how);
    this.#clock.setting = clock;
    while (this.#usesFiles && !this.#run?.frozen && (await this.#ask('awaitsAofBase'))) await sleep(1);
  }

  /** Shuts down as SHUTDOWN does, in any state. Rejects, and keeps serving, if the data cannot be saved. */
  async close({ save = true }: CloseOptions = {}): Promise<void> {
    const run = this.#run;
    this.#discardRemains();
    if (run === undefined) return;
    const { restart } = run;
    run.closing = this.#stop(run, save);
    try {
      await this.#track(run.closing);
    } finally {
      run.closing = undefined;
      run.restart = undefined;
    }
    if (restart === undefined) return;
    // A listen() was queued before this close(). Wait until it has restarted the server, and close again.
    await restart;
    await this.close({ save });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Lets the process exit while the server is listening. No final snapshot is taken then. */
  unref(): this {
    this.#referenced = false;
    this.#updateKeepAlive();
    return this;
  }

  /** Undoes unref(). */
  ref(): this {
    this.#referenced = true;
    this.#updateKeepAlive();
    return this;
  }

  /** `isRestart`: the run keeps the ports that the system chose for the last one. */
  #begin(listen: ListenOptions, isRestart: boolean): Run {
    const resumes = this.#remains !== undefined;
    const scratch = this.#remains ?? resolve(tmpdir(), `kvasir-${randomBytes(12).toString('hex')}`);
    this.#remains = undefined;
    const spec = {
      lines: this.#lines,
      listen,
      restPort: !this.#servesRest ? undefined : isRestart ? this.#lastRestPort : 0,
      chosenPorts: isRestart ? this.#lastDatabasePorts : [],
      restToken: this.#restToken,
      cwd: process.cwd(),
      scratch,
      resumes,
      clock: this.#clock.setting,
    };
    let instance: Instance;
    try {
      instance = this.#inWorker
        ? new WorkerInstance(spec, this.#usesFiles, this.#onReplicaState)
        : new LocalInstance(spec, false, this.#onReplicaState);
    } catch (error) {
      removeScratch(scratch);
      throw error;
    }
    const run: Run = {
      instance,
      scratch,
      clients: {},
      started: instance.start(),
      keepAlive: setInterval(() => {}, LONGEST_TIMER_MS),
      ended: instance.stopped.then(async (error) => {
        await Promise.all(clientsOf(run).map((client) => client.settled()));
        // A restart that could not listen may be tried again.
        if (resumes && !run.listened && run.closing === undefined) this.#remains = scratch;
        if (scratch !== this.#remains) removeScratch(scratch);
        clearInterval(run.keepAlive);
        this.#run = undefined;
        this.#replicaState = undefined;
        this.#wakeSyncWaiters();
        // A run that never listened is reported by the rejection of listen().
        if (run.listened) this.#emitEnd(error);
      }),
    };
    return run;
  }

  readonly #onReplicaState = (state: ReplicaState | undefined): void => {
    this.#replicaState = state;
    this.#wakeSyncWaiters();
    // Listeners must run outside the server's work.
    setImmediate(() => this.emit('replicaState', state));
  };

  #wakeSyncWaiters(): void {
    for (const wake of this.#syncWaiters.splice(0)) wake();
  }

  /** Avoids needless awaits, because programs call close() in an 'exit' listener or just before process.exit(). */
  async #stop(run: Run, save: boolean): Promise<void> {
    const { instance, started, listened, ended } = run;
    const clients = clientsOf(run);
    // Let a pending start finish. The exception is a start that may be loading data files: it can take long,
    // so stop() interrupts it.
    if (!listened && !this.#usesFiles) await Promise.allSettled([started]);
    if (clients.length > 0 && this.#operations > 0) await drain(clients);
    await instance.stop(save);
    await ended;
  }

  readonly #ask: AskKit = async (name, ...args) => {
    const run = this.#run;
    if (run === undefined) throw closedError();
    return this.#track(run.started.then(() => run.instance.ask(name, ...args)));
  };

  async #finishCommands(): Promise<void> {
    if (this.#operations > 0) await drain(clientsOf(this.#run));
    await afterSentCommands();
    // An HTTP request takes more iterations, because it connects and logs in first.
    if (this.#run?.instance.endpoint?.rest !== undefined) await this.#clock.settle();
  }

  #createControl(): Control {
    const server = this;
    return {
      inWorker: this.#inWorker,
      get isRunning() {
        return server.#run !== undefined && (!server.#run.listened || server.address !== undefined);
      },
      get isFrozen() {
        return server.#run?.frozen ?? false;
      },
      get followsDate() {
        return server.#clock.setting.mode === 'following';
      },
      ask: this.#ask,
      setClock: (clock) => {
        this.#clock = clock;
      },
      rewind: async (snapshot) => {
        await this.#restore(snapshot, 'rewind');
        // Clients with a cache get its invalidation before the next test reads it.
        await afterSentCommands();
      },
      setFrozen: async (frozen) => {
        await afterSentCommands();
        await this.#ask('setFrozen', frozen);
        if (this.#run !== undefined) this.#run.frozen = frozen;
      },
      dropRelayedClients: () => this.#ask('dropRelayedClients'),
      crash: () => this.#crash(),
      closeAtOnce: async () => {
        const run = this.#run;
        if (run?.instance.endpoint !== undefined && !run.listened) await this.#track(run.instance.stop(true));
        await this.close();
      },
      restart: async () => {
        if (this.address === undefined) await this.listen(this.#lastListen);
      },
    };
  }

  async #crash(): Promise<void> {
    await afterSentCommands();
    const run = this.#run;
    if (run === undefined) return;
    if (!this.#usesFiles) this.#remains = run.scratch;
    // It fails only if the server has ended already.
    await Promise.allSettled([this.#ask('crash', !this.#usesFiles)]);
    await this.#track(run.ended);
  }

  #discardRemains(): void {
    // A run that has not ended removes its own directory.
    if (this.#remains !== undefined && this.#run === undefined) removeScratch(this.#remains);
    this.#remains = undefined;
  }

  #emitEnd(error: Error | null): void {
    if (error !== null) {
      // An 'error' event without a listener would end the application.
      if (this.listenerCount('error') > 0) this.emit('error', error);
      else process.emitWarning(error.message, { code: 'KVASIR_SERVER_FAILED' });
    }
    this.emit('close');
  }

  async #track<T>(operation: Promise<T>): Promise<T> {
    this.#countOperations(1);
    try {
      return await operation;
    } finally {
      this.#countOperations(-1);
    }
  }

  #countOperations(change: number): void {
    this.#operations += change;
    this.#updateKeepAlive();
  }

  #updateKeepAlive(): void {
    if (this.#referenced || this.#operations > 0) this.#run?.keepAlive.ref();
    else this.#run?.keepAlive.unref();
  }
}

function clientsOf(run: Run | undefined): LocalClient[] {
  return Object.values(run?.clients ?? {});
}

async function drain(clients: readonly LocalClient[]): Promise<void> {
  await Promise.all(clients.map((client) => client.drain()));
}

function toListenOptions(where: ListenOptions | number, secondArgument?: string): ListenOptions {
  const given: ListenOptions =
    typeof where === 'object' && where !== null ? where : { port: where, host: secondArgument };
  // JavaScript callers also write null for "not given".
  const [port, host, path] = [given.port ?? undefined, given.host ?? undefined, given.path ?? undefined];
  // Digits in a string, as from process.env, are a port too.
  if (port !== undefined && !(/^\d+$/.test(String(port)) && port <= 65535)) {
    throw Object.assign(new RangeError(`port: expected an integer from 0 to 65535, got ${port}`), {
      code: 'ERR_SOCKET_BAD_PORT',
    });
  }
  if (![host, path].every((text) => text === undefined || typeof text === 'string')) {
    throw invalidArgument('host and path must be strings. listen() takes no callback; it returns a promise.');
  }
  return { port, host, path };
}

function removeScratch(path: string): void {
  try {
    rmSync(path, { recursive: true, force: true });
  } catch {
    // An unusable temporary directory must not keep a server from closing.
  }
}

/** @throws TypeError for an unknown option or an invalid value. */
export function createServer(options: ServerOptions = {}): EmbeddedServer {
  return new EmbeddedServer(options);
}
