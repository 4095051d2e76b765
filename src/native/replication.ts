/** The replication log and the connections of replicas. Calls for a closed client do nothing. */
import type { ClientId, Setter } from './types.js';

/** native/core/state/replication/replica_link.h describes the stages. @cpp ReplicaStage */
export type ReplicaStage =
  'none' | 'wait-save' | 'saving' | 'sending' | 'online' | 'transmitted' | 'bg-transfer';

/** @cpp PauseReason */
export type PauseReason = 'failover' | 'shutdown' | 'client';

export interface ReplicaInfo {
  id: number;
  stage: ReplicaStage;
  /** Its listening port; 0 if not announced. */
  port: number;
  address: string;
  /** Its cluster node ID; '' if not announced. */
  nodeId: string;
  /** 0xMMmmpp; 0 if not announced. */
  version: number;
  rdbClientId: number;
  /** The offset up to which it has every write. */
  ackOffset: number;
  /** The offset in its last ACK. It is above `ackOffset` if it has missed writes. */
  receivedOffset: number;
  /** It is another server, and was sent a write that it may have refused. */
  missedWrites: boolean;
  /** It has sent an ACK, so it has loaded the data. */
  acknowledged: boolean;
  /** It has durable-replication on. */
  durable: boolean;
  /** The ID of its data, from its last ACK; 0: none. */
  copyId: number;
  /** Seconds since its last ACK. */
  ackAge: number;
  /** Seconds since it sent anything, or came online. A loading replica sends newlines instead of ACKs. */
  silentFor: number;
  /** Seconds for which output has waited while the replica neither read nor sent anything. */
  stuckFor: number;
  /** Bytes of the replication log not yet sent to it. */
  behind: number;
  initialOffset: number;
  eof: boolean;
  psync2: boolean;
  dualChannel: boolean;
  /** Its connection verifies integrity, so the RDB needs no checksum. */
  skipChecksum: boolean;
  rdbOnly: boolean;
  rdbChannel: boolean;
  /** It reads the replication log but keeps no copy that could be promoted (REPLCONF observer). */
  observer: boolean;
  /** It has `replica-priority 0`. */
  optsOut: boolean;
  withoutData: boolean;
  withoutFunctions: boolean;
  oldProtocol: boolean;
  /** It has unsent replies. */
  pendingOutput: boolean;
}

/** The replication log: native/core/state/replication/replication.h. */
export interface ReplicationLogState {
  recording: boolean;
  offset: number;
  /** The backlog holds the `length` bytes after this offset. */
  firstOffset: number;
  length: number;
  /** Bytes of the log that a reader still needs. */
  held: number;
  /** The selected database; -1 if a SELECT will precede the next command. */
  streamDb: number;
  /** Commands from the primary that could not be applied. */
  failedCommands: number;
  /** One of them was a write, so the data differs from the primary's. */
  diverged: boolean;
}

export interface ReplicationBinding {
  state(): ReplicationLogState;
  /** state().offset, without building the object. */
  offset(): number;
  /** As in state(), at less cost. */
  diverged(): boolean;
  replicas(): ReplicaInfo[];
  /** Also works for a client that has only sent REPLCONF so far. */
  describe(client: ClientId): ReplicaInfo | undefined;
  /** The end of the backlog, up to this many bytes. */
  tail(bytes: number): string;
  recordFrom(offset: number): void;
  stopRecording(): void;
  setOffset(offset: number): void;
  /** Adds `bytes` to the offsets of all data in the backlog. */
  shift(bytes: number): void;
  /** Makes the client a replica. `oldProtocol`: it sent SYNC. */
  attach(client: ClientId, oldProtocol: boolean): void;
  /** `held`: the log is not sent before the replica's first ACK. */
  setStage(client: ClientId, stage: ReplicaStage, held: boolean): void;
  /**
   * Sets the replica's position in the log to `offset`. Returns the number of bytes after it, or -1 if the
   * log no longer holds them.
   */
  feedFrom(client: ClientId, offset: number): number;
  /** Copies the position of another replica that waits for the same save. */
  feedLike(client: ClientId, otherClient: ClientId): void;
  /** The bytes of the log retained for a closed RDB connection, or -1. */
  retainedBytes(client: ClientId): number;
  /** Stops retaining the log for an RDB connection, open or closed, or for a backup. */
  release(client: ClientId): void;
  /** Sends bytes that are not part of the log. */
  send(client: ClientId, bytes: string): void;
  /** Sends a file, preceded by its length. Returns the text of errno on failure. */
  sendFile(client: ClientId, path: string): string | undefined;
  close(client: ClientId): void;
  closeAfterReply(client: ClientId): void;
  closeDatasetPipe(): void;
  ping(): void;
  /** The number of replicas that count for min-replicas-to-write. */
  setGoodReplicas: Setter<number, 'core.good_replicas'>;
  /** Resets `failedCommands` and `diverged`, after a full sync or a promotion. */
  clearFailures(): void;
  /** Records that the running command needs these REPLICA_FEATURE bits of a replica. */
  noteNeeds(features: number): void;
  /** Decides the dialect of the primary's JSON writes. `knowsVersion`: it has REPLCONF VERSION, which Redis lacks. */
  identifyPrimary(knowsVersion: boolean, fullSync: boolean): void;
  /** Puts a SELECT before the next command in the log, for a replica that joins. */
  forceSelect(): void;
  setRole(replica: boolean, primaryAddress: string): void;
  /** Pauses writes, or for 'client' all commands, until unpause(). */
  pause(reason: PauseReason): void;
  unpause(reason: PauseReason): void;
  /** Called when the server becomes a replica. */
  rejectBlockedClients(): void;
  /** Sends a command to replicas only. */
  append(argv: readonly string[]): void;
  requestAcks(): void;
  /** Whether every acknowledgement emits `replica-ack`. */
  reportAcks: Setter<boolean, 'core.replication.reports_acks'>;
}
