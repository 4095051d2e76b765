/**
 * The servers of useServer() whose tests have not begun, or have ended. Most runners call a block's own after-all hooks after
 * ours, and those still need the server. So a server is closed by the next one, and never by the passing of time.
 */
import { resolve } from 'node:path';
import { openAddon } from '../../native/addon.js';
import { FILE_OPTIONS } from '../options.js';
import type { EmbeddedServer } from '../server.js';
import type { ServerOptions } from '../types.js';
import { controlOf } from './control.js';

const IDLE = Symbol.for('kvasir.idleServers');
const PORT_OPTIONS = ['port', 'tls-port', 'http-port', 'rest-port'];

type IdleServers = Map<ServerLifetime, 'waiting' | 'finished'>;

/** Jest gives each file its own modules and globals. Only the addon is shared. */
function idleServers(): IdleServers {
  const shared = openAddon() as { [IDLE]?: IdleServers };
  shared[IDLE] ??= new Map();
  return shared[IDLE];
}

/** Starts a server, and takes its fixed ports and paths from idle servers. Other files' copies of this class call its public members. */
export class ServerLifetime {
  readonly #fixed: readonly (number | string)[];
  /** begin() repeats a start that has failed, and reports the error. */
  readonly #firstStart: Promise<unknown>;
  #closing: Promise<void> | undefined;

  constructor(
    private readonly server: EmbeddedServer,
    options: ServerOptions,
  ) {
    const option = (name: string) => Reflect.get(options, name);
    const usesFiles = FILE_OPTIONS.some(option);
    const paths = [option('unixsocket'), usesFiles && (option('dir') ?? '.')].filter(Boolean);
    this.#fixed = [
      ...PORT_OPTIONS.map(option).map(Number).filter(Boolean),
      ...paths.map((path) => resolve(String(path))),
    ];
    const rivals = this.#rivals();
    // Files cannot change hands at once, because their last user may have to save them.
    const startsLater = usesFiles && rivals.length > 0;
    this.#firstStart = Promise.allSettled(
      startsLater ? [] : [...rivals.map((rival) => rival.close()), server.listen()],
    );
    idleServers().set(this, 'waiting');
  }

  /** Resolves when the server listens. No other server closes it until finish(). */
  async begin(): Promise<void> {
    const idle = idleServers();
    idle.delete(this);
    await Promise.all([this.#firstStart, this.#closing]);
    for (const [other, state] of [...idle]) if (state === 'finished') await other.closeIfUnused();
    if (this.server.address !== undefined) return;
    await Promise.all(this.#rivals().map((rival) => rival.close()));
    await controlOf(this.server).restart();
  }

  async finish(): Promise<void> {
    // Nobody restores the fake timers of a finished file. The only failure is that the server ends meanwhile.
    if (controlOf(this.server).followsDate) await this.server.clock.resume().catch(() => {});
    idleServers().set(this, 'finished');
  }

  uses(portOrPath: number | string): boolean {
    return this.#fixed.includes(portOrPath) || this.server.address?.port === portOrPath;
  }

  /** A server in this thread that has nothing to save frees its ports before this returns. */
  close(): Promise<void> {
    this.#closing = controlOf(this.server)
      .closeAtOnce()
      .catch(() => this.server.close({ save: false }));
    return this.#closing;
  }

  async closeIfUnused(): Promise<void> {
    const isUsed = await controlOf(this.server)
      .ask('hasClients')
      .catch(() => false);
    if (isUsed) return;
    await this.close();
    idleServers().delete(this);
  }

  #rivals(): ServerLifetime[] {
    return [...idleServers().keys()].filter((other) => this.#fixed.some((wanted) => other.uses(wanted)));
  }
}
