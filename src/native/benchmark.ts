/** The load generator of `kvasir benchmark` (native/addon/load), which runs on threads of its own. */
import type { Double, Int, Opaque, Uint64 } from './types.js';

/** Commands that are sent together and count as one request. They have the placeholders of native/addon/load/request.h. */
export interface LoadRequest {
  commands: readonly (readonly string[])[];
  weight: Int;
}

/** The load of one thread on one server. */
export interface LoadThread {
  ip: string;
  port: Int;
  /** A Unix socket to use in place of `ip` and `port`, or ''. */
  socket: string;
  /** The commands that begin each connection. */
  login: readonly (readonly string[])[];
  clients: Int;
  pipeline: Int;
  /** Requests a second, on a fixed timetable. With 0, a connection sends a pipeline when the one before is answered. */
  rate: Double;
  /** All must have the same number of commands. */
  mix: readonly LoadRequest[];
  /** Further connections, which send `subscription` and must get every message that `mix` publishes. */
  subscribers: Int;
  subscription: readonly string[];
  keys: Uint64;
  /** The values of `__tag__`, joined. */
  tags: string;
  valueSize: Int;
  seed: Uint64;
  warmupSeconds: Double;
  seconds: Double;
  timeoutSeconds: Double;
}

export interface LoadFailure {
  /** The index of the thread. */
  thread: number;
  /** An error reply as the server sent it, or what else went wrong. */
  reason: string;
}

/** The figures hold only if there is no failure and the load was not stopped. */
export interface LoadOutcome {
  failures: LoadFailure[];
  /** Some requests were not answered, so the server may still run them. */
  hasUnanswered: boolean;
  /** The answered requests, with those of the warm-up. */
  replies: number;
  /** Requests a second. */
  rate: number;
  p50Us: number;
  p99Us: number;
  /** The largest share of the time in which a thread ran or waited for a core. */
  busy: number;
  /** The largest share of the time in which a thread waited for a core. */
  waited: number;
}

export interface BenchmarkBinding {
  /** A failure of one thread, which includes any error reply or nil, stops all of them. */
  startLoad(threads: readonly LoadThread[]): Opaque<object>;
  /** The threads send nothing more, and end when their requests are answered or time out. */
  stopLoad(load: Opaque<object>): void;
  /** Undefined while a thread runs. */
  loadOutcome(load: Opaque<object>): LoadOutcome | undefined;
}
