/** A Lua 5.1 state as Valkey's scripts see it: its globals, and the loading and running of chunks. */

import { compileUncached } from '../compile-uncached.js';
import { isRangeError } from '../range-error.js';
import { checked, reserve, useMemoryCheck } from './allocation.js';
import type { CallFrames } from './call-frames.js';
import { type ChunkKind, compile, type IMPORTS } from './compiler.js';
import { abandonCoroutine, coroutineLibrary } from './coroutine.js';
import * as iteration from './iteration.js';
import { displayName } from './lexer.js';
import { baseFunctions, errorAt } from './lib-base.js';
import { bitLibrary } from './lib-bit.js';
import { cjsonLibrary } from './lib-cjson.js';
import { cmsgpackLibrary } from './lib-cmsgpack.js';
import { mathLibrary, power } from './lib-math.js';
import { osLibrary } from './lib-os.js';
import { stringLibrary } from './lib-string.js';
import { structLibrary } from './lib-struct.js';
import { tableLibrary } from './lib-table.js';
import { checkFunction, checkString, raise, toText, useCallSites } from './library.js';
import * as operations from './operations.js';
import { parse } from './parser.js';
import { callSite, caught, protectedCalls, restoreStackTraces, scriptName } from './positions.js';
import type { LiteralMapper } from './syntax.js';
import { LuaTable } from './table.js';
import { constructorSizes } from './table-shape.js';
import * as tailCalls from './tail-calls.js';
import { type LiteralValues, literalBytes, Templates } from './templates.js';
import { all, first, LuaError, type LuaFunction, type LuaResult, type LuaValue, NOTHING } from './value.js';

operations.stringMetatable.set('__index', stringLibrary());
operations.stringMetatable.isReadonly = true;

useCallSites(callSite);

export interface LuaOptions {
  /** Called about every ten thousand steps (loop iterations, calls). It stops the script by throwing ScriptStopped. */
  readonly onTick?: () => void;
}

const STEPS = 10_000;
/** loadstring names a chunk after its source, of which messages show only the start. */
const MAX_CHUNK_NAME = 4096;

const CHUNK_PARAMETERS = ['imports', 'globals', 'tick', 'chunkName', 'literals'];

/**
 * How to compile a chunk. For debugging, this is the CallFrames to which the chunk reports its lines and
 * calls.
 */
type ChunkMode = Exclude<ChunkKind, 'debugged'> | CallFrames;

/** Compiled code that is not yet bound to globals and literals. */
type Chunk = (globals: LuaTable, tick: () => number, literals?: LiteralValues) => LoadedChunk;

const imports: Readonly<Record<(typeof IMPORTS)[number], unknown>> = {
  ...operations,
  ...iteration,
  ...tailCalls,
  checked,
  constructorSizes,
  errorAt,
  LuaTable,
  NOTHING,
  power,
};

/** The function of a whole source text. */
export interface LoadedChunk extends LuaFunction {
  /**
   * The heap used by the generated JavaScript and its line table. Bytecode is not counted, because V8 creates
   * and discards it at any time.
   */
  readonly compiledBytes: number;
  /** Drops the values that a run of a script has left in hoisted variables. */
  readonly release?: () => void;
}

/** The heap of V8's objects for an empty chunk, measured on Node 20. */
const CHUNK_BYTES = 1000;

/** The script that is running. Runs do not overlap, even those of several servers in one thread. */
let runningScript: LoadedChunk | undefined;

export function beginScript(main: LoadedChunk): void {
  runningScript = main;
}

export function endScript(): void {
  runningScript?.release?.();
  runningScript = undefined;
}

/**
 * Resets the runtime state that scripts share, after a script was terminated without running its `finally`
 * blocks.
 */
export function recoverFromTermination(): void {
  endScript();
  abandonCoroutine();
  restoreStackTraces();
  protectedCalls.depth = 0;
  useMemoryCheck(undefined);
}

export class LuaState {
  readonly globals = new LuaTable();
  readonly #tick: () => number;
  readonly #libraries = {
    bit: bitLibrary(),
    cjson: cjsonLibrary(),
    cmsgpack: cmsgpackLibrary(),
    coroutine: coroutineLibrary(),
    math: mathLibrary(),
    os: osLibrary(),
    string: operations.stringMetatable.getField('__index') as LuaTable,
    struct: structLibrary(),
    table: tableLibrary(),
  };
  /** Whether any script has mentioned coroutines. If so, code from loadstring or load may run inside one. */
  #coroutines = false;

  constructor({ onTick }: LuaOptions = {}) {
    this.#tick = () => {
      onTick?.();
      return STEPS;
    };
    this.install(this.globals);
  }

  /** Installs the standard globals in a table. Code from loadstring or load gets the same table. */
  install(globals: LuaTable): void {
    for (const [name, value] of Object.entries(baseFunctions)) globals.set(name, value);
    for (const [name, library] of Object.entries(this.#libraries)) {
      library.isReadonly = true;
      globals.set(name, library);
    }
    globals.set('_G', globals);
    globals.set('_VERSION', 'Lua 5.1');
    globals.set('loadstring', (...args: LuaValue[]) => this.#loadString(args, globals));
    globals.set('load', (...args: LuaValue[]) => this.#loadPieces(args, globals));
  }

  /**
   * Compiles a reusable chunk. As in Lua, `chunkName` starts with = or @ unless it is the source itself: "@user_script" appears
   * as user_script in messages. `env` replaces the globals. Throws a LuaError if the source does not compile. With `frames`, it
   * is compiled for debugging, which is slow.
   */
  load(source: string, chunkName: string, env: LuaTable = this.globals, frames?: CallFrames): LoadedChunk {
    return this.#compile(source, chunkName, env, source.includes('coroutine'), frames);
  }

  /** Like load(), but the result can be bound to several environments. They share the code and no state. */
  prepare(source: string, chunkName: string): (env: LuaTable) => LoadedChunk {
    const coroutines = source.includes('coroutine');
    this.#coroutines ||= coroutines;
    const chunk = compileChunk(source, chunkName, coroutines, 'plain');
    return (env) => chunk(env, this.#tick);
  }

  /**
   * Returns a load() for scripts (ChunkKind), which compiles only once for sources that differ in their literals alone.
   */
  templateLoader(chunkName: string): (source: string) => LoadedChunk {
    const templates = new Templates((source, mapLiteral) =>
      compileChunk(source, chunkName, false, 'script', mapLiteral),
    );
    return (source) => {
      if (source.includes('coroutine')) return this.#compile(source, chunkName, this.globals, true, 'script');
      const { code, literals } = templates.get(source);
      return code(this.globals, this.#tick, literals);
    };
  }

  #compile(
    source: string,
    chunkName: string,
    env: LuaTable,
    coroutines: boolean,
    mode: ChunkMode = 'plain',
  ): LoadedChunk {
    if (coroutines) this.#coroutines = true;
    return compileChunk(source, chunkName, coroutines, mode)(env, this.#tick);
  }

  /** Runs a function. Throws a LuaError, or ScriptStopped. */
  run(fn: LuaFunction, args: readonly LuaValue[] = []): readonly LuaValue[] {
    try {
      return all(fn(...args));
    } catch (error) {
      throw caught(error);
    }
  }

  #loadString(args: readonly LuaValue[], globals: LuaTable): LuaResult {
    const source = checkString(args[0], 1, 'loadstring', args.length);
    const name = args[1] === undefined ? source : checkString(args[1], 2, 'loadstring', args.length);
    try {
      return this.#compileAgain(source, name, globals);
    } catch (error) {
      return [undefined, caught(error).value];
    }
  }

  #loadPieces(args: readonly LuaValue[], globals: LuaTable): LuaResult {
    const reader = checkFunction(args[0], 1, 'load', args.length);
    const name = args[1] === undefined ? '=(load)' : checkString(args[1], 2, 'load', args.length);
    try {
      return this.#compileAgain(read(reader, this.#tick), name, globals);
    } catch (error) {
      return [undefined, caught(error).value];
    }
  }

  /** Compiles source that a script passed to loadstring or load. */
  #compileAgain(source: string, name: string, globals: LuaTable): LuaFunction {
    return this.#compile(
      source,
      name.slice(0, MAX_CHUNK_NAME),
      globals,
      this.#coroutines || source.includes('coroutine'),
    );
  }
}

function compileChunk(
  source: string,
  chunkName: string,
  coroutines: boolean,
  mode: ChunkMode,
  mapLiteral?: LiteralMapper,
): Chunk {
  try {
    // String constants are copied several times on their way into the generated code.
    reserve(4 * source.length);
    const isDebugged = typeof mode === 'object';
    const compiled = compile(
      parse(source, chunkName, mapLiteral),
      coroutines,
      isDebugged ? 'debugged' : mode,
    );
    const filename = scriptName(chunkName, compiled.sites);
    const bind = compileUncached(compiled.source, CHUNK_PARAMETERS, { filename });
    const imported = isDebugged ? { ...imports, enter: mode.enter } : imports;
    const codeBytes = CHUNK_BYTES + compiled.source.length + filename.length;
    return (globals, tick, literals = []) => {
      const main = bind(imported, globals, tick, chunkName, literals);
      main.compiledBytes = codeBytes + literalBytes(literals);
      return main;
    };
  } catch (error) {
    if (!isRangeError(error)) throw error;
    throw new LuaError(`${displayName(chunkName)}: function or expression too complex`);
  }
}

/** Concatenates the pieces that a reader function of load() returns, until it signals the end. */
function read(reader: LuaFunction, tick: () => void): string {
  let source = '';
  for (;;) {
    const piece = first(reader());
    if (piece === undefined || piece === '') return source;
    source = checked(source + (toText(piece) ?? raise('reader function must return a string')));
    // Count a step, so that a reader that never ends can be stopped.
    tick();
  }
}
