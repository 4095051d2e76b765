/** Compiled ACL users: native/core/state/clients/acl.h. */
import type { ClientId, Int } from './types.js';

/** Patterns are bytes. `access`: 1 read, 2 write, 3 both. */
export interface CompiledKeyPattern {
  pattern: string;
  access: number;
}

/** See native/core/state/clients/acl.h. Names and patterns are latin1 bytes. */
export interface CompiledSelector {
  allCommands: boolean;
  allKeys: boolean;
  allChannels: boolean;
  allDatabases: boolean;
  /** Indexed by Command.id: 1 if the command is allowed. */
  commands: Uint8Array;
  /** Commands that are allowed only with one of the listed first arguments, by Command.id. */
  firstArguments: readonly [Int, readonly string[]][];
  keys: readonly CompiledKeyPattern[];
  channels: readonly string[];
  databases: readonly Int[];
}

export interface CompiledUser {
  name: string;
  enabled: boolean;
  /** Any password is accepted. */
  nopass: boolean;
  /** SHA-256 in hexadecimal. */
  passwords: readonly string[];
  /** The root selector first; those of the user's roles last. */
  selectors: readonly CompiledSelector[];
}

export interface AclBinding {
  /** Also closes subscribers that have lost access to their channels. */
  setUser(compiled: CompiledUser): void;
  /** Also closes the user's clients. The default user only loses its clients. */
  removeUser(name: string): void;
  /** Undefined if the client has disconnected. An in-process client with all rights is `(superuser)`. */
  userOf(client: ClientId): string | undefined;
  /** The databases that the client of the running command may use. Undefined if it may use all. */
  callerDatabases(): Int[] | undefined;
  isCallerOnDatabasePort(): boolean;
}
