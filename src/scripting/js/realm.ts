/**
 * The code that runs inside a library's V8 context: the `server` object and value conversions.
 *
 * realm() is never called directly. Its source text is compiled in the library's context (engine.ts), in strict mode, so every
 * function, error and array that the library sees was created there, and their constructors lead to a context without Node. It
 * may therefore import only types, and it follows these rules:
 *
 * - It exchanges only primitives with the server, which boundary.ts enforces. Nested values pass piece by piece (values.ts).
 * - The server's functions are never passed on to the library. If one throws (any call can overflow the stack), the library
 *   gets an error created in this context.
 * - A library may replace prototype methods. Code that runs after loading uses only syntax and methods saved in constants. To
 *   make that safe, properties such as `0` or `ok` cannot be added to Array.prototype or Object.prototype.
 */
import type { Primitive } from './boundary.js';

/** A string or a number, as CommandArgument in src/native/scripts.ts describes them. */
type Argument = string | number;

/** The message of an error, the length of an array, or -1 - n for a map of n entries. */
export type Shape = string | number;

/**
 * A step in passing a result. A collection is `begin`, its items, and its kind. `bytes` is a string with one character per
 * byte. `discard` starts again.
 */
export type ResultPart = 'value' | 'bytes' | 'ok' | 'err' | 'begin' | 'array' | 'map' | 'set' | 'discard';

/** The server functions that a library's context can call. Strings are text unless they are named as bytes. */
export interface HostApi {
  /** The running function's key or argument, counted from 0. */
  input(index: number): string;
  /**
   * Runs a command of `count` arguments. The first five are given here, and each further one was given to argument().
   * Returns the reply, or undefined for one that shape() describes.
   */
  call(count: number, a: Argument, b?: Argument, c?: Argument, d?: Argument, e?: Argument): Primitive;
  argument(index: number, value: Argument): void;
  shape(): Shape;
  /** The next item of a reply, as call() would return it. */
  next(): Primitive;
  result(part: ResultPart, value?: Primitive): void;
  /** Declares the library's next function. `flags` is comma-separated. */
  register(name: string, flags: string, description: string | null): void;
  /** Called about every millisecond while a function runs. Returns false if the function must stop. */
  tick(): boolean;
  log(level: number, message: string): void;
  sha1hex(text: string): string;
  textOf(bytes: string): string;
  bytesOf(text: string): string;
}

type Callback = (keys: string[], args: string[]) => unknown;

interface Registered {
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

/** The functions that run a library's code. */
export interface LibraryApi {
  /** Returns an error message, or null after it has registered the functions. */
  load(): string | null;
  /**
   * Calls the function that was registered as number `index`. Returns a string result, a whole number, a boolean or null.
   * After undefined, the result was given to HostApi.result().
   */
  invoke(index: number, keys: number, args: number, firstKey?: string, firstArgument?: string): Primitive;
}

export interface Realm {
  /** The comma-separated parameter names of the wrapper, after the three that instrument.ts uses. */
  readonly names: string;
  /** @param wrapper compiled in this context */
  link(wrapper: (...values: unknown[]) => Program): LibraryApi;
  /** Runs in this context until the watchdog terminates it. It touches no value, and a library cannot reach it. */
  readonly spin: () => never;
}

/**
 * @param words command names as a JSON array; see JsHost in engine.ts
 * @param maxParts the longest string that may be split into an array. V8 aborts the process if an array gets too long.
 */
export function realm(library: string, hostApi: HostApi, words: string, maxParts: number): Realm {
  const { apply } = Reflect;
  const { isArray } = Array;
  const { isView } = ArrayBuffer;
  const { isSafeInteger } = Number;
  const { keys: keysOf, getPrototypeOf, freeze } = Object;
  const { fromCharCode } = String;
  const objects = Object.prototype;
  const eachOfMap = Map.prototype.forEach;
  const eachOfSet = Set.prototype.forEach;
  const {
    Map: MapClass,
    Set: SetClass,
    Uint8Array: BytesClass,
    Error: ErrorClass,
    RangeError: RangeErrorClass,
  } = globalThis;

  const { now } = Date;

  /** The only place where the server is called. Its exceptions are its own objects, so they are dropped unread. */
  const host: HostApi = { __proto__: null } as never;
  for (const [name, target] of Object.entries(hostApi) as [keyof HostApi, (...args: unknown[]) => never][]) {
    host[name] = (a?: unknown, b?: unknown, c?: unknown, d?: unknown, e?: unknown, f?: unknown) => {
      try {
        return target(a, b, c, d, e, f);
      } catch {
        throw new RangeErrorClass('Maximum call stack size exceeded');
      }
    };
  }

  /** Maps a command name to its index in `words`. */
  const places: Record<string, number> = { __proto__: null } as never;
  for (const [i, word] of (JSON.parse(words) as string[]).entries()) if (word !== '') places[word] = i;

  /** The current call's first key and argument, which most commands use. */
  let firstKey: string | undefined;
  let firstArgument: string | undefined;
  let numberOfFirstArgument = 0;

  /** The maximum number of steps between two clock checks. There are fewer if the steps are slow. */
  const MAX_STEPS = 256;

  /** The arguments that HostApi.call() takes itself. */
  const ARGUMENTS_IN_PLACE = 5;
  const MAX_DEPTH = 100;
  /** V8 sorts all properties of an object again for each one beyond these, which takes seconds. */
  const MAX_PROPERTIES = 2 ** 23 - 1;
  /** A longer array may be sparse, and so much smaller than its copy. */
  const MAX_UNINTERRUPTED_COPY = 2 ** 20;
  const LEVELS = ['debug', 'verbose', 'notice', 'warning'];
  const FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'];
  const NAME = /^[A-Za-z0-9_]+$/;

  /** Null unless the library is loading. */
  let registered: Registered[] | null = null;
  let functions: Registered[] = [];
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
      if (!host.tick()) stop();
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

  /** The running function's keys or arguments. */
  function inputs(first: number, count: number, firstValue: string | undefined): string[] {
    if (count === 1) return [firstValue!];
    const strings: string[] = [];
    for (let i = 0; i < count; i++) strings[i] = host.input(first + i);
    return strings;
  }

  /** Converts bytes to a string with one character per byte. */
  function join(array: Uint8Array): string {
    let bytes = '';
    for (let i = 0; i < array.length; i += 8192) {
      bytes += apply(fromCharCode, undefined, array.subarray(i, i + 8192) as unknown as number[]);
    }
    return bytes;
  }

  function nameOf(value: unknown): Argument {
    return typeof value === 'string' ? (places[value] ?? value) : textOf(value);
  }

  function argumentOf(value: unknown): Argument {
    if (typeof value === 'string') {
      if (value === firstKey) return -1;
      return value === firstArgument ? numberOfFirstArgument : value;
    }
    return typeof value === 'number' && (value & 0x7fffffff) === value ? value : textOf(value);
  }

  /** Converts a command argument that is not a string. */
  function textOf(value: unknown): string {
    if (typeof value === 'number' || typeof value === 'bigint') return `${value}`;
    if (value instanceof BytesClass) return host.textOf(join(value));
    throw new TypeError(`command arguments must be strings, numbers or Uint8Arrays, not ${kindOf(value)}`);
  }

  function kindOf(value: unknown): string {
    if (typeof value !== 'object' || value === null)
      return typeof value === 'function' ? 'a function' : `${value as null}`;
    const { name } = (value.constructor ?? {}) as { name?: unknown };
    return typeof name === 'string' && name !== '' ? `an object of class ${name}` : 'an object';
  }

  // ---------------------------------------------------------------------- replies as values

  function toValue(reply: Primitive): unknown {
    if (reply !== undefined) return reply;
    const shape = host.shape();
    if (typeof shape === 'string') return new ReplyError(shape);
    if (shape < 0) {
      if (-1 - shape > MAX_PROPERTIES)
        throw new RangeErrorClass(`a map of more than ${MAX_PROPERTIES} entries cannot become an object`);
      const object: Record<string, unknown> = { __proto__: null } as never;
      for (let i = -1; i > shape; i--) object[`${toValue(host.next())}`] = toValue(host.next());
      return object;
    }
    const values: unknown[] = [];
    for (let i = 0; i < shape; i++) values[i] = toValue(host.next());
    return values;
  }

  // ---------------------------------------------------------------------- values as replies

  function send(value: unknown, depth: number): void {
    if (typeof value === 'function' || typeof value === 'symbol')
      throw new TypeError(`a reply cannot contain ${kindOf(value)}`);
    if (typeof value === 'object' && value !== null) sendObject(value, depth + 1);
    else host.result('value', value as Primitive);
  }

  function sendObject(value: object, depth: number): void {
    if (depth > MAX_DEPTH)
      throw new RangeError(`a reply cannot be nested more than ${MAX_DEPTH} levels deep`);
    if (isArray(value)) {
      host.result('begin');
      for (let i = 0; i < value.length; i++) {
        send(value[i], depth);
        if (i % MAX_STEPS === MAX_STEPS - 1) tick();
      }
      host.result('array');
    } else if (value instanceof ErrorClass) {
      host.result('err', reasonOf(value));
    } else if (value instanceof Status) {
      host.result('ok', `${value.text}`);
    } else if (value instanceof BytesClass) {
      host.result('bytes', join(value));
    } else if (value instanceof SetClass) {
      host.result('begin');
      apply(eachOfSet, value, [(member: unknown) => send(member, depth)]);
      host.result('set');
    } else {
      sendMap(value, depth);
    }
  }

  function sendMap(value: object, depth: number): void {
    const add = (field: unknown, key: unknown) => {
      send(key, depth);
      send(field, depth);
    };
    host.result('begin');
    if (value instanceof MapClass) {
      apply(eachOfMap, value, [add]);
    } else {
      const prototype = getPrototypeOf(value);
      if (prototype !== objects && prototype !== null) {
        throw new TypeError(`a reply cannot contain ${kindOf(value)}`);
      }
      const names = keysOf(value);
      for (let i = 0; i < names.length; i++) add((value as Record<string, unknown>)[names[i]!], names[i]);
    }
    host.result('map');
  }

  /** Converts a thrown value to the text of an error reply, starting with an error code. */
  function reasonOf(thrown: unknown): string {
    return thrown instanceof ReplyError ? `${thrown.message}` : `ERR ${describe(thrown)}`;
  }

  function loadErrorOf(thrown: unknown): string {
    return thrown instanceof Refusal
      ? `${thrown.message}`
      : `Error registering functions: ${describe(thrown)}`;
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
  function safely(stringify: (thrown: unknown) => string, thrown: unknown, prefix: string): string {
    try {
      return stringify(thrown);
    } catch {
      return `${prefix} the function threw a value that cannot be converted to a string`;
    }
  }

  // ---------------------------------------------------------------------- server

  function command(argv: unknown[]): unknown {
    if (registered !== null) throw new Error('commands can only be called from within a function');
    if (argv.length === 0) throw new TypeError('the command name is missing');
    argv[0] = nameOf(argv[0]);
    for (let i = 1; i < argv.length; i++) argv[i] = argumentOf(argv[i]);
    const all = argv as Argument[];
    for (let i = ARGUMENTS_IN_PLACE; i < all.length; i++) host.argument(i, all[i]!);
    return toValue(host.call(all.length, all[0]!, all[1], all[2], all[3], all[4]));
  }

  function log(level: unknown, message: unknown): void {
    const index = LEVELS.indexOf(level as string);
    if (index < 0) throw new TypeError(`the log level must be one of ${LEVELS.join(', ')}`);
    host.log(index, `${message}`);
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
      description,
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
    sha1hex: (value: unknown) => host.sha1hex(typeof value === 'string' ? value : textOf(value)),
    status: (text: unknown) => new Status(`${text}`),
    error: (text: unknown) => new ReplyError(`${text}`),
    /** encode() and decode() convert between a string and its bytes. */
    encode(text: unknown): Uint8Array {
      const bytes = host.bytesOf(`${text}`);
      const array = new BytesClass(bytes.length);
      for (let i = 0; i < bytes.length; i++) array[i] = bytes.charCodeAt(i);
      return array;
    },
    decode(bytes: unknown): string {
      if (!isView(bytes) || !('length' in bytes))
        throw new TypeError(`server.decode takes a Uint8Array, not ${kindOf(bytes)}`);
      return host.textOf(join(bytes as Uint8Array));
    },
  });

  /** No value makes this throw, because logging must not end a function between its writes. */
  function printed(value: unknown): string {
    try {
      if (value instanceof ErrorClass) return `${value.name}: ${value.message}`;
      if (typeof value === 'function' || typeof value === 'object')
        return JSON.stringify(value, (_, one) => (typeof one === 'bigint' ? `${one}` : one)) ?? kindOf(value);
      return String(value);
    } catch {
      return '[an object that cannot be printed]';
    }
  }

  /** Bundled packages expect a console. */
  const print =
    (level: string) =>
    (...values: unknown[]) => {
      log(level, values.map(printed).join(' '));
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
    'Object Function Array Number Boolean String Symbol BigInt Date RegExp JSON Math Intl Proxy Reflect',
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

  // V8's registry of symbols is shared with the server and never freed, so each library gets its own.
  const symbols: Record<string, symbol> = { __proto__: null } as never;
  const makeSymbol = Symbol;
  Symbol.for = (key) => {
    const text = `${key}`;
    symbols[text] ??= makeSymbol(text);
    return symbols[text];
  };
  Symbol.keyFor = (symbol) => (symbols[symbol.description!] === symbol ? symbol.description : undefined);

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
    bound(String.prototype, name, maxParts);
  }
  // Each JSON value takes at least one character and a separator.
  bound(JSON, 'parse', 2 * maxParts);

  // V8 takes no interrupt inside Array.from, which can make any amount of memory from a small input. It takes them when it enters a
  // callback that is written in JavaScript.
  const arrayFrom = Array.from;
  const unchanged = (value: unknown) => value;
  Array.from = function from(this: unknown, items: unknown, map: unknown = undefined, receiver?: unknown) {
    const isCopy = isArray(items)
      ? items.length <= MAX_UNINTERRUPTED_COPY
      : items instanceof SetClass || items instanceof MapClass;
    let callback = map;
    if (typeof map === 'function')
      callback = (value: unknown, index: number) => apply(map, receiver, [value, index]);
    else if (map === undefined && !isCopy) callback = unchanged;
    return apply(arrayFrom, this, [items, callback]);
  };

  // An object of Intl keeps its memory outside V8's heap, so it gets a buffer of about that size, which counts.
  const [ballasts, Ballast, setBallast] = [
    new WeakMap<object, ArrayBuffer>(),
    ArrayBuffer,
    WeakMap.prototype.set,
  ];
  const { construct } = Reflect;
  function charge(owner: object, name: string, bytes: number): void {
    const makers = owner as Record<string, new () => object>;
    const charged = (made: object) => {
      apply(setBallast, ballasts, [made, new Ballast(bytes)]);
      return made;
    };
    const traps: ProxyHandler<new () => object> = {
      apply: (make, receiver, args) => charged(apply(make, receiver, args)),
      construct: (make, args, target) => charged(construct(make, args, target)),
    };
    const maker = new Proxy(makers[name]!, Object.setPrototypeOf(traps, null));
    makers[name] = maker;
    if (maker.prototype !== undefined) maker.prototype.constructor = maker;
  }
  for (const name of Object.getOwnPropertyNames(Intl))
    if (/^[A-Z]/.test(name)) charge(Intl, name, name === 'DateTimeFormat' ? 32_768 : 4096);
  for (const name of ['maximize', 'minimize']) charge(Intl.Locale.prototype, name, 4096);
  charge(Intl.Segmenter.prototype, 'segment', 4096);

  Object.preventExtensions(Object.prototype);
  Object.preventExtensions(Array.prototype);

  // The real global object is slow in a Node vm context, and libraries do not need it.
  globalBindings.globalThis = globalBindings;
  // The names that it inherits are bound too. As getters they would reveal it, and behind it an object of the server.
  const names = [...keysOf(globalBindings), ...Object.getOwnPropertyNames(objects)];
  // The getter of `__proto__` throws under --disable-proto=throw.
  const values = names.map((name) => (name === '__proto__' ? objects : globalBindings[name]));

  function load(wrapper: (...values: unknown[]) => Program): string | null {
    begin();
    registered = functions = [];
    try {
      const noAsync = () => {
        throw new Error('async functions cannot be called: functions run synchronously');
      };
      program = wrapper(tick, at, noAsync, ...values);
      apply(program.load, undefined, []);
    } catch (error) {
      return safely(loadErrorOf, error, 'Error registering functions:');
    } finally {
      registered = null;
    }
    for (let i = 0; i < functions.length; i++) {
      const { name, flags, description } = functions[i]!;
      host.register(name, flags, description);
    }
    return functions.length === 0 ? 'No functions registered' : null;
  }

  function invoke(
    index: number,
    keyCount: number,
    argumentCount: number,
    key?: string,
    argument?: string,
  ): Primitive {
    begin();
    const keys = inputs(0, keyCount, key);
    const args = inputs(keyCount, argumentCount, argument);
    firstKey = key;
    firstArgument = argument;
    numberOfFirstArgument = -1 - keyCount;
    try {
      const value = program.run(functions[index]!.callback, keys, args);
      if (typeof value === 'string' || typeof value === 'boolean') return value;
      if (value === undefined || value === null) return null;
      // Adding 0 turns -0 into 0.
      if (isSafeInteger(value)) return (value as number) + 0;
      send(value, 0);
    } catch (error) {
      const reason = safely(reasonOf, error, 'ERR');
      host.result('discard');
      host.result('err', reason);
    } finally {
      firstKey = firstArgument = undefined;
    }
    return undefined;
  }

  function spin(): never {
    for (;;);
  }

  return { names: names.join(','), link: (wrapper) => ({ load: () => load(wrapper), invoke }), spin };
}
