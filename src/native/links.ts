/** Outbound connections, and a replica's link to its primary. Progress is reported by the `link` event. */
import type { ClientId, Int, Uint64 } from './types.js';

/** native/core/net/outbound/outbound_link.h */
export interface LinkTarget {
  /** IP addresses, tried in order. */
  addresses: readonly string[];
  port: number;
  /** The local IP address to bind; '' for any. */
  source: string;
  mptcp: boolean;
  /** Seconds; 0: none. */
  keepalive: number;
  /** Use the contexts of `tls.configure`. */
  tls: boolean;
}

export interface PushedLoadOptions {
  empty: boolean;
  emptyLazily: boolean;
  /** Load into a second keyspace; with `serving`, clients are served meanwhile. */
  aside: boolean;
  serving: boolean;
}

/** Bytes read, bytes buffered, and seconds since the last read. */
export interface LinkProgress {
  received: number;
  buffered: number;
  idle: number;
}

/** `idle` is in seconds; `ahead` is the bytes received but not yet executed. */
export interface PrimaryClient {
  id: ClientId;
  idle: number;
  ahead: number;
}

/** @wakesLoop */
export interface LinksBinding {
  /** Returns the link's number, or an error message. */
  open(to: LinkTarget): Int | string;
  close(id: Int): void;
  write(id: Int, bytes: string): void;
  /** Requests one line. Input waits until it is requested. */
  readLine(id: Int): void;
  /** Buffers input, up to `limit` bytes. */
  buffer(id: Int, limit: Uint64): void;
  /** Takes over the descriptor and writes a payload to it: `length` bytes, or up to `mark`. */
  receiveFile(id: Int, fd: Int, length: Uint64, mark: string): void;
  /** Loads the payload as it arrives, then emits `loaded`. False if it cannot begin. */
  receiveAndLoad(id: Int, options: PushedLoadOptions, length: Uint64, mark: string): boolean;
  cancelLoad(): void;
  /** Replaces the keyspace with the one that was loaded aside. */
  swapInLoaded(): void;
  /** The sources of the function libraries that were loaded aside. */
  loadedLibraries(): string[];
  discardLoaded(): void;
  /** Deletes all keys and function libraries. */
  clearDataset(lazily: boolean): void;
  /** Undefined if the link is closed. */
  progress(id: Int): LinkProgress | undefined;
  /** Converts the link into the primary's client connection. Returns 0 if it is closed. */
  convertToPrimary(id: Int, db: Int): ClientId;
  /** Undefined if no primary is connected. */
  primary(): PrimaryClient | undefined;
  /** Sends REPLCONF ACK to the primary. */
  acknowledge(): void;
}
