/**
 * Keeps the target in `import-mode` while changes are followed. The target lags behind, so it must not expire a key whose
 * deadline the source has already extended. The mode has to end even if the importer is killed: Kvasir ties it to the importer's
 * connection, and for other servers a watchdog process turns it off.
 */

import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { parseInfo } from '../../base/info-text.js';
import { packageRoot } from '../../base/package-root.js';
import { Connection, type Endpoint } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { AskedServer } from '../../client/room.js';
import { nameImporter } from '../server/other-imports.js';
import type { Shard } from '../server/shard.js';

const WATCHDOG = join(packageRoot, 'dist/bundle/transfer/follow/watchdog-main.js');

/** A server on which the mode has to end. It crosses IPC, so `acceptsAnyName` stands for the TLS callback that skips that check. */
export interface WatchRequest extends Endpoint {
  readonly acceptsAnyName: boolean;
  /** The server's statistics of CONFIG REWRITE when the mode began. Null if it never stores the mode. */
  readonly rewrites: string | null;
}

const readRewrites = async (server: Pick<AskedServer, 'request'>): Promise<string> =>
  parseInfo(String(await server.request(['INFO', 'commandstats'])))['cmdstat_config|rewrite'] ?? '';

/** Uses a new connection, because the import may have failed by losing the old one. @throws NodeError */
export async function endImportMode({ address, access }: Endpoint, rewrites: string | null): Promise<void> {
  const connection = await Connection.open(address, access);
  try {
    await connection.ask(['CONFIG', 'SET', 'import-mode', 'no']);
    // Sentinel runs it in a failover, which stores the mode in the server's file.
    if (rewrites !== null && rewrites !== (await readRewrites(connection)))
      await connection.ask(['CONFIG', 'REWRITE']);
  } finally {
    connection.close();
  }
}

export class ImportMode {
  /** The shards in the mode, each with its WatchRequest.rewrites. */
  readonly #shards = new Map<Shard, string | null>();
  /** The Kvasir shards that have refused the mode. They apply every JSON write in their own dialect. */
  readonly #dialects = new Map<Shard, string>();
  #watchdog: ChildProcess | null = null;

  constructor(private readonly warn: (line: string) => void) {}

  /** Returns false if the shard refuses the mode. */
  async begin(shard: Shard, sourceReplicationId: string): Promise<boolean> {
    await nameImporter(shard, sourceReplicationId);
    const enable = ['CONFIG', 'SET', 'import-mode', 'yes'];
    const client = await shard.request(['CLIENT', 'ID']);
    const tied =
      typeof client === 'number' && !(await shard.refuses([...enable, 'import-mode-client', client]));
    // Noted first, because the command may run without a reply.
    this.#shards.set(shard, tied ? null : await this.#watch(shard));
    if (!tied && (await shard.refuses(enable))) {
      this.#shards.delete(shard);
      this.warn(
        `${shard.name} refuses import-mode, so a key can expire there just before the source extends its deadline.`,
      );
      if ((await shard.info('server')).kvasir_version !== undefined)
        this.#dialects.set(shard, (await shard.setting('module-dialect')) ?? 'valkey');
      return false;
    }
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
    for (const shard of this.#shards.keys()) {
      if ((await shard.setting('import-mode')) === 'no')
        throw new NodeError(shard.name, 'import-mode was turned off, so keys may have expired too early');
    }
  }

  /** Closes the shards' connections. */
  async end(): Promise<void> {
    const ends = [...this.#shards].map(([{ name, connection }, rewrites]) => {
      connection.close();
      return endImportMode(connection, rewrites).catch((error: unknown) => {
        if (!(error instanceof NodeError)) throw error;
        this.warn(`Run CONFIG SET import-mode no on ${name}, or its keys will not expire: ${error.detail}`);
      });
    });
    await Promise.all(ends);
    this.#watchdog?.kill('SIGKILL');
  }

  /** The watchdog has a session of its own, so signals to the importer's process group do not reach it. Returns `rewrites`. */
  async #watch(shard: Shard): Promise<string> {
    const { address, access } = shard.connection;
    const rewrites = await readRewrites(shard);
    const options = { detached: true, stdio: 'ignore', serialization: 'advanced' } as const;
    this.#watchdog ??= fork(WATCHDOG, { ...options, execArgv: [] }).on('error', () => {}); // reported below
    const watchdog = this.#watchdog;
    const { checkServerIdentity, ...tls } = access.tls ?? {};
    const request: WatchRequest = {
      address,
      access: {
        user: access.user,
        password: access.password,
        timeoutMs: access.timeoutMs,
        tls: access.tls ? tls : null,
      },
      acceptsAnyName: checkServerIdentity !== undefined,
      rewrites,
    };
    const isWatched = await new Promise<boolean>((resolve) => {
      watchdog.once('message', () => resolve(true)).once('disconnect', () => resolve(false));
      if (!watchdog.connected) resolve(false);
      else watchdog.send(request);
    });
    if (!isWatched) this.warn(`If this tool is killed, run CONFIG SET import-mode no on ${shard.name}.`);
    return rewrites;
  }
}
