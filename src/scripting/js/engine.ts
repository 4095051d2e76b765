/**
 * Function libraries in JavaScript. Each has its own V8 context, with no access to Node or the server's objects (realm.ts), and
 * is instrumented so that its functions can be stopped (instrument.ts).
 */
import { setFlagsFromString } from 'node:v8';
import { createContext, Script } from 'node:vm';
import { openAddon } from '../../native/addon.js';
import { ARGUMENTS_IN_PLACE, apply } from '../../native/joined.js';
import type { CommandArgument, ReplyValue } from '../../native/scripts.js';
import { isRangeError } from '../range-error.js';
import { instrument, RESERVED } from './instrument.js';
import { type Callback, type HostApi, type Packed, type Program, type Realm, realm } from './realm.js';

/** Steps before a call's first clock check. realm.ts schedules the later ones. */
const FIRST_STEPS = 8;
const LOAD_LIMIT_MS = 500;
/**
 * The longest string that a library may split into an array. A V8 array holds at most 2^27 elements. The
 * limit allows for up to three elements per two characters, and for an array that grows by doubling.
 */
const MAX_PARTS = 2 ** 25;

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
   * @param tick called about every millisecond while a function runs. An exception from it stops the function, which cannot catch
   * it, and propagates out of run().
   */
  constructor(private readonly tick: () => void) {}

  /**
   * @param source the bytes that the client sent, with the first line, `#!js name=…`
   * @throws an Error that says why the library cannot be loaded; its message is bytes, too
   */
  loadLibrary(name: string, source: string, host: JsHost): JsFunction[] {
    // After 50,000 backtracks V8 switches to its linear-time engine, if that supports the expression.
    setFlagsFromString('--enable-experimental-regexp-engine-on-excessive-backtracks');
    const { textOf, bytesOf } = openAddon();
    try {
      return new Library(name, textOf(source), host, this.tick).functions;
    } catch (error) {
      throw new Error(bytesOf((error as Error).message));
    }
  }
}

interface Stop {
  readonly cause: unknown;
}

class Library {
  readonly functions: JsFunction[];
  readonly #realm: Realm;
  #tick: () => void;
  /** Why the last call was stopped, if it was. */
  #stop: Stop | null = null;

  constructor(name: string, source: string, host: JsHost, tick: () => void) {
    const program = instrument(name, source);
    const context = createContext(Object.create(null), {
      name: `library ${name}`,
      codeGeneration: { strings: false, wasm: false },
      // A separate queue that is never drained: if a library does get hold of a promise, its jobs never run.
      microtaskMode: 'afterEvaluate',
    });
    const compile = (text: string): unknown => scriptOf(name, text).runInContext(context);
    this.#realm = (compile(`'use strict';(${realm})`) as typeof realm)(name, this.#hostApi(host));
    const begun = performance.now();
    this.#tick = () => {
      if (performance.now() - begun > LOAD_LIMIT_MS) {
        throw new Error('Error registering functions: FUNCTION LOAD timeout');
      }
    };
    this.functions = this.#load(compile(surrounding(program, this.#realm.names)) as () => Program);
    this.#tick = tick;
  }

  #load(program: () => Program): JsFunction[] {
    const registered = this.#realm.load(program);
    if (this.#stop !== null) throw this.#stop.cause;
    if (typeof registered === 'string') throw new Error(registered);
    const functions: JsFunction[] = [];
    for (let i = 0; i < registered.length; i++) {
      const { name, callback, flags, description } = registered[i]!;
      const run = (keys: readonly string[], args: readonly string[]) => this.#run(callback, keys, args);
      functions.push({ name, flags: flags === '' ? [] : flags.split(','), description, run });
    }
    return functions;
  }

  #run(callback: Callback, keys: readonly string[], args: readonly string[]): ReplyValue {
    let packed: Packed;
    this.#stop = null;
    try {
      packed = this.#realm.invoke(callback, keys, args);
    } catch {
      // invoke() catches everything, unless the stack is exhausted.
      packed = ['err', 'ERR RangeError: Maximum call stack size exceeded'];
    }
    const stop = this.#stop as Stop | null;
    if (stop === null) return unpack(packed);
    throw stop.cause;
  }

  /** The functions must not use `this`: realm() calls them unbound. */
  #hostApi(host: JsHost): HostApi {
    const { call, words } = host;
    const { textOf, bytesOf } = openAddon();
    return {
      call: (argv) => apply(call, argv.length > ARGUMENTS_IN_PLACE ? copyOf(argv) : argv),
      words,
      tick: () => {
        try {
          this.#tick();
          return true;
        } catch (cause) {
          // A stack overflow goes to the library, which may catch it.
          if (isRangeError(cause) && cause.message.includes('call stack')) throw cause;
          this.#stop = { cause };
          return false;
        }
      },
      log: (level, message) => host.log(level, message),
      sha1hex: (bytes) => host.sha1hex(bytes),
      textOf,
      bytesOf,
      maxParts: MAX_PARTS,
    };
  }
}

/** V8 may reject source that instrument.ts's parser accepted. The error includes the line. */
function scriptOf(library: string, text: string): Script {
  try {
    return new Script(text, { filename: library });
  } catch (error) {
    const { message, stack = library } = error as Error;
    throw new Error(`SyntaxError: ${message} (${stack.split('\n', 1)[0]})`);
  }
}

/**
 * Wraps a library's code in the Program that realm.ts expects. The code sees only its globals and the names that instrument.ts
 * uses.
 */
function surrounding(program: string, names: string): string {
  const $ = RESERVED;
  return (
    `(function(${$}tick,${$}at,${$}noAsync,${names}){'use strict';let ${$}left=${FIRST_STEPS};` +
    `const ${$}weigh=(list)=>{if(typeof list==='string'&&list.length>${MAX_PARTS})` +
    `throw new RangeError('only strings of up to ${MAX_PARTS} characters can be spread');` +
    `${$}left-=list?.length>>>10;return list};` +
    `return{run(callback,keys,args){${$}left=${FIRST_STEPS};return callback(keys,args)},` +
    `halt(){${$}left=-1},load:function(){${program}}}})`
  );
}

// Copies an array from the library's context by index, because the library may have replaced the array methods.

function copyOf<Item>(array: readonly Item[]): Item[] {
  const copy: Item[] = [];
  for (let i = 0; i < array.length; i++) copy.push(array[i]!);
  return copy;
}

function unpack(packed: Packed): ReplyValue {
  if (typeof packed !== 'object' || packed === null) return packed;
  const kind = packed[0];
  switch (kind) {
    case 'ok':
      return { ok: oneLine(packed[1]) };
    case 'err':
      return { err: oneLine(packed[1]) };
    case 'double':
      return { double: packed[1] };
    case 'bigNumber':
      return { bigNumber: packed[1] };
  }
  const values: ReplyValue[] = [];
  for (let i = 1; i < packed.length; i++) values.push(unpack(packed[i]!));
  if (kind === 'array') return values;
  return kind === 'map' ? { map: values } : { set: values };
}

const oneLine = (text: string) => text.replace(/[\r\n]+/g, ' ');
