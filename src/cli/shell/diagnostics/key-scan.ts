/** One pass over the keys of all servers, in small steps, for --bigkeys, --memkeys and --hotkeys. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ReplyError } from '../../../base/reply-reader.js';
import type { Argument, Connection, Value } from '../../../client/connection.js';
import { NodeError } from '../../../client/errors.js';
import { hasFailed, hasSucceeded, type Servers } from './servers.js';

export interface ScanSettings {
  /** In latin1. */
  readonly pattern: string;
  /** The COUNT of SCAN. */
  readonly count: number | undefined;
  /** The pause after every 100 SCAN calls to a server. */
  readonly intervalMs: number;
}

export interface KeyVisitor {
  /** Runs on each server before any is scanned. @throws NodeError to leave the server out */
  prepare?(connection: Connection): Promise<void>;
  /** Returns how many of the keys it has measured. */
  visit(connection: Connection, keys: readonly string[]): Promise<number>;
}

const CALLS_PER_PAUSE = 100;
const DEFAULT_COUNT = 100;
/** valkey-cli's COUNT, so that -i slows a scan down as much as it does in valkey-cli. */
const PACED_COUNT = 10;
/** The most commands in one pipeline. */
const BATCH_KEYS = 100;
const PROGRESS_KEYS = 1_000_000;

/** Error replies that concern one key, and the reason that the summary gives. */
const SKIP_REASONS: readonly [error: RegExp, reason: string][] = [
  [/^NOPERM .*access.* keys?\b/, 'that this user may not read'],
  [/^(MOVED|ASK|TRYAGAIN) /, 'whose slot is moving or belongs to another node'],
];

export function printLine(text = ''): void {
  process.stdout.write(`${text}\n`);
}

export class KeyScan {
  sampled = 0;
  #total = 0;
  /** The number of keys, by reason. */
  readonly #skipped = new Map<string, number>();
  readonly #interrupt = new AbortController();

  constructor(
    private readonly servers: Servers,
    private readonly settings: ScanSettings,
  ) {}

  /** The share of the keys sampled so far, as `[05.00%]`. */
  get progress(): string {
    const percent = this.#total === 0 ? 0 : Math.min(100, (100 * this.sampled) / this.#total);
    return `[${percent.toFixed(2).padStart(5, '0')}%]`;
  }

  /**
   * Scans until the end or Ctrl+C, and prints the start of the summary.
   * @returns false if a server was left out or failed
   * @throws ToolError if no server can be scanned
   */
  async run(subject: string, visitor: KeyVisitor): Promise<boolean> {
    const { servers } = this;
    const prepared = await servers.each(async (connection) => {
      await visitor.prepare?.(connection);
      // A cluster replica serves reads only after READONLY. Other servers may refuse it.
      await connection.request(['READONLY']);
      const size = await connection.request(['DBSIZE']);
      if (typeof size === 'number') this.#total += size;
      return connection;
    });
    servers.requireAnswer(prepared);
    servers.reportFailures(prepared);
    const connections = prepared.filter(hasSucceeded);
    // The handler stays, because npx and sudo pass on a Ctrl+C that the process has also received itself.
    process.on('SIGINT', () => {
      this.#interrupt.abort();
      for (const connection of connections) connection.close();
    });
    printLine(
      `\n# Scanning ${servers.clustered ? `${servers.all.length} primaries` : 'the keyspace'} for ${subject}.`,
    );
    printLine(
      `# -i 0.1 pauses for 0.1 s after every ${CALLS_PER_PAUSE} SCAN calls. Ctrl+C prints the summary so far.\n`,
    );

    const scanned = await Promise.all(connections.map((connection) => this.#scan(connection, visitor)));
    const outcomes = [...prepared, ...scanned];
    const complete = servers.reportFailures(outcomes);
    printLine('\n-------- Summary --------\n');
    const prefix = complete && !this.#interrupt.signal.aborted ? '' : `${this.progress} `;
    printLine(`${prefix}Sampled ${this.sampled} keys in the keyspace!`);
    for (const { node } of outcomes.filter(hasFailed)) printLine(`Incomplete: the scan of ${node} failed.`);
    for (const [reason, keys] of this.#skipped) printLine(`Skipped ${keys} keys ${reason}.`);
    return complete;
  }

  /**
   * Pipelines one request per key. The reply is null for a key that has vanished, has changed its type or is skipped.
   * @throws NodeError for any other error reply
   */
  async askPerKey(connection: Connection, requests: readonly Argument[][]): Promise<Value[]> {
    connection.socket.cork();
    const replies = Promise.all(requests.map((request) => connection.request(request)));
    connection.socket.uncork();
    return (await replies).map((reply) => {
      if (!(reply instanceof ReplyError)) return reply;
      if (reply.code === 'WRONGTYPE') return null;
      const reason = SKIP_REASONS.find(([error]) => error.test(reply.message))?.[1];
      if (reason === undefined) throw new NodeError(connection.name, reply.message);
      this.#skipped.set(reason, (this.#skipped.get(reason) ?? 0) + 1);
      return null;
    });
  }

  /** Returns the failure, or null. It does not reconnect: a cursor means nothing to a server that has restarted. */
  async #scan(connection: Connection, visitor: KeyVisitor): Promise<NodeError | null> {
    const { pattern, intervalMs, count = intervalMs > 0 ? PACED_COUNT : DEFAULT_COUNT } = this.settings;
    const { signal } = this.#interrupt;
    try {
      for (let cursor = '0', calls = 1; ; calls++) {
        const reply = await connection.ask(['SCAN', cursor, 'MATCH', pattern, 'COUNT', count]);
        const [next, keys] = reply as [string, string[]];
        for (let at = 0; at < keys.length; at += BATCH_KEYS)
          this.#addSampled(await visitor.visit(connection, keys.slice(at, at + BATCH_KEYS)));
        if (next === '0') return null;
        cursor = next;
        if (intervalMs > 0 && calls % CALLS_PER_PAUSE === 0) await sleep(intervalMs, null, { signal });
      }
    } catch (error) {
      if (signal.aborted) return null;
      if (hasFailed(error)) return error;
      throw error;
    }
  }

  #addSampled(keys: number): void {
    this.sampled += keys;
    if (this.sampled % PROGRESS_KEYS < keys)
      printLine(`${this.progress} Sampled ${this.sampled} keys so far`);
  }
}
