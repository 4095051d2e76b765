/**
 * Events that the core emits. They are delivered synchronously, often in the middle of a turn. The exception is in
 * native/addon/deferred_calls.h.
 */
import type { LoadResult } from './rdb.js';
import type { ClientId, Int, Uint64 } from './types.js';

/** `received`: the payload is complete. `unwritable`: it cannot be stored. `full`: the limit of `links.buffer` is reached. */
export type LinkStatus = 'connected' | 'line' | 'received' | 'unwritable' | 'full' | 'failed';

export type NativeEvent =
  // An RDB load that continued between turns has ended.
  | { type: 'loaded'; result: LoadResult }
  // A background save has ended. A failure has the fields of SaveFailure.
  | { type: 'saved'; save: Int }
  | { type: 'save-failed'; save: Int; operation: string; error: string }
  // FLUSHALL is running: a running save must be cancelled and, with save points, an empty RDB file written.
  | { type: 'flushall' }
  // An entry for ACL LOG.
  | {
      type: 'acl-denied';
      reason: string;
      context: string;
      username: string;
      object: string;
      clientInfo: string;
    }
  // The journal's writer has failed, or its segment has reached the length of `journal.setReportAt`.
  | { type: 'journal' }
  // Fatal: the AOF cannot be written, or a propagated command cannot be applied.
  | { type: 'aof-failed' }
  | { type: 'panic' }
  // The running script has passed busy-reply-threshold.
  | { type: 'script-busy'; ms: Uint64 }
  // The running script has written, and is refused memory.
  | { type: 'script-out-of-memory' }
  // SHUTDOWN NOSAVE has terminated the running script, so the server must end.
  | { type: 'script-shutdown'; client: ClientId }
  // Progress of an outbound link. `text` is the line or the error.
  | { type: 'link'; link: Int; status: LinkStatus; text: string }
  // REPLCONF ACK from a replica that is finishing a full sync.
  | { type: 'replica-sync-ack'; client: ClientId }
  // Any REPLCONF ACK, while `replication.reportAcks` is on.
  | { type: 'replica-ack' }
  // A replica has acknowledged for the first time, or with a new copy ID, or a commit is late.
  | { type: 'replica-copy' }
  | { type: 'replica-file-sent'; client: ClientId }
  | { type: 'replica-gone'; client: ClientId }
  // The snapshot of a diskless sync has been read to its end; `replicas` are still connected.
  | { type: 'dataset-read'; replicas: Uint64 }
  // `broken`: a protocol error rules out a partial resync.
  | { type: 'primary-gone'; db: Int; broken: boolean }
  // A message for the cluster bus.
  | { type: 'publish'; channel: string; message: string; sharded: boolean }
  | { type: 'export-snapshot-done'; client: ClientId }
  // The threshold of `migration.awaitDrain` is reached.
  | { type: 'export-drained'; client: ClientId; remaining: Uint64 }
  | { type: 'import-refused'; client: ClientId; command: string; error: string }
  | { type: 'slot-client-closing'; client: ClientId; reason: string }
  | { type: 'slot-client-gone'; client: ClientId }
  | { type: 'slots-swept' }
  // Replies are about to be sent, after `reactor.reportBatchEnd`.
  | { type: 'batch-ended' }
  // A turn is about to begin, while `testing.reportTurns` is on.
  | { type: 'turn' }
  // A flush has deleted keys in these slots or, without `slots`, in all databases. Slots that are not moving may be left out.
  | { type: 'flushed'; slots?: Int[] };

export type EventOf<Type extends NativeEvent['type']> = Extract<NativeEvent, { type: Type }>;

/** One handler for every event, so that an event without a handler fails the build. */
export type EventHandlers = { readonly [Type in NativeEvent['type']]: (event: EventOf<Type>) => void };

export function dispatchEvent(handlers: EventHandlers, event: NativeEvent): void {
  (handlers[event.type] as (event: NativeEvent) => void)(event);
}
