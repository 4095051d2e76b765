/** Cold strings on disk. */
import type { Uint64 } from './types.js';

export interface TierBinding {
  /** Creates the file, before the server has data. Returns the system's error message, or ''. */
  open(directory: string, size: Uint64, forced: boolean): string;
  /** The lines of `INFO tier`. */
  info(): string;
  /** Whether a reader can wait for the disk without blocking the loop. Only after open(). */
  canProbeCache(): boolean;
}
