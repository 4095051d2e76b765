/**
 * Keeps the target in `import-mode` while changes are followed. The target lags behind, so it must not expire a key whose
 * deadline the source has already extended. The mode has to end even if the importer is killed: Kvasir ties it to the importer's
 * connection, and for other servers a watchdog process turns it off.
 */
import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { parseFields } from '../../base/info-text.js';
import { packageRoot } from '../../base/package-root.js';
import { ReplyError } from '../../base/reply-reader.js';
import { Connection } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { Endpoint } from '../access.js';
import { type Shard, text } from './deployment.js';

const WATCHDOG = join(packageRoot, 'dist/bundle/cli/import/watchdog-main.js');

/**
 * The IPC message that tells the watchdog about a target. It cannot carry a function, so `acceptsAnyName`
 * replaces the TLS callback that skips the host name check.
 */
export interface WatchRequest extends Endpoint {
  readonly acceptsAnyName: boolean;
}

export class ImportMode {
  readonly #shards: Shard[] = [];
  /** The Kvasir shards that have refused the mode. They apply every JSON write in their own dialect. */
  readonly #dialects = new Map<Shard, string>();
  #watchdog: ChildProcess | null = null;

  constructor(private readonly warn: (line: string) => void) {}

  /** Returns false if the shard refuses the mode. */
  async begin(shard: Shard): Promise<boolean> {
    const enable = ['CONFIG', 'SET', 'import-mode', 'yes'];
    const client = await shard.request(['CLIENT', 'ID']);
    const tied =
      typeof client === 'number' && !(await shard.refuses([...enable, 'import-mode-client', client]));
    if (!tied) {
      await this.#watch(shard);
      if (await shard.refuses(enable)) {
        this.warn(
          `${shard.name} refuses import-mode, so a key can expire there just before the source extends its deadline.`,
        );
        if ((await shard.info('server')).kvasir_version !== undefined)
          this.#dialects.set(shard, (await shard.setting('module-dialect')) ?? 'valkey');
        return false;
      }
    }
    this.#shards.push(shard);
    await shard.ask(['CLIENT', 'IMPORT-SOURCE', 'ON']);
    return true;
  }

  /** @throws NodeError if a shard would apply a JSON write of this dialect in the other one */
  requireDialect(dialect: 'redis' | 'valkey'): void {
    for (const [shard, own] of this.#dialects) {
      if (own !== dialect)
        throw new NodeError(
          shard.name,
          "a JSON write keeps the source's dialect only in import-mode. Allow the user to run CONFIG SET",
        );
    }
  }

  /** @throws NodeError if another client has ended the mode */
  async requireOn(): Promise<void> {
    for (const shard of this.#shards) {
      if ((await shard.setting('import-mode')) === 'no')
        throw new NodeError(shard.name, 'import-mode was turned off, so keys may have expired too early');
    }
  }

  /** Closes the shards' connections. */
  async end(): Promise<void> {
    await Promise.all(
      this.#shards.map(async ({ name, connection }) => {
        connection.close();
        const failure = await endImportMode(connection);
        if (failure !== null)
          this.warn(`Run CONFIG SET import-mode no on ${name}, or its keys will not expire: ${failure}`);
      }),
    );
    this.#watchdog?.kill('SIGKILL');
  }

  /**
   * Resolves once the watchdog has received the shard's address. The watchdog runs in its own session, so
   * signals to the importer's process group do not reach it.
   */
  async #watch({ name, connection: { address, access } }: Shard): Promise<void> {
    this.#watchdog ??= fork(WATCHDOG, {
      detached: true,
      stdio: 'ignore',
      serialization: 'advanced',
      execArgv: [],
    }).on('error', () => {}); // reported below
    const watchdog = this.#watchdog;
    const { checkServerIdentity, ...tls } = access.tls ?? {};
    const request: WatchRequest = {
      address,
      access: { ...access, tls: access.tls ? tls : null },
      acceptsAnyName: checkServerIdentity !== undefined,
    };
    const watched = await new Promise<boolean>((resolve) => {
      watchdog.once('message', () => resolve(true)).once('disconnect', () => resolve(false));
      if (!watchdog.connected) resolve(false);
      else watchdog.send(request);
    });
    if (!watched) this.warn(`If the importer is killed, run CONFIG SET import-mode no on ${name}.`);
  }
}

/**
 * Refuses a second import into the same target. The first to finish would end import-mode for both, and
 * either could flush the other's keys.
 * @throws NodeError
 */
export async function requireNoOtherImport(shard: Shard): Promise<void> {
  if ((await shard.setting('import-mode')) !== 'yes') return;
  const clients = text(await shard.request(['CLIENT', 'LIST'])).split('\n');
  const other = clients.map((line) => parseFields(line, ' ')).find(({ flags }) => flags?.includes('I'));
  if (other !== undefined)
    throw new NodeError(
      shard.name,
      `another import is running, from ${other.addr}. Let it finish; if it has died, run CLIENT KILL ID ${other.id} there.`,
    );
}

/** Uses a new connection, because the import may have failed by losing the old one. Returns why it failed, or null. */
export async function endImportMode({ address, access }: Endpoint): Promise<string | null> {
  try {
    const connection = await Connection.open(address, access);
    const reply = await connection
      .request(['CONFIG', 'SET', 'import-mode', 'no'])
      .finally(() => connection.close());
    return reply instanceof ReplyError ? reply.message : null;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return error.detail;
  }
}
