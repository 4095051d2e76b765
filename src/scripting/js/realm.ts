/**
 * The code that runs inside a library's V8 context: the `server` object and value conversions.
 *
 * realm() is never called directly. Its source text is compiled in the library's context (engine.ts), in strict mode, so every
 * function, error and array that the library sees was created there, and their constructors lead to a context without Node. It
 * may therefore import only types, and it follows these rules:
 *
 * - The server's functions and replies are never passed on to the library. If a server call throws (any call can overflow the
 *   stack), the library gets an error created in this context.
 * - The server receives only strings, numbers, booleans, null, arrays of those created here (Packed), and Uint8Arrays, whose
 *   bytes it reads in C++.
 * - A library may replace prototype methods. Code that runs after loading uses only syntax and methods saved in constants. To
 *   make that safe, properties such as `0` or `ok` cannot be added to Array.prototype or Object.prototype.
 */
import type { CommandArgument, ReplyValue } from '../../native/scripts.js';

/** The server functions that a library's context can call. They throw only on stack overflow. */
export interface HostApi {
  /** Runs a command; see JsHost in engine.ts. Strings in the arguments and the reply are text, not bytes. */
  call(argv: readonly CommandArgument[]): ReplyValue;
  readonly words: readonly string[];
  /** Called about every millisecond while a function runs. Returns false if the function must stop. */
  tick(): boolean;
  log(level: number, message: string): void;
  sha1hex(bytes: string): string;
  textOf(bytes: string): string;
  bytesOf(text: string): string;
  /** The longest string that may be split into an array. V8 aborts the process if an array gets too long. */
  readonly maxParts: number;
}

/** A result for the server: a primitive, or a type tag followed by the contents. Strings are bytes. */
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
  /** Comma-separated. */
  readonly flags: string;
  readonly description: string | null;
}

/** A library's code, wrapped with the variables that its steps (instrument.ts) use. */
export interface Program {
  load: () => void;
  run(callback: Callback, keys: string[], args: string[]): unknown;
  /** Makes every later step call tick(). */
  halt(): void;
}

export interface Realm {
  /** The comma-separated parameter names of the wrapper, after the three that instrument.ts uses. */
  readonly names: string;
  /** Returns the registered functions, or an error message. */
  load(program: (...values: unknown[]) => Program): Registered[] | string;
  /** A top-level string result is returned as text, not converted to bytes. */
  invoke(callback: Callback, keys: readonly string[], args: readonly string[]): Packed;
}

export function realm(library: string, hostApi: HostApi): Realm {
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
  const { call: callHost } = hostApi;

  /** Maps a command name to its index in hostApi.words. */
  const places: Record<string, number> = { __proto__: null } as never;
  for (let i = 0; i < hostApi.words.length; i++) places[hostApi.words[i]!] = i;

  /** The current call's first key and argument, which most commands use. */
  let firstKey: string | undefined;
  let firstArgument: string | undefined;
  let numberOfFirstArgument = 0;

  /** The maximum number of steps between two clock checks. There are fewer if the steps are slow. */
  const MAX_STEPS = 256;

  /** Strings up to this length are scanned here. For longer ones, calling the server is cheaper. */
  const SHORT = 48;
  const MAX_DEPTH = 100;
  const LEVELS = ['debug', 'verbose', 'notice', 'warning'];
  const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];
  const NAME = /^[A-Za-z0-9_]+$/;

  /** Null unless the library is loading. */
  let registered: Registered[] | null = null;
  let program: Program;
  let isOver = false;
  let steps = 1;
  /** The time of the last clock check in ms, or 0 if this call has had none. */
  let lastClockCheck = 0;
  /** The last exception that left a function, and the line that threw it (0 if there was none in this call). */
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
  /** A load error whose message is Valkey's, and is reported without a prefix. */
  class Refusal extends Error {}

  /** Replaces exceptions from server functions, which must not reach the library. They can only be stack overflows. */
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
    lastClockCheck = 0;
    failedAt = 0;
  }

  /** Aborts the call. Every later step throws again. */
  function stop(): never {
    isOver = true;
    program.halt();
    throw null;
  }

  /** Returns the number of steps until the next tick. */
  function tick(): number {
    if (isOver) throw null;
    const time = now();
    if (lastClockCheck === 0) {
      steps = 1;
    } else if (time === lastClockCheck) {
      if (steps < MAX_STEPS) steps *= 2;
    } else {
      steps = (steps >> 2) + 1;
      if (!ask(hostApi.tick)) stop();
    }
    lastClockCheck = time;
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

  const bytesOf = (text: string) => (isShortAscii(text) ? text : ask(hostApi.bytesOf, text));

  /** Copies an array into this context. */
  function copyOf(strings: readonly string[]): string[] {
    if (strings.length === 1) return [strings[0]!];
    const copy: string[] = [];
    for (let i = 0; i < strings.length; i++) copy[i] = strings[i]!;
    return copy;
  }

  /** Converts bytes to a string with one character per byte. */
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

  /** Converts a command argument that is not a string. */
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
        // Adding 0 turns -0 into 0.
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
    if (depth > MAX_DEPTH)
      throw new RangeError(`a reply cannot be nested more than ${MAX_DEPTH} levels deep`);
    if (isArray(value)) {
      const packed: ['array', ...Packed[]] = ['array'];
      for (let i = 0; i < value.length; i++) {
        packed[i + 1] = pack(value[i], depth);
        if (i % MAX_STEPS === MAX_STEPS - 1) tick();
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

  /** Converts a thrown value to the bytes of an error reply, starting with an error code. */
  function reasonOf(thrown: unknown): string {
    if (thrown instanceof ReplyError) return bytesOf(`${thrown.message}`);
    return bytesOf(`ERR ${describe(thrown)}`);
  }

  function describe(thrown: unknown): string {
    if (!(thrown instanceof ErrorClass))
      return typeof thrown === 'string' ? thrown : `${kindOf(thrown)} was thrown`;
    const { name, message } = thrown;
    if (name === 'Error' || thrown instanceof ReplyError) return `${message}`;
    // Other error types indicate a bug rather than a message for the client, so the location is added.
    const place = thrown === failed ? ` (${library}:${failedAt})` : '';
    return `${name}: ${message}${place}`;
  }

  /** Returns stringify(thrown), or a fallback text if that conversion throws too. */
  function safely(stringify: (thrown: unknown) => string, thrown: unknown): string {
    try {
      return stringify(thrown);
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
    ask(hostApi.log, index, bytesOf(`${message}`));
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
      return ask(hostApi.sha1hex, typeof bytes === 'string' ? bytesOf(bytes) : join(bytes));
    },
    status: (text: unknown) => new Status(`${text}`),
    error: (text: unknown) => new ReplyError(`${text}`),
    /** encode() and decode() convert between a string and its bytes. */
    encode(text: unknown): Uint8Array {
      const bytes = bytesOf(`${text}`);
      const array = new BytesClass(bytes.length);
      for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
      return array;
    },
    decode: (bytes: Uint8Array) => ask(hostApi.textOf, join(bytes)),
  });

  /** Bundled packages expect a console. */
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

  // ---------------------------------------------------------------------- the library's globals

  // An allowlist, so that no V8 version can add a global that runs code outside a call (promises, finalizers), blocks forever
  // (Atomics) or calls into Node (WebAssembly).
  const KEPT = [
    'Object Function Array Number Boolean String Symbol BigInt Date RegExp JSON Math Intl Temporal Proxy Reflect',
    'Map Set WeakMap WeakSet Iterator DisposableStack ArrayBuffer DataView Uint8Array Int8Array Uint8ClampedArray Uint16Array',
    'Int16Array Uint32Array Int32Array BigUint64Array BigInt64Array Float16Array Float32Array Float64Array',
    'Error AggregateError EvalError RangeError ReferenceError SyntaxError TypeError URIError SuppressedError',
    'NaN Infinity isFinite isNaN parseFloat parseInt',
    'encodeURI encodeURIComponent decodeURI decodeURIComponent escape unescape',
  ].flatMap((line) => line.split(' '));
  const outer = globalThis as unknown as Record<string, unknown>;
  const globalBindings: Record<string, unknown> = { server, console };
  for (const name of Object.getOwnPropertyNames(outer)) {
    if (KEPT.includes(name)) globalBindings[name] = outer[name];
    // `gc` of --expose-gc cannot be deleted.
    else if (name !== 'undefined' && !Reflect.deleteProperty(outer, name)) outer[name] = undefined;
  }
  delete (Array as { fromAsync?: unknown }).fromAsync;

  // Disables stack traces, because Node formats them with functions from its own context.
  delete (Error as { captureStackTrace?: unknown }).captureStackTrace;
  Object.defineProperty(Error, 'stackTraceLimit', { value: undefined, writable: false, configurable: false });

  /** Limits the input length of a method that builds arrays from a string (`this`, or its first argument). */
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
    bound(String.prototype, name, hostApi.maxParts);
  }
  // Each JSON value takes at least one character and a separator.
  bound(JSON, 'parse', 2 * hostApi.maxParts);

  Object.preventExtensions(Object.prototype);
  Object.preventExtensions(Array.prototype);

  // The real global object is slow in a Node vm context, and libraries do not need it.
  globalBindings.globalThis = globalBindings;
  const names = keysOf(globalBindings);
  const values = names.map((name) => globalBindings[name]);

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
        return typeof packed === 'string' ? ask(hostApi.textOf, packed) : packed;
      } catch (error) {
        return ['err', safely(reasonOf, error)];
      } finally {
        firstKey = firstArgument = undefined;
      }
    },
  };
}
