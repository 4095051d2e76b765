/** Stores for `backup-to`, and the tools that read them. Everything is removed when the test ends. */
import { mkdirSync, readdirSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFailed, onTestFinished } from 'vitest';
import { type Fields, parseInfo } from '../../src/base/info-text.js';
import { list, type Summary } from '../../src/cli/backup/list.js';
import { type RestoreOptions, restore } from '../../src/cli/backup/restore.js';
import { Report } from '../../src/cli/report.js';
import { createServer } from '../../src/index.js';
import { type KvasirSettings, startKvasir } from './kvasir.js';
import type { RespClient } from './resp-client.js';
import { KVASIR, ToolProcess, temporaryDirectory } from './tool-process.js';

type Node = Pick<RespClient, 'send'>;

export const backupOptions = (destination: string): string[] => [
  ...['--backup-to', destination, '--backup-upload-interval-ms', '100'],
  ...['--appendonly', 'yes', '--enable-debug-command', 'yes', '--repl-diskless-sync-delay', '0'],
];

export const backupTool = (args: readonly (string | number)[], env: NodeJS.ProcessEnv = {}) =>
  new ToolProcess([...KVASIR, 'backup', ...args], env).finish();

/** Runs the command that a restore has printed to undo it, and returns the output. */
export async function undoRestore(output: string): Promise<string> {
  const command = /^ {2}kvasir (backup restore .*)/m.exec(output)![1];
  const result = await new ToolProcess(['sh', '-c', `${KVASIR.join(' ')} ${command}`], {
    TMPDIR: temporaryDirectory(),
  }).finish();
  expect(result, result.stderr).toMatchObject({ code: 0 });
  return result.stdout;
}

export const backupInfo = async (node: Node): Promise<Fields> =>
  parseInfo(`${await node.send('INFO', 'backup')}`);

/** Waits until the next whole second is in the backup, and returns it. It separates earlier writes from later ones. */
export async function backedUp(...primaries: Node[]): Promise<string> {
  for (const node of primaries)
    await expect.poll(() => backupInfo(node)).toMatchObject({ backup_state: 'ok' });
  const second = Math.floor(Date.now() / 1000) + 1;
  for (const node of primaries)
    await expect
      .poll(async () => Number((await backupInfo(node)).backup_restorable_time))
      .toBeGreaterThanOrEqual(second);
  return `${second}`;
}

export async function rewriteAof(node: Node): Promise<void> {
  expect(await node.send('BGREWRITEAOF')).toContain('started');
  await expect.poll(() => node.send('INFO', 'persistence')).toContain('aof_rewrite_in_progress:0');
}

export async function startServer(options: readonly string[], settings: KvasirSettings = {}) {
  const server = await startKvasir(options, settings);
  onTestFailed(() => console.log(server.log));
  onTestFinished(() => server.kill());
  return { server, client: await server.connect(), address: `127.0.0.1:${server.port}` };
}

export async function outputOf(
  tool: (report: Report) => Promise<void>,
  onOutput = () => {},
): Promise<string> {
  let output = '';
  const out = (text: string): void => {
    output += text;
    onOutput();
  };
  await tool(new Report({ out, err: out, columns: () => null, ask: async () => null }));
  return output;
}

/** A directory that servers reach through a link, which an outage breaks. Its tools run in this process. */
export class TestStore {
  readonly #root = temporaryDirectory();
  readonly path = join(this.#root, 'store');
  readonly destination = join(this.#root, 'link');
  readonly options = backupOptions(this.destination);

  constructor() {
    mkdirSync(this.path);
    this.setReachable(true);
  }

  setReachable(isReachable: boolean): void {
    symlinkSync(isReachable ? this.path : '/dev/null', `${this.destination}.new`);
    renameSync(`${this.destination}.new`, this.destination);
  }

  get chains(): string[] {
    return readdirSync(this.path).sort();
  }

  async list(): Promise<Summary[]> {
    return JSON.parse(await outputOf((report) => list(this.path, { json: true }, report)));
  }

  restore(target: string | undefined, options: Partial<RestoreOptions>): Promise<string> {
    const savesTarget = (options.flush || options.replace) && options.undo !== false;
    const defaults = { timeout: 60_000, ...(savesTarget && { undoDir: this.#root }) };
    return outputOf((report) => restore(this.path, target, { ...defaults, ...options }, report));
  }

  /** Restores to a directory, and returns the replies of a server that starts there. */
  async query(options: Partial<RestoreOptions>, ...commands: string[]): Promise<unknown[]> {
    const dir = temporaryDirectory();
    await this.restore(undefined, { ...options, dir });
    const server = createServer({ dir, appendonly: true, 'enable-debug-command': 'yes' });
    await server.listen();
    const replies = commands.map((command) => server.call(...(command.split(' ') as [string])));
    return Promise.all(replies).finally(() => server.close({ save: false }));
  }
}
