import type { ServerContext } from '../handlers/context.js';
import type { SignalLine } from '../native/rdb.js';

/**
 * The hooks and settings that an entry point gives a Server. The optional ones concern the process, and are
 * absent in an embedded server.
 */
export interface ServerHost {
  /** No application shares the thread, so the server blocks in its own poll and keeps the event loop alive. */
  readonly ownsThread: boolean;
  /** The process is one of our programs, which the server may end. */
  readonly ownsProcess?: true;
  /** It runs as `kvasir container`. */
  readonly inContainer?: boolean;
  /** Admits a caller of `rest-port` in protected mode. */
  readonly restToken?: string;
  /** Absolute path of the program, latin1 bytes. */
  readonly executable?: string;
  readonly supervised?: ServerContext['supervised'];
  /** DEBUG RESTART and DEBUG CRASH-AND-RECOVER. */
  readonly restart?: ServerContext['restart'];
  /** Periodic work. Returns true to be called at the full `hz` rate. */
  onCron?(): boolean;
  /** Precedes every turn, while `native.testing.reportTurns` is on. */
  onTurn?(): void;
  onRoleChange?(): void;
  /** A link to the primary or to a replica has begun to stream, or has ended. */
  onReplicationChange?(): void;
  onShutdownRequested?(): void;
  /** Progress of a shutdown, for a supervisor. */
  onShutdownStatus?(status: string): void;
  /** If it returns a line, SIGINT during the final save logs it and ends the process. */
  finalSaveInterrupt?(): SignalLine | undefined;
  /** The data are saved and the shutdown can no longer fail. Clients are still connected. */
  onShutdownCommitted?(): void;
  /** An internal error is about to end the server. onFatal() follows. */
  onCrash?(error: unknown): void;
  /** Called at the point of a fatal error, after it was logged. It need not return. */
  onFatal?(): void;
  /** Precedes onFatal() if a file holds unsupported data. Unlike the log, the message always names the key. */
  onUnsupportedData?(message: string): void;
}
