/** Operations on the process that Node does not offer. */
import type { Int, Uint64, Utf8 } from './types.js';

export type ThreadKind = 'main' | 'background';

/** The addresses of a connection. */
export interface TcpEnds {
  peerIp: string;
  peerPort: Int;
  localIp: string;
  localPort: Int;
}

/** @cpp PeerAccount */
export type PeerAccount = 'own' | 'other' | 'unknown';

export interface ProcessBinding {
  /** See native/core/net/sockets/peer_account.h. */
  accountOfPeer(ends: TcpEnds): PeerAccount;
  /** For sd_notify and syslog. A leading `@` selects the abstract namespace. False if it was not delivered. */
  unixDatagramSend(address: Utf8, message: Utf8): boolean;
  /** Sets both limits of RLIMIT_NOFILE. Returns '' or the text of errno. */
  setOpenFilesLimit(limit: Uint64): string;
  /** Sets the command line that ps shows. False if it is too long. */
  setTitle(title: string): boolean;
  /** A `logfile` of '' is standard output. `fatal`: also report signals that end the process. */
  installCrashReport(logfile: string, version: string, fatal: boolean): void;
  /** Logs the stack after `ms` unless it is called again first; 0 turns it off. */
  setWatchdog(ms: number): void;
  disableTransparentHugePages(): boolean;
  /** Has malloc serve objects up to 32 MB from its heap instead of separate mappings. */
  keepLargeObjectsInHeap(): void;
  /** Starts an incremental garbage collection that returns unused parts of V8's heap to the system. */
  shrinkJsHeap(): void;
  /** Returns malloc's free pages to the system, on the background thread. */
  trimMalloc(): void;
  /**
   * Lets JavaScript use most of this thread's stack instead of 984 KB, so that Lua recurses as deeply as in
   * Valkey.
   */
  raiseStackLimit(): void;
  /** Sets a thread's CPU affinity. Returns '' or the text of errno. */
  setThreadCpus(thread: ThreadKind, cpus: readonly Int[]): string;
  /**
   * Keeps V8's worker threads from preempting scripts (native/addon/v8_workers.h). Returns false if the
   * process lacks the privilege to restore their priority.
   */
  manageWorkerPriority(threadIds: readonly Int[]): boolean;
  /**
   * Sets the hash seed: 16 bytes, or '' to accept any. Only the first call in the process sets it. Returns
   * false if a different seed is in use.
   */
  claimHashSeed(wanted: string): boolean;
  /** Replaces this process with another program. Returns the text of errno on failure. */
  execute(path: Utf8, words: readonly Utf8[]): string;
  /** The clock that measures durations, as Valkey names it. */
  clockName(): string;
  /** The system's Unix time in milliseconds, which an application's fake timers cannot replace. */
  systemTimeMs(): number;
  compilerVersion(): string;
}
