/** `kvasir cli --delete`: deletes the keys that match a pattern, with SCAN and UNLINK on every primary. */

import { setTimeout as sleep } from 'node:timers/promises';
import { monotonicMs } from '../../base/clock.js';
import { counted } from '../../base/counted.js';
import { parseInfo } from '../../base/info-text.js';
import { printable, startOf } from '../../base/printable.js';
import { ReplyError } from '../../base/reply-reader.js';
import { asRedirection } from '../../base/whole-databases.js';
import { type Address, parseAddress } from '../../client/address.js';
import type { Connection } from '../../client/connection.js';
import { NodeError, ToolError } from '../../client/errors.js';
import { selectDatabase } from '../../client/select.js';
import { openAddon } from '../../native/addon.js';
import { readLine } from '../prompt.js';
import { printLine } from './diagnostics/key-scan.js';
import { askHello, hasFailed, Servers } from './diagnostics/servers.js';
import type { SessionSettings } from './session.js';
import { readSlotOwners } from './slot-owners.js';

export interface DeletionSettings {
  /** In latin1. */
  readonly pattern: string;
  /** The COUNT of SCAN. */
  readonly count: number;
  /** The pause after each SCAN call. */
  readonly intervalMs: number;
  readonly mode: 'ask' | 'delete' | 'count';
}

const SAMPLE_KEYS = 10;
const SHOWN_NAME_BYTES = 200;
const TERMINAL_PROGRESS_MS = 200;
const LOG_PROGRESS_MS = 2000;

/** The keys that one pass has found or deleted. Shows their number while it grows. */
class Tally {
  count = 0;
  readonly #sample: string[] = [];
  #shownAtMs = monotonicMs();

  constructor(private readonly verb: string) {}

  /** @param examples keys that are known to be among the `count` */
  add(count: number, examples: readonly string[]): void {
    this.count += count;
    this.#sample.push(...examples.slice(0, SAMPLE_KEYS - this.#sample.length));
    const { isTTY } = process.stderr;
    if (monotonicMs() - this.#shownAtMs < (isTTY ? TERMINAL_PROGRESS_MS : LOG_PROGRESS_MS)) return;
    this.#shownAtMs = monotonicMs();
    process.stderr.write(`${this.verb} ${counted(this.count, 'key')} so far${isTTY ? '\r' : '\n'}`);
  }

  print(scope: string): void {
    if (process.stderr.isTTY) process.stderr.write('\x1b[K');
    printLine(`${this.verb} ${counted(this.count, 'key')} ${scope}${this.#sample.length > 0 ? ':' : '.'}`);
    for (const key of this.#sample) {
      const shown = startOf(key, SHOWN_NAME_BYTES);
      printLine(`  "${printable(shown)}"${shown === key ? '' : '...'}`);
    }
    if (this.count > this.#sample.length) printLine(`  and ${this.count - this.#sample.length} more`);
  }
}

class Deletion {
  /** Aborted by Ctrl+C and by the first failure, which is then its reason. */
  readonly #stop = new AbortController();
  /** Keys that the ACL protects from this user. */
  #refused = 0;

  constructor(
    private readonly primaries: readonly Connection[],
    private readonly clustered: boolean,
    private readonly settings: DeletionSettings,
    /** Says which keys are meant. */
    private readonly scope: string,
  ) {}

  /** Returns false if the user declines. @throws ToolError */
  async run(): Promise<boolean> {
    const { mode } = this.settings;
    if (mode !== 'delete') {
      const found = new Tally('Found');
      await this.#pass(async (_, keys) => found.add(keys.length, keys));
      found.print(this.scope);
      if (mode === 'count' || found.count === 0) return true;
      if (!(await confirm())) return false;
    }
    const deleted = new Tally('Deleted');
    // The handler stays, because npx and sudo pass on a Ctrl+C that the process has also received itself.
    process.on('SIGINT', () => this.#stop.abort(new ToolError('Interrupted.')));
    try {
      await this.#pass(async (primary, keys) => {
        await this.#unlinkAll(primary, this.clustered ? groupBySlot(keys) : [keys], deleted);
      });
    } catch (error) {
      if (!(error instanceof ToolError)) throw error;
      throw new ToolError(`${error.message}\nThe deletion is incomplete. It is safe to run it again.`);
    } finally {
      deleted.print(this.scope);
    }
    if (this.#refused > 0)
      throw new ToolError(`Kept ${counted(this.#refused, 'key')} that this user may not delete.`);
    return true;
  }

  /** Visits the matching keys of all primaries. A scan misses the keys of a slot that moves. @throws ToolError */
  async #pass(visit: (primary: Connection, keys: string[]) => Promise<void>): Promise<void> {
    const owners = this.clustered ? await readSlotOwners(this.primaries) : null;
    const scans = this.primaries.map((one) =>
      this.#scan(one, visit).catch((error) => this.#stop.abort(error)),
    );
    await Promise.all(scans);
    this.#stop.signal.throwIfAborted();
    await owners?.requireUnchanged();
  }

  async #scan(primary: Connection, visit: (primary: Connection, keys: string[]) => Promise<void>) {
    const { pattern, count, intervalMs } = this.settings;
    const { signal } = this.#stop;
    const step = (cursor: string) =>
      primary.ask(['SCAN', cursor, 'MATCH', pattern, 'COUNT', count]) as Promise<[string, string[]]>;
    let [cursor, keys] = await step('0');
    while (!signal.aborted) {
      if (cursor === '0') return visit(primary, keys);
      // The next SCAN goes first, so that its reply is parsed while the server deletes.
      [[cursor, keys]] = await Promise.all([step(cursor), visit(primary, keys)]);
      if (intervalMs > 0) await sleep(intervalMs, null, { signal });
    }
  }

  /** Sends one UNLINK for each batch, in a pipeline. */
  async #unlinkAll(primary: Connection, batches: readonly string[][], deleted: Tally): Promise<void> {
    if (!batches[0]?.length) return;
    const replies = await primary.requestAll(batches.map((keys) => ['UNLINK', ...keys]));
    const singles: string[][] = [];
    let failure: ReplyError | undefined;
    for (const [i, reply] of replies.entries()) {
      const keys = batches[i]!;
      if (!(reply instanceof ReplyError)) deleted.add(Number(reply), reply === keys.length ? keys : []);
      else if (!/^NOPERM .*access.* keys?\b/.test(reply.message)) failure ??= reply;
      // One protected key makes the server refuse the whole command.
      else if (keys.length > 1) for (const key of keys) singles.push([key]);
      else this.#refused++;
    }
    if (failure !== undefined) throw new NodeError(primary.name, explain(failure));
    await this.#unlinkAll(primary, singles, deleted);
  }
}

async function confirm(): Promise<boolean> {
  printLine("Type 'yes' to delete them. This cannot be undone.");
  if ((await readLine())?.trim().toLowerCase() === 'yes') return true;
  printLine('Nothing was deleted.');
  return false;
}

function explain({ code, message }: ReplyError): string {
  if (/^(MOVED|ASK|TRYAGAIN) /.test(asRedirection(message)))
    return `a slot is moving or has moved (${message})`;
  return code === 'READONLY' ? `it is a replica now (${message})` : message;
}

/** The keys of one group share a slot in any database. */
function groupBySlot(keys: readonly string[]): string[][] {
  const addon = openAddon();
  const slots = new Map<number, string[]>();
  for (const key of keys) {
    const slot = addon.hashSlot(key);
    if (!slots.get(slot)?.push(key)) slots.set(slot, [key]);
  }
  return [...slots.values()];
}

/** The address to which a replica redirects. Null if it does not, or if nothing could show that its primary answers there. */
async function findPrimary(replica: Connection): Promise<Address | null> {
  await replica.request(['CLIENT', 'CAPA', 'redirect']);
  const reply = await replica.request(['SCAN', 0, 'COUNT', 1]);
  const endpoint = reply instanceof ReplyError ? /^REDIRECT (\S+)$/.exec(reply.message)?.[1] : undefined;
  const address = endpoint === undefined ? null : parseAddress(endpoint);
  if (address === null) return null;
  const info = parseInfo(String(await replica.request(['INFO'])));
  if (info.group_primary) return { ...address, expected: { kind: 'group', id: info.group_primary } };
  // Until it has synchronized, a replica has a replication ID of its own.
  if (info.master_link_status !== 'up') return null;
  return { ...address, expected: { kind: 'replication', id: info.master_replid ?? '' } };
}

/** Returns false if the user declines. @throws ToolError */
export function deleteKeys(session: SessionSettings, settings: DeletionSettings): Promise<boolean> {
  const { database = 0 } = session;
  return Servers.use({ ...session, followRedirects: true }, async (servers) => {
    const outcomes = await servers.each((connection) =>
      selectDatabase(connection, database).then(() => connection),
    );
    const failure = outcomes.find(hasFailed);
    if (failure !== undefined) throw new ToolError(`${failure.message}\nNothing was deleted.`);
    const primaries = outcomes as Connection[];
    const first = primaries[0]!;
    // A replica that lacks the keys would get no UNLINK to refuse, and the deletion would seem complete.
    if (!servers.clustered && (await askHello(first, 'role')) === 'replica') {
      const address = session.followRedirects ? await findPrimary(first) : null;
      if (address !== null) return deleteKeys({ ...session, address, followRedirects: false }, settings);
      if (settings.mode !== 'count')
        throw new ToolError(`${first.name} is a replica. Name its primary.\nNothing was deleted.`);
    }
    const where = primaries.length > 1 ? `${primaries.length} primaries` : first.name;
    // The port of a database takes SELECT 0 for that database.
    const selected = parseInfo(String(await first.request(['INFO', 'server']))).port_database ?? database;
    const scope = `matching "${printable(settings.pattern, '\\')}" in database ${selected} of ${where}`;
    return new Deletion(primaries, servers.clustered, settings, scope).run();
  });
}
