/**
 * The globals of a JavaScript function library: `server`, and ECMAScript without promises and timers.
 *
 *   /// <reference types="kvasir/functions" />
 */

/** Strings are sent as UTF-8, and numbers as `String(n)`. */
export type Argument = string | number | bigint | Uint8Array;

/**
 * A command's reply. Strings are decoded from UTF-8; invalid bytes become lone surrogates, which convert back to the
 * same bytes. Maps (HGETALL) are objects without a prototype, sets are arrays, a status is its text.
 */
export type Value = string | number | bigint | boolean | null | Value[] | { [key: string]: Value };

/** Thrown by `server.call`. A function that throws or returns one sends it as an error reply. */
export interface ReplyError extends Error {
  /** `WRONGTYPE`, `ERR`, … */
  readonly code: string;
  /** Starts with the code. */
  readonly message: string;
}

/** Returned by a function: a status, such as OK, instead of a string. */
export interface Status {
  readonly text: string;
}

/**
 * The return value becomes the reply: strings, Uint8Arrays and statuses; whole numbers as integers, others as doubles; booleans;
 * null and undefined as nil; arrays, Sets, Maps and plain objects; an Error as an error.
 */
export type Callback = (keys: string[], args: string[]) => unknown;

export type Flag = 'no-writes' | 'allow-oom' | 'allow-stale' | 'no-cluster' | 'allow-cross-slot-keys';

export interface Options {
  readonly flags?: readonly Flag[];
  readonly description?: string;
}

export interface Server {
  /** Only while the library is being loaded. */
  registerFunction(name: string, callback: Callback, options?: Options): void;
  registerFunction(all: Options & { readonly name: string; readonly callback: Callback }): void;
  /** Runs a command. @throws ReplyError */
  // biome-ignore lint/suspicious/noExplicitAny: the caller knows what the command answers, or says it.
  call<Reply = any>(command: string, ...args: Argument[]): Reply;
  /** Runs a command; an error is returned. */
  tryCall<Reply = Value>(command: string, ...args: Argument[]): Reply | ReplyError;
  log(level: 'debug' | 'verbose' | 'notice' | 'warning', message: string): void;
  /** The SHA-1 digest in hexadecimal. */
  sha1hex(value: Argument): string;
  status(text: string): Status;
  /** @param text Starts with an error code: `NOUSER there is no such user` */
  error(text: string): ReplyError;
  /** The bytes of a string, including any that were invalid UTF-8. */
  encode(text: string): Uint8Array;
  decode(bytes: Uint8Array): string;
}

declare global {
  const server: Server;

  /** Writes to the server's log. */
  interface Console {
    debug(...values: unknown[]): void;
    log(...values: unknown[]): void;
    info(...values: unknown[]): void;
    warn(...values: unknown[]): void;
    error(...values: unknown[]): void;
  }
  var console: Console;
}
