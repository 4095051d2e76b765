/** The argument and result types of the embedding API. */
import type { ChoiceName, ChoiceValue, ParameterName } from '../config/parameters.js';

/** Configuration parameters by their names in valkey.conf. */
export type ServerConfig = Record<string, string | number | boolean | readonly string[]>;

type Word = (string & {}) | number | bigint | boolean;

/** One value, the words of one line, or several lines. `undefined` means "not given". */
type OptionValue = Word | readonly Word[] | readonly (readonly Word[])[] | undefined;

/** The directives of valkey.conf, `worker` and `rest`. */
export type ServerOptions = {
  [Name in ParameterName | 'include' | 'rename-command' | 'user' | 'role']?:
    | OptionValue
    | (Name extends ChoiceName ? ChoiceValue<Name> : never);
} & {
  /** Serve from a worker thread, so that the application and the server do not block each other. */
  worker?: boolean | undefined;
  /** Serve Upstash's HTTP protocol, on `rest-port` or else on a free port. See `EmbeddedServer.rest`. */
  rest?: boolean | undefined;
  /** Another name for `requirepass`. */
  password?: string | undefined;
  /** Another name for `bind`. */
  host?: string | undefined;
  [alias: string]: OptionValue;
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
