/** The argument and result types of the embedding API. */
import type { ParameterEntry } from '../config/parameters.js';

/** Any text, as from an environment variable. Unlike `string`, it keeps the suggestions of a union. */
type Text = string & {};
type Word = Text | number | bigint | boolean;

/** One value, the words of one line, or several lines. */
type Lines = Word | readonly Word[] | readonly (readonly Word[])[];

type ValueOf<Entry extends ParameterEntry> = Entry extends { type: 'bool' }
  ? boolean | Text
  : Entry extends { type: 'int' }
    ? number | bigint | Text
    : Entry extends { type: 'text' }
      ? number | bigint | Text
      : Entry extends { type: 'choice' }
        ? Entry['default'] | boolean | Text
        : Lines;

/** The directives of valkey.conf. `undefined` means "not given". */
export type ServerConfig = {
  [Entry in ParameterEntry as Entry['name'] | NonNullable<Entry['alias']>]?: ValueOf<Entry> | undefined;
} & { [Name in 'include' | 'loadmodule' | 'rename-command' | 'user' | 'role']?: Lines | undefined };

export type ServerOptions = ServerConfig & {
  /** Serve from a worker thread, so that the application and the server do not block each other. */
  worker?: boolean | undefined;
  /** Serve Upstash's HTTP protocol, on `rest-port` or else on a free port. See `EmbeddedServer.rest`. */
  rest?: boolean | undefined;
  /** Another name for `requirepass`. */
  password?: string | undefined;
  /** Another name for `bind`. */
  host?: string | undefined;
};

export interface ListenOptions {
  /** TCP port; 0 lets the system choose. Default: the `port` option, or 0. */
  port?: number | undefined;
  /** Address to bind. Default: the `bind` option, or 127.0.0.1. */
  host?: string | undefined;
  /** Path of a Unix socket. Without a port, the server listens only there. */
  path?: string | undefined;
}

export interface CloseOptions {
  /** Default true. False skips the final snapshot and the wait for replicas, and cannot fail. */
  save?: boolean | undefined;
}

export interface Address {
  host: string;
  /** 0 without a plain TCP listener. */
  port: number;
  /** '' without a Unix socket. */
  path: string;
}

/** The options for `new Redis()` of @upstash/redis. */
export interface RestEndpoint {
  url: string;
  token: string;
}

/** Strings are sent as UTF-8. */
export type CommandArgument = string | number | bigint | Uint8Array;

/** A command's name and its arguments. */
export type Command = readonly CommandArgument[];

/**
 * - `syncing`: the replica has no copy of its primary's data, so reads fail.
 * - `current`: it receives the primary's writes.
 * - `stale`: it serves its copy, but the link is down, or a write of the primary could not be applied.
 */
export type ReplicaState = 'syncing' | 'current' | 'stale';
