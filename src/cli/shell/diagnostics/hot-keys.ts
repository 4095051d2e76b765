/** --hotkeys: from the keys' LFU counters as in valkey-cli, or from HOTKEYS GET under any other eviction policy. */
import { globMatch } from '../../../base/glob.js';
import { type Fields, parseInfo } from '../../../base/info-text.js';
import { ReplyError } from '../../../base/reply-reader.js';
import { sleep } from '../../../base/timers.js';
import type { Connection, Value } from '../../../client/connection.js';
import { NodeError } from '../../../client/errors.js';
import { readSetting } from '../../../client/info.js';
import { quote } from '../../../config/quoting.js';
import { KeyScan, printLine, type ScanSettings } from './key-scan.js';
import { hasSucceeded, type Servers } from './servers.js';

export interface HotKeySettings extends ScanSettings {
  /** How many keys to list. */
  readonly limit: number;
  /** HOTKEYS GET covers all databases, unless the user has named one. */
  readonly database: number | undefined;
}

interface HotKey {
  readonly key: string;
  readonly node: string;
  /** The LFU counter, or accesses per second. */
  readonly score: number;
}

const WINDOW_POLL_MS = 200;
const LFU_REMEDY =
  'CONFIG SET maxmemory-policy allkeys-lfu or volatile-lfu, which also changes what is evicted';

/** Returns false if a server failed. @throws ToolError */
export async function findHotKeys(servers: Servers, settings: HotKeySettings): Promise<boolean> {
  const usable = await servers.each(countsFrequency);
  servers.requireAnswer(usable);
  return usable.includes(false) ? listDetectedKeys(servers, settings) : scanCounters(servers, settings);
}

/** Empty if the user may not run INFO. */
async function tryInfo(connection: Connection, section: string): Promise<Fields> {
  const reply = await connection.request(['INFO', section]);
  if (reply instanceof ReplyError && reply.code !== 'NOPERM')
    throw new NodeError(connection.name, reply.message);
  return parseInfo(typeof reply === 'string' ? reply : '');
}

async function countsFrequency(connection: Connection): Promise<boolean> {
  const policy = (await tryInfo(connection, 'memory')).maxmemory_policy;
  if (policy !== undefined) return policy.endsWith('lfu');
  // If INFO is forbidden, use HOTKEYS GET if it works, and the LFU counters otherwise.
  return !Array.isArray(await connection.request(['HOTKEYS', 'GET']));
}

async function scanCounters(servers: Servers, settings: HotKeySettings): Promise<boolean> {
  const scan = new KeyScan(servers, settings);
  /** In descending order. */
  const hottest: HotKey[] = [];
  const offer = (candidate: HotKey): void => {
    const { key, node, score } = candidate;
    // SCAN may return a key twice.
    if (score <= (hottest[settings.limit - 1]?.score ?? 0) || hottest.some((one) => one.key === key)) return;
    hottest.splice(hottest.findLastIndex((one) => one.score >= score) + 1, 0, candidate);
    hottest.splice(settings.limit);
    printLine(
      `${scan.progress} Hot key '${quote(key)}' found so far with counter ${score}${servers.locate(node)}`,
    );
  };
  const complete = await scan.run('the keys with the highest LFU counters', {
    async visit(connection, keys) {
      const counters = await scan.askPerKey(
        connection,
        keys.map((key) => ['OBJECT', 'FREQ', key]),
      );
      for (const [i, score] of counters.entries())
        if (typeof score === 'number') offer({ key: keys[i]!, node: connection.name, score });
      return counters.filter((score) => score !== null).length;
    },
  });
  for (const { key, node, score } of hottest)
    printLine(`hot key found with counter: ${score}\tkeyname: ${quote(key)}${servers.locate(node)}`);
  return complete;
}

async function listDetectedKeys(
  servers: Servers,
  { pattern, database, limit }: HotKeySettings,
): Promise<boolean> {
  const outcomes = await servers.each(readDetectedKeys);
  const complete = servers.reportFailures(outcomes);
  if (!outcomes.some(hasSucceeded)) return false;
  const hottest = outcomes
    .filter(hasSucceeded)
    .flat()
    .filter(({ key, db }) => db === (database ?? db) && globMatch(pattern, key))
    .sort((a, b) => b.score - a.score)
    .slice(0, limit);
  printLine('# Estimated accesses per second in the last window of HOTKEYS GET.');
  for (const { key, db, node, score } of hottest)
    printLine(`hot key found with rate: ${score}\tkeyname: ${quote(key)} in db ${db}${servers.locate(node)}`);
  if (hottest.length === 0) printLine('No matching key was sampled.');
  return complete;
}

/** @throws NodeError, with the remedy if the server does not detect hot keys */
async function readDetectedKeys(connection: Connection): Promise<(HotKey & { db: number })[]> {
  const { name: node } = connection;
  const tracked = await readSetting(connection, 'hotkeys-top-k');
  if (tracked === '0')
    throw new NodeError(node, 'hot key detection is off. Turn it on with CONFIG SET hotkeys-top-k 16.');
  if (tracked !== undefined) await waitForWindow(connection);
  const reply = await connection.request(['HOTKEYS', 'GET']);
  if (reply instanceof ReplyError && !/^ERR unknown/i.test(reply.message))
    throw new NodeError(node, reply.message);
  const entries = Array.isArray(reply) ? reply.map(toRecord) : null;
  // Redis has a different HOTKEYS command, whose reply has no rates.
  if (entries === null || entries.some(({ qps }) => qps === undefined))
    throw new NodeError(node, `--hotkeys needs an LFU policy on this server: ${LFU_REMEDY}.`);
  if (tracked === undefined && entries.length === 0)
    throw new NodeError(
      node,
      'HOTKEYS GET lists no key. If detection is off, CONFIG SET hotkeys-top-k 16 turns it on.',
    );
  return entries.map(({ key, db, qps }) => ({ key: String(key), db: Number(db), node, score: Number(qps) }));
}

/** After detection is turned on, there is no result until the first window ends. */
async function waitForWindow(connection: Connection): Promise<void> {
  for (
    let polls = 0;
    (await tryInfo(connection, 'hotkeys')).hotkeys_last_window_duration_ms === '0';
    polls++
  ) {
    if (polls === 0) process.stderr.write(`${connection.name}: waiting for the first window to end.\n`);
    await sleep(WINDOW_POLL_MS);
  }
}

function toRecord(entry: Value): Partial<Record<string, Value>> {
  const items = Array.isArray(entry) ? entry : [];
  return Object.fromEntries(items.flatMap((name, i) => (i % 2 === 0 ? [[name, items[i + 1]]] : [])));
}
