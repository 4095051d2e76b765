/** Parameters that a tool changes on its target for a while. If the tool is killed, a watchdog process changes them back. */
import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { type Fields, parseInfo } from '../../base/info-text.js';
import { packageRoot } from '../../base/package-root.js';
import { ReplyError } from '../../base/reply-reader.js';
import { Connection } from '../../client/connection.js';
import { NodeError } from '../../client/errors.js';
import type { AskedServer } from '../../client/room.js';
import { quoteIfNeeded } from '../../config/quoting.js';
import type { Endpoint } from '../access.js';
import { readSetting, type Shard } from './deployment.js';

const WATCHDOG = join(packageRoot, 'dist/bundle/cli/import/watchdog-main.js');

export interface Setting {
  readonly name: string;
  readonly value: string;
  /** The value afterwards. */
  readonly usual: string;
  /** What happens if it stays changed, as a clause that begins with ", or". */
  readonly harm?: string;
}

/** A server at the time of a change. */
interface ServerState {
  readonly runId: string | undefined;
  /** Its port and configuration file, which a restart keeps. */
  readonly place: string;
  /** Its statistics of CONFIG REWRITE, which Sentinel runs in a failover. */
  readonly rewrites: string | undefined;
}

async function readState(server: Pick<AskedServer, 'request'>): Promise<ServerState> {
  const info = async (section: string): Promise<Fields> =>
    parseInfo(String(await server.request(['INFO', section])));
  const { run_id, tcp_port, config_file } = await info('server');
  return {
    runId: run_id,
    place: `${tcp_port} ${config_file}`,
    rewrites: (await info('commandstats'))['cmdstat_config|rewrite'],
  };
}

/**
 * The IPC message that tells the watchdog about a target. It cannot carry a function, so `acceptsAnyName`
 * replaces the TLS callback that skips the host name check.
 */
export interface WatchRequest extends Endpoint {
  readonly acceptsAnyName: boolean;
  readonly setting: Setting;
  readonly before: ServerState;
}

const commandToChangeBack = ({ name, usual }: Setting): string =>
  `CONFIG SET ${name} ${quoteIfNeeded(usual)}`;

export class TemporarySettings {
  readonly #changed: { shard: Shard; setting: Setting; before: ServerState | null }[] = [];
  #watchdog: ChildProcess | null = null;

  constructor(private readonly warn: (line: string) => void) {}

  /** Returns false if the shard refuses the value. */
  async set(shard: Shard, setting: Setting): Promise<boolean> {
    const before = await readState(shard);
    await this.#watch(shard, setting, before);
    // Noted first, because the command may run without a reply.
    this.#changed.push({ shard, setting, before });
    const isRefused = await shard.refuses(['CONFIG', 'SET', setting.name, setting.value]);
    if (isRefused) this.#changed.pop();
    return !isRefused;
  }

  /** Leaves it to end() to change back a setting that needs no watchdog. */
  adopt(shard: Shard, setting: Setting): void {
    this.#changed.push({ shard, setting, before: null });
  }

  /** Makes end() set another value than the usual one. False if the parameter was not changed. */
  endWith(shard: Shard, name: string, usual: string): boolean {
    const change = this.#changed.find((one) => one.shard === shard && one.setting.name === name);
    if (change !== undefined) change.setting = { ...change.setting, usual };
    return change !== undefined;
  }

  /** Closes the connections of the changed shards. */
  async end(): Promise<void> {
    await Promise.all(
      this.#changed.splice(0).map(async ({ shard: { name, connection }, setting, before }) => {
        connection.close();
        const failure = await changeBack(connection, setting, before);
        if (failure !== null)
          this.warn(`Run ${commandToChangeBack(setting)} on ${name}${setting.harm ?? ''}: ${failure}`);
      }),
    );
    this.#watchdog?.kill('SIGKILL');
  }

  /**
   * Resolves once the watchdog has received the shard's address. The watchdog runs in its own session, so
   * signals to the tool's process group do not reach it.
   */
  async #watch(
    { name, connection: { address, access } }: Shard,
    setting: Setting,
    before: ServerState,
  ): Promise<void> {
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
      setting,
      before,
    };
    const watched = await new Promise<boolean>((resolve) => {
      watchdog.once('message', () => resolve(true)).once('disconnect', () => resolve(false));
      if (!watchdog.connected) resolve(false);
      else watchdog.send(request);
    });
    if (!watched) this.warn(`If this tool is killed, run ${commandToChangeBack(setting)} on ${name}.`);
  }
}

/** Uses a new connection, because the tool may have failed by losing the old one. Returns why it failed, or null. */
export async function changeBack(
  { address, access }: Endpoint,
  { name, value, usual }: Setting,
  before: ServerState | null,
): Promise<string | null> {
  let connection: Connection | undefined;
  try {
    connection = await Connection.open(address, access);
    const now = await readState(connection);
    const isSameProcess = before === null || before.runId === now.runId;
    if (!isSameProcess) {
      // After a restart, the temporary value can only come from a rewritten file.
      const present = await readSetting(connection, name);
      if (before.place !== now.place || !present?.startsWith(value))
        return 'unless that server has restarted, use its own address, because this one leads to another process';
    }
    const reply = await connection.request(['CONFIG', 'SET', name, usual]);
    if (reply instanceof ReplyError) return reply.message;
    const { rewrites } = await readState(connection);
    if (isSameProcess && (before === null || rewrites === undefined || rewrites === before.rewrites))
      return null;
    const rewritten = await connection.request(['CONFIG', 'REWRITE']);
    return rewritten instanceof ReplyError
      ? `its configuration file may have the temporary value, so also run CONFIG REWRITE (${rewritten.message})`
      : null;
  } catch (error) {
    if (!(error instanceof NodeError)) throw error;
    return error.detail;
  } finally {
    connection?.close();
  }
}
