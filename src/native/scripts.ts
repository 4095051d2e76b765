/** Scripts and functions: native/core/engine/scripting/scripts.h. */
import type { Double, Int, Opaque, Setter, Uint64 } from './types.js';

export interface ScriptsBinding {
  /** Returns the function with which a Lua script runs commands. */
  bytesCaller(): Opaque<(...argv: string[]) => ReplyValue>;
  /** The same for JavaScript functions, whose strings are text. */
  textCaller(): Opaque<(...argv: CommandArgument[]) => ReplyValue>;
  /** The names that a numeric CommandArgument refers to. */
  commandNames(): string[];
  /**
   * Must be called once, before the first command. Returns the limits that this Node cannot keep in full.
   * @param cells see src/scripting/supervision.ts
   * @param terminated returns the encoded reply of a script that was terminated. None of its `finally` blocks has run.
   */
  supervise(cells: Opaque<Int32Array>, heapSizeLimit: Uint64, terminated: Opaque<() => string>): string[];
  /** For the first two, 0 is no limit. */
  setLimits(busyMs: number, growthBytes: number, heapBytes: number, arrayBytes: Uint64): void;
  /** Calls `work` with the watchdog's interrupts on. Returns undefined if it was terminated. */
  watch<T extends NonNullable<unknown>>(work: Opaque<() => T>): Opaque<T | undefined>;
  /** From now on a full heap raises V8's limit instead of aborting the process. */
  growHeap(): void;
  /** Sets the bytes of JavaScript heap that count in used_memory. */
  setRetainedBytes(bytes: Uint64): void;
  /** Whether the running command comes from our primary or from a file. */
  isReplaying(): boolean;
  /** Makes a script callable by its digest, or a function by its name. For flags see src/scripting/flags.ts. */
  declare(kind: ProgramKind, name: string, id: Int, flags: number): void;
  forget(kind: ProgramKind, name: string): void;
  /** Sets the protocol of the replies that the running script gets. */
  setResp(version: number): void;
  /** Where the running script's writes go: 1 the AOF, 2 replicas, 3 both. */
  replicateTo(targets: number): void;
  /** Checks the ACL permissions of the client whose command or script is running; undefined for an unknown command. */
  mayRun(argv: readonly string[]): boolean | undefined;
  /** The command that started the running script, if one is running. */
  calledBy(): string[] | undefined;
  /** Answers other clients if the script is busy. Returns why it must stop, if it must. */
  tick(): string | undefined;
  /** The tick of a library's top-level code. Returns whether the library has used up its CPU time. */
  tickInLoad(): boolean;
  /** The time until startClock() counts neither against a library's limit nor towards busy-reply-threshold. */
  stopClock(): void;
  startClock(): void;
  /** Makes the script stop, or returns the error that says why it cannot be killed. */
  kill(kind: ProgramKind): string | undefined;
  /** For shutdown: stops the script even if it has written. */
  abandon(): void;
  /** After a termination: delivers the events that have waited, and returns the reason. */
  takeStopReason(): string | undefined;
  /** Ends the BUSY replies. Returns the bytes by which the run has grown the heap. */
  endRun(): number;
  durationMs(): number;
  /** Whether the heap can take `bytes` more, and the system `outside` beyond those. */
  hasRoom(bytes: Double, outside: Double): boolean;
  /** The bytes of the largest JavaScript object since the last call. */
  takeLargestAllocation(): number;
  /** The sources of the function libraries, which snapshots store. */
  libraries(): string[];
  clearLibraries(): void;
  addLibrary(source: string): void;
  removeLibrary(source: string): void;
  /** The payload of FUNCTION DUMP. */
  dump(): string;
  /** Returns the sources in a payload, or an error message. */
  parseDump(payload: string): string[] | string;
  /** Lets scripts run commands that are flagged noscript. */
  allowAllCommands: Setter<boolean, 'engine.scripts.allow_all_commands'>;
}

/**
 * Text, bytes, or a number, which is much cheaper to pass than a string. As the command name, a number is an
 * index into JsHost.words. As any other argument, a number from 0 to 2^31 - 1 stands for its decimal digits,
 * and the number -1 - n for the script's own key or argument n, counted from 0.
 */
export type CommandArgument = string | Uint8Array | number;

/** A reply in RESP. An error passed on from one of the script's commands begins with "!", so that it is not counted twice. */
export interface EncodedReply {
  readonly encoded: string;
}

/** A bulk string, an integer below 2^53, or any reply. */
export type ProgramReply = string | Buffer | number | EncodedReply;

export type ProgramKind = 'script' | 'function';

/** Strings are latin1 bytes for Lua and text for JavaScript. Lua gets a Buffer for a huge string. */
export type ReplyValue =
  | string // a bulk string
  | number // an integer
  | null // null, in either protocol
  | boolean // RESP3
  | ReplyValue[]
  | { readonly ok: string } // a status, such as OK
  | { readonly err: string } // an error, beginning with its code: "WRONGTYPE Operation ..."
  | { readonly double: number } // RESP3 from here on
  | { readonly map: ReplyValue[] } // alternating keys and values
  | { readonly set: ReplyValue[] }
  | { readonly bigNumber: string }
  | { readonly verbatim: string; readonly format: string };
