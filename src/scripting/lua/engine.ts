/** Scripts and function libraries in Lua. */

import { oneLine } from '../../base/bytes.js';
import type { RespVersion } from '../../base/reply.js';
import { openAddon } from '../../native/addon.js';
import type { EncodedReply, ProgramReply } from '../../native/scripts.js';
import { programFlags } from '../flags.js';
import {
  type CompiledLibrary,
  type CompiledScript,
  type FunctionEngine,
  LibraryError,
  type RegisteredFunction,
} from '../program.js';
import { isRangeError } from '../range-error.js';
import { useMemoryCheck } from './allocation.js';
import type { CallFrames } from './call-frames.js';
import type { LoadedChunk } from './chunk.js';
import { protect } from './globals.js';
import { HUGE_STRING_ERROR, HugeString } from './huge-string.js';
import { describe, raise, toText } from './library.js';
import { LibraryCode } from './library-code.js';
import { nameErrorInValkey } from './portability.js';
import { caught, currentPosition, raised } from './positions.js';
import { errorTable, ResultWriter } from './replies.js';
import { type DebugFunctions, type ScriptCalls, ServerApi } from './server-api.js';
import { beginScript, endScript, LuaState } from './state.js';
import { LuaTable } from './table.js';
import {
  LuaError,
  type LuaFunction,
  LuaObject,
  type LuaValue,
  type Position,
  ScriptStopped,
} from './value.js';

const placeOf = (position: Position | undefined): string =>
  position === undefined ? '' : ` script: on ${position.chunkName}:${position.line}.`;

/** The chunk name of scripts in error positions. */
export const SCRIPT_NAME = '@user_script';

/** Converts an uncaught error to a reply that includes where it was raised. */
function uncaught(error: unknown): EncodedReply {
  let text: string;
  let counted = false;
  if (error instanceof ScriptStopped) {
    text = `ERR ${error.message}${placeOf(error.position)}`;
  } else if (error instanceof LuaError) {
    const { value, position } = error;
    const err = value instanceof LuaTable ? value.getField('err') : undefined;
    counted = err !== undefined && (value as LuaTable).getField('ignore_error_stats_update') !== undefined;
    text =
      value instanceof LuaTable
        ? (toText(err) ?? 'ERR unknown error')
        : `ERR ${value instanceof HugeString ? HUGE_STRING_ERROR : describe(value)}`;
    text += placeOf(position);
  } else {
    throw error;
  }
  return { encoded: `${counted ? '!' : '-'}${oneLine(text)}\r\n` };
}

/** An error's message as the script would see it. */
export function messageOf(error: unknown): string {
  if (error instanceof ScriptStopped) return error.message;
  if (!(error instanceof LuaError)) throw error;
  const { value } = error;
  return toText(value instanceof LuaTable ? value.getField('err') : value) ?? 'unknown error';
}

/** Checks the syntax only, at a fraction of the cost of compileScript(). If false, that tells whether and why it is invalid. */
export const isCertainlyValid = (source: string): boolean =>
  openAddon().outlineLua(source, source.length) !== undefined;

/** The heap of a library's own globals, measured on Node 26. */
const GLOBALS_BYTES = 5700;

const ONLY_ON_LOAD = 'ERR server.register_function can only be called on FUNCTION LOAD command';

const tableOf = (list: readonly string[]): LuaTable => new LuaTable(list as unknown as LuaValue[]);

function entriesOf(table: LuaTable): [LuaValue, LuaValue][] {
  const entries: [LuaValue, LuaValue][] = [];
  for (let entry = table.next(undefined); entry !== undefined; entry = table.next(entry[0]))
    entries.push(entry);
  return entries;
}

const beforeZeroByte = (text: string): string => text.split('\0', 1)[0]!;

/** An argument name or flag of register_function, which Valkey compares as a C string and in any case. */
const keywordOf = (value: LuaValue): string =>
  typeof value === 'string' ? beforeZeroByte(value).toLowerCase() : '';

export class LuaEngine implements FunctionEngine {
  readonly name = 'LUA';
  readonly isText = false;
  readonly #api: ServerApi;
  /** The `server` table that the functions of all libraries share. */
  readonly #functionApi: LuaTable;
  readonly #scripts: LuaState;
  readonly #tick: () => void;
  #functionState: LuaState | undefined;
  readonly #loadScript: (source: string) => LoadedChunk;
  readonly #keysPlace;
  readonly #argvPlace;

  constructor(
    private readonly calls: ScriptCalls,
    onTick: () => void,
    debugging?: DebugFunctions,
  ) {
    this.#api = new ServerApi(calls);
    this.#functionApi = this.#api.functions();
    this.#functionApi.isReadonly = true;
    this.#tick = () => {
      try {
        onTick();
      } catch (error) {
        if (!(error instanceof ScriptStopped)) throw error;
        throw new ScriptStopped(error.message, currentPosition());
      }
    };
    this.#scripts = new LuaState({ onTick: this.#tick });
    this.#loadScript = this.#scripts.templateLoader(SCRIPT_NAME);
    const { globals } = this.#scripts;
    const server = this.#api.scripts(debugging);
    server.isReadonly = true;
    globals.set('server', server);
    globals.set('redis', server);
    // The places of KEYS and ARGV are filled for each run. Scripts cannot assign to these globals.
    this.#keysPlace = globals.pin('KEYS');
    this.#argvPlace = globals.pin('ARGV');
    protect(globals);
  }

  get #functions(): LuaState {
    this.#functionState ??= new LuaState({ onTick: this.#tick });
    return this.#functionState;
  }

  /** lua-enable-insecure-api: exposes getfenv, setfenv and newproxy. */
  allowInsecure(allowed: boolean): void {
    const { globals } = this.#scripts;
    const functions: Readonly<Record<string, LuaFunction>> = {
      getfenv: () => globals,
      newproxy: () => new LuaObject('userdata'),
      // A compiled function's environment is fixed.
      setfenv: () => raise("'setfenv' cannot change environment of given object"),
    };
    for (const [name, fn] of Object.entries(functions)) globals.setField(name, allowed ? fn : undefined);
  }

  /** Throws a LibraryError if the source does not compile. With `frames`, compiles it for debugging. */
  compileScript(source: string, frames?: CallFrames): CompiledScript {
    let main: LoadedChunk;
    try {
      main = this.#withMemoryCheck(() =>
        frames === undefined
          ? this.#loadScript(source)
          : this.#scripts.load(source, SCRIPT_NAME, undefined, frames),
      );
    } catch (error) {
      throw new LibraryError(`Error compiling script (new function): ${messageOf(error)}`);
    }
    return {
      compiledBytes: main.compiledBytes,
      run: (keys, args, resp) => {
        this.#setArguments(tableOf(keys), tableOf(args));
        beginScript(main);
        return this.#run(main, [], resp);
      },
    };
  }

  #setArguments(keys: LuaValue, argv: LuaValue): void {
    const { globals } = this.#scripts;
    globals.setPinned(this.#keysPlace, keys);
    globals.setPinned(this.#argvPlace, argv);
  }

  /** The protocol of replies that the script has chosen. */
  get resp(): RespVersion {
    return this.#api.resp;
  }

  global(name: string): LuaValue {
    return this.#scripts.globals.getField(name);
  }

  /** For the debugger: evaluates an expression or statements. Throws a LuaError or ScriptStopped. */
  evaluate(source: string): LuaValue {
    let fn: LuaFunction;
    try {
      fn = this.#scripts.load(`return ${source}`, '@ldb_eval');
    } catch {
      try {
        fn = this.#scripts.load(source, '@ldb_eval');
      } catch (error) {
        throw error instanceof LuaError ? new LuaError(`Error compiling code: ${messageOf(error)}`) : error;
      }
    }
    return this.#scripts.run(fn)[0];
  }

  #withMemoryCheck<T>(work: () => T): T {
    useMemoryCheck(this.calls.hasRoom);
    try {
      return work();
    } finally {
      useMemoryCheck(undefined);
    }
  }

  #run(fn: LuaFunction, args: readonly LuaValue[], resp: RespVersion): ProgramReply {
    this.#api.reset();
    useMemoryCheck(this.calls.hasRoom);
    try {
      const value = this.#scripts.run(fn, args)[0];
      return new ResultWriter(resp, this.#api.resp).write(value);
    } catch (error) {
      return uncaught(isRangeError(error) ? caught(error) : error);
    } finally {
      this.#setArguments(undefined, undefined);
      endScript();
      useMemoryCheck(undefined);
    }
  }

  loadLibrary(source: string): CompiledLibrary {
    let code: LibraryCode;
    try {
      code = new LibraryCode(source, '@user_function', this.calls.uncounted);
    } catch (error) {
      // Valkey stops reading at a zero byte, so its files can hold a library with anything after one.
      if (error instanceof LuaError && source.includes('\0')) return this.loadLibrary(beforeZeroByte(source));
      throw new LibraryError(`Error compiling function: ${messageOf(error)}`);
    }
    try {
      return this.#runLibrary(code);
    } finally {
      code.endLoad();
    }
  }

  #runLibrary(code: LibraryCode): CompiledLibrary {
    const registered = new Map<string, RegisteredFunction>();
    const names: (string | number)[] = [];
    // While a library is loading, it sees only the globals that it needs to register functions.
    const globals = new LuaTable();
    let loading = true;
    const server = this.#api.loading((...args: LuaValue[]) => {
      // The library may have stored register_function, to call it after loading.
      if (!loading) throw raised(errorTable(ONLY_ON_LOAD), 1);
      names.push(this.#register(registered, args));
      return [];
    });
    protect(server);
    globals.set('server', server);
    globals.set('redis', server);
    protect(globals);
    const main = this.#functions.bind(code, globals);
    try {
      this.#withMemoryCheck(() => this.#functions.run(main, []));
    } catch (error) {
      if (error instanceof LibraryError) throw error;
      const message = messageOf(error);
      throw new LibraryError(`Error registering functions: ${/^ERR /.test(message) ? '' : 'ERR '}${message}`);
    }
    loading = false;
    // After loading, its functions get the full set of globals.
    this.#functions.install(globals);
    globals.setField('server', this.#functionApi);
    globals.setField('redis', this.#functionApi);
    return {
      functions: [...registered.values()],
      compiledBytes: GLOBALS_BYTES + code.compiledBytes,
      errorInValkey: code.errorInValkey ?? nameErrorInValkey(names),
      usesValkeyNames: code.usesValkeyNames,
      loadAgain: () => this.#runLibrary(code),
    };
  }

  /** server.register_function(name, callback), or with a table of named arguments. Returns the name as given. */
  #register(registered: Map<string, RegisteredFunction>, args: readonly LuaValue[]): string | number {
    const fail = (text: string): never => {
      throw raised(errorTable(`ERR ${text}`), 1);
    };
    if (args.length < 1 || args.length > 2) fail('wrong number of arguments to server.register_function');
    let name: LuaValue;
    let callback: LuaValue;
    let description: string | null = null;
    let flags: string[] = [];
    if (args.length === 2) {
      [name, callback] = args;
      if (typeof name !== 'string' && typeof name !== 'number') {
        fail('first argument to server.register_function must be a string');
      }
      if (typeof callback !== 'function')
        fail('second argument to server.register_function must be a function');
    } else {
      const [named] = args;
      if (!(named instanceof LuaTable)) {
        fail(
          'calling server.register_function with a single argument is only applicable to Lua table (representing named arguments).',
        );
      }
      for (const [word, value] of entriesOf(named as LuaTable)) {
        const key = keywordOf(word);
        if (key === 'function_name') {
          if (typeof value !== 'string' && typeof value !== 'number') {
            fail('function_name argument given to server.register_function must be a string');
          }
          name = value;
        } else if (key === 'description') {
          if (typeof value !== 'string' && typeof value !== 'number') {
            fail('description argument given to server.register_function must be a string');
          }
          description = String(value);
        } else if (key === 'callback') {
          if (typeof value !== 'function') {
            fail('callback argument given to server.register_function must be a function');
          }
          callback = value;
        } else if (key === 'flags') {
          if (!(value instanceof LuaTable)) {
            fail('flags argument to server.register_function must be a table representing function flags');
          }
          // The list ends at its first nil.
          const items = [...(value as LuaTable).items, undefined];
          flags = items.slice(0, items.indexOf(undefined)).map(keywordOf);
          if (typeof programFlags(flags) !== 'number') fail('unknown flag given');
        } else {
          fail('unknown argument given to server.register_function');
        }
      }
      if (name === undefined) fail('server.register_function must get a function name argument');
      if (callback === undefined) fail('server.register_function must get a callback argument');
    }
    const text = String(name);
    if (!/^\w+$/.test(text)) {
      throw new LibraryError(
        'Function names can only contain letters, numbers, or underscores(_) and must be at least one character long',
      );
    }
    if (registered.has(text)) throw new LibraryError('Function already exists in the library');
    const fn = callback as LuaFunction;
    registered.set(text, {
      name: text,
      description,
      flags,
      run: (keys, argv, resp) => this.#run(fn.code ?? fn, [tableOf(keys), tableOf(argv)], resp),
    });
    return name as string | number;
  }
}
