/** Compressed strings (docs/internals/compression.md). */
export interface CompressionBinding {
  /** Turns compression on, before any key is stored. Returns why it cannot be used, or ''. */
  start(dictionaries: boolean, forced: boolean): string;
  /** The counters of INFO compression. */
  info(): string;
}
