/** The `server` table, also called `redis`: the server API for Lua. Names, checks and messages are Valkey's. */

import { createHash } from 'node:crypto';
import { formatDouble, type RespVersion } from '../../base/reply.js';
import { versionNumber } from '../../base/valkey-versions.js';
import { REDIS_VERSION, VALKEY_VERSION } from '../../base/version.js';
import { apply } from '../../native/joined.js';
import type { ReplyValue } from '../../native/scripts.js';
import { BYTE_COPIES, type HasRoom } from '../copies.js';
import type { Uncounted } from '../program.js';
import { reserve } from './allocation.js';
import { HugeString } from './huge-string.js';
import { cString } from './lexer.js';
import { toText } from './library.js';
import { specialText } from './number-text.js';
import { raised } from './positions.js';
import { errorTable, luaOf } from './replies.js';
import { LuaTable } from './table.js';
import { LuaError, type LuaFunction, type LuaValue, type Position } from './value.js';

/** The server operations behind the functions of the `server` table. */
export interface ScriptCalls {
  readonly call: (...argv: string[]) => ReplyValue;
  readonly hasRoom: HasRoom;
  readonly uncounted: Uncounted;
  setResp(version: RespVersion): void;
  /** Selects where later writes propagate: 1 for the AOF, 2 for replicas, 3 for both. */
  replicateTo(targets: number): void;
  /** level: 0 debug to 3 warning. */
  log(level: number, message: string): void;
  /** Whether the client that called the script may run the command; undefined if there is no such command. */
  mayRun(argv: readonly string[]): boolean | undefined;
}

/** The debugger functions that a script can call. */
export interface DebugFunctions {
  /** Stops after the running line; false: there is no debugger. */
  readonly breakpoint: () => boolean;
  /** Implements server.debug(): appends its arguments to the debugger's log. */
  readonly debug: LuaFunction;
}

const NO_DEBUGGER: DebugFunctions = { breakpoint: () => false, debug: () => [] };

/** Raises an error table, which ends the script or the function under pcall. */
function fail(text: string): never {
  throw raised(errorTable(text), 1);
}

const NO_ARGUMENTS = 'ERR Please specify at least one argument for this call';
const BAD_ARGUMENTS = 'ERR Command arguments must be strings or integers';

const CONSTANTS: Readonly<Record<string, LuaValue>> = {
  LOG_DEBUG: 0,
  LOG_VERBOSE: 1,
  LOG_NOTICE: 2,
  LOG_WARNING: 3,
  REDIS_VERSION,
  REDIS_VERSION_NUM: versionNumber(REDIS_VERSION),
  SERVER_NAME: 'valkey',
  VALKEY_VERSION,
  VALKEY_VERSION_NUM: versionNumber(VALKEY_VERSION),
};

const REPLICATION: Readonly<Record<string, LuaValue>> = {
  REPL_ALL: 3,
  REPL_AOF: 1,
  REPL_NONE: 0,
  REPL_REPLICA: 2,
  REPL_SLAVE: 2,
};

function tableOf(...parts: Readonly<Record<string, LuaValue>>[]): LuaTable {
  const table = new LuaTable();
  for (const part of parts) for (const [name, value] of Object.entries(part)) table.setField(name, value);
  return table;
}

export class ServerApi {
  /** The protocol of call()'s replies. Each run starts with 2. */
  #resp: RespVersion = 2;
  readonly #functions: Readonly<Record<string, LuaFunction>>;

  constructor(private readonly calls: ScriptCalls) {
    this.#functions = {
      call: this.#caller(true),
      pcall: this.#caller(false),
      acl_check_cmd: (...args: LuaValue[]) => {
        if (args.length === 0) fail(NO_ARGUMENTS);
        const argv = args.some((value) => value instanceof HugeString) ? null : commandOf(args);
        if (argv === null) fail(BAD_ARGUMENTS.replace('Command arguments', 'server.acl_check_cmd arguments'));
        const allowed = calls.mayRun(argv);
        if (allowed === undefined) fail('ERR Invalid command passed to server.acl_check_cmd()');
        return allowed;
      },
      error_reply: (text: LuaValue, ...more: LuaValue[]) => {
        if (typeof text !== 'string' || more.length > 0)
          return errorTable('ERR wrong number or type of arguments');
        return tableOf({ err: errorText(text) });
      },
      status_reply: (text: LuaValue, ...more: LuaValue[]) =>
        typeof text === 'string' && more.length === 0
          ? tableOf({ ok: text })
          : errorTable('ERR wrong number or type of arguments'),
      log: this.#log,
      setresp: (...args: LuaValue[]) => {
        if (args.length !== 1) fail('ERR server.setresp() requires one argument.');
        const version = Number(args[0]);
        if (version !== 2 && version !== 3) fail('ERR RESP version must be 2 or 3.');
        this.#resp = version;
        calls.setResp(version);
        return [];
      },
      set_repl: (...args: LuaValue[]) => {
        if (args.length !== 1) fail('ERR server.set_repl() requires one argument.');
        const targets = Number(args[0]);
        if (!Number.isInteger(targets) || targets < 0 || targets > 3) {
          fail('ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.');
        }
        calls.replicateTo(targets);
        return [];
      },
      sha1hex: (...args: LuaValue[]) => {
        if (args.length !== 1) fail('ERR wrong number of arguments');
        const [text] = args;
        if (text instanceof HugeString) return createHash('sha1').update(text.bytes).digest('hex');
        return createHash('sha1')
          .update(toText(text) ?? '', 'latin1')
          .digest('hex');
      },
    };
  }

  get resp(): RespVersion {
    return this.#resp;
  }

  /** Called at the start of each run. */
  reset(): void {
    this.#resp = 2;
  }

  /** The table for EVAL scripts, including the functions that only they have. */
  scripts(debugging: DebugFunctions = NO_DEBUGGER): LuaTable {
    // Scripts always use effects replication.
    return tableOf(CONSTANTS, REPLICATION, this.#functions, { replicate_commands: () => true, ...debugging });
  }

  /** The table for a library's functions while they run. */
  functions(): LuaTable {
    return tableOf(CONSTANTS, REPLICATION, this.#functions);
  }

  /** The table for a library while it is loading. */
  loading(register: LuaFunction): LuaTable {
    return tableOf(CONSTANTS, { log: this.#log, register_function: register });
  }

  readonly #log = (...args: LuaValue[]) => {
    if (args.length < 2) fail('ERR server.log() requires two arguments or more.');
    const [level, ...parts] = args;
    if (typeof level !== 'number') fail('ERR First argument must be a number (log level).');
    if (level < 0 || level > 3) fail('ERR Invalid log level.');
    const text = parts.map(toText).filter((part) => part !== undefined);
    reserve(text.reduce((bytes, part) => bytes + part.length, 0));
    this.calls.log(Math.floor(level), text.join(' '));
    return [];
  };

  #caller(raises: boolean): LuaFunction {
    const { call } = this.calls;
    const resp = () => this.#resp;
    return function (this: Position | number | undefined, ...args: LuaValue[]) {
      let reply: ReplyValue;
      const argv = commandOf(args);
      if (argv === null) reply = { err: BAD_ARGUMENTS };
      else if (argv.length === 0) reply = { err: NO_ARGUMENTS };
      else reply = apply(call, argv);
      if (typeof reply === 'string' || typeof reply === 'number') return reply;
      if (raises && reply !== null && typeof reply === 'object' && 'err' in reply) {
        if (typeof this === 'object' && this !== null && 'chunkName' in this)
          throw new LuaError(errorTable(reply.err), this);
        fail(reply.err);
      }
      return luaOf(reply, resp());
    };
  }
}

/** Numbers become text as Valkey writes them: whole ones without an exponent. */
const numberArgument = (value: number): string =>
  Number.isSafeInteger(value) ? `${value}` : Number.isNaN(value) ? specialText(value) : formatDouble(value);

/**
 * Formats the text of error_reply as a code and a message, without line breaks at its ends. A single word is
 * taken as the message, with the code ERR.
 */
function errorText(given: string): string {
  const text = cString(given.startsWith('-') ? given.slice(1) : given);
  const afterCode = text.indexOf(' ') + 1;
  if (afterCode === 0) return `ERR ${text}`;
  const isLineBreak = (at: number) => text[at] === '\r' || text[at] === '\n';
  let [start, end] = [afterCode, text.length];
  while (isLineBreak(start)) start++;
  while (end > start && isLineBreak(end - 1)) end--;
  return text.slice(0, afterCode) + text.slice(start, end);
}

/** Converts a call's arguments to strings in place. Returns null if one cannot be converted. */
function commandOf(args: LuaValue[]): string[] | null {
  let bytes = 0;
  for (let i = 0; i < args.length; i++) {
    const value = args[i];
    if (typeof value === 'string') bytes += value.length;
    else if (typeof value === 'number') args[i] = numberArgument(value);
    else if (value instanceof HugeString) {
      bytes += value.length;
      // The core takes a buffer in place of a string.
      (args as unknown[])[i] = value.bytes;
    } else return null;
  }
  // The core copies the arguments.
  reserve(bytes, (BYTE_COPIES - 1) * bytes);
  return args as string[];
}
