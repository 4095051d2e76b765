/**
 * `daemonize yes`. Node cannot fork, so the server goes to the background by starting itself again: same
 * program and arguments, a session of its own, standard streams on /dev/null. The environment variable below
 * tells the second process that it is the daemon, and which descriptor is the pipe to the first process.
 *
 * The first process waits until the daemon is ready or gone and exits with 0 or with the daemon's exit code,
 * so `kvasir-server --daemonize yes && valkey-cli ping` works, and a port that is taken is seen by the
 * caller.
 */
import { spawn } from 'node:child_process';
import { closeSync, openSync, writeSync } from 'node:fs';
import type { Readable } from 'node:stream';

const MARKER = 'KVASIR_DAEMON_FD';
const READY_FD = 3;

/** The daemon's end of the readiness pipe. detect() returns null in a process that `startDaemon` did not start. */
export class DaemonSide {
  #fd: number;

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** Looks for the marker and removes it, so that no child of ours inherits it. */
  static detect(env: NodeJS.ProcessEnv = process.env): DaemonSide | null {
    const fd = Number(env[MARKER]);
    delete env[MARKER];
    return fd === READY_FD ? new DaemonSide(fd) : null;
  }

  /** Lets the first process exit with 0. A second call does nothing. */
  ready(): void {
    if (this.#fd < 0) return;
    const fd = this.#fd;
    this.#fd = -1;
    try {
      writeSync(fd, '+');
    } catch {
      // The first process was killed meanwhile. The daemon keeps running, as it would after a fork.
    }
    closeSync(fd);
  }
}

export interface DaemonCommand {
  /** What to run: Node's own path by default. */
  execPath?: string;
  /** Node's flags, the program and its arguments. */
  args: readonly string[];
  /** The directory where the server was started. Paths in `args` are relative to it, regardless of `dir`. */
  cwd: string;
  /** The configuration text that was read from standard input, if any, one character per byte. */
  stdin?: string | undefined;
  env?: NodeJS.ProcessEnv;
}

/** @returns the exit code for the first process. */
export function startDaemon(command: DaemonCommand): Promise<number> {
  const devNull = openSync('/dev/null', 'r+');
  const child = spawn(command.execPath ?? process.execPath, command.args, {
    cwd: command.cwd,
    detached: true,
    env: { ...(command.env ?? process.env), [MARKER]: String(READY_FD) },
    stdio: [command.stdin === undefined ? devNull : 'pipe', devNull, devNull, 'pipe'],
  });
  closeSync(devNull);
  // Ignore EPIPE. If the daemon dies before it has read its configuration, its exit code reports that.
  child.stdin?.on('error', () => {});
  child.stdin?.end(command.stdin, 'latin1');
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    child.once('exit', (code) => resolve(code ?? 1));
    (child.stdio[READY_FD] as Readable).once('data', () => {
      child.unref();
      resolve(0);
    });
  });
}
