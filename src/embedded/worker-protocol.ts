/** The messages between WorkerInstance and worker.ts. */

import { errorCode } from '../base/errno.js';
import { ServerError } from '../base/server-error.js';
import type { KitRequests } from './testing/kit.js';
import type { ReplicaState } from './types.js';

export type WorkerRequest =
  | { readonly method: 'start' | 'connectSocket' }
  | { readonly method: 'ask'; readonly name: keyof KitRequests; readonly args: readonly unknown[] }
  /**
   * Both threads race to claim() `ticket`, and the worker stops only if it wins. The application's thread
   * claims the ticket to withdraw the request.
   */
  | { readonly method: 'stop'; readonly save: boolean; readonly ticket: Int32Array };

/** An error as it is sent between threads. Structured cloning of an Error would drop its `code`. */
export interface WireError {
  readonly code: string;
  readonly message: string;
}

export type WorkerMessage =
  | { readonly type: 'resolved'; readonly id: number; readonly value: unknown }
  | { readonly type: 'rejected'; readonly id: number; readonly error: WireError }
  | { readonly type: 'replica'; readonly state: ReplicaState | undefined }
  /** The server ended because of this error. The thread exits next. */
  | { readonly type: 'failed'; readonly error: WireError };

export function toWireError(error: Error): WireError {
  return { code: errorCode(error) ?? 'ERR_KVASIR_FATAL', message: error.message };
}

export function fromWireError({ code, message }: WireError): ServerError {
  return new ServerError(code, message);
}

/** True for exactly one caller, on either thread. */
export function claim(ticket: Int32Array): boolean {
  return Atomics.exchange(ticket, 0, 1) === 0;
}
