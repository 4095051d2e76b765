/** SCRIPT and FUNCTION. */

import { globMatch } from '../base/glob.js';
import { ErrorReply, MapReply, OK, type Reply, SetReply, Status } from '../base/reply.js';
import { REPLICA_FEATURE } from '../commands/spec.js';
import type { ProgramKind } from '../native/scripts.js';
import type { RestorePolicy } from '../scripting/functions.js';
import { LibraryError } from '../scripting/program.js';
import type { CommandCall, TsHandler } from './context.js';

const NO_SCRIPT = new ErrorReply('NOSCRIPT No matching script.');

/** Runs `fn`, and turns a LibraryError into an error reply. */
function loading(fn: () => Reply): Reply {
  try {
    return fn();
  } catch (error) {
    if (!(error instanceof LibraryError)) throw error;
    return new ErrorReply(`ERR ${error.message}`);
  }
}

const killHandler =
  (kind: ProgramKind): TsHandler =>
  ({ server }) => {
    const refusal = server.native.scripts.kill(kind);
    return refusal === undefined ? OK : new ErrorReply(refusal);
  };

const syntaxError = (container: string, name: string): ErrorReply =>
  new ErrorReply(`ERR unknown subcommand or wrong number of arguments for '${name}'. Try ${container} HELP.`);

// ------------------------------------------------------------------ SCRIPT

export const scriptKill = killHandler('script');

export const scriptLoad: TsHandler = ({ server }, args) =>
  loading(() => server.programs.scripts.load(args[2]!));

export const scriptExists: TsHandler = ({ server }, args) =>
  args.slice(2).map((digest) => (server.programs.scripts.has(digest) ? 1 : 0));

export const scriptShow: TsHandler = ({ server }, args) =>
  server.programs.scripts.source(args[2]!) ?? NO_SCRIPT;

/** FLUSH [ASYNC|SYNC]. In both modes the scripts are removed at once, and V8's garbage collector frees their memory later. */
const flushes = (container: string, only: string, flush: (call: CommandCall) => void): TsHandler => {
  return (call, args) => {
    const mode = args[2]?.toLowerCase();
    if (args.length > 3) return syntaxError(container, args[1]!);
    if (mode !== undefined && mode !== 'async' && mode !== 'sync') {
      return new ErrorReply(`ERR ${container} FLUSH ${only} SYNC|ASYNC option`);
    }
    flush(call);
    return OK;
  };
};

export const scriptFlush = flushes('SCRIPT', 'only support', ({ server }) => server.programs.scripts.flush());

/** YES|SYNC|NO, for the next EVAL of the same client. */
export const scriptDebug: TsHandler = ({ server, client }, args) => {
  const mode = args[2]!.toLowerCase();
  if (mode !== 'no' && mode !== 'yes' && mode !== 'sync') {
    return new ErrorReply('ERR Use SCRIPT DEBUG YES/SYNC/NO');
  }
  if (!client.mayBlock) return new ErrorReply('ERR SCRIPT DEBUG must be called outside a pipeline');
  server.programs.debugging.choose(client.id, mode);
  return OK;
};

// ------------------------------------------------------------------ FUNCTION

/** Commands that change libraries are propagated verbatim to replicas and the AOF. */
const propagate = ({ server }: CommandCall): void => server.native.cluster.propagateCommand();

/** What a replica needs to run these loaded libraries. Other servers have only Lua. */
function needsOf({ server }: CommandCall, sources: readonly string[]): number {
  const needsValkey = server.programs.functions.libraries.some(
    ({ source, usesValkeyNames }) => usesValkeyNames && sources.includes(source),
  );
  const isLua = sources.every((source) => /^#!lua\s/i.test(source));
  return (isLua ? 0 : REPLICA_FEATURE.javascript) | (needsValkey ? REPLICA_FEATURE.valkey : 0);
}

export const functionKill = killHandler('function');

/** FUNCTION LOAD [REPLACE] code */
export const functionLoad: TsHandler = (call, args) =>
  loading(() => {
    const options = args.slice(2, -1);
    const other = options.find((option) => option.toLowerCase() !== 'replace');
    if (other !== undefined) return new ErrorReply(`ERR Unknown option given: ${other}`);
    const source = args[args.length - 1]!;
    const name = call.server.programs.functions.load(source, options.length > 0);
    call.server.native.replication.noteNeeds(needsOf(call, [source]));
    propagate(call);
    return name;
  });

export const functionDelete: TsHandler = (call, args) => {
  if (!call.server.programs.functions.delete(args[2]!)) return new ErrorReply('ERR Library not found');
  propagate(call);
  return OK;
};

export const functionFlush = flushes('FUNCTION', 'only supports', (call) => {
  call.server.programs.functions.flush();
  propagate(call);
});

/** FUNCTION LIST [LIBRARYNAME pattern] [WITHCODE] */
export const functionList: TsHandler = ({ server }, args) => {
  let pattern: string | undefined;
  let withCode = false;
  for (let i = 2; i < args.length; i++) {
    const word = args[i]!.toLowerCase();
    if (word === 'withcode' && !withCode) {
      withCode = true;
    } else if (word === 'libraryname' && pattern === undefined) {
      pattern = args[++i];
      if (pattern === undefined) return new ErrorReply('ERR library name argument was not given');
    } else {
      return new ErrorReply(`ERR Unknown argument ${args[i]}`);
    }
  }
  const libraries = server.programs.functions.libraries.filter(
    ({ name }) => pattern === undefined || globMatch(pattern, name, { ignoreCase: true }),
  );
  return libraries.map(({ name, engine, functions, source }) => {
    const fields: [string, Reply][] = [
      ['library_name', name],
      ['engine', engine.name],
      [
        'functions',
        functions.map(
          (one) =>
            new MapReply([
              ['name', one.name],
              ['description', one.description],
              ['flags', new SetReply(one.flags.map((flag) => new Status(flag)))],
            ]),
        ),
      ],
    ];
    if (withCode) fields.push(['library_code', source]);
    return new MapReply(fields);
  });
};

export const functionStats: TsHandler = ({ server }) => {
  const { execution, functions } = server.programs;
  const { running } = execution;
  const all = functions.libraries;
  // Valkey clients expect only Lua here, so another engine is listed only if it has a library.
  const shown = functions.engines.filter((engine, i) => i === 0 || all.some((one) => one.engine === engine));
  const engines = shown.map((engine): [string, Reply] => {
    const libraries = all.filter((library) => library.engine === engine);
    const count = libraries.reduce((sum, library) => sum + library.functions.length, 0);
    return [
      engine.name,
      new MapReply([
        ['libraries_count', libraries.length],
        ['functions_count', count],
      ]),
    ];
  });
  return new MapReply([
    [
      'running_script',
      running?.kind === 'function'
        ? new MapReply([
            ['name', running.name],
            ['command', server.native.scripts.calledBy()!],
            ['duration_ms', server.native.scripts.durationMs()],
          ])
        : null,
    ],
    ['engines', new MapReply(engines)],
  ]);
};

export const functionDump: TsHandler = ({ server }) => server.native.scripts.dump();

/** FUNCTION RESTORE payload [FLUSH|APPEND|REPLACE] */
export const functionRestore: TsHandler = (call, args) =>
  loading(() => {
    const policy = (args[3] ?? 'append').toLowerCase();
    if (args.length > 4) return syntaxError('FUNCTION', args[1]!);
    if (policy !== 'flush' && policy !== 'append' && policy !== 'replace') {
      return new ErrorReply(
        'ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.',
      );
    }
    const sources = call.server.native.scripts.parseDump(args[2]!);
    if (typeof sources === 'string') return new ErrorReply(`ERR ${sources}`);
    call.server.programs.functions.restore(sources, policy satisfies RestorePolicy);
    // Valkey 9.1 refuses a payload with the RDB version of another product or a later release. So instead of
    // such a payload, replicas get a dump of the resulting libraries in our own RDB version.
    const { native, replication } = call.server;
    const version = Buffer.from(args[2]!.slice(-10), 'latin1').readUInt16LE();
    native.replication.noteNeeds(needsOf(call, sources) | (version < 12 ? 0 : REPLICA_FEATURE['valkey-9']));
    if (version < 12 || version === 80 || replication.following) propagate(call);
    else native.cluster.propagate(['FUNCTION', 'RESTORE', native.scripts.dump(), 'FLUSH']);
    return OK;
  });
