/**
 * Function libraries in JavaScript. Each has its own V8 context (realm.ts), which exchanges only primitives with the server
 * (boundary.ts), and is instrumented so that its functions can be stopped (instrument.ts).
 */
import { setFlagsFromString } from 'node:v8';
import { type Context, createContext } from 'node:vm';
import { openAddon } from '../../native/addon.js';
import { ARGUMENTS_IN_PLACE, apply } from '../../native/joined.js';
import type { CommandArgument, ReplyValue } from '../../native/scripts.js';
import { compileUncached } from '../compile-uncached.js';
import { CHECKED_LENGTH, hasRoomForText } from '../copies.js';
import { programFlags } from '../flags.js';
import { ScriptStopped } from '../lua/value.js';
import type { Supervision } from '../program.js';
import { isRangeError } from '../range-error.js';
import { BoundaryError, exportToLibrary, importFromLibrary, type Primitive } from './boundary.js';
import { escapeForbiddenKeywords, instrument, RESERVED } from './instrument.js';
import { type HostApi, type LibraryApi, type Program, realm } from './realm.js';
import { ReplyCursor, ResultBuilder } from './values.js';

/** Steps before a call's first clock check. realm.ts schedules the later ones. */
const FIRST_STEPS = 8;
/**
 * The longest string that a library may split into an array. A V8 array holds at most 2^27 elements. The
 * limit allows for up to three elements per two characters, and for an array that grows by doubling.
 */
const MAX_PARTS = 2 ** 25;
/**
 * After this many backtracks V8 switches to its linear-time engine, if that supports the expression. That engine is many times
 * slower, and differs for a quantified group that can match ''. V8's default of 50,000 is reached by one pass over a long text.
 */
const MAX_BACKTRACKS = 2 ** 24;
/** Up to this length, scanning a string for non-ASCII characters is cheaper than a call into Node. */
const SHORT = 48;
const MAX_LOG_LENGTH = 64 * 1024;
const NO_STRINGS: readonly string[] = [];

/** The server API that libraries can use. */
export interface JsHost {
  /**
   * Runs a command as the calling client. All errors (unknown command, no permission, a write in a read-only function) are
   * returned as replies.
   */
  readonly call: (...argv: CommandArgument[]) => ReplyValue;
  /** Command names. call() accepts an index into this list in place of the name. */
  readonly words: readonly string[];
  /** level: 0 debug, 1 verbose, 2 notice, 3 warning. The message is bytes. */
  log(level: number, message: string): void;
  sha1hex(bytes: string): string;
}

export interface JsFunction {
  readonly name: string;
  /** As FUNCTION LIST shows them, such as `no-writes`. */
  readonly flags: readonly string[];
  readonly description: string | null;
  /**
   * The function's errors are returned as replies. Keys, arguments and a top-level string result are text; strings inside any
   * other reply are bytes.
   * @throws whatever the engine's tick threw to stop the function
   */
  run(keys: readonly string[], args: readonly string[]): ReplyValue;
}

export class JsEngine {
  /**
   * @param supervision its tick is called about every millisecond while a library's code runs. An exception from it stops the
   * code, which cannot catch it, and propagates out of run().
   */
  constructor(private readonly supervision: Supervision) {}

  /**
   * @param source the bytes that the client sent, with the first line, `#!js name=…`
   * @throws an Error that says why the library cannot be loaded; its message is bytes, too
   */
  loadLibrary(name: string, source: string, host: JsHost): JsFunction[] {
    setFlagsFromString(`--regexp-backtracks-before-fallback=${MAX_BACKTRACKS}`);
    setFlagsFromString('--enable-experimental-regexp-engine-on-excessive-backtracks');
    // The memory checks do not stop this path, which can write gigabytes.
    setFlagsFromString('--no-json-stringify-fast-path');
    const { textOf, bytesOf } = openAddon();
    try {
      return this.supervision
        .uncounted(() => new Library(name, textOf(source), host, this.supervision))
        .load();
    } catch (error) {
      throw new Error(bytesOf((error as Error).message));
    }
  }
}

interface Stop {
  readonly cause: unknown;
}

/** The library whose function is running. */
let running: Library | null = null;

/**
 * Frees what a function held when the watchdog terminated it, such as the beginning of its result.
 *
 * V8 lists the arrays that a context is joining, and takes one on that list for a cycle, which joins to ''. A termination
 * clears the list of the current context only. If that was the server's, below an element's toString(), the library's arrays
 * would stay listed. So a second termination follows in the library's context.
 * @param terminate calls a function and has the watchdog terminate it
 */
export function releaseRunningLibrary(terminate: (spin: () => never) => void): void {
  if (running === null) return;
  const { spin } = running;
  running.release();
  terminate(spin);
}

class Library {
  readonly spin: () => never;
  readonly #functions: JsFunction[] = [];
  readonly #api: LibraryApi;
  readonly #replies = new ReplyCursor();
  readonly #result = new ResultBuilder((text) => this.#bytesOf(text));
  /** Why the last call was stopped, if it was. */
  #stop: Stop | null = null;
  #keys = NO_STRINGS;
  #args = NO_STRINGS;
  /** The arguments of a long command, while the library passes them. */
  #argv: CommandArgument[] = [];

  /** Compiles the library, and runs none of its code. */
  constructor(
    name: string,
    source: string,
    private readonly host: JsHost,
    private readonly supervision: Supervision,
  ) {
    const program = instrument(name, source);
    const context = createContext(Object.create(null), {
      name: `library ${name}`,
      codeGeneration: { strings: false, wasm: false },
      // A separate queue that is never drained: if a library does get hold of a promise, its jobs never run.
      microtaskMode: 'afterEvaluate',
    });
    const compile = (text: string): unknown => evaluator(name, text, context)();
    const create = compile(`(${realm})`) as typeof realm;
    const { names, link, spin } = create(
      name,
      exportToLibrary(this.#hostApi()),
      JSON.stringify(host.words),
      MAX_PARTS,
    );
    this.spin = spin;
    const wrapped = surrounding(program, names);
    // Compiled for its syntax errors only. In the library's context they would have no line.
    evaluator(name, escapeForbiddenKeywords(wrapped));
    this.#api = importFromLibrary(link(compile(wrapped) as () => Program));
  }

  /** Runs the top-level code. */
  load(): JsFunction[] {
    const error = this.#api.load();
    if (this.#stop !== null)
      throw new Error(`Error registering functions: ${(this.#stop.cause as Error).message}`);
    if (error !== null) throw new Error(error);
    // realm.ts checks these too, but with built-ins that the library may have replaced.
    if (
      this.#functions.some(
        ({ name, flags }) => !/^\w+$/.test(name) || typeof programFlags(flags) !== 'number',
      )
    )
      throw new Error('Error registering functions: a function has an invalid name or flag');
    return this.#functions;
  }

  #run(index: number, keys: readonly string[], args: readonly string[]): ReplyValue {
    let reply: ReplyValue;
    let stop: Stop | null;
    running = this;
    this.#keys = keys;
    this.#args = args;
    try {
      const value = this.#api.invoke(index, keys.length, args.length, keys[0], args[0]) as
        | ReplyValue
        | undefined;
      reply = value === undefined ? this.#result.value : value;
      // A top-level string is text, also if the function has returned bytes.
      if (value === undefined && typeof reply === 'string') reply = this.#textOf(reply);
    } catch (error) {
      if (this.#stop === null && !(error instanceof BoundaryError)) throw error;
      reply = { err: `ERR ${(error as Error).message}` };
    } finally {
      stop = this.#stop;
      this.release();
    }
    if (stop === null) return reply;
    throw stop.cause;
  }

  /** Ends a run. */
  release(): void {
    running = null;
    this.#keys = NO_STRINGS;
    this.#args = NO_STRINGS;
    this.#stop = null;
    this.#replies.clear();
    this.#result.clear();
    if (this.#argv.length > 0) this.#argv = [];
  }

  #hostApi(): HostApi {
    const { host } = this;
    return {
      input: (index) =>
        index < this.#keys.length ? this.#keys[index]! : this.#args[index - this.#keys.length]!,
      call: (count, a, b, c, d, e) =>
        this.#call(
          count === 2 ? [a, b!] : count === 3 ? [a, b!, c!] : this.#command(count, [a, b!, c!, d!, e!]),
        ),
      argument: (index, value) => {
        if (index === ARGUMENTS_IN_PLACE) this.#argv = [];
        this.#argv.push(value);
      },
      shape: () => this.#replies.shape,
      next: () => this.#replies.next(),
      result: (part, value) => this.#result.add(part, value),
      register: (name, flags, description) => {
        const index = this.#functions.length;
        this.#functions.push({
          name,
          flags: flags === '' ? [] : flags.split(','),
          description: description === null ? null : this.#bytesOf(description),
          run: (keys, args) => this.#run(index, keys, args),
        });
      },
      tick: () => {
        try {
          this.supervision.tick();
        } catch (cause) {
          // A stack overflow goes to the library, which may catch it.
          if (isRangeError(cause) && cause.message.includes('call stack')) throw cause;
          this.#stop = { cause };
        }
        return this.#stop === null;
      },
      log: (level, message) =>
        host.log(level >= 0 && level <= 3 ? level | 0 : 0, this.#bytesOf(message.slice(0, MAX_LOG_LENGTH))),
      sha1hex: (text) => host.sha1hex(this.#bytesOf(text)),
      textOf: (bytes) => this.#textOf(bytes),
      bytesOf: (text) => this.#bytesOf(text),
    };
  }

  /** Joins the arguments of HostApi.call() with those that were passed before. */
  #command(count: number, first: CommandArgument[]): CommandArgument[] {
    if (count <= ARGUMENTS_IN_PLACE) return first.slice(0, count);
    const argv = first.concat(this.#argv);
    this.#argv = [];
    return argv;
  }

  #call(argv: CommandArgument[]): Primitive {
    // A stopped function may catch the exception and go on until its next step, but must not write any more.
    if (this.#stop !== null) throw this.#stop.cause;
    let length = 0;
    for (const argument of argv) if (typeof argument === 'string') length += argument.length;
    if (length >= CHECKED_LENGTH) this.#reserveText(argv.filter((argument) => typeof argument === 'string'));
    this.#replies.clear();
    return this.#replies.open(apply(this.host.call, argv));
  }

  #bytesOf(text: string): string {
    if (text.length >= CHECKED_LENGTH) this.#reserveText([text]);
    return isAscii(text) ? text : openAddon().bytesOf(text);
  }

  #textOf(bytes: string): string {
    if (bytes.length >= CHECKED_LENGTH) this.#reserveText([bytes]);
    return isAscii(bytes) ? bytes : openAddon().textOf(bytes);
  }

  /** Stops the function unless the core has room to copy these strings. */
  #reserveText(texts: readonly string[]): void {
    if (hasRoomForText(texts, this.supervision.hasRoom)) return;
    this.#stop ??= { cause: new ScriptStopped('not enough memory to copy a string') };
    throw this.#stop.cause;
  }
}

function isAscii(text: string): boolean {
  if (text.length > SHORT) return Buffer.byteLength(text) === text.length;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) > 127) return false;
  return true;
}

/**
 * Compiles an expression in strict mode.
 * V8 may reject source that instrument.ts's parser accepted. The error includes the line.
 */
function evaluator(library: string, expression: string, parsingContext?: Context): () => unknown {
  try {
    const options = { filename: library, ...(parsingContext && { parsingContext }) };
    return compileUncached(`'use strict';return ${expression}`, [], options) as () => unknown;
  } catch (error) {
    const { message, stack = library } = error as Error;
    throw new Error(`SyntaxError: ${message} (${stack.split('\n', 1)[0]})`);
  }
}

/**
 * Wraps a library's code in the Program that realm.ts expects. The code sees only its globals and the names that instrument.ts
 * uses. V8 compiles a function in parentheses at once, so that does not count as the library's time.
 */
function surrounding(program: string, names: string): string {
  const $ = RESERVED;
  return (
    `(function(${$}tick,${$}at,${$}noAsync,${names}){'use strict';let ${$}left=${FIRST_STEPS};` +
    `const ${$}weigh=(list)=>{if(typeof list==='string'&&list.length>${MAX_PARTS})` +
    `throw new RangeError('only strings of up to ${MAX_PARTS} characters can be spread');` +
    `${$}left-=list?.length>>>10;return list};` +
    `return{run(callback,keys,args){${$}left=${FIRST_STEPS};return callback(keys,args)},` +
    `halt(){${$}left=-1},load:(function(){${program}})}})`
  );
}
