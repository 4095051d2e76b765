/**
 * Keeps the target in `import-mode` while changes are followed. The target lags behind, so it must not expire a key whose
 * deadline the source has already extended. The mode has to end even if the importer is killed: Kvasir ties it to the importer's
 * connection, and for other servers a watchdog process turns it off.
 */
import { NodeError } from '../../client/errors.js';
import type { Shard } from './deployment.js';
import { nameImporter } from './other-imports.js';
import { TemporarySettings } from './temporary-settings.js';

const IMPORT_MODE = { name: 'import-mode', value: 'yes', usual: 'no', harm: ', or its keys will not expire' };

export class ImportMode {
  readonly #shards: Shard[] = [];
  /** The Kvasir shards that have refused the mode. They apply every JSON write in their own dialect. */
  readonly #dialects = new Map<Shard, string>();
  readonly #settings: TemporarySettings;

  constructor(private readonly warn: (line: string) => void) {
    this.#settings = new TemporarySettings(warn);
  }

  /** Returns false if the shard refuses the mode. */
  async begin(shard: Shard, sourceReplicationId: string): Promise<boolean> {
    await nameImporter(shard, sourceReplicationId);
    const enable = ['CONFIG', 'SET', 'import-mode', 'yes'];
    const client = await shard.request(['CLIENT', 'ID']);
    const tied =
      typeof client === 'number' && !(await shard.refuses([...enable, 'import-mode-client', client]));
    if (tied) this.#settings.adopt(shard, IMPORT_MODE);
    else if (!(await this.#settings.set(shard, IMPORT_MODE))) {
      this.warn(
        `${shard.name} refuses import-mode, so a key can expire there just before the source extends its deadline.`,
      );
      if ((await shard.info('server')).kvasir_version !== undefined)
        this.#dialects.set(shard, (await shard.setting('module-dialect')) ?? 'valkey');
      return false;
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
  end(): Promise<void> {
    return this.#settings.end();
  }
}
