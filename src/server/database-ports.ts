/** The listeners of `database-ports` and `database-tls-ports`. src/node/routes.ts says where they lead. */
import type { Config } from '../config/config.js';
import { formatDatabasePorts } from '../config/database-ports.js';
import { busPortOf } from '../node/settings.js';
import { bindPort, type ListenDependencies, ListenError } from './listen.js';

const KINDS = [
  { parameter: 'database-ports', kind: 'database', ordinary: 'port' },
  { parameter: 'database-tls-ports', kind: 'database-tls', ordinary: 'tls-port' },
] as const;

const OTHER_PORTS = [
  'port',
  'tls-port',
  'http-port',
  'rest-port',
  'failover-port',
  'failover-tls-port',
  'failover-sentinel-port',
] as const;

export interface DatabasePortOptions {
  /** The system will choose `port`. */
  readonly ephemeralPort: boolean;
  /** A database's port may be 0. */
  readonly isEmbedded: boolean;
}

/** Returns why the ports cannot be opened, or null. An embedded server's `port` is known only now. */
function findConflict(config: Config, { ephemeralPort, isEmbedded }: DatabasePortOptions): string | null {
  const users = new Map<number, string>(OTHER_PORTS.map((name) => [config.int(name), name]));
  const hasBus = config.bool('cluster-enabled') || config.str('failover-group') !== '';
  if (hasBus && (!ephemeralPort || config.int('cluster-port') !== 0))
    users.set(busPortOf(config, config.int('port')), 'the port of the bus');
  for (const { parameter, ordinary } of KINDS) {
    for (const [db, port] of config.value(parameter)) {
      if (config.int(ordinary) === 0 && !(ordinary === 'port' && ephemeralPort))
        return `${parameter} needs ${ordinary}`;
      if (port === 0 && isEmbedded) continue;
      if (port === 0)
        return `${parameter} gives database ${db} port 0, which only an embedded server accepts`;
      if (users.has(port))
        return `${parameter} gives database ${db} port ${port}, which is also ${users.get(port)}`;
      users.set(port, `that of database ${db} in ${parameter}`);
    }
  }
  return null;
}

export class DatabasePorts {
  #isSuspended = false;

  constructor(private readonly deps: ListenDependencies) {}

  /** Call before the system chooses any other port. @throws ServerError */
  listen(options: DatabasePortOptions): void {
    const { config } = this.deps;
    const conflict = findConflict(config, options);
    if (conflict !== null) throw new ListenError('ERR_KVASIR_CONFIG', `${conflict}.`);
    this.#open();
    config.onApply('bind', () => (this.#isSuspended ? undefined : this.#reopen()));
  }

  /** New connections are refused while the ports are suspended. Existing ones stay. */
  setSuspended(isSuspended: boolean): void {
    if (isSuspended === this.#isSuspended) return;
    this.#isSuspended = isSuspended;
    if (isSuspended) this.#close();
    const failure = isSuspended ? undefined : this.#reopen();
    if (failure !== undefined) this.deps.log.warning(`The ports of the databases stay closed. ${failure}`);
  }

  #open(): void {
    const { config } = this.deps;
    for (const { parameter, kind } of KINDS) {
      const chosen = new Map<number, number>();
      // The fixed ports come first, so that the system does not choose one of them.
      for (const [db, port] of [...config.value(parameter)].sort(([, a], [, b]) => b - a)) {
        const bound = bindPort(this.deps, kind, port, db).port;
        if (bound !== port) chosen.set(db, bound);
      }
      if (chosen.size > 0) config.assign(parameter, formatDatabasePorts(chosen));
    }
  }

  /** Returns the error, if any. */
  #reopen(): string | undefined {
    this.#close();
    try {
      this.#open();
      return undefined;
    } catch (error) {
      if (!(error instanceof ListenError)) throw error;
      return error.message;
    }
  }

  #close(): void {
    for (const { kind } of KINDS) this.deps.native.reactor.closeListeners(kind);
  }
}
