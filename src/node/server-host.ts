/** Puts the host of src/shard/host.ts on a real server's clock and core, for a cluster and a group. */

import { monotonicMs } from '../base/clock.js';
import type { ErrorBoundary } from '../base/error-boundary.js';
import type { PeerTls } from '../bus/peer-tls.js';
import type { UsersHost } from '../controller/node/users/users-host.js';
import type { ReplicationFields } from '../native/rdb.js';
import { rdbMark } from '../shard/copy.js';
import { aofMarkOf } from '../shard/file-marks.js';
import { type HostClock, type HostedPlane, type HostWorld, ShardHost } from '../shard/host.js';
import type { BusKeyDependencies } from './bus-keys.js';
import { type CoreDependencies, serverCore } from './server-core.js';

/** The parts of a server that a cluster or a group uses. */
export interface NodeDependencies extends Omit<CoreDependencies, 'dataFiles'>, BusKeyDependencies {
  readonly users: UsersHost;
  /** The TLS options for connections to other nodes; null for plain TCP. */
  readonly tls: () => PeerTls | null;
}

export interface Hosted extends HostedPlane, Pick<HostWorld, 'saveConf' | 'saveConfInBackground' | 'flush'> {
  /** The names of its timers and of its decisions, for the log of an internal error. */
  readonly tasks: { readonly timer: string; readonly decision: string };
  pauseWrites(paused: boolean): void;
}

export function serverHost(
  deps: CoreDependencies & { readonly boundary: ErrorBoundary },
  hosted: Hosted,
): ShardHost {
  const { aof, boundary } = deps;
  const { tasks } = hosted;
  let timer: NodeJS.Timeout | undefined;
  const clock: HostClock = {
    now: monotonicMs,
    soon: (work) => void setImmediate(boundary.wrap(tasks.timer, 'continue', work)),
    setTimer: (delay, work) => {
      clearTimeout(timer);
      if (delay !== null) timer = setTimeout(boundary.wrap(tasks.timer, 'continue', work), delay).unref();
    },
  };
  const guard = (work: () => void) => boundary.run(tasks.decision, 'stop', work);
  const host = new ShardHost({ ...hosted, clock, core: serverCore(deps, hosted.pauseWrites), guard }, hosted);
  aof.watchBase({
    installing: (paths) => {
      const mark = aofMarkOf({ ...paths, increments: [] });
      if (mark !== null) host.fileWritten(mark);
    },
    installed: () => host.aofInstalled(),
  });
  return host;
}

/** Tells the host of an RDB file that is about to be written, and returns its position. `own`: the position without a controller. */
export function beginSnapshot(
  { host, isControlled }: { readonly host: ShardHost; readonly isControlled: boolean },
  own: () => ReplicationFields | null,
): ReplicationFields | null {
  const point = isControlled ? host.position : undefined;
  const fields =
    point === undefined
      ? own()
      : point && { replicationId: point.id, replicationOffset: point.offset, streamDb: point.db };
  host.fileWritten(rdbMark(fields?.replicationId ?? ''));
  return fields;
}
