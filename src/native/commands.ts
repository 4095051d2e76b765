/** The command table, and support for handlers in TypeScript. */
import type { ClientId, Int, Uint64, Utf8 } from './types.js';

export interface CommandsBinding {
  /** Returns the problems found: missing and surplus native handlers. */
  load(commands: readonly NativeCommand[]): string[];
  /** Hides an argument of the running command from logs. */
  redact(argument: Int): void;
  /** Gives a waiting client its encoded reply, unless it has disconnected. */
  answerTask(client: ClientId, task: Uint64, reply: string): void;
}

/** A command as the native dispatcher loads it. */
export interface NativeCommand {
  readonly id: Int;
  /** The name to look it up by; empty if it has been renamed away. */
  readonly name: Utf8;
  readonly fullName: string;
  /** -1 for a command that is no subcommand. */
  readonly parentId: number;
  readonly arity: number;
  readonly flags: number;
  readonly categories: number;
  /** The C++ handler; empty if the command is handled in TypeScript (or is a container, which nobody can call). */
  readonly symbol: string;
  readonly firstKey: number;
  readonly lastKey: number;
  readonly keyStep: number;
  /** See NativeHandler.element: 0 if there is none, -1 in a command that is not one of collections. */
  readonly element: number;
  /** KEY_SPEC_INTS numbers for each key spec, see encodeKeySpec. */
  readonly keySpecs: readonly number[];
  /** Where key specs do not tell all keys: an index of GET_KEYS_NAMES. */
  readonly keyRule: number;
  /** An index of DB_ARGS_NAMES. */
  readonly dbArgs: number;
}
