/**
 * DEBUG: subcommands with which tests inspect the server or trigger rare conditions. Those of a subsystem (persistence,
 * replication, cluster, lists) are implemented with that subsystem.
 */

import {
  Double,
  ErrorReply,
  encodeReply,
  MapReply,
  NO_REPLY,
  OK,
  PushReply,
  Raw,
  type Reply,
  SetReply,
  Status,
  Verbatim,
} from '../base/reply.js';
import { parseMemory } from '../config/numbers.js';
import { rewriteConfig } from '../config/rewrite.js';
import type { CrashKind, DebugBinding } from '../native/debug.js';
import type { CommandCall, TsHandler } from './context.js';
import { helpReply } from './help.js';
import { debugLoadAof, debugReload } from './persistence.js';

interface Subcommand {
  /** The range of argument counts, including `debug` and the subcommand's name. */
  readonly argc: readonly [min: number, max: number];
  readonly run: TsHandler;
  readonly help: string;
}

/**
 * The limit of DEBUG QUICKLIST-PACKED-THRESHOLD. A list element below the threshold must fit into a listpack,
 * which holds a little less than 4 GiB.
 */
const MAX_PACKED_THRESHOLD = 2n ** 32n - 2n ** 20n;

const NOT_AN_INTEGER = new ErrorReply('ERR value is not an integer or out of range');
const NOT_POSITIVE = new ErrorReply('ERR value is out of range, must be positive');
const NO_SUCH_KEY = new ErrorReply('ERR no such key');

/** Parses as C's atoi does: a non-number is 0. */
const flag = (text: string): boolean => (Number.parseInt(text, 10) || 0) !== 0;

const same = (text: string | undefined, word: string): boolean => text?.toLowerCase() === word;

function integer(text: string): number | undefined {
  if (!/^(0|-?[1-9]\d{0,15})$/.test(text)) return undefined;
  const value = Number(text);
  return Number.isSafeInteger(value) ? value : undefined;
}

/** A handler that turns something on (1) or off (0). */
function switches(set: (debug: DebugBinding, on: boolean) => void): TsHandler {
  return ({ server }, args) => {
    set(server.native.debug, flag(args[2]!));
    return OK;
  };
}

const crash =
  (how: CrashKind): TsHandler =>
  ({ server }) => {
    server.native.debug.crash(how);
    return OK;
  };

/** Any number of arguments. Subcommands such as `segfault` take none, but ignore extra ones. */
const ANY: readonly [number, number] = [2, Number.POSITIVE_INFINITY];

const NOT_RESTARTED = new ErrorReply('ERR failed to restart the server. Check server logs.');

const SUBCOMMANDS: Readonly<Record<string, Subcommand>> = {
  'aof-flush-sleep': {
    argc: [3, 3],
    run: ({ server }, args) => {
      server.native.aof.setFlushSleepUs(Math.max(0, Number.parseInt(args[2]!, 10) || 0));
      return OK;
    },
    help: 'AOF-FLUSH-SLEEP <microseconds>\n    Delays every AOF write, to imitate a slow disk.',
  },
  assert: {
    argc: ANY,
    run: crash('assert'),
    help: 'ASSERT\n    Ends the process through a failed assertion.',
  },
  restart: restart(
    true,
    `RESTART [<milliseconds>]
    Rewrites the configuration, shuts down cleanly and starts again after the delay.`,
  ),
  'crash-and-recover': restart(
    false,
    `CRASH-AND-RECOVER [<milliseconds>]
    Starts again after the delay, without saving anything.`,
  ),
  'config-rewrite-force-all': {
    argc: [2, 2],
    run: ({ server }) => {
      const error = rewriteConfig(server.config, { ...server.acl.configLines, force: true });
      return error === null ? OK : new ErrorReply(`ERR CONFIG-REWRITE-FORCE-ALL failed: ${error}`);
    },
    help: `CONFIG-REWRITE-FORCE-ALL
    Writes every parameter to the configuration file, even those left at their defaults.`,
  },
  'change-repl-id': {
    argc: [2, 2],
    run: ({ server }) => {
      server.log.notice('Changing replication IDs after receiving DEBUG change-repl-id');
      server.replication.history.renew();
      return OK;
    },
    help: `CHANGE-REPL-ID
    Starts a new replication history, so that replicas need a full sync when they reconnect.`,
  },
  digest: {
    argc: [2, 2],
    run: ({ server }) => new Status(server.native.debug.digest()),
    help: 'DIGEST\n    Hashes the whole data set. Servers with equal data give equal digests.',
  },
  'digest-value': {
    argc: ANY,
    run: ({ server, client }, args) =>
      args.slice(2).map((key) => new Status(server.native.debug.digestValue(client.db, key))),
    help: "DIGEST-VALUE <key> [<key> ...]\n    Hashes each key's value.",
  },
  error: {
    argc: [3, 3],
    run: (_call, args) => new ErrorReply(args[2]!),
    help: 'ERROR <string>\n    Sends the string back as an error reply.',
  },
  loadaof: {
    argc: ANY,
    run: debugLoadAof,
    help: `LOADAOF
    Replaces the data set with what the AOF holds, after writing out pending changes.`,
  },
  log: {
    argc: [3, 3],
    run: ({ server }, args) => {
      server.log.write('warning', Buffer.from(`DEBUG LOG: ${args[2]!}`, 'latin1'));
      return OK;
    },
    help: 'LOG <message>\n    Logs the message as a warning.',
  },
  htstats: {
    argc: [3, Number.POSITIVE_INFINITY],
    run: ({ server }, args) => {
      const db = integer(args[2]!);
      if (db === undefined) return NOT_AN_INTEGER;
      if (db < 0 || db >= databases(server)) return new ErrorReply('ERR Out of range database');
      return new Verbatim('txt', server.native.debug.tableStats(db, same(args[3], 'full')));
    },
    help: "HTSTATS <dbid> [full]\n    Reports the size and fill of a database's table of keys.",
  },
  'htstats-key': {
    argc: [3, Number.POSITIVE_INFINITY],
    run: ({ server, client }, args) => {
      const text = server.native.debug.valueTableStats(client.db, args[2]!, same(args[3], 'full'));
      if (text === undefined) return NO_SUCH_KEY;
      if (text !== null) return new Verbatim('txt', text);
      return new ErrorReply(
        'ERR The value stored at the specified key is not represented using an hash table',
      );
    },
    help: "HTSTATS-KEY <key> [full]\n    Reports the size and fill of a collection's hash table.",
  },
  object: {
    argc: [3, 4],
    run: ({ server, client }, args) => {
      const text = server.native.debug.object(client.db, args[2]!, same(args[3], 'fast'));
      return text === undefined ? NO_SUCH_KEY : new Status(text);
    },
    help: `OBJECT <key> [fast]
    Reports a value's encoding, size and idle time. FAST omits the fields that need a full pass.`,
  },
  oom: { argc: ANY, run: crash('oom'), help: 'OOM\n    Ends the process as a failed allocation would.' },
  panic: { argc: ANY, run: crash('panic'), help: 'PANIC\n    Ends the process as an internal error would.' },
  populate: {
    argc: [3, 5],
    run: populate,
    help: `POPULATE <count> [<prefix>] [<size>]
    Fills the database with strings key:0, key:1 and so on, bypassing replication and slot ownership.`,
  },
  protocol: {
    argc: [3, 3],
    run: protocol,
    help: `PROTOCOL (array|attrib|bignum|double|false|integer|map|null|push|set|string|true|verbatim)
    Sends a sample of that RESP type.`,
  },
  'quicklist-packed-threshold': {
    argc: [3, 3],
    run: ({ server }, args) => {
      const bytes = parseMemory(args[2]!);
      if (bytes === null || bytes > MAX_PACKED_THRESHOLD) {
        return new ErrorReply('ERR argument must be a memory value bigger than 1 and smaller than 4gb');
      }
      server.native.debug.setListPackedThreshold(Number(bytes));
      return OK;
    },
    help: `QUICKLIST-PACKED-THRESHOLD <size>
    Gives list elements of this size or more a node of their own. 0 undoes the setting.`,
  },
  recount: {
    argc: [2, 2],
    run: ({ server }) => server.native.debug.recount(),
    help: 'RECOUNT\n    Computes the bytes of each database from its data, for comparison with INFO dbstats.',
  },
  reload: {
    argc: ANY,
    run: debugReload,
    help: `RELOAD [NOSAVE] [NOFLUSH] [MERGE]
    Saves the RDB file, empties the data set and loads the file. NOSAVE and NOFLUSH skip those steps.
    A key that already exists is fatal, unless MERGE lets the file win.`,
  },
  segfault: { argc: ANY, run: crash('segfault'), help: 'SEGFAULT\n    Ends the process with SIGSEGV.' },
  'set-active-expire': {
    argc: [3, 3],
    run: switches((debug, on) => debug.setActiveExpire(on)),
    help: `SET-ACTIVE-EXPIRE <0|1>
    With 0, an expired key stays in memory until a command touches it.`,
  },
  replicate: {
    argc: [3, Number.POSITIVE_INFINITY],
    run: ({ server }, args) => {
      server.native.replication.append(args.slice(2));
      return OK;
    },
    help: `REPLICATE <command> [<arg> ...]
    Sends a command to the replicas without running it here.`,
  },
  'set-disable-deny-scripts': {
    argc: [3, 3],
    run: ({ server }, args) => {
      server.native.scripts.allowAllCommands(flag(args[2]!));
      return OK;
    },
    help: 'SET-DISABLE-DENY-SCRIPTS <0|1>\n    With 1, scripts may call commands flagged noscript.',
  },
  'set-skip-checksum-validation': {
    argc: [3, 3],
    run: switches((debug, on) => debug.setSkipChecksumValidation(on)),
    help: 'SET-SKIP-CHECKSUM-VALIDATION <0|1>\n    With 1, loading and RESTORE accept a wrong CRC.',
  },
  simd: {
    argc: [2, 3],
    run: ({ server }, args) => {
      const names =
        args.length > 2 ? server.native.debug.simdKernels(args[2]!) : server.native.debug.simdKernels();
      if (names !== undefined) return names[0]!;
      const [, ...known] = server.native.debug.simdKernels()!;
      return new ErrorReply(
        `ERR SIMD implementation not available on this CPU. Choose one of: auto, ${known.join(', ')}`,
      );
    },
    help: `SIMD [<name>|auto]
    Shows or selects the instruction set for bitmaps and HyperLogLogs. AUTO picks the fastest.`,
  },
  sleep: {
    argc: [3, 3],
    run: ({ server }, args) => {
      const seconds = Number.parseFloat(args[2]!) || 0;
      if (seconds > 0) server.native.debug.sleep(Math.trunc(seconds * 1e6));
      return OK;
    },
    help: 'SLEEP <seconds>\n    Blocks the main thread, for example for 0.5 seconds.',
  },
  'stringmatch-test': {
    argc: [2, 2],
    run: ({ server }) => {
      server.native.debug.fuzzGlob();
      return new Status('Apparently the server did not crash: test passed');
    },
    help: 'STRINGMATCH-TEST\n    Feeds random patterns to the glob matcher.',
  },
  'pause-cron': {
    argc: [3, 3],
    run: switches((debug, on) => debug.setPauseCron(on)),
    help: 'PAUSE-CRON <0|1>\n    With 1, suspends periodic housekeeping.',
  },
  'pause-after-fork': {
    argc: [3, 3],
    run: ({ server }, args) => {
      server.replication.pause.on = flag(args[2]!);
      return OK;
    },
    help: `PAUSE-AFTER-FORK <0|1>
    With 1, the process suspends itself during a full sync, until it gets SIGCONT.`,
  },
  'drop-cluster-packet-filter': {
    argc: [3, 3],
    run: ({ server }, args) => {
      const type = integer(args[2]!);
      if (type === undefined) return NOT_AN_INTEGER;
      if (server.cluster !== null) server.cluster.topology.debug.dropType = type;
      return OK;
    },
    help: `DROP-CLUSTER-PACKET-FILTER <packet-type>
    Discards incoming bus messages of one type: -1 for none, -2 for every type.`,
  },
  'cluster-failover-delay': {
    argc: [3, 3],
    run: ({ server }, args) => {
      const delay = integer(args[2]!);
      if (delay === undefined || delay < -1) return NOT_AN_INTEGER;
      if (server.cluster !== null)
        server.cluster.topology.debug.failoverDelay = delay < 0 ? undefined : delay;
      return OK;
    },
    help: `CLUSTER-FAILOVER-DELAY <ms>
    Sets the unit of a replica's wait before an election: -1 for the default.`,
  },
  'close-cluster-link-on-packet-drop': clusterSwitch(
    'closeOnDrop',
    `CLOSE-CLUSTER-LINK-ON-PACKET-DROP <0|1>
    With 1, a discarded bus message also closes its connection.`,
  ),
  'disable-cluster-random-ping': clusterSwitch(
    'noRandomPing',
    'DISABLE-CLUSTER-RANDOM-PING <0|1>\n    With 1, nodes are pinged only when their ping is due.',
  ),
  'disable-cluster-reconnection': clusterSwitch(
    'noReconnection',
    'DISABLE-CLUSTER-RECONNECTION <0|1>\n    With 1, closed bus connections stay closed.',
  ),
  slotmigration: {
    argc: [4, 4],
    run: ({ server: { cluster } }, args) => {
      const name = same(args[2], 'prevent-pause')
        ? 'preventPause'
        : same(args[2], 'prevent-failover')
          ? 'preventFailover'
          : null;
      if (name === null) return unknownSubcommand(args);
      if (cluster !== null) cluster.migrations.debug[name] = flag(args[3]!);
      return OK;
    },
    help: `SLOTMIGRATION (PREVENT-PAUSE|PREVENT-FAILOVER) <0|1>
    With 1, holds atomic migrations before the write pause, or before the change of owner.`,
  },
  'force-tls-write-error': {
    argc: [3, 3],
    run: switches((debug, on) => debug.setForceTlsWriteError(on)),
    help: 'FORCE-TLS-WRITE-ERROR <0|1>\n    With 1, writes to TLS connections fail.',
  },
  clusterlink: {
    argc: [5, 5],
    run: ({ server: { cluster } }, args) => {
      if (!same(args[2], 'kill')) return unknownSubcommand(args);
      if (cluster === null) {
        return new ErrorReply('ERR Debug option only available for cluster mode enabled setup!');
      }
      const node = cluster.topology.view.table.find(args[4]!);
      if (node === undefined) return new ErrorReply(`ERR Unknown node ${args[4]}`);
      if (node === cluster.topology.view.myself)
        return new ErrorReply('ERR Cannot free cluster link(s) to myself');
      const direction = (['from', 'to', 'all'] as const).find((name) => same(args[3], name));
      if (direction === undefined) return new ErrorReply(`ERR Unknown direction ${args[3]}`);
      cluster.order((topology) => topology.killLinks(node, direction));
      return OK;
    },
    help: `CLUSTERLINK KILL <to|from|all> <node-id>
    Closes the outgoing, incoming or both bus connections of a node.`,
  },
  'delay-rdb-client-free-seconds': {
    argc: [3, 3],
    run: ({ server }, args) => {
      server.replication.primarySide.waitingForPsync.graceSeconds = Number.parseInt(args[2]!, 10) || 0;
      return OK;
    },
    help: `DELAY-RDB-CLIENT-FREE-SECONDS <seconds>
    Sets how long a dual-channel sync keeps the replication log for a replica's PSYNC.`,
  },
  replybuffer: {
    argc: [4, 4],
    run: (_call, args) =>
      same(args[2], 'resizing') || same(args[2], 'peak-reset-time') ? OK : unknownSubcommand(args),
    help: `REPLYBUFFER (PEAK-RESET-TIME (NEVER|RESET|<milliseconds>) | RESIZING <0|1>)
    Has no effect: clients share one reply buffer.`,
  },
  'dict-resizing': {
    argc: [3, 3],
    run: switches((debug, on) => debug.setDictResizing(on)),
    help: 'DICT-RESIZING <0|1>\n    With 0, the tables of keys are not resized.',
  },
  'hashtable-can-abort-shrink': {
    argc: [3, 3],
    // The setting has no effect: our hash tables shrink in steps that leave room for concurrent inserts, so
    // they never abort a shrink.
    run: () => OK,
    help: `HASHTABLE-CAN-ABORT-SHRINK <0|1>
    Has no effect: Kvasir's tables never need to abort a shrink.`,
  },
  'client-enforce-reply-list': {
    argc: [3, 3],
    run: ({ server }, args) => {
      server.native.debug.setEnforceReplyList(flag(args[2]!));
      return OK;
    },
    help: `CLIENT-ENFORCE-REPLY-LIST <0|1>
    With 1, every reply byte counts towards the client's output buffer limit.`,
  },
  help: { argc: [2, 2], run: debugHelp, help: 'HELP\n    Lists these subcommands.' },
};

export function debugCommand(call: CommandCall, args: string[]): Reply | Promise<Reply> {
  const name = args[1]!.toLowerCase();
  const subcommand = Object.hasOwn(SUBCOMMANDS, name) ? SUBCOMMANDS[name] : undefined;
  if (subcommand === undefined || args.length < subcommand.argc[0] || args.length > subcommand.argc[1]) {
    return unknownSubcommand(args);
  }
  return subcommand.run(call, args);
}

function unknownSubcommand(args: readonly string[]): Reply {
  const name = args[1]!.slice(0, 128).split('\0', 1)[0];
  return new ErrorReply(`ERR unknown subcommand or wrong number of arguments for '${name}'. Try DEBUG HELP.`);
}

function debugHelp(): Reply {
  return helpReply(
    'DEBUG',
    Object.values(SUBCOMMANDS).flatMap(({ help }) => help.split('\n')),
  );
}

function restart(gracefully: boolean, help: string): Subcommand {
  return {
    argc: ANY,
    run: ({ server }, args) => {
      const delay = args[2] === undefined ? 0 : integer(args[2]);
      if (delay === undefined) return NOT_AN_INTEGER;
      if (gracefully && server.config.file !== null) {
        const error = rewriteConfig(server.config, server.acl.configLines);
        if (error !== null) {
          server.log.warning(`Can't restart: configuration rewrite process failed: ${error}`);
          return NOT_RESTARTED;
        }
      }
      const restart = () => server.restart(gracefully, Math.max(0, delay));
      return (server.cluster?.dataFiles.trustDuring(restart) ?? restart()) ? NO_REPLY : NOT_RESTARTED;
    },
    help,
  };
}

function clusterSwitch(name: 'closeOnDrop' | 'noRandomPing' | 'noReconnection', help: string): Subcommand {
  return {
    argc: [3, 3],
    run: ({ server: { cluster } }, args) => {
      if (cluster !== null) cluster.topology.debug[name] = flag(args[2]!);
      return OK;
    },
    help,
  };
}

function databases(server: CommandCall['server']): number {
  return server.config.int(server.config.bool('cluster-enabled') ? 'cluster-databases' : 'databases');
}

function populate({ server, client }: CommandCall, args: string[]): Reply {
  const count = integer(args[2]!);
  const size = args[4] === undefined ? 0 : integer(args[4]);
  for (const n of [count, size]) {
    if (n === undefined || n < 0) return NOT_POSITIVE;
  }
  server.native.debug.populate(client.db, count!, args[3] ?? 'key', size!);
  server.journal.pause('unlogged-change');
  return OK;
}

function protocol({ client: { resp } }: CommandCall, args: string[]): Reply {
  switch (args[2]!.toLowerCase()) {
    case 'string':
      return 'Hello World';
    case 'integer':
      return 12345;
    case 'double':
      // biome-ignore lint/suspicious/noApproximativeNumericConstant: the value that Valkey sends
      return new Double(3.141);
    case 'bignum': {
      const digits = '1234567999999999999999999999999999999';
      return resp === 3 ? new Raw(`(${digits}\r\n`) : digits;
    }
    case 'null':
      return null;
    case 'array':
      return [0, 1, 2];
    case 'set':
      return new SetReply([0, 1, 2]);
    case 'map':
      return new MapReply([0, 1, 2].map((i) => [i, i === 1]));
    case 'attrib': {
      const attribute = ['key-popularity', ['key:123', 90]].map((part) => encodeReply(part, resp)).join('');
      const reply = encodeReply('Some real reply following the attribute', resp);
      return new Raw(resp === 3 ? `|1\r\n${attribute}${reply}` : reply);
    }
    case 'push': {
      if (resp < 3) return new ErrorReply('ERR RESP2 is not supported by this command');
      const push = encodeReply(new PushReply(['server-cpu-usage', 42]), resp);
      return new Raw(push + encodeReply('Some real reply following the push reply', resp));
    }
    case 'true':
      return true;
    case 'false':
      return false;
    case 'verbatim':
      return new Verbatim('txt', 'This is a verbatim\nstring');
    default:
      return new ErrorReply(
        'ERR Wrong protocol type name. Please use one of the following: ' +
          'string|integer|double|bignum|null|array|set|map|attrib|push|verbatim|true|false',
      );
  }
}
