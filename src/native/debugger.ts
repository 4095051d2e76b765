/** The Lua debugger talks to its client in the middle of a command, so it uses the socket synchronously. */
import type { ClientId, Int } from './types.js';

export interface DebuggerBinding {
  /** Returns '' on timeout, and null if the client has disconnected. */
  read(client: ClientId, waitMs: Int): string | null;
  /** Sends at once, ahead of the command's reply. */
  write(client: ClientId, data: string): void;
  /** Whether the client's next script is debugged, which rules out EVALSHA. */
  setEnabled(client: ClientId, enabled: boolean): void;
  closeAfterReply(client: ClientId): void;
  /** Stops propagation and records changes for rollBackDryRun(). False if that is not possible now. */
  beginDryRun(): boolean;
  rollBackDryRun(): void;
}
