/** One server's scripts and functions, and their execution. */
import { oneLine } from '../base/bytes.js';
import type { LogLevel } from '../base/log.js';
import type { RespVersion } from '../base/reply.js';
import type { Config } from '../config/config.js';
import { cut, cutDetached } from '../native/joined.js';
import type { ProgramReply } from '../native/scripts.js';
import { hasRoomForResult } from './copies.js';
import { Debugging, type DebuggingDependencies } from './debugging.js';
import { Execution } from './execution.js';
import { Functions } from './functions.js';
import { ownsHeap } from './heap.js';
import { JsFunctions } from './js-functions.js';
import { isCertainlyValid, LuaEngine } from './lua/engine.js';
import type { ScriptCalls } from './lua/server-api.js';
import { LibraryError, type NamedProgram, RESULT_TOO_LARGE } from './program.js';
import { ProgramTable } from './program-table.js';
import { RetainedMemory } from './retained-memory.js';
import { digestOf, Scripts } from './scripts.js';

const LEVELS: readonly LogLevel[] = ['debug', 'verbose', 'notice', 'warning'];
const TO_AOF = 1;
const MAX_LOG_BYTES = 64 * 1024;
const HEAP_FULL =
  '-OOM the JavaScript heap is full, or an array is too long. FUNCTION DELETE or FUNCTION FLUSH frees the variables of libraries.\r\n';

const MIN_EVAL_MEMORY = 128 * 1024;

/** maxmemory-scripts in bytes. A negative value is a percentage of maxmemory. */
function evalMemoryLimit(config: Config): number {
  const value = config.int('maxmemory-scripts');
  const bytes = value < 0 ? (config.int('maxmemory') * -value) / 100 : value;
  return bytes === 0 ? Infinity : Math.max(bytes, MIN_EVAL_MEMORY);
}

export class Programs {
  readonly retained: RetainedMemory;
  readonly execution: Execution;
  readonly scripts: Scripts;
  readonly functions: Functions;
  readonly debugging: Debugging;

  readonly #table: ProgramTable;

  constructor(deps: DebuggingDependencies, hasJournal: () => boolean = () => false) {
    const { native, log } = deps;
    this.retained = new RetainedMemory(native);
    this.execution = new Execution(deps, this.retained);
    if (ownsHeap()) native.scripts.growHeap();
    const calls: ScriptCalls = {
      call: native.scripts.bytesCaller(),
      setResp: (version) => native.scripts.setResp(version),
      // The journal must have all that a snapshot would have.
      replicateTo: (targets) => native.scripts.replicateTo(hasJournal() ? targets | TO_AOF : targets),
      log: (level, message) =>
        log.write(LEVELS[level]!, Buffer.from(message.slice(0, MAX_LOG_BYTES), 'latin1')),
      hasRoom: this.execution.hasRoom,
      uncounted: this.execution.uncounted,
      mayRun: (argv) => native.scripts.mayRun(argv),
    };
    // Created on first use, because its globals and libraries would add to every start.
    let luaEngine: LuaEngine | undefined;
    const configure = () => luaEngine?.allowInsecure(deps.config.bool('lua-enable-insecure-api'));
    const lua = (): LuaEngine => {
      if (luaEngine !== undefined) return luaEngine;
      luaEngine = new LuaEngine(calls, this.execution.tick);
      configure();
      return luaEngine;
    };
    deps.config.onChange((names) => {
      if (names.includes('lua-enable-insecure-api')) configure();
    });
    this.debugging = new Debugging(deps, calls, this.execution);
    this.#table = new ProgramTable(native);
    this.scripts = new Scripts(this.#table, this.retained, {
      isCertainlyValid,
      compile: (source) => this.execution.compile('script', () => lua().compileScript(source)),
    });
    const limit = () => this.scripts.limitEvaluated(evalMemoryLimit(deps.config));
    limit();
    deps.config.onChange((names) => {
      if (names.includes('maxmemory-scripts') || names.includes('maxmemory')) limit();
    });
    const js = new JsFunctions(
      {
        call: native.scripts.textCaller(),
        // Lazy: only JavaScript libraries need the command names.
        get words() {
          return native.scripts.commandNames();
        },
        log: calls.log,
        sha1hex: digestOf,
      },
      this.execution,
      () => deps.config.choice('js-functions-enabled'),
    );
    this.functions = new Functions(native, log, deps.commands, this.#table, this.execution, this.retained, [
      { name: 'LUA', isText: false, loadLibrary: (source) => lua().loadLibrary(source) },
      js,
    ]);
  }

  /** Called from the server's cron. */
  tick(): void {
    this.scripts.trim();
    this.functions.retryFailed();
    this.retained.tick(this.functions.libraries.some(({ engine }) => engine.isText));
  }

  /** For NativeCallbacks.program. */
  run(
    number: number,
    clientId: number,
    resp: RespVersion,
    keys: number,
    count: number,
    joined: string,
    ends: Int32Array,
  ): ProgramReply {
    let program: NamedProgram;
    try {
      program = number < 0 ? this.#evaluate(clientId, joined.slice(0, ends[0])) : this.#find(number);
    } catch (error) {
      if (!(error instanceof LibraryError)) throw error;
      return { encoded: `-ERR ${oneLine(error.message)}\r\n` };
    }
    // Skip the source and the number of keys, if the arguments include them.
    const first = number < 0 ? 2 : 0;
    // A library can keep values between calls, but a script cannot. So only a function is refused when the
    // heap is full, and only its strings must be fit to outlive the command.
    const isFunction = program.kind === 'function';
    if (isFunction && this.retained.isHeapFull()) return { encoded: HEAP_FULL };
    const strings = isFunction ? cutDetached : cut;
    const { execution } = this;
    execution.begin(program);
    try {
      const split = first + keys;
      const result = program.program.run(
        strings(joined, ends, first, split),
        strings(joined, ends, split, count),
        resp,
      );
      return hasRoomForResult(result, program.isText ?? false, execution.hasRoom) ? result : RESULT_TOO_LARGE;
    } finally {
      execution.end();
    }
  }

  #find(number: number): NamedProgram {
    const program = this.#table.at(number);
    return program.kind === 'script' ? this.scripts.use(number) : program;
  }

  #evaluate(clientId: number, source: string): NamedProgram {
    return this.debugging.expects(clientId)
      ? this.debugging.program(clientId, source)
      : this.scripts.evaluate(source);
  }
}
