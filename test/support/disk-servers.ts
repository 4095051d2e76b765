/** Servers on a FaultyDisk. They are stopped when the test ends. */
import { expect, onTestFinished } from 'vitest';
import { FaultyDisk, type PowerLoss } from './faulty-disk.js';
import { KvasirProcess } from './kvasir-process.js';
import { infoField } from './replication.js';
import type { RespClient } from './resp-client.js';

export class DiskServer {
  readonly disk = new FaultyDisk();
  process!: KvasirProcess;
  client!: RespClient;
  /** Further variables for the next `launch`. */
  env: Record<string, string> = {};
  readonly #options: readonly string[];

  private constructor(options: readonly string[]) {
    this.#options = options;
    onTestFinished(async () => {
      await this.process?.kill();
      this.disk.remove();
    });
  }

  static async start(...options: string[]): Promise<DiskServer> {
    const server = new DiskServer(['--repl-diskless-sync-delay', '0', ...options]);
    await server.launch();
    return server;
  }

  async launch(...options: string[]): Promise<void> {
    const { directory, env } = this.disk;
    this.process = await KvasirProcess.launch(directory, [...this.#options, ...options], {
      env: { ...env, ...this.env },
    });
    await this.process.ready();
    this.client = await this.process.connect();
  }

  /** Kills the server, discards what was not synced, and starts from the AOF. */
  async losePower(survivors?: PowerLoss): Promise<void> {
    await this.process.kill();
    this.disk.heal();
    this.disk.losePower(survivors);
    await this.launch('--appendonly', 'yes');
  }

  /** A field of INFO. */
  info(name: string): Promise<string | undefined> {
    return infoField(this.client, name);
  }

  /** Waits until no AOF rewrite is running or scheduled. */
  async rewritten(): Promise<void> {
    const info = () => this.client.send('INFO', 'persistence');
    await expect.poll(info).toMatch(/aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0/);
  }

  async rewrite(): Promise<void> {
    expect(await this.client.send('BGREWRITEAOF')).toBe('Background append only file rewriting started');
    await this.rewritten();
  }
}
