/** INFO, COMMANDLOG, SLOWLOG, LATENCY, MEMORY and LOLWUT, as handlers of the command table. */
import { asciiLower } from '../base/bytes.js';
import {
  Double,
  EncodedMap,
  ErrorReply,
  encodeReply,
  MapReply,
  OK,
  type Reply,
  Verbatim,
} from '../base/reply.js';
import { REDIS_VERSION, VALKEY_VERSION } from '../base/version.js';
import type { Command } from '../commands/registry.js';
import { parseDouble, parseInteger } from '../config/numbers.js';
import { drawDrips } from '../observability/art.js';
import { asStandaloneServer, infoText, withoutOtherDatabases } from '../observability/info.js';
import { latencyGraph, latencyReport } from '../observability/latency.js';
import { memoryReport, readMemoryStats } from '../observability/memory.js';
import { notApplicable } from '../observability/not-applicable.js';
import type { CommandCall } from './context.js';

const NOT_AN_INTEGER = new ErrorReply('ERR value is not an integer or out of range');
const NOT_A_FLOAT = new ErrorReply('ERR value is not a valid float');

const unixTime = () => Math.floor(Date.now() / 1000);

/** INFO [section ...] */
export function info({ server, client }: CommandCall, args: string[]): Reply {
  const databases = server.native.acl.callerDatabases();
  const all = infoText(server, args.slice(1));
  const isOnPort = databases !== undefined && server.native.acl.isCallerOnDatabasePort();
  const text = isOnPort ? asStandaloneServer(all, server.config, client.db) : all;
  return new Verbatim('txt', databases === undefined ? text : withoutOtherDatabases(text, databases));
}

// ------------------------------------------------------------------ COMMANDLOG, SLOWLOG

const LOG_TYPES = ['slow', 'large-request', 'large-reply'] as const;
const SLOW = 0;
const DEFAULT_SLOWLOG_COUNT = 10;
const BAD_LOG_TYPE = new ErrorReply(
  'ERR type should be one of the following: slow, large-request, large-reply',
);
const BAD_COUNT = new ErrorReply('ERR count should be greater than or equal to -1');

/** The index of a log type; -1 for an unknown name. */
function logType(word: string): number {
  return (LOG_TYPES as readonly string[]).indexOf(asciiLower(word));
}

/** Parses a count: -1 means all entries; null if it is invalid. */
function logCount(word: string): number | null {
  const count = parseInteger(word);
  return count === null || count < -1n ? null : Number(count);
}

function logEntries({ server }: CommandCall, type: number, count: number): Reply {
  return server.native.commandlog.get(type, count).map((row) => [...row]);
}

/** COMMANDLOG GET count type */
export function commandlogGet(call: CommandCall, args: string[]): Reply {
  const count = logCount(args[2]!);
  if (count === null) return BAD_COUNT;
  const type = logType(args[3]!);
  return type < 0 ? BAD_LOG_TYPE : logEntries(call, type, count);
}

/** COMMANDLOG LEN type */
export function commandlogLen({ server }: CommandCall, args: string[]): Reply {
  const type = logType(args[2]!);
  return type < 0 ? BAD_LOG_TYPE : server.native.commandlog.length(type);
}

/** COMMANDLOG RESET type */
export function commandlogReset({ server }: CommandCall, args: string[]): Reply {
  const type = logType(args[2]!);
  if (type < 0) return BAD_LOG_TYPE;
  server.native.commandlog.reset(type);
  return OK;
}

/** SLOWLOG GET [count] */
export function slowlogGet(call: CommandCall, args: string[]): Reply {
  if (args.length > 3) return subcommandSyntax(args);
  const count = args.length === 3 ? logCount(args[2]!) : DEFAULT_SLOWLOG_COUNT;
  return count === null ? BAD_COUNT : logEntries(call, SLOW, count);
}

/** SLOWLOG LEN */
export function slowlogLen({ server }: CommandCall): Reply {
  return server.native.commandlog.length(SLOW);
}

/** SLOWLOG RESET */
export function slowlogReset({ server }: CommandCall): Reply {
  server.native.commandlog.reset(SLOW);
  return OK;
}

/** The error for a wrong number of arguments that the command table's arity cannot express. */
function subcommandSyntax([container, name]: string[]): ErrorReply {
  return new ErrorReply(
    `ERR unknown subcommand or wrong number of arguments for '${name!.slice(0, 128)}'. Try ${container!.toUpperCase()} HELP.`,
  );
}

// ------------------------------------------------------------------ LATENCY

/** LATENCY LATEST */
export function latencyLatest({ server }: CommandCall): Reply {
  return server.native.latency.all().map(([event, max, sum, count, samples]) => {
    const [time, ms] = samples.at(-1)!;
    return [event, time, ms, max, sum, count];
  });
}

/** LATENCY HISTORY event */
export function latencyHistory({ server }: CommandCall, args: string[]): Reply {
  const row = server.native.latency.all().find(([event]) => event === args[2]);
  return row === undefined ? [] : row[4];
}

/** LATENCY GRAPH event */
export function latencyGraphCommand({ server }: CommandCall, args: string[]): Reply {
  const row = server.native.latency.all().find(([event]) => event === args[2]);
  if (row === undefined) {
    // A name ends at its first NUL, as in C.
    const name = args[2]?.split('\0', 1)[0];
    return new ErrorReply(`ERR No samples available for event '${name}'`);
  }
  return new Verbatim('txt', latencyGraph(row, unixTime()));
}

/** LATENCY DOCTOR */
export function latencyDoctor({ server }: CommandCall): Reply {
  return new Verbatim('txt', latencyReport(server.native.latency.all(), server.config, unixTime()));
}

/** LATENCY RESET [event ...] */
export function latencyReset({ server }: CommandCall, args: string[]): Reply {
  const { native } = server;
  if (args.length === 2) return native.latency.reset();
  let resets = 0;
  for (const asked of args.slice(2)) {
    for (const [event] of native.latency.all()) {
      if (event === asciiLower(asked)) resets += native.latency.reset(event);
    }
  }
  return resets;
}

/**
 * LATENCY HISTOGRAM [command ...]: a container command includes its subcommands; unknown names are left out.
 */
export function latencyHistogram({ server, client }: CommandCall, args: string[]): Reply {
  const entries = new Map<string, string>();
  for (const [name, calls, powers] of server.native.stats.histograms()) {
    const histogram = new MapReply([
      ['calls', calls],
      ['histogram_usec', new MapReply(powers)],
    ]);
    entries.set(name, encodeReply(name, client.resp) + encodeReply(histogram, client.resp));
  }
  if (args.length === 2) return new EncodedMap(entries.size, [...entries.values()]);
  // A command that is named repeatedly reuses one encoded histogram string. So a huge reply is not allocated
  // before #encode() in src/server/loop.ts has checked that the heap has room for it.
  const groups = new Map<Command, { size: number; text: string }>();
  const parts: string[] = [];
  let size = 0;
  for (const name of args.slice(2)) {
    const command = server.commands.lookup(name);
    if (command === undefined) continue;
    let group = groups.get(command);
    if (group === undefined) {
      const found = [command, ...command.subcommands.values()].flatMap(
        ({ fullName }) => entries.get(fullName) ?? [],
      );
      group = { size: found.length, text: found.join('') };
      groups.set(command, group);
    }
    size += group.size;
    parts.push(group.text);
  }
  return new EncodedMap(size, parts);
}

// ------------------------------------------------------------------ MEMORY

/** MEMORY STATS */
export function memoryStats({ server }: CommandCall): Reply {
  const m = readMemoryStats(server);
  const entries: (readonly [Reply, Reply])[] = [
    ['peak.allocated', m.peak],
    ['total.allocated', m.used],
    ['startup.allocated', m.startup],
    ['replication.backlog', m.backlog],
    ['replicas.repl.buffer', m.pendingStream],
    ['clients.slaves', m.clientsReplica],
    ['clients.normal', m.clientsNormal],
    ['cluster.links', m.clusterLinks],
    ['cluster.slot_import', m.slotImports],
    ['cluster.slot_export', m.slotExports],
    ['aof.buffer', m.aofBuffer],
    ['lua.caches', server.programs.retained.code.script.source],
    ['functions.caches', server.programs.retained.code.function.source],
    ...server.native.memory.databases().map(({ index, keyTable, expireTable }): [Reply, Reply] => [
      `db.${index}`,
      new MapReply([
        ['overhead.hashtable.main', keyTable],
        ['overhead.hashtable.expires', expireTable],
      ]),
    ]),
    ['overhead.db.hashtable.lut', m.tables],
    ['overhead.db.hashtable.rehashing', m.tablesRehashing],
    ['overhead.total', m.overhead],
    ['db.dict.rehashing.count', m.rehashing],
    ['keys.count', m.keys],
    ['keys.bytes-per-key', m.bytesPerKey],
    ['dataset.bytes', m.dataset],
    ['dataset.percentage', new Double(m.datasetPercent)],
    ['peak.percentage', new Double(m.peakPercent)],
    ['allocator.allocated', m.allocated],
    ['allocator.active', m.active],
    ['allocator.resident', m.resident],
    notApplicable('allocator.muzzy'),
    ['allocator-fragmentation.ratio', new Double(m.allocatorFragmentation.ratio)],
    ['allocator-fragmentation.bytes', m.allocatorFragmentation.bytes],
    ['allocator-rss.ratio', new Double(m.allocatorRss.ratio)],
    ['allocator-rss.bytes', m.allocatorRss.bytes],
    ['rss-overhead.ratio', new Double(m.rssOverhead.ratio)],
    ['rss-overhead.bytes', m.rssOverhead.bytes],
    ['fragmentation', new Double(m.fragmentation.ratio)],
    ['fragmentation.bytes', m.fragmentation.bytes],
  ];
  return new MapReply(entries);
}

/** MEMORY DOCTOR */
export function memoryDoctor({ server }: CommandCall): Reply {
  return new Verbatim('txt', memoryReport(readMemoryStats(server)));
}

/** MEMORY MALLOC-STATS: Valkey prints jemalloc's own report here, and this sentence for any other allocator. */
export function memoryMallocStats(): Reply {
  return 'Stats not supported for the current allocator';
}

/** MEMORY PURGE */
export function memoryPurge({ server }: CommandCall): Reply {
  server.native.memory.purge();
  return OK;
}

// ------------------------------------------------------------------ LOLWUT

interface Canvas {
  readonly columns: number;
  readonly rows: number;
}

/** LOLWUT [VERSION version] [arguments of that version's picture ...] */
export function lolwut({ server }: CommandCall, args: string[]): Reply {
  let rest = args.slice(1);
  let version = VALKEY_VERSION;
  if (rest.length >= 2 && asciiLower(rest[0]!) === 'version') {
    const number = parseInteger(rest[1]!);
    if (number === null) return NOT_AN_INTEGER;
    version = `${BigInt.asUintN(32, number)}.0.0`;
    rest = rest.slice(2);
  }
  const compatible = server.config.bool('extended-redis-compatibility');
  const [name, number] = compatible ? ['Redis', REDIS_VERSION] : ['Valkey', VALKEY_VERSION];
  const canvas = canvasOf(version, rest);
  if (canvas === null) return new Verbatim('txt', `${name} ver.${number}\n`);
  if (canvas instanceof ErrorReply) return canvas;
  const picture = drawDrips(canvas.columns, canvas.rows);
  return new Verbatim(
    'txt',
    `${picture}\nThe mead of poetry, poured for you and nobody else. ${name} ver. ${number}\n`,
  );
}

/** The size of that version's picture; null if it has none. Arguments and limits are as in Valkey. */
function canvasOf(version: string, args: string[]): Canvas | ErrorReply | null {
  if (version.startsWith('5.')) return sized(args, [66, 1000], [8, 200], [12, 200]);
  if (version.startsWith('6.')) return sized(args, [80, 1000], [20, 1000]);
  if (!version.startsWith('9')) return null;
  if (args.length === 1 || args.length === 3 || args.length > 4)
    return new ErrorReply('ERR Syntax error. Use: LOLWUT [columns rows] [real imaginary]');
  const canvas = sized(args, [80, 160], [40, 80]);
  if (canvas instanceof ErrorReply) return canvas;
  return args.slice(2).some((word) => parseDouble(word) === null) ? NOT_A_FLOAT : canvas;
}

/** The first argument is the number of columns, the last one the number of rows; each with its default and its limit. */
function sized(args: string[], ...limits: [initial: number, max: number][]): Canvas | ErrorReply {
  const sizes: number[] = [];
  for (const [i, [initial, max]] of limits.entries()) {
    const number = i < args.length ? parseInteger(args[i]!) : BigInt(initial);
    if (number === null) return NOT_AN_INTEGER;
    sizes.push(Math.max(1, Math.min(max, Number(number))));
  }
  return { columns: sizes[0]!, rows: sizes.at(-1)! };
}
