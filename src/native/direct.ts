/** The path of an application's calls into a server of its own thread (docs/internals/direct-path.md). */
import type { CommandReply } from '../base/reply-reader.js';

/** Text is sent as UTF-8. */
export type Word = string | Uint8Array;

/** The addon's own values would belong to Node's main realm, but under Jest the caller has another. */
export interface ReplyFactories {
  array(...items: unknown[]): unknown[];
  append(array: unknown[], ...items: unknown[]): void;
  allocate(size: number): Buffer;
  error(text: string): Error;
}

export interface ReplySource {
  /**
   * Takes the next reply, or returns undefined if that is incomplete. A reply that JavaScript cannot hold becomes an Error.
   * @throws Error if the bytes are not RESP2.
   */
  next(asBuffers: boolean): CommandReply<Buffer> | Error | undefined;
}

/** Decodes the replies that arrive on a socket. */
export interface ReplyQueue extends ReplySource {
  push(chunk: Uint8Array): void;
}

/** The application's end of a connection without a socket. It outlives the server. */
export interface PipeEnd extends ReplySource {
  /** Copies encoded requests for the next turn. False: the connection has closed. */
  write(requests: Word): boolean;
  isOpen(): boolean;
}

/** Why a synchronous command has no reply. The last four are reasons of native/core/state/waiting/delays.h. */
export type Refusal =
  | 'ended'
  | 'closed'
  | 'unsupported'
  | 'nested'
  | 'frozen'
  | 'uncommitted'
  | 'pause'
  | 'handover'
  | 'throttle'
  | 'migrate';

/** Runs a command at once. Throws its error reply. */
export type Caller = (...words: Word[]) => CommandReply<Buffer>;

export interface DirectMethods {
  /** Closes the previous pipe. `onNews` is called in a turn, after replies have arrived or the connection has closed. */
  openPipe(factories: ReplyFactories, onNews: () => void): PipeEnd;
  /** All callers of a server share one client. */
  makeCaller(factories: ReplyFactories, asBuffers: boolean, refusal: (reason: Refusal) => Error): Caller;
  /** Closes the pipe and the callers' client. The next command of a caller gets a new one. */
  closeDirectClients(): void;
}
