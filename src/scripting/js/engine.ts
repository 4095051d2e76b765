/**
 * Function libraries in JavaScript: each has a V8 context of its own, in which nothing of Node's or of the server's can be reached
 * (realm.ts), and is changed so that its functions can be stopped (instrument.ts).
 */
import { setFlagsFromString } from 'node:v8';
import { createContext, Script } from 'node:vm';
import { openAddon } from '../../native/addon.js';
import { ARGUMENTS_IN_PLACE, apply } from '../../native/joined.js';
import type { CommandArgument, ReplyValue } from '../../native/scripts.js';
import { isRangeError } from '../range-error.js';
import { instrument, RESERVED } from './instrument.js';
import { type Border, type Callback, type Packed, type Program, type Realm, realm } from './realm.js';

/** Until a call looks at the clock for the first time; realm.ts says how often it does afterwards. */
const FIRST_STEPS = 8;
const LOAD_LIMIT_MS = 500;
/** An array of V8 has 2^27 places at the most; growing by doubling, with up to three places for two characters, it stays below. */
const MOST_PARTS = 2 ** 25;

/** What libraries may ask of the server. */
export interface JsHost {
  /**
   * Runs a command in the name of the program's client. Errors of every kind (an unknown command, no permission, a write in a read-only
   * program) are replies, too.
   */
  readonly call: (...argv: CommandArgument[]) => ReplyValue;
  /** Commands that are called by their place in here. */
  readonly words: readonly string[];
  /** level: 0 debug, 1 verbose, 2 notice, 3 warning. The message is bytes. */
  log(level: number, message: string): void;
  sha1hex(bytes: string): string;
}

export interface JsFunction {
  readonly name: string;
  /** As FUNCTION LIST tells them: `no-writes`. */
  readonly flags: readonly string[];
  readonly description: string | null;
  /**
   * Errors of the function are replies. Strings are text, also one that it returns; but those in any other reply are bytes.
   * @throws what the engine's tick threw: the function has been stopped then
   */
  run(keys: readonly string[], args: readonly string[]): ReplyValue;
}

export class JsEngine {
  /**
   * @param tick called about every millisecond while a function runs; what it throws ends the function, which cannot catch it, and
   *   comes out of run()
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
      // A queue that nobody looks into: should a promise come about against all care, its jobs never run.
      microtaskMode: 'afterEvaluate',
    });
    const compile = (text: string): unknown => scriptOf(name, text).runInContext(context);
    this.#realm = (compile(`'use strict';(${realm})`) as typeof realm)(name, this.#border(host));
    const begun = performance.now();
    this.#tick = () => {
      if (performance.now() - begun > LOAD_LIMIT_MS) {
        throw new Error('Error registering functions: FUNCTION LOAD timeout');
      }
    };
    this.functions = this.#load(compile(around(program, this.#realm.names)) as () => Program);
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
      // It catches all that it can; without any stack it cannot.
      packed = ['err', 'ERR RangeError: Maximum call stack size exceeded'];
    }
    const stop = this.#stop as Stop | null;
    if (stop === null) return unpack(packed);
    throw stop.cause;
  }

  /** Only functions without `this`: realm() calls them as they are. */
  #border(host: JsHost): Border {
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
          // The library hears of that, and may catch it.
          if (isRangeError(cause) && cause.message.includes('call stack')) throw cause;
          this.#stop = { cause };
          return false;
        }
      },
      log: (level, message) => host.log(level, message),
      sha1hex: (bytes) => host.sha1hex(bytes),
      textOf,
      bytesOf,
      mostParts: MOST_PARTS,
    };
  }
}

/** What the parser of instrument.ts lets pass, V8 may still refuse; it tells the line. */
function scriptOf(library: string, text: string): Script {
  try {
    return new Script(text, { filename: library });
  } catch (error) {
    const { message, stack = library } = error as Error;
    throw new Error(`SyntaxError: ${message} (${stack.split('\n', 1)[0]})`);
  }
}

/** A library's program as realm.ts takes it. What follows `load` sees the names that instrument.ts uses, and nothing else of ours. */
function around(program: string, names: string): string {
  const $ = RESERVED;
  return (
    `(function(${$}tick,${$}at,${$}noAsync,${names}){'use strict';let ${$}left=${FIRST_STEPS};` +
    `const ${$}weigh=(list)=>{if(typeof list==='string'&&list.length>${MOST_PARTS})` +
    `throw new RangeError('only strings of up to ${MOST_PARTS} characters can be spread');` +
    `${$}left-=list?.length>>>10;return list};` +
    `return{run(callback,keys,args){${$}left=${FIRST_STEPS};return callback(keys,args)},` +
    `halt(){${$}left=-1},load:function(){${program}}}})`
  );
}

// Arrays from inside are read by their indices: their methods are the library's.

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
