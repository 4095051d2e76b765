/** Checks that every kind of copy of a tier's data is exact, and measures its resident memory. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { SLOTS } from '../../../../src/base/slots.js';
import { capture } from '../../load/generator.js';
import type { ModeSettings } from '../../options.js';
import { printRow, significant } from '../../report/format.js';
import { until } from '../../servers/nodes.js';
import { type BenchServer, freePort } from '../../servers/server.js';
import {
  BASE_SHARE,
  infoOf,
  MB,
  newFolder,
  PATIENCE_SECONDS,
  start,
  tiered,
  untilField,
  untilSaveEnds,
  writeAll,
} from './servers.js';
import { BATCH, writeBatch, writeDuring } from './writer.js';

const OVERWRITES = 10;
/** DEBUG DIGEST blocks a server for longer than the default timeouts. */
const OPTIONS =
  `--enable-debug-command yes --enable-protected-configs yes --repl-diskless-sync-delay 0 --repl-backlog-size 1mb --repl-timeout ${PATIENCE_SECONDS} --cluster-node-timeout ${PATIENCE_SECONDS * 1000} --cluster-allow-replica-migration no --client-output-buffer-limit replica 0 0 0`.split(
    ' ',
  );
const PRINT_PEAK = `data:text/javascript,process.on('exit',()=>console.log('peak',process.resourceUsage().maxRSS))`;

const digestOf = ({ client }: BenchServer): Promise<string> => client.command('DEBUG', 'DIGEST');
const peakOf = (server: BenchServer): number => server.residentBytes('VmHWM');

async function requireEqual(step: string, ...digests: (string | Promise<string>)[]): Promise<void> {
  const [expected, actual] = await Promise.all(digests);
  if (actual !== expected) throw new Error(`the digest after the ${step} is ${actual}, and not ${expected}`);
}

/** At most two tiers exist at a time, which bounds the disk space. */
export class Check {
  readonly rows: Record<string, string>[] = [];
  #stepBegan = performance.now();

  constructor(private readonly settings: ModeSettings) {}

  async run(parts: ReadonlySet<string>): Promise<void> {
    let server = await this.#start();
    await writeAll(this.settings, server);
    this.#addRow('Fill', this.settings.keys, [peakOf(server)]);
    if (parts.has('check-overwrite')) await this.#overwrite(server);
    if (parts.has('check-restart')) server = await this.#restart(server);
    if (parts.has('check-sync')) await this.#sync(server);
    if (parts.has('check-restore')) server = await this.#restore(server);
    if (parts.has('check-migration')) await this.#migrate(server);
    server.kill();
  }

  async #overwrite(server: BenchServer): Promise<void> {
    const { keys } = this.settings;
    // Under noeviction, a lack of room is an error reply, which fails the run.
    for (let pass = 1; pass <= OVERWRITES; pass++) await writeAll(this.settings, server, pass);
    if (Number(await server.client.command('DBSIZE')) !== keys)
      throw new Error('the overwrites have lost keys');
    this.#addRow(`${OVERWRITES} overwrites`, OVERWRITES * keys, [peakOf(server)]);
  }

  async #restart(server: BenchServer): Promise<BenchServer> {
    const digest = await digestOf(server);
    await server.client.command('BGSAVE');
    const writes = await this.#writeDuring(untilSaveEnds(server), server, 'save');
    const peak = peakOf(server);
    const again = await this.#start(await server.stop());
    await requireEqual('restart', digest, digestOf(again));
    this.#addRow('Save / restart', writes, [peak, peakOf(again)]);
    return again;
  }

  async #sync(primary: BenchServer): Promise<void> {
    const replica = await this.#start();
    await replica.client.command('REPLICAOF', '127.0.0.1', `${primary.port}`);
    const writes = await this.#writeDuring(untilField(replica, 'master_link_status', 'up'), primary, 'sync');
    await primary.client.command('WAIT', '1', `${PATIENCE_SECONDS * 1000}`);
    await requireEqual('sync', digestOf(primary), digestOf(replica));
    this.#addRow('Sync: primary / replica', writes, [primary, replica].map(peakOf));
    rmSync(await replica.stop(), { recursive: true });
  }

  async #restore(server: BenchServer): Promise<BenchServer> {
    const [store, folder] = [newFolder(), newFolder()];
    const remove = (path: string) => rmSync(path, { recursive: true, force: true });
    process.once('exit', () => [store, folder].map(remove));
    await server.client.command('CONFIG', 'SET', 'appendonly', 'yes', 'backup-to', store);
    const hasBase = async () => Number((await infoOf(server)).backup_restorable_time) > 0;
    const writes = await this.#writeDuring(
      until('the backup', hasBase, PATIENCE_SECONDS, 100),
      server,
      'backup',
    );
    await this.#backupTool('now', `127.0.0.1:${server.port}`);
    const [digest, peak] = [await digestOf(server), peakOf(server)];
    remove(await server.stop());
    const toolPeak = await this.#backupTool('restore', store, '--dir', folder);
    for (const path of [store, join(folder, 'appendonlydir')]) remove(path);
    const restored = await this.#start(folder);
    await requireEqual('restore', digest, digestOf(restored));
    this.#addRow('Backup / restore tool', writes, [peak, toolPeak]);
    return restored;
  }

  /** The expected digest is that of a server that loads the same file, and then gets the same writes. */
  async #migrate(server: BenchServer): Promise<void> {
    await server.client.command('SAVE');
    const [source, target] = await this.#formCluster(await server.stop());
    const id = await target.client.command('CLUSTER', 'MYID');
    await source.client.command('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', '0', `${SLOTS - 1}`, 'NODE', id);
    const hasEnded = async (): Promise<boolean> => {
      const job = await source.client.command('CLUSTER', 'GETSLOTMIGRATIONS');
      if (job.includes('state\nfailed')) throw new Error(`the migration has failed:\n${job}`);
      return job.includes('state\nsuccess');
    };
    const batch = (i: number) => writeBatch(this.settings, 'migration', i);
    const batches = await writeDuring(
      this.settings,
      until('the migration', hasEnded, PATIENCE_SECONDS),
      (i) =>
        source.client.pipeline(batch(i)).catch((error: Error) => {
          if (!error.message.startsWith('MOVED')) throw error;
          return target.client.pipeline(batch(i));
        }),
    );
    const peaks = [source, target].map(peakOf);
    const [digest, reference] = await Promise.all([
      digestOf(target),
      source.stop().then((folder) => this.#start(folder)),
    ]);
    target.kill();
    for (let i = 0; i < batches; i++) await reference.client.pipeline(batch(i));
    await requireEqual('migration', digestOf(reference), digest);
    reference.kill();
    this.#addRow('Migration: source / target', batches * BATCH, peaks);
  }

  async #formCluster(folder: string): Promise<[source: BenchServer, target: BenchServer]> {
    const options = (bus: number) => ['--cluster-enabled', 'yes', '--cluster-port', `${bus}`];
    const source = await this.#start(folder, options(await freePort()));
    const bus = await freePort();
    const target = await this.#start(newFolder(), options(bus));
    // The source has claimed the slots that have keys, and refuses to add those.
    await Promise.allSettled(
      Array.from({ length: SLOTS }, (_, slot) => source.client.command('CLUSTER', 'ADDSLOTS', `${slot}`)),
    );
    await source.client.command('CLUSTER', 'MEET', '127.0.0.1', `${target.port}`, `${bus}`);
    for (const { client } of [source, target])
      await until('the cluster', async () =>
        (await client.command('CLUSTER', 'INFO')).includes('cluster_state:ok'),
      );
    return [source, target];
  }

  #start(folder = newFolder(), options: readonly string[] = []): Promise<BenchServer> {
    const side = tiered(this.settings, BASE_SHARE);
    return start(
      this.settings,
      { ...side, args: [...side.args, ...OPTIONS, ...options] },
      folder,
      this.settings.cores.join(),
    );
  }

  /** Returns its peak resident memory. */
  async #backupTool(...args: string[]): Promise<number> {
    const tool = join(this.settings.root, 'bin/kvasir');
    const output = await capture(process.execPath, ['--import', PRINT_PEAK, tool, 'backup', ...args]);
    return 1024 * Number(/^peak (\d+)$/m.exec(output)![1]);
  }

  async #writeDuring(work: Promise<void>, { client }: BenchServer, seed: string): Promise<number> {
    return (
      BATCH *
      (await writeDuring(this.settings, work, (i) => client.pipeline(writeBatch(this.settings, seed, i))))
    );
  }

  #addRow(step: string, writes: number, peaks: readonly number[]): void {
    const row = {
      Step: step,
      Writes: `${writes}`,
      'Peak resident MB': peaks.map((bytes) => significant(bytes / MB)).join(' / '),
      'Seconds, with digests': significant((performance.now() - this.#stepBegan) / 1000),
    };
    this.#stepBegan = performance.now();
    printRow(row);
    this.rows.push(row);
  }
}
