/** The sockets of the bus between nodes (native/core/net/bus/bus_network.h). A negative ID is a negated errno. */
import type { Int, Opaque } from './types.js';

export interface BusBinding {
  /** Call it first, and once. Each read overwrites `input`. `onEvent` runs between turns, and must not throw. */
  open(input: Buffer, onEvent: Opaque<(event: number, id: number, value: number) => void>): void;
  /** Addresses are numeric. */
  listen(address: string, port: Int, backlog: Int): number;
  connect(address: string, port: Int, source: string): number;
  /** Sets the options of a connection that was just made. Returns its remote and its local IP address, or '' for each. */
  prepare(id: number): string[];
  /** As ReactorBinding.refusesAccount, for a connection that was just accepted. */
  refusesAccount(id: number): boolean;
  /** Starts TLS on such a connection. Both ends must have a trusted certificate. False: TLS is not configured. */
  secure(id: number, inbound: boolean): boolean;
  /** Limits the output that the kernel takes without sending it; 0: the default. */
  limitUnsent(id: number, bytes: Int): void;
  /** Whether the peer's host has stopped acknowledging the connection's output. */
  isPathBroken(id: number): boolean;
  /** Returns the number of bytes taken. */
  write(id: number, bytes: Buffer): number;
  close(id: number): void;
  /** Delivers to this server's subscribers only. The message follows the channel in `bytes`. */
  publish(bytes: Buffer, channelAt: Int, messageAt: Int, end: Int, sharded: boolean): void;
}
