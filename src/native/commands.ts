/** The command table, and support for handlers in TypeScript. */
import type { ClientId, Int, Uint64, Utf8 } from './types.js';

export interface CommandsBinding {
  /** Loads the command table. Returns a message for each native handler that is missing or has no command. */
  load(commands: readonly NativeCommand[]): string[];
  /** Hides an argument of the running command from logs. */
  redact(argument: Int): void;
  /** Gives a waiting client its encoded reply, unless it has disconnected. */
  answerTask(client: ClientId, task: Uint64, reply: string): void;
}

/** A command as the native dispatcher loads it. */
export interface NativeCommand {
  readonly id: Int;
  /** The lookup name; empty if rename-command has disabled the command. */
  readonly name: Utf8;
  readonly fullName: string;
  /** -1 for a top-level command. */
  readonly parentId: number;
  readonly arity: number;
  readonly flags: number;
  readonly categories: number;
  /** The name of the C++ handler; empty for TypeScript commands and for containers of subcommands. */
  readonly symbol: string;
  readonly firstKey: number;
  readonly lastKey: number;
  readonly keyStep: number;
  /** See NativeHandler.element: 0 if there is none, -1 if the command does not operate on a collection. */
  readonly element: number;
  /** KEY_SPEC_INTS numbers for each key spec, see encodeKeySpec. */
  readonly keySpecs: readonly number[];
  /** REPLICA_FEATURE bits. */
  readonly replicaNeeds: number;
  /** COMMAND_TRAIT bits. */
  readonly traits: number;
  /** An index into GET_KEYS_NAMES, for commands whose key specs are incomplete. */
  readonly keyRule: number;
  /** An index into DB_ARGS_NAMES. */
  readonly dbArgs: number;
}
