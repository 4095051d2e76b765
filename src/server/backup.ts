/** Runs an Archiver for the present value of `backup-to`. Its code is loaded only when that is set. */
import type { Archiver } from '../backup/archiver.js';
import { missingSdk } from '../backup/store/sdk.js';
import { toUtf8 } from '../base/bytes.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { InfoField } from '../base/info-field.js';
import { ServerError } from '../base/server-error.js';
import { nextIteration } from '../base/timers.js';
import { joinPath } from '../config/directory.js';
import type { ServerContext } from '../handlers/context.js';

/** How long a shutdown, or a change of `backup-to`, waits for the store to have the last writes. */
const LAST_UPLOAD_MS = 5000;

interface BackedUpServer extends ServerContext {
  readonly boundary: ErrorBoundary;
  readonly loading: boolean;
}

/** Sockets are polled between two check phases, but not between a command and the first. */
const serveClients = (): Promise<void> => nextIteration().then(nextIteration);

export class Backup {
  readonly #server: BackedUpServer;
  #current: { destination: string; archiver: Archiver } | null = null;
  /** Resolves when all earlier archivers have closed. */
  #closing: Promise<unknown> = Promise.resolve();
  /** Includes the closed ones whose thread was stalled. */
  readonly #archivers = new Set<Archiver>();
  #isStopped = false;
  /** Set at a shutdown whose last snapshot is the only copy of the data, with the gaps before it. */
  #onlyCopy: { archiver: Archiver; gaps: number } | null = null;

  constructor(server: BackedUpServer) {
    const { boundary, config } = server;
    this.#server = server;
    config.onApply('backup-to', () => missingSdk(config.str('backup-to')));
    config.onChange((names) => {
      if (names.includes('backup-to')) boundary.watch('the backup', 'continue', this.configure());
    });
  }

  /** @throws ServerError */
  async configure(): Promise<void> {
    const server = this.#server;
    const { aof, boundary, config, log, native, rdb } = server;
    // Each import and the start of the thread take a few milliseconds, so clients are served in between.
    await serveClients();
    await import('node:worker_threads');
    await serveClients();
    const [{ Archiver }, { backupShard }] = await Promise.all([
      import('../backup/archiver.js'),
      import('./backup-shard.js'),
    ]);
    await serveClients();
    const destination = config.str('backup-to');
    if (this.#isStopped || destination === this.#current?.destination) return;
    this.#closeArchiver(true);
    if (destination === '') return;
    const missing = missingSdk(destination);
    if (missing !== undefined) throw new ServerError('ERR_KVASIR_CONFIG', missing);
    const location = destination.startsWith('s3://')
      ? destination
      : joinPath(config.directory.path, destination);
    const isDatasetInconsistent = () => server.loading || server.programs.execution.running !== null;
    const deps = {
      aof,
      boundary,
      config,
      log,
      native,
      rdb,
      shard: backupShard(server),
      isDatasetInconsistent,
    };
    this.#current = { destination, archiver: new Archiver(toUtf8(location), deps) };
    // A request to S3 ends with its thread, so only a directory can stall one.
    if (!location.startsWith('s3://')) this.#archivers.add(this.#current.archiver);
  }

  /** An upload thread may never end. */
  get isStalled(): boolean {
    return [...this.#archivers].some(({ isStalled }) => isStalled);
  }

  tick(): void {
    this.#server.boundary.run('the backup', 'continue', () => this.#current?.archiver.tick());
  }

  infoFields(): InfoField[] {
    const state = this.#server.config.str('backup-to') === '' ? 'off' : 'starting';
    return this.#current?.archiver.infoFields() ?? [['backup_state', state]];
  }

  /** See Archiver.request(). */
  request(): number | null {
    return this.#current?.archiver.request() ?? null;
  }

  /** For a clean shutdown, just before stop(). */
  recordLastState(): void {
    this.tick();
    const { config, cluster, group } = this.#server;
    const archiver = this.#current?.archiver;
    if (archiver && !cluster && !group && !config.bool('appendonly') && config.text('save') === '')
      this.#onlyCopy = { archiver, gaps: archiver.gaps };
    this.#server.boundary.run('the backup', 'continue', () => this.#current?.archiver.recordLastState());
  }

  /** After stop(): the server has no files, and the store did not take its last snapshot. */
  get hasLostOnlyCopy(): boolean {
    return this.#onlyCopy !== null && this.#onlyCopy.archiver.gaps > this.#onlyCopy.gaps;
  }

  /** `orderly`: the store gets the last writes first. */
  stop(orderly: boolean): Promise<unknown> {
    this.#isStopped = true;
    this.#closeArchiver(orderly);
    return this.#closing;
  }

  #closeArchiver(orderly: boolean): void {
    if (this.#current === null) return;
    if (orderly) this.tick();
    const { archiver } = this.#current;
    const closed = archiver.close(orderly ? LAST_UPLOAD_MS : 0).finally(() => {
      if (!archiver.isStalled) this.#archivers.delete(archiver);
    });
    this.#server.boundary.watch('the backup', 'continue', closed);
    this.#closing = Promise.allSettled([this.#closing, closed]);
    this.#current = null;
  }
}
