/** Hands the compiler's output to V8, and binds the result to the runtime. */

import { compileUncached } from '../compile-uncached.js';
import { isRangeError } from '../range-error.js';
import { checked, reserve } from './allocation.js';
import type { CallFrames } from './call-frames.js';
import type { IMPORTS } from './chunk-scope.js';
import { type ChunkKind, compile } from './compiler.js';
import * as iteration from './iteration.js';
import type { Compiled } from './layout.js';
import { displayName } from './lexer.js';
import { errorAt } from './lib-base.js';
import { power } from './lib-math.js';
import * as operations from './operations.js';
import { parse } from './parser.js';
import { scriptName } from './positions.js';
import type { LiteralMapper } from './syntax.js';
import { LuaTable } from './table.js';
import { constructorSizes } from './table-shape.js';
import * as tailCalls from './tail-calls.js';
import { type LiteralValues, literalBytes } from './templates.js';
import { LuaError, type LuaFunction, NOTHING } from './value.js';

const CHUNK_PARAMETERS = ['imports', 'globals', 'tick', 'chunkName', 'literals', 'defer'];

/** The heap of V8's objects for an empty chunk, measured on Node 26. */
export const CHUNK_BYTES = 1000;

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

/**
 * How to compile a chunk. For debugging, this is the CallFrames to which the chunk reports its lines and
 * calls.
 */
export type ChunkMode = Exclude<ChunkKind, 'debugged'> | CallFrames;

/** The function of a whole source text. */
export interface LoadedChunk extends LuaFunction {
  /** See Code.bytes. It includes the literals. */
  compiledBytes: number;
  /** Drops the values that a run of a script has left in hoisted variables. */
  readonly release?: () => void;
}

/**
 * Called by compiled code to create the closure of a deferred function.
 * @param index into CompiledChunk.deferred
 * @param upvalues reads the variables that the function shares, which may be set only after this call
 */
export type Defer = (stub: LuaFunction, index: number, upvalues: () => unknown[]) => LuaFunction;

/** Compiled code that is not yet bound to globals. `Result` is what its generated source returns. */
export interface Code<Result> {
  bind(globals: LuaTable, tick: () => number, literals: LiteralValues, defer?: Defer): Result;
  /**
   * The heap used by the generated JavaScript and its line table. Bytecode is not counted, because V8 creates
   * and discards it at any time.
   */
  readonly bytes: number;
}

export function compileInV8<Result>(
  compiled: Compiled,
  chunkName: string,
  frames?: CallFrames,
): Code<Result> {
  const filename = scriptName(chunkName, compiled.sites);
  const run = compileUncached(compiled.source, CHUNK_PARAMETERS, { filename });
  const imported = frames === undefined ? imports : { ...imports, enter: frames.enter };
  return {
    bind: (globals, tick, literals, defer) => run(imported, globals, tick, chunkName, literals, defer),
    bytes: CHUNK_BYTES + compiled.source.length + filename.length,
  };
}

/** Runs the translation of a source. Throws a LuaError if memory or the stack is too small for it. */
export function translating<T>(source: string, chunkName: string, translate: () => T): T {
  try {
    // String constants are copied several times on their way into the generated code.
    reserve(4 * source.length);
    return translate();
  } catch (error) {
    if (!isRangeError(error)) throw error;
    throw new LuaError(`${displayName(chunkName)}: function or expression too complex`);
  }
}

/** Translates a whole source at once. The result binds it to globals and literals. */
export function compileChunk(
  source: string,
  chunkName: string,
  coroutines: boolean,
  mode: ChunkMode,
  mapLiteral?: LiteralMapper,
): (globals: LuaTable, tick: () => number, literals?: LiteralValues) => LoadedChunk {
  return binderOf(
    translating(source, chunkName, () => {
      const main = parse(source, chunkName, mapLiteral);
      return typeof mode === 'object'
        ? compileInV8(compile(main, coroutines, 'debugged'), chunkName, mode)
        : compileInV8(compile(main, coroutines, mode), chunkName);
    }),
  );
}

/** A function of its own, so that the closure does not keep the source alive. */
function binderOf(code: Code<LoadedChunk>): ReturnType<typeof compileChunk> {
  return (globals, tick, literals = []) => {
    const main = code.bind(globals, tick, literals);
    main.compiledBytes = code.bytes + literalBytes(literals);
    return main;
  };
}
