/** The messages between the main thread and the upload thread. */
import type { ChainHeader, Coverage } from '../archive/manifest.js';
import type { Pruned, PruneRequest } from '../archive/retention.js';

/** The first `length` bytes of an open file. They begin at `offset` in the chain's base or log. */
export interface Extent {
  readonly stream: 'base' | 'incr';
  readonly fd: number;
  readonly offset: number;
  readonly length: number;
}

export interface PublishRequest {
  readonly header: ChainHeader;
  readonly coverage: Coverage;
  /** This many spans of the earlier requests, failed or not, precede those of `coverage`. */
  readonly keptSpans?: number;
  /** Checks that the store has every file of the chain, even if that is not due. */
  readonly audits?: boolean;
  /** What is committed. Earlier requests may have had a part of it. */
  readonly extents: readonly Extent[];
  /** The log before this offset is older than the chain. It may lack timestamps. */
  readonly firstOffset: number;
  /** Shared memory. The main thread sets it to 1 before it closes the descriptors, whose numbers may then be reused. */
  readonly closed: Int32Array;
  /** Shared memory, in which the upload thread counts the files that it has stored. */
  readonly storedFiles?: Int32Array;
}

export type Request =
  | ({ readonly type: 'publish' } & PublishRequest)
  /** Forgets a chain, and removes it from the store unless some of it can be restored. */
  | { readonly type: 'close'; readonly name: string }
  | ({ readonly type: 'prune' } & PruneRequest);

export type Result =
  | { readonly kind: 'done'; readonly pruned?: Pruned; readonly device?: number | undefined }
  /** After `failed`, or `refused` for only the manifest, the request can be repeated. After `broken` the chain cannot continue. */
  | { readonly kind: 'failed' | 'refused' | 'broken'; readonly error: string };
