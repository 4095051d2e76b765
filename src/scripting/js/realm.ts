/**
 * The inner side of a library's world: `server`, and values as the library knows them.
 *
 * realm() never runs where it stands. Its text is compiled inside the library's V8 context (engine.ts), as strict code, so that
 * every function, error and array that the library gets was made there; whatever leads from those to their makers ends in a context
 * that has no Node. So it may use nothing from outside itself but types, and what it keeps to:
 *
 * - Functions and replies of the server are touched here, and never passed on. A call of the server that throws (the stack may end
 *   at any call) is answered with an error of this world.
 * - The server gets strings, numbers, booleans, null, arrays made here of nothing else (Packed), and Uint8Arrays, whose bytes it
 *   reads in C++.
 * - A library may replace what the prototypes have. What is used after it was loaded is kept in constants, or is syntax; for that
 *   to be safe nobody can add `0` or `ok` to the prototypes of arrays and objects.
 */
import type { CommandArgument, ReplyValue } from '../../native/scripts.js';

/** What the server lets a library's world call. None of them throws, unless the stack is at its end. */
export interface Border {
  /** Runs a command; see JsHost. Strings in the reply are text, too. */
  call(argv: readonly CommandArgument[]): ReplyValue;
  readonly words: readonly string[];
  /** About every millisecond while a function runs. False: the call of the function is over. */
  tick(): boolean;
  log(level: number, message: string): void;
  sha1hex(bytes: string): string;
  textOf(bytes: string): string;
  bytesOf(text: string): string;
  /** V8 ends the process where an array gets too long: a longer string is not made one of its characters or parts. */
  readonly mostParts: number;
}

/** A value on its way out: a plain one, or what it is and its parts. Strings are bytes. */
export type Packed =
  | string
  | number
  | boolean
  | null
  | readonly ['ok' | 'err' | 'bigNumber', string]
  | readonly ['double', number]
  | readonly ['array' | 'map' | 'set', ...Packed[]];

export type Callback = (keys: string[], args: string[]) => unknown;

export interface Registered {
  readonly name: string;
  readonly callback: Callback;
  /** With commas between. */
  readonly flags: string;
  readonly description: string | null;
}

/** A library's program with the variables that its steps (instrument.ts) use. */
export interface Program {
  load: () => void;
  run(callback: Callback, keys: string[], args: string[]): unknown;
  /** Every step asks from now on. */
  halt(): void;
}

export interface Realm {
  /** What a program's parameters are called behind the three of instrument.ts, with commas between. */
  readonly names: string;
  /** What was registered, or why the library is none. */
  load(program: (...values: unknown[]) => Program): Registered[] | string;
  /** Returns a string as it is: text. */
  invoke(callback: Callback, keys: readonly string[], args: readonly string[]): Packed;
}

export function realm(library: string, border: Border): Realm {
  const { apply } = Reflect;
  const { isArray } = Array;
  const { isSafeInteger } = Number;
  const { keys: keysOf, getPrototypeOf, freeze } = Object;
  const { fromCharCode } = String;
  const objects = Object.prototype;
  const eachOfMap = Map.prototype.forEach;
  const eachOfSet = Set.prototype.forEach;
  const { Map: MapClass, Set: SetClass, Uint8Array: BytesClass, Error: ErrorClass } = globalThis;

  const { now } = Date;
  const { call: callHost } = border;

  /** Where in border.words a command's name is. */
  const places: Record<string, number> = { __proto__: null } as never;
  for (let i = 0; i < border.words.length; i++) places[border.words[i]!] = i;

  /** Of the present call: most commands are about these. */
  let firstKey: string | undefined;
  let firstArgument: string | undefined;
  let numberOfFirstArgument = 0;

  /** Between two looks at the clock there are this many steps at the most, and fewer where they take long. */
  const MOST_STEPS = 256;

  /** Strings up to here are looked through in place; for longer ones a call of the server is cheaper. */
  const SHORT = 48;
  const DEEPEST = 100;
  const LEVELS = ['debug', 'verbose', 'notice', 'warning'];
  const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];
  const NAME = /^[A-Za-z0-9_]+$/;

  /** While the library is being loaded. */
  let registered: Registered[] | null = null;
  let program: Program;
  let isOver = false;
  let steps = 1;
  /** The time of the last look, in ms; 0: there was none in this call. */
  let looked = 0;
  /** The last exception that left a function, and the line where it came from; 0: none has in this call. */
  let failed: unknown;
  let failedAt = 0;

  class ReplyError extends Error {
    readonly code: string;
    constructor(message: string) {
      super(message);
      const space = message.indexOf(' ');
      this.code = space < 0 ? message : message.slice(0, space);
    }
  }
  class Status {
    constructor(readonly text: string) {}
  }
  /** Why a library is none, in words that are Valkey's as they are. */
  class Refusal extends Error {}

  /** What the server's functions throw is not for the library: it can only mean that the stack was at its end. */
  const overflow = () => new RangeError('Maximum call stack size exceeded');

  function ask<Answer>(inside: (...args: never[]) => Answer, ...args: unknown[]): Answer {
    try {
      return apply(inside, undefined, args);
    } catch {
      throw overflow();
    }
  }

  function begin(): void {
    isOver = false;
    looked = 0;
    failedAt = 0;
  }

  /** Ends the call: what is thrown here is thrown again by every step. */
  function stop(): never {
    isOver = true;
    program.halt();
    throw null;
  }

  /** How many steps may follow. */
  function tick(): number {
    if (isOver) throw null;
    const time = now();
    if (looked === 0) {
      steps = 1;
    } else if (time === looked) {
      if (steps < MOST_STEPS) steps *= 2;
    } else {
      steps = (steps >> 2) + 1;
      if (!ask(border.tick)) stop();
    }
    looked = time;
    return steps;
  }

  function at(thrown: unknown, line: number): unknown {
    if (failedAt === 0 || thrown !== failed) {
      failed = thrown;
      failedAt = line;
    }
    return thrown;
  }

  // ---------------------------------------------------------------------- bytes and text

  function isShortAscii(text: string): boolean {
    const { length } = text;
    if (length > SHORT) return false;
    for (let i = 0; i < length; i++) if (text.charCodeAt(i) > 127) return false;
    return true;
  }

  const bytesOf = (text: string) => (isShortAscii(text) ? text : ask(border.bytesOf, text));

  /** An array of this world. */
  function copyOf(strings: readonly string[]): string[] {
    if (strings.length === 1) return [strings[0]!];
    const copy: string[] = [];
    for (let i = 0; i < strings.length; i++) copy[i] = strings[i]!;
    return copy;
  }

  /** The bytes of an array, a character each. */
  function join(array: Uint8Array): string {
    let bytes = '';
    for (let i = 0; i < array.length; i += 8192) {
      bytes += apply(fromCharCode, undefined, array.subarray(i, i + 8192) as unknown as number[]);
    }
    return bytes;
  }

  function nameOf(value: unknown): CommandArgument {
    return typeof value === 'string' ? (places[value] ?? value) : bytesOrText(value);
  }

  function argumentOf(value: unknown): CommandArgument {
    if (typeof value === 'string') {
      if (value === firstKey) return -1;
      return value === firstArgument ? numberOfFirstArgument : value;
    }
    return typeof value === 'number' && (value & 0x7fffffff) === value ? value : bytesOrText(value);
  }

  /** What is no string as an argument. */
  function bytesOrText(value: unknown): string | Uint8Array {
    if (typeof value === 'number' || typeof value === 'bigint') return `${value}`;
    if (value instanceof BytesClass) return value;
    throw new TypeError(`command arguments must be strings, numbers or Uint8Arrays, not ${kindOf(value)}`);
  }

  function kindOf(value: unknown): string {
    if (typeof value !== 'object' || value === null)
      return typeof value === 'function' ? 'a function' : `${value as null}`;
    const { name } = (value.constructor ?? {}) as { name?: unknown };
    return typeof name === 'string' && name !== '' ? `an object of class ${name}` : 'an object';
  }

  // ---------------------------------------------------------------------- replies as values

  function toValue(reply: ReplyValue): unknown {
    if (typeof reply !== 'object' || reply === null) return reply;
    if ('ok' in reply) return reply.ok;
    if (isArray(reply)) return toValues(reply);
    if ('err' in reply) return new ReplyError(reply.err);
    if ('double' in reply) return reply.double;
    if ('set' in reply) return toValues(reply.set);
    if ('bigNumber' in reply) return BigInt(reply.bigNumber);
    if ('verbatim' in reply) return reply.verbatim;
    const object: Record<string, unknown> = { __proto__: null } as never;
    for (let i = 0; i + 1 < reply.map.length; i += 2) {
      object[`${toValue(reply.map[i]!)}`] = toValue(reply.map[i + 1]!);
    }
    return object;
  }

  function toValues(replies: readonly ReplyValue[]): unknown[] {
    const values: unknown[] = [];
    for (let i = 0; i < replies.length; i++) values[i] = toValue(replies[i]!);
    return values;
  }

  // ---------------------------------------------------------------------- values as replies

  function pack(value: unknown, depth: number): Packed {
    switch (typeof value) {
      case 'string':
        return bytesOf(value);
      case 'number':
        // Zero has one sign for integers.
        return isSafeInteger(value) ? value + 0 : ['double', value];
      case 'boolean':
        return value;
      case 'undefined':
        return null;
      case 'bigint':
        return isSafeInteger(Number(value)) ? Number(value) : ['bigNumber', `${value}`];
      case 'object':
        return value === null ? null : packObject(value, depth + 1);
      default:
        throw new TypeError(`a reply cannot contain ${kindOf(value)}`);
    }
  }

  function packObject(value: object, depth: number): Packed {
    if (depth > DEEPEST) throw new RangeError(`a reply cannot be nested more than ${DEEPEST} levels deep`);
    if (isArray(value)) {
      const packed: ['array', ...Packed[]] = ['array'];
      for (let i = 0; i < value.length; i++) {
        packed[i + 1] = pack(value[i], depth);
        if (i % MOST_STEPS === MOST_STEPS - 1) tick();
      }
      return packed;
    }
    if (value instanceof ErrorClass) return ['err', reasonOf(value)];
    if (value instanceof Status) return ['ok', bytesOf(value.text)];
    if (value instanceof BytesClass) return join(value);
    if (value instanceof SetClass) {
      const packed: ['set', ...Packed[]] = ['set'];
      apply(eachOfSet, value, [(member: unknown) => (packed[packed.length] = pack(member, depth))]);
      return packed;
    }
    const packed: ['map', ...Packed[]] = ['map'];
    const add = (field: unknown, key: unknown) => {
      packed[packed.length] = pack(key, depth);
      packed[packed.length] = pack(field, depth);
    };
    if (value instanceof MapClass) {
      apply(eachOfMap, value, [add]);
      return packed;
    }
    const prototype = getPrototypeOf(value);
    if (prototype !== objects && prototype !== null) {
      throw new TypeError(`a reply cannot contain ${kindOf(value)}`);
    }
    const names = keysOf(value);
    for (let i = 0; i < names.length; i++) add((value as Record<string, unknown>)[names[i]!], names[i]);
    return packed;
  }

  /** Of something thrown, as an error reply has it: bytes, a code in front. */
  function reasonOf(thrown: unknown): string {
    if (thrown instanceof ReplyError) return bytesOf(`${thrown.message}`);
    return bytesOf(`ERR ${describe(thrown)}`);
  }

  function describe(thrown: unknown): string {
    if (!(thrown instanceof ErrorClass))
      return typeof thrown === 'string' ? thrown : `${kindOf(thrown)} was thrown`;
    const { name, message } = thrown;
    if (name === 'Error' || thrown instanceof ReplyError) return `${message}`;
    // Nobody throws these for the client to read.
    const place = thrown === failed ? ` (${library}:${failedAt})` : '';
    return `${name}: ${message}${place}`;
  }

  /** The thrown thing may throw, too. */
  function safely(say: (thrown: unknown) => string, thrown: unknown): string {
    try {
      return say(thrown);
    } catch {
      return 'ERR the function threw a value that cannot be converted to a string';
    }
  }

  // ---------------------------------------------------------------------- server

  function command(argv: unknown[]): unknown {
    if (registered !== null) throw new Error('commands can only be called from within a function');
    if (argv.length === 0) throw new TypeError('the command name is missing');
    argv[0] = nameOf(argv[0]);
    for (let i = 1; i < argv.length; i++) argv[i] = argumentOf(argv[i]);
    let reply: ReplyValue;
    try {
      reply = callHost(argv as CommandArgument[]);
    } catch {
      throw overflow();
    }
    return toValue(reply);
  }

  function log(level: unknown, message: unknown): void {
    const index = LEVELS.indexOf(level as string);
    if (index < 0) throw new TypeError(`the log level must be one of ${LEVELS.join(', ')}`);
    ask(border.log, index, bytesOf(`${message}`));
  }

  function registerFunction(...given: unknown[]): void {
    if (registered === null) {
      throw new Error('server.registerFunction can only be called on FUNCTION LOAD command');
    }
    if (given.length < 1 || given.length > 3) {
      throw new TypeError('wrong number of arguments to server.registerFunction');
    }
    const [first, callback, options] = given;
    const whole = given.length === 1;
    if (whole && (typeof first !== 'object' || first === null)) {
      throw new TypeError(
        'calling server.registerFunction with a single argument is only applicable to an object (representing named arguments).',
      );
    }
    register({ ...(options as object), ...(whole ? (first as object) : { name: first, callback }) });
  }

  function register(given: Record<string, unknown>): void {
    const { name, callback, flags = [], description = null, ...rest } = given;
    if (keysOf(rest).length > 0) throw new TypeError('unknown argument given to server.registerFunction');
    if (name === undefined) throw new TypeError('server.registerFunction must get a function name argument');
    if (typeof name !== 'string') {
      throw new TypeError('name argument given to server.registerFunction must be a string');
    }
    if (callback === undefined) throw new TypeError('server.registerFunction must get a callback argument');
    if (typeof callback !== 'function') {
      throw new TypeError('callback argument given to server.registerFunction must be a function');
    }
    if (description !== null && typeof description !== 'string') {
      throw new TypeError('description argument given to server.registerFunction must be a string');
    }
    if (!isArray(flags)) {
      throw new TypeError(
        'flags argument to server.registerFunction must be an array representing function flags',
      );
    }
    for (let i = 0; i < flags.length; i++) {
      if (!FLAGS.includes(flags[i])) throw new TypeError('unknown flag given');
    }
    if (!NAME.test(name)) {
      throw new Refusal(
        'Function names can only contain letters, numbers, or underscores(_) and must be at least one character long',
      );
    }
    for (let i = 0; i < registered!.length; i++) {
      if (registered![i]!.name === name) throw new Refusal('Function already exists in the library');
    }
    registered![registered!.length] = {
      name,
      callback: callback as Callback,
      flags: `${flags.join(',')}`,
      description: description === null ? null : bytesOf(description),
    };
  }

  const server = freeze({
    call(...argv: unknown[]): unknown {
      const value = command(argv);
      if (typeof value === 'object' && value instanceof ReplyError) throw value;
      return value;
    },
    tryCall: (...argv: unknown[]) => command(argv),
    log,
    registerFunction,
    sha1hex(value: unknown): string {
      const bytes = typeof value === 'string' ? value : bytesOrText(value);
      return ask(border.sha1hex, typeof bytes === 'string' ? bytesOf(bytes) : join(bytes));
    },
    status: (text: unknown) => new Status(`${text}`),
    error: (text: unknown) => new ReplyError(`${text}`),
    /** A string's bytes, and the string of some bytes. */
    encode(text: unknown): Uint8Array {
      const bytes = bytesOf(`${text}`);
      const array = new BytesClass(bytes.length);
      for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
      return array;
    },
    decode: (bytes: Uint8Array) => ask(border.textOf, join(bytes)),
  });

  /** Packages write to it. */
  const print =
    (level: string) =>
    (...values: unknown[]) => {
      log(
        level,
        values.map((value) => (typeof value === 'string' ? value : JSON.stringify(value))).join(' '),
      );
    };
  const console = {
    debug: print('debug'),
    log: print('notice'),
    info: print('notice'),
    warn: print('warning'),
    error: print('warning'),
  };

  // ---------------------------------------------------------------------- the world of the library

  // What is not listed is taken away, so that no version of V8 adds what could run when no call does (promises, finalizers), never
  // come back (Atomics), or has Node answer (WebAssembly).
  const KEPT = [
    'Object Function Array Number Boolean String Symbol BigInt Date RegExp JSON Math Intl Temporal Proxy Reflect',
    'Map Set WeakMap WeakSet Iterator DisposableStack ArrayBuffer DataView Uint8Array Int8Array Uint8ClampedArray Uint16Array',
    'Int16Array Uint32Array Int32Array BigUint64Array BigInt64Array Float16Array Float32Array Float64Array',
    'Error AggregateError EvalError RangeError ReferenceError SyntaxError TypeError URIError SuppressedError',
    'NaN Infinity isFinite isNaN parseFloat parseInt',
    'encodeURI encodeURIComponent decodeURI decodeURIComponent escape unescape',
  ].flatMap((line) => line.split(' '));
  const outer = globalThis as unknown as Record<string, unknown>;
  const world: Record<string, unknown> = { server, console };
  for (const name of Object.getOwnPropertyNames(outer)) {
    if (KEPT.includes(name)) world[name] = outer[name];
    // `gc` of --expose-gc cannot be deleted.
    else if (name !== 'undefined' && !Reflect.deleteProperty(outer, name)) outer[name] = undefined;
  }
  delete (Array as { fromAsync?: unknown }).fromAsync;

  // Node formats stack traces with functions of its own: there are none to format.
  delete (Error as { captureStackTrace?: unknown }).captureStackTrace;
  Object.defineProperty(Error, 'stackTraceLimit', { value: undefined, writable: false, configurable: false });

  /** A method that makes arrays of a string: `this`, or its first argument. */
  function bound(owner: object, name: string, longest: number): void {
    const methods = owner as Record<string, (...args: unknown[]) => unknown>;
    const original = methods[name]!;
    const method = {
      [name](this: unknown, first: unknown, second: unknown): unknown {
        const text = owner === JSON ? first : this;
        if (typeof text === 'string' && text.length > longest) {
          throw new RangeError(`${name} only accepts strings of up to ${longest} characters`);
        }
        return apply(original, this, [first, second]);
      },
    }[name]!;
    Object.defineProperty(owner, name, { value: method, enumerable: false });
  }
  for (const name of ['split', 'match', 'matchAll', 'replace', 'replaceAll']) {
    bound(String.prototype, name, border.mostParts);
  }
  // A value has at least one character, and one behind it.
  bound(JSON, 'parse', 2 * border.mostParts);

  Object.preventExtensions(Object.prototype);
  Object.preventExtensions(Array.prototype);

  // The true global object is slow in a context of Node's, and nobody has to reach it.
  world.globalThis = world;
  const names = keysOf(world);
  const values = names.map((name) => world[name]);

  return {
    names: names.join(','),
    load(make) {
      begin();
      registered = [];
      try {
        const noAsync = () => {
          throw new Error('async functions cannot be called: functions run synchronously');
        };
        program = make(tick, at, noAsync, ...values);
        apply(program.load, undefined, []);
        return registered.length === 0 ? 'No functions registered' : registered;
      } catch (error) {
        if (error instanceof Refusal) return error.message;
        return `Error registering functions: ${safely(describe, error)}`;
      } finally {
        registered = null;
      }
    },
    invoke(callback, keys, args) {
      begin();
      firstKey = keys[0];
      firstArgument = args[0];
      numberOfFirstArgument = -1 - keys.length;
      try {
        const value = program.run(callback, copyOf(keys), copyOf(args));
        if (typeof value === 'string') return value;
        const packed = pack(value, 0);
        return typeof packed === 'string' ? ask(border.textOf, packed) : packed;
      } catch (error) {
        return ['err', safely(reasonOf, error)];
      } finally {
        firstKey = firstArgument = undefined;
      }
    },
  };
}
