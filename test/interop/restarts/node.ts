/** A cluster node of any server, whose files a test can age or remove between two processes. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  globSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseInfo } from '../../../src/base/info-text.js';
import { environmentFor, freePort } from '../../support/kvasir-process.js';
import { until } from '../../support/replication.js';
import { type RespArgument, RespClient, RespError, type RespValue } from '../../support/resp-client.js';

/** `old RDB` has lost its journal, as after a pause. */
export type Files =
  | 'no file'
  | 'complete RDB'
  | 'complete RDB journal'
  | 'old RDB'
  | 'complete AOF'
  | 'old AOF'
  | 'AOF turned off';
export type Stop = 'clean stop' | 'crash' | 'reboot';

export class Node {
  id = '';
  log = '';
  /** The `appendonly` of the next start. */
  appendsOnly: boolean;
  readonly #directory = mkdtempSync(join(tmpdir(), 'kvasir-restarts-'));
  #child: ChildProcess | null = null;
  #client: RespClient | null = null;
  /** The increment of an old AOF, and the size to which it goes back. */
  #kept: { readonly path: string; readonly size: number } | null = null;

  private constructor(
    /** The server's program, with the one that runs it. */
    private readonly command: readonly string[],
    private readonly files: Files,
    readonly port: number,
    readonly bus: number,
  ) {
    this.appendsOnly = files.includes('AOF');
  }

  static async create(command: readonly string[], files: Files): Promise<Node> {
    return new Node(command, files, await freePort(), await freePort());
  }

  async start(): Promise<void> {
    const settings = {
      port: this.port,
      bind: '127.0.0.1',
      dir: this.#directory,
      save: this.files.includes('RDB') ? '3600 1000000' : '',
      appendonly: this.appendsOnly ? 'yes' : 'no',
      'cluster-enabled': 'yes',
      'cluster-port': this.bus,
      // No node is marked as failed, so only the restart decides which copy stays.
      'cluster-node-timeout': 120_000,
      'cluster-ping-interval': 200,
      'repl-diskless-sync-delay': 0,
      'shutdown-timeout': 0,
    };
    const [program, ...args] = this.command;
    const options = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, `${value}`]);
    const from = this.log.length;
    this.#child = spawn(program!, [...args, ...options], {
      stdio: ['ignore', 'pipe', 'pipe'],
      env: environmentFor(this.command.at(-1)!),
    });
    for (const output of [this.#child.stdout!, this.#child.stderr!])
      output.on('data', (chunk) => {
        this.log += chunk;
      });
    await until(
      'the start',
      async () => this.log.slice(from),
      (log) => log.includes('Ready to accept connections'),
    );
    this.#client = await RespClient.connect({ port: this.port });
    this.id = String(await this.send('CLUSTER', 'MYID'));
  }

  /** Returns an error reply. */
  try(...args: RespArgument[]): Promise<RespValue> {
    return this.#client!.send(...args);
  }

  /** Throws an error reply. */
  async send(...args: RespArgument[]): Promise<RespValue> {
    const reply = await this.try(...args);
    if (reply instanceof RespError) throw new Error(`${args[0]}: ${reply.message}`);
    return reply;
  }

  async shows(field: string, value: string): Promise<void> {
    await until(
      field,
      () => this.field(field),
      (now) => now === value,
    );
  }

  async field(name: string): Promise<string | undefined> {
    return parseInfo(
      String(await (name.startsWith('cluster_') ? this.send('CLUSTER', 'INFO') : this.send('INFO'))),
    )[name];
  }

  /** Waits until the AOF, if there is one, has a base and every write. */
  async settleAof(): Promise<void> {
    if ((await this.field('aof_enabled')) !== '1') return;
    for (const field of ['aof_rewrite_scheduled', 'aof_rewrite_in_progress']) await this.shows(field, '0');
    await until(
      'the AOF',
      async () => parseInfo(String(await this.send('INFO', 'persistence'))).aof_buffer_length,
      (length) => length === '0',
    );
  }

  /** Files that are to be old get no later write. */
  async ageFiles(): Promise<void> {
    await this.settleAof();
    if (this.files === 'old RDB' || this.files === 'complete RDB journal') await this.send('SAVE');
    if (this.files === 'AOF turned off') await this.send('CONFIG', 'SET', 'appendonly', 'no');
    if (this.files !== 'old AOF') return;
    const folder = join(this.#directory, 'appendonlydir');
    const increments = readdirSync(folder).filter((name) => name.endsWith('.incr.aof'));
    const path = join(folder, increments.sort().at(-1)!);
    this.#kept = { path, size: statSync(path).size };
  }

  async frozenDuring(steps: () => Promise<void>): Promise<void> {
    this.#child!.kill('SIGSTOP');
    await steps();
    this.#child!.kill('SIGCONT');
  }

  /** Leaves the files as they are. */
  async kill(): Promise<void> {
    this.#client?.close();
    if (this.#child?.kill('SIGKILL')) await once(this.#child, 'close');
    this.#child = null;
  }

  async stop(how: Stop): Promise<void> {
    await this.settleAof();
    if (this.files === 'complete RDB' && how !== 'clean stop') await this.send('SAVE');
    const exited = once(this.#child!, 'close');
    if (how !== 'clean stop') this.#child!.kill('SIGKILL');
    else await this.try('SHUTDOWN', ...(this.files === 'old RDB' ? ['NOSAVE'] : [])).catch(() => {});
    await exited;
    this.#client!.close();
    this.#child = null;
    // A full sync leaves a file even without `save` points.
    if (this.files === 'no file') rmSync(join(this.#directory, 'dump.rdb'), { force: true });
    if (this.files === 'old RDB')
      for (const segment of globSync(join(this.#directory, '*.journal'))) rmSync(segment);
    if (this.#kept !== null) truncateSync(this.#kept.path, this.#kept.size);
    if (how !== 'reboot') return;
    const path = join(this.#directory, 'nodes.conf');
    writeFileSync(
      path,
      readFileSync(path, 'latin1').replace(/aof-written:\S+/, 'aof-written:another-boot'),
      'latin1',
    );
  }

  async remove(): Promise<void> {
    await this.kill();
    rmSync(this.#directory, { recursive: true });
  }
}
